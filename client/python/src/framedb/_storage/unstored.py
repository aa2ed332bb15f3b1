"""Reports the files that were not stored, where no caller is left to get an error. Their program must not succeed.

Python has no call that changes the exit status and still lets the program clean up. But it exits with 120 if it cannot
flush a standard stream at its end, which is its own way to say that output is missing.
"""

from __future__ import annotations

import atexit
import contextlib
import logging
import os
import sys
import weakref
from collections.abc import Iterator
from typing import Any

from .upload import Upload

_log = logging.getLogger("framedb")

_failed_processes: set[int] = set()  # a forked child does not inherit the failure
_uploads: weakref.WeakSet[Upload] = weakref.WeakSet()


def expect_end(upload: Upload) -> None:
    """Let the program fail if this upload is neither finished nor aborted at its end."""
    _uploads.add(upload)


def report_unstored(name: str, reason: str) -> None:
    """Log that a file is missing, and let the program fail at its end."""
    _failed_processes.add(os.getpid())
    _log.error("%r was not stored, because %s", name, reason)


@contextlib.contextmanager
def reporting(name: str) -> Iterator[None]:
    """Report the error of a file's put, in place of raising it."""
    try:
        yield
    except Exception as e:
        report_unstored(name, f"its put failed, and nobody has closed the file to get the error: {e}")


def _is_file_missing() -> bool:
    return os.getpid() in _failed_processes or any(not upload.is_over for upload in list(_uploads))


class _FailingStream:
    """Stands for a stream, and fails Python's last flush if a file is missing then."""

    closed = False

    def __init__(self, stream: Any) -> None:
        self._stream = stream

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)

    def flush(self) -> None:
        self._stream.flush()
        if sys.is_finalizing() and _is_file_missing():
            sys.stderr = self._stream
            raise OSError("a file was not stored")


@atexit.register
def fail_at_exit() -> None:
    """Change the exit status, unless an uncaught exception has set it."""
    if _is_file_missing() and not hasattr(sys, "last_value"):
        sys.stderr = _FailingStream(sys.stderr)
