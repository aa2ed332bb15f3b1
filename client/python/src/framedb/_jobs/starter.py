"""Tells `framedb job workers` how this copy fares. internal/lib/jobwire/starter.go describes the pipe."""

from __future__ import annotations

import contextlib
import os
import stat

PROGRESS, BROKEN = b"p", b"b"


def tell_starter(report: bytes) -> None:
    """Write a report, if this process has the pipe. A child may have inherited only the variable."""
    if place := os.environ.get("FRAMEDB_JOB_STARTER"):
        with contextlib.suppress(OSError, ValueError, OverflowError):
            descriptor, inode = map(int, place.split(":"))
            pipe = os.fstat(descriptor)
            if stat.S_ISFIFO(pipe.st_mode) and pipe.st_ino == inode:
                os.write(descriptor, report)
