"""Paths for objects. Go's internal/storage/localfile does the same, and each removes the other's leftovers.

Each path lies in a temporary folder of its own, and ends as its key does, because many libraries choose the format by
the extension. It is a link to the descriptor that the agent has passed, or else a copy.
"""

from __future__ import annotations

import contextlib
import functools
import os
import re
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import IO

_PREFIX = "framedb-local-"
_MOST_COPIED = 128 << 10  # such an object has no file on the node, so a link to it could not be resolved


@contextlib.contextmanager
def temporary_path(key: str) -> Iterator[Path]:
    """Yield a path that does not exist yet, and remove it afterwards."""
    _remove_leftovers(tempfile.gettempdir())
    folder, lock = _make_folder()
    pid = os.getpid()
    try:
        yield Path(folder, file_name(key))
    finally:
        if os.getpid() == pid:  # a forked child must not take the path from its parent
            shutil.rmtree(folder, ignore_errors=True)
        if lock is not None:
            os.close(lock)


def file_name(key: str) -> str:
    """Return the last part of a key, without the characters that libraries take for patterns or protocols."""
    name = re.sub(r"[^A-Za-z0-9._-]", "_", key.rpartition("/")[2])
    return name if name.strip(".") else "object"


def place(file: IO[bytes], path: Path) -> None:
    """Make the path lead to the file's bytes, for as long as the file is open."""
    if os.fstat(file.fileno()).st_size > _MOST_COPIED and (target := _shared_path(file.fileno())):
        path.symlink_to(target)
        return

    with path.open("xb") as copy:
        shutil.copyfileobj(file, copy, 1 << 20)


def _shared_path(descriptor: int) -> str | None:
    """Return the path by which this user's other processes can open a descriptor, if there is one."""
    try:
        folder = f"/proc/{Path('/proc/self').readlink()}/fd"
        if Path(folder).stat().st_uid != os.geteuid():  # the process has changed its user, which closes the folder
            return None
        os.close(os.open(f"{folder}/{descriptor}", os.O_RDONLY))
    except OSError:
        return None
    return f"{folder}/{descriptor}"


def _make_folder() -> tuple[str, int | None]:
    """Return a new folder, and the descriptor whose lock shows that it is in use."""
    while True:
        folder = tempfile.mkdtemp(prefix=_PREFIX)
        try:
            lock = _lock(folder)
        except (BlockingIOError, FileNotFoundError):
            continue  # another process has taken it for a leftover
        except OSError:
            return folder, None  # without locks, nobody removes it either

        if Path(folder).is_dir():
            return folder, lock
        os.close(lock)


def _lock(folder: str) -> int:
    """Lock a folder of this user. Raises BlockingIOError if it is in use, and OSError if it cannot be locked."""
    if sys.platform == "win32":
        raise OSError("folders cannot be locked")
    import fcntl

    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        if os.fstat(descriptor).st_uid != os.geteuid():
            raise PermissionError(f"{folder} belongs to another user")
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BaseException:
        os.close(descriptor)
        raise
    return descriptor


@functools.cache
def _remove_leftovers(parent: str) -> None:
    """Remove the folders of processes that were killed. One look for each process is enough."""
    with contextlib.suppress(OSError), os.scandir(parent) as entries:
        for folder in [entry.path for entry in entries if entry.name.startswith(_PREFIX)]:
            with contextlib.suppress(OSError):
                lock = _lock(folder)
                shutil.rmtree(folder, ignore_errors=True)
                os.close(lock)
