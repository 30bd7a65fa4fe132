"""Mounts a FUSE file system that takes every request and answers none, like sshfs after its network has gone.

Not even SIGKILL ends a process whose request has been taken. It ends when this program does.
Usage: silent_mount.py DIRECTORY
"""

import ctypes
import os
import struct
import sys

MAX_REQUEST_BYTES = 1 << 20


def mount(directory: str) -> int:
    device = os.open("/dev/fuse", os.O_RDWR)
    options = f"fd={device},rootmode=40000,user_id={os.getuid()},group_id={os.getgid()}"

    libc = ctypes.CDLL(None, use_errno=True)
    if libc.mount(b"silent", os.fsencode(directory), b"fuse", ctypes.c_ulong(0), options.encode()) != 0:
        raise OSError(ctypes.get_errno(), "cannot mount", directory)
    return device


def answer_greeting(device: int) -> None:
    _length, _opcode, request_id = struct.unpack_from("=IIQ", os.read(device, MAX_REQUEST_BYTES))

    # The fields are those of fuse_init_out in version 7.22 of the protocol. Only max_write is set.
    body = struct.pack("=IIIIHHI", 7, 22, 0, 0, 0, 0, 4096)
    os.write(device, struct.pack("=IiQ", 16 + len(body), 0, request_id) + body)


def main() -> None:
    device = mount(sys.argv[1])
    answer_greeting(device)
    while True:
        os.read(device, MAX_REQUEST_BYTES)


if __name__ == "__main__":
    main()
