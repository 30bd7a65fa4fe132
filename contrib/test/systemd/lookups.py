"""Calls getaddrinfo 50 times a second until SIGTERM. Prints a JSON line for each lookup. Usage: lookups.py NAME"""
import json, os, signal, socket, sys, threading, time


def look_up():
    start = time.monotonic()
    try:
        result = socket.getaddrinfo(sys.argv[1], 80, type=socket.SOCK_STREAM)[0][4][0]
    except OSError as error:
        result = str(error)
    os.write(1, json.dumps({"result": result, "seconds": round(time.monotonic() - start, 3)}).encode() + b"\n")


stopped = []
signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
while not stopped:
    threading.Thread(target=look_up).start()  # a lookup that waits does not hold up the next
    time.sleep(0.02)
