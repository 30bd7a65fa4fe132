"""Lets an agent open no more files until it cannot probe a check, and prints its scrape of that moment.

Usage: without_files.py PID HOST
"""
import http.client
import resource
import sys
import time

pid, host = int(sys.argv[1]), sys.argv[2]
agent = http.client.HTTPConnection(host, 8500, timeout=30)


def scrape():
    agent.request("GET", "/metrics")
    return agent.getresponse().read().decode()


text = scrape()  # opens the connection while the agent still can
limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
resource.prlimit(pid, resource.RLIMIT_NOFILE, (0, limits[1]))

try:
    deadline = time.monotonic() + 30
    while "\nmuster_checks_unprobed 1\n" not in text:
        if time.monotonic() > deadline:
            sys.exit("FAIL: the agent does not report an unprobed check")
        time.sleep(0.1)
        text = scrape()
finally:
    resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)

print(text, end="")
