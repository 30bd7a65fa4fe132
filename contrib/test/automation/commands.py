"""Prints each new command line of this host, as another user would see it with ps. It may miss a very short one."""
import glob, pathlib, time

seen = set()
while True:
    for path in glob.glob("/proc/[0-9]*/cmdline"):
        try:
            line = pathlib.Path(path).read_text(errors="replace").replace("\0", " ")
        except OSError:  # the process has ended
            continue
        if line not in seen:
            seen.add(line)
            print("command line:", line, flush=True)
    time.sleep(0.25)
