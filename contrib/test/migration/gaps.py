"""Prints the longest time, in ms, for which a port was closed or a lookup lacked an instance.

Usage: gaps.py ports, or gaps.py lookups ADDRESS SERVICE... on a host where muster has the spare ports.
"gaps.py consul ADDRESS SERVICE..." asks Consul's agent there instead.
"gaps.py resolver ADDRESS SERVICE..." asks the host's own resolver, and does not wait long for an answer.
It creates /run/gaps, and runs until that file is deleted.
"""

import socket
import struct
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

RUNNING = Path("/run/gaps")

# The port, the timeout, and the pause after each lookup. Consul's agent asks a server each time, which costs much more.
NAME_SERVERS = {"lookups": (8610, 10, 0.001), "consul": (8600, 10, 0.02), "resolver": (53, 0.1, 0.01)}


def is_open(port: int) -> bool:
    with socket.socket() as tcp:
        return tcp.connect_ex(("127.0.0.1", port)) == 0


def has_instance(service: str, address: str, port: int, timeout: float) -> bool:
    name = b"".join(bytes([len(label)]) + label.encode() for label in (service, "service", "consul", ""))
    query = struct.pack("!6H", 1, 0, 1, 0, 0, 0) + name + struct.pack("!2H", 1, 1)

    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.settimeout(timeout)
        udp.sendto(query, ("127.0.0.1", port))
        try:
            return socket.inet_aton(address) in udp.recv(4096)[len(query) :]
        except TimeoutError:
            return False


def longest_gaps(tests: dict[str, Callable[[], bool]], pause: float) -> dict[str, float]:
    """A gap lasts from the last success to the next one, so it is a little longer than the real one."""
    last_success = dict.fromkeys(tests, time.monotonic())
    longest = dict.fromkeys(tests, 0.0)
    failing: set[str] = set()

    RUNNING.touch()
    while RUNNING.exists():
        for name, test in tests.items():
            works = test()
            now = time.monotonic()
            if not works or name in failing:
                longest[name] = max(longest[name], now - last_success[name])

            if works:
                last_success[name] = now
                failing.discard(name)
            else:
                failing.add(name)
            time.sleep(pause)
    return longest


def main() -> None:
    tests: dict[str, Callable[[], bool]]
    if sys.argv[1] == "ports":
        tests = {f"port {port}": partial(is_open, port) for port in (8500, 8600)}
        pause = 0.005
    else:
        port, timeout, pause = NAME_SERVERS[sys.argv[1]]
        tests = {service: partial(has_instance, service, sys.argv[2], port, timeout) for service in sys.argv[3:]}

    print(*(f"{name}={gap * 1000:.0f}" for name, gap in longest_gaps(tests, pause).items()))


main()
