"""Gives a stopped Consul agent the services many-1 to many-COUNT, as if programs had registered them over HTTP.

Usage: many_services.py COUNT PORT TOKEN. Every third service has a TCP check, and the others have a TTL check.
Real requests would take many minutes, because each one costs Consul more than the last.
"""

import hashlib
import json
import sys
import time
from pathlib import Path

SECOND = 10**9
DAY = 86400


def save(directory: str, name: str, content: object) -> None:
    path = Path("/opt/consul", directory, hashlib.md5(name.encode(), usedforsecurity=False).hexdigest())
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(content))


def main() -> None:
    count, port, token = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
    origin = {"Token": token, "Source": "remote"}

    for n in range(1, count + 1):
        name = f"many-{n}"
        check = f"service:{name}"
        save("services", name, origin | {"Service": {"ID": name, "Service": name, "Port": port, "Weights": {"Passing": 1, "Warning": 1}}})

        probe: dict[str, object] = {"TCP": f"127.0.0.1:{port}", "Interval": 20 * SECOND, "Timeout": 20 * SECOND}
        if n % 3 != 0:
            probe = {"TTL": DAY * SECOND}
            save("checks/state", check, {"CheckID": check, "Status": "passing", "Expires": int(time.time()) + DAY})

        row = {"Node": "web1", "CheckID": check, "Name": name, "Status": "critical", "ServiceID": name, "ServiceName": name}
        row["Type"] = "ttl" if "TTL" in probe else "tcp"
        save("checks", check, origin | {"Check": row, "ChkType": probe})


main()
