"""Writes to a path that a program has named, which may be a file, a symbolic link, a device or a pipe.

The command line has the same rules in internal/lib/destination.
"""

from __future__ import annotations

import contextlib
import errno
import os
import re
import stat
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import IO

_MAX_LINKS = 40  # as in Linux
_SHARED = stat.S_ISVTX | stat.S_IWOTH  # the mode of a directory such as /tmp
_DESCRIPTOR = re.compile(r"(?:/dev|(?P<process>/proc/\d+)(?:/task/\d+)?)/fd/(?P<number>\d+)")


def open_destination(name: os.PathLike[str] | str) -> contextlib.AbstractContextManager[IO[bytes]]:
    """Return the file to write to, for a `with` statement.

    Links are followed. A regular file is replaced in one step, and only if the block succeeds. Anything else gets the
    bytes as they are written, and is never truncated, replaced or removed.
    """
    path = Path(name)
    for _ in range(_MAX_LINKS):
        # The text of a link such as /proc/self/fd/1 only describes an open file, so it is not followed.
        if descriptor := _DESCRIPTOR.fullmatch(f"{os.path.realpath(path.parent)}/{path.name}"):
            is_own = descriptor["process"] in (None, os.path.realpath("/proc/self"))
            return _duplicate(int(descriptor["number"]), path) if is_own else path.open("ab")

        try:
            found = path.lstat()
        except FileNotFoundError:
            return replacing(path)
        if stat.S_ISREG(found.st_mode):
            return replacing(path)
        if not stat.S_ISLNK(found.st_mode):
            return path.open("wb")

        _check_owner(path, found.st_uid)
        path = path.parent / path.readlink()
    raise OSError(errno.ELOOP, os.strerror(errno.ELOOP), os.fspath(name))


def _check_owner(link: Path, owner: int) -> None:
    """Apply the rule of Linux's fs.protected_symlinks, which does not see the links that a program reads itself."""
    directory = link.parent.stat()
    if (directory.st_mode & _SHARED) == _SHARED and owner not in (os.geteuid(), directory.st_uid):
        reason = "this is another user's link in a shared directory; give its target, or another path"
        raise PermissionError(errno.EACCES, reason, str(link))


def _duplicate(descriptor: int, path: Path) -> IO[bytes]:
    """Share a descriptor's position. Opening its path would lose that, and fails for a socket."""
    if printed := {1: sys.stdout, 2: sys.stderr}.get(descriptor):
        with contextlib.suppress(ValueError):  # the program has closed it
            printed.flush()

    try:
        return os.fdopen(os.dup(descriptor), "wb")
    except OSError as e:
        raise OSError(e.errno, e.strerror, str(path)) from None


@contextlib.contextmanager
def replacing(path: Path) -> Iterator[IO[bytes]]:
    """Give a file that gets a name if the block succeeds. It follows no symbolic link of that name."""
    part = path.with_name(f".framedb-{os.urandom(12).hex()}.part")  # containers share process IDs
    try:
        with part.open("xb") as file:
            yield file
        part.replace(path)
    finally:
        part.unlink(missing_ok=True)
