"""Shows a disk image as the file "disk" in a directory, where each fsync takes 50 ms.

Usage: slow_disk.py IMAGE DIRECTORY. It runs until the directory is unmounted.
A loop device turns each flush of its cache into such an fsync. It does one at a time, as a real disk does.
"""

import os
import stat
import sys
import time

from fusepy import FUSE, Operations

FSYNC_SECONDS = 0.05


class SlowDisk(Operations):
    def __init__(self, image: str) -> None:
        self.image = os.open(image, os.O_RDWR)

    def getattr(self, path: str, _handle: int | None = None) -> dict[str, int]:
        if path == "/":
            return {"st_mode": stat.S_IFDIR | 0o700}
        return {"st_mode": stat.S_IFREG | 0o600, "st_size": os.fstat(self.image).st_size}

    def read(self, _path: str, size: int, offset: int, _handle: int) -> bytes:
        return os.pread(self.image, size, offset)

    def write(self, _path: str, data: bytes, offset: int, _handle: int) -> int:
        return os.pwrite(self.image, data, offset)

    def fsync(self, _path: str, _only_data: int, _handle: int) -> None:
        time.sleep(FSYNC_SECONDS)


FUSE(SlowDisk(sys.argv[1]), sys.argv[2], foreground=True, nothreads=True, big_writes=True)
