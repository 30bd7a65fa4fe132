"""Requests a service by its name until a file is deleted, and prints the counts. Usage: caller.py NAME PORT FILE"""
import pathlib, subprocess, sys, time, urllib.request

name, port, running = sys.argv[1], sys.argv[2], pathlib.Path(sys.argv[3])
answered = lost = 0
while running.exists():
    address = subprocess.getoutput(f"dig @127.0.0.1 -p 8600 +short +tries=1 +time=5 {name}")
    try:
        urllib.request.urlopen(f"http://{address or 'no address'}:{port}/", timeout=5).close()
        answered += 1
    except Exception as error:
        print(time.strftime("%X"), error, file=sys.stderr)
        lost += 1
    time.sleep(0.05)
print(answered, lost)
