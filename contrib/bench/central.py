"""Starts five lookups a second through glibc, and prints a word for each. Usage: central.py NAME RIGHT-ADDRESS SECONDS"""
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor

RATE = 5
SLOW_SECONDS = 1


def judge(name, right):
    began = time.monotonic()
    try:
        found = {entry[4][0] for entry in socket.getaddrinfo(name, None)}
    except socket.gaierror:
        return "failed"

    if found != {right}:
        return "old"
    return "slow" if time.monotonic() - began > SLOW_SECONDS else "right"


def main(name, right, seconds):
    count = int(seconds) * RATE
    lookups = []
    with ThreadPoolExecutor(count) as pool:
        for _ in range(count):
            lookups.append(pool.submit(judge, name, right))
            time.sleep(1 / RATE)

    for lookup in lookups:
        print(lookup.result())


main(*sys.argv[1:])
