"""Prints a test for promtool that plays saved scrapes to the shipped rules, with their real waits.

Usage: replay.py RULES DIRECTORY STORY ALERT...

STORY has words such as "healthy:60": the scrapes in DIRECTORY/healthy last for 60 seconds. Each file there is one
target, and an empty one is down. An ALERT is NAME or NAME/SERVICE. These fire at the end, and no other ever does.
One with a leading "-" has fired, and has ended.
"""
import json
import pathlib
import re
import sys

INTERVAL = 15  # seconds

rules, directory, story, *alerts = sys.argv[1:]
used = set(re.findall(r"muster_\w+", pathlib.Path(rules).read_text()))


def samples(state):
    found = {}
    for file in pathlib.Path(directory, state).iterdir():
        target = f'job="muster",instance="{file.name}"'
        text = file.read_text()
        found[f"up{{{target}}}"] = "1" if text else "0"

        for name, labels, value in re.findall(r"^(\w+)(?:\{(.*)\})? (\S+)$", text, re.M):
            if name in used and not name.endswith("_bucket"):  # times depend on the machine's load
                labels = re.sub(r'\w+="",?', "", labels)  # as a scrape drops empty labels
                found[f"{name}{{{target},{labels}}}"] = value if value == "NaN" else f"{float(value):f}"
    return found


def expect(query, names):
    wanted = []
    for alert in names:
        name, _, service = alert.lstrip("-").partition("/")
        labels = f'alertname="{name}"' + (f',service="{service}"' if service else "")
        wanted.append({"labels": f"{{{labels}}}", "value": 1})
    return {"expr": f"group by (alertname, service) ({query})", "eval_time": end, "exp_samples": wanted}


scrapes = []
for word in story.split():
    state, seconds = word.split(":")
    scrapes += [samples(state)] * (int(seconds) // INTERVAL)

end = f"{INTERVAL * (len(scrapes) - 1)}s"
firing = 'ALERTS{alertstate="firing"}'
test = {
    "interval": f"{INTERVAL}s",
    "input_series": [
        {"series": series, "values": " ".join(scrape.get(series, "stale") for scrape in scrapes)}
        for series in sorted(set().union(*scrapes))
    ],
    "promql_expr_test": [
        expect(firing, [alert for alert in alerts if not alert.startswith("-")]),
        expect(f"count_over_time({firing}[{end}])", alerts),
    ],
}
json.dump({"rule_files": [rules], "evaluation_interval": f"{INTERVAL}s", "tests": [test]}, sys.stdout)
