"""Looks up the service web and writes keys, until its token is deleted. Usage: traffic.py ADDRESS

Every lookup must have the address. A write may fail during an election or a restart of this host's agent, but writes
must not pause for long, and each acknowledged key must be there at the end.
"""
import concurrent.futures, http.client, json, pathlib, subprocess, sys, time, urllib.request

LONGEST_PAUSE = 10  # seconds; an election on a busy machine
token_file = pathlib.Path("/run/traffic.token")
headers = {"X-Consul-Token": token_file.read_text().strip()}


def kv(method, path):
    request = urllib.request.Request("http://127.0.0.1:8500/v1/kv/" + path, method=method, headers=headers)
    with urllib.request.urlopen(request, timeout=LONGEST_PAUSE) as reply:
        return json.load(reply)


def look_up():
    count = 0
    while token_file.exists():
        answer = subprocess.getoutput("dig @127.0.0.1 -p 8600 +tries=1 +time=5 web.service.consul")
        assert sys.argv[1] in answer.split(), answer
        count += 1
        time.sleep(0.2)
    return count


def write():
    keys = set()
    pause = 0
    last = time.monotonic()
    while token_file.exists():
        key = f"traffic/{len(keys)}"
        try:
            written = kv("PUT", key)
        except (OSError, http.client.HTTPException):
            written = False

        pause = max(pause, time.monotonic() - last)
        if written:
            keys.add(key)
            last = time.monotonic()
        time.sleep(0.1)
    return keys, pause


with concurrent.futures.ThreadPoolExecutor() as pool:
    lookups = pool.submit(look_up)
    keys, pause = write()

lost = keys - set(kv("GET", "traffic/?keys"))
assert not lost, f"lost keys: {lost}"
assert pause < LONGEST_PAUSE, f"no write for {pause:.1f} s"
print(f"ok: {lookups.result()} lookups, {len(keys)} writes, longest pause {pause:.1f} s")
