"""Sends a signal, and appends the milliseconds until an address is out of each service's answer to the file SERVICE-FAULT.

Usage: until_out.py AGENT ADDRESS FAULT SIGNAL SERVICE... < PIDS
It asks without dig, whose start takes as long as some of these times.
"""
import contextlib
import os
import signal
import socket
import sys
import time

PATIENCE = 30
NOERROR = 0


def is_in_answer(agent: socket.socket, service: str, address: str) -> bool:
    name = b"".join(bytes([len(label)]) + label.encode() for label in (service, "service", "consul", ""))
    agent.send(bytes.fromhex("0001 0000 0001 0000 0000 0000") + name + bytes.fromhex("0001 0001"))

    reply = agent.recv(512)
    if reply[3] & 0xF != NOERROR:
        sys.exit(f"FAIL: {service} has no answer")
    return socket.inet_aton(address) in reply


def main(agent_address: str, address: str, fault: str, signal_name: str, *services: str) -> None:
    agent = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    agent.settimeout(PATIENCE)
    agent.connect((agent_address, 8600))
    pids = [int(line) for line in sys.stdin]

    started = time.monotonic()
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):  # that of a probe
            os.kill(pid, signal.Signals["SIG" + signal_name])

    waiting = set(services)
    while waiting:
        if time.monotonic() - started > PATIENCE:
            sys.exit(f"FAIL: still in DNS: {waiting}")
        time.sleep(0.005)

        for service in sorted(waiting):
            if not is_in_answer(agent, service, address):
                waiting.remove(service)
                with open(f"{service}-{fault}", "a") as times:
                    print(round(1000 * (time.monotonic() - started)), file=times)


main(*sys.argv[1:])
