"""Paths for objects. Go's internal/lib/localfile does the same, and each removes the other's leftovers.

Each path lies in a temporary folder of its own, and ends as its key does, because many libraries choose the format by
the extension. It is a link to the agent's file if link.py allows that, or else a copy. A linked file that
the agent passes as the original has its own path instead.
"""

from __future__ import annotations

import contextlib
import errno
import functools
import logging
import os
import re
import shutil
import sys
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import IO

from .link import NO_ORIGINAL, NoLinkError, link_target, name_of

_PREFIX = "framedb-local-"
MOST_COPIED = 128 << 10  # such an object has no file on the node, so a link to it could not be resolved

_log = logging.getLogger("framedb")
_has_advised = False


@contextlib.contextmanager
def temporary_path(key: str) -> Iterator[Path]:
    """Yield a path that does not exist yet, and remove it afterwards."""
    pid = os.getpid()
    _remove_leftovers_once(tempfile.gettempdir(), pid)
    with _explained():
        folder, lock = _make_folder()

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


def original_path(file: IO[bytes], key: str, resources: contextlib.ExitStack) -> Path | None:
    """Return the path of an original, or None if this program cannot open that by its name.

    Behind a symbolic link, a file may have another extension than its key. Its path is then a temporary link, which
    is valid while the resources are open.
    """
    name = name_of(file.fileno())
    if name is None or name.name == key.rpartition("/")[2]:
        return name

    path = resources.enter_context(temporary_path(key))
    with _explained():
        path.symlink_to(name)
    return path


@contextlib.contextmanager
def placed(file: IO[bytes], path: Path, unguarded: bool, is_original: bool = False) -> Iterator[None]:
    """Make the path lead to the bytes of a file, which must stay open. It becomes a link, a reflink or a copy."""
    size = os.fstat(file.fileno()).st_size

    with contextlib.ExitStack() as resources:
        try:
            if size <= MOST_COPIED:
                raise NoLinkError
            target = link_target(file.fileno(), unguarded, resources)
        except NoLinkError as why:
            _copy(file, path, size, NO_ORIGINAL if is_original and size > MOST_COPIED else str(why))
        else:
            with _explained():
                path.symlink_to(target)
        yield


def write(path: Path, chunks: Iterable[bytes], size: int) -> None:
    """Create the path as a file of that size."""
    with _explained(), path.open("xb") as copy:
        _make_room(path, size)
        copy.writelines(chunks)


def _copy(file: IO[bytes], path: Path, size: int, why: str) -> None:
    global _has_advised

    with _explained(why), path.open("xb") as copy:
        if _clone(file, copy):
            return
        _make_room(path, size)
        shutil.copyfileobj(file, copy, 1 << 20)

    if why and not _has_advised:
        _has_advised = True
        _log.warning("the path of %s is a copy, because %s. open() makes no copy", path.name, why)


def _clone(file: IO[bytes], copy: IO[bytes]) -> bool:
    """Make a reflink, if both files lie on one file system that has those."""
    if sys.platform != "linux":
        return False
    import fcntl

    try:
        fcntl.ioctl(copy, fcntl.FICLONE, file.fileno())
    except OSError:
        return False
    return True


def _make_room(path: Path, size: int) -> None:
    """Refuse a copy that would only fill the disk, which the agent may need too."""
    if _has_room(path.parent, size):
        return

    _remove_leftovers(tempfile.gettempdir())  # another worker may have been killed since this one's start
    if not _has_room(path.parent, size):
        raise OSError(errno.ENOSPC, f"{path.name} needs {size} bytes: {os.strerror(errno.ENOSPC)}")


def _has_room(folder: Path, size: int) -> bool:
    disk = shutil.disk_usage(folder)
    return disk.free >= size or not disk.total  # some file systems do not tell their size


@contextlib.contextmanager
def _explained(why_copied: str = "") -> Iterator[None]:
    """Add the remedy to the error of a full temporary folder."""
    try:
        yield
    except OSError as e:
        if e.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise

        text = f"cannot write to the temporary folder {tempfile.gettempdir()}: {e.strerror}"
        text += "; free some space, or set TMPDIR to another folder"
        raise OSError(e.errno, f"{text}. The path is a copy because {why_copied}" if why_copied else text) from None


def _make_folder() -> tuple[str, int | None]:
    """Return a new folder, and the descriptor whose lock shows that it is in use."""
    while True:
        folder = tempfile.mkdtemp(prefix=_PREFIX)
        try:
            lock = _lock(folder)
        except BlockingIOError, FileNotFoundError:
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
def _remove_leftovers_once(parent: str, _pid: int) -> None:
    """Look once for each process. A forked worker may take the place of one that was killed."""
    _remove_leftovers(parent)


def _remove_leftovers(parent: str) -> None:
    """Remove the folders of processes that were killed."""
    with contextlib.suppress(OSError), os.scandir(parent) as entries:
        for folder in [entry.path for entry in entries if entry.name.startswith(_PREFIX)]:
            with contextlib.suppress(OSError):
                lock = _lock(folder)
                shutil.rmtree(folder, ignore_errors=True)
                os.close(lock)
