"""Decides whether an object's path may be a link to the agent's file. Go's localfile has the same rules."""

from __future__ import annotations

import contextlib
import os
import sys
from pathlib import Path

_WRITABLE = (
    "this program could change the stored file: "
    "run it as neither root nor the agent's user, or mount the agent's bodies and cache read-only"
)
_UNREACHABLE = (
    "this program cannot reach the stored file in {}: "
    "let it enter the agent's data directory, "
    "or mount the agent's bodies and cache read-only at the agent's paths"
)
NO_ORIGINAL = (
    "this program cannot open the linked file by its name: "
    "let it read the link's directory, or mount that at the agent's path"
)
_UNSHARED = "other processes cannot open this program's descriptors: start it as its final user, with /proc"
_LOGGED = "SQLite writes beside a database in WAL mode: store it with journal_mode=DELETE"


class NoLinkError(Exception):
    """The path must be a copy. The text says what would avoid that, and is empty if nothing would."""


def link_target(descriptor: int, unguarded: bool, resources: contextlib.ExitStack) -> str:
    """Return the target of a link to a file. It is valid while the descriptor and the resources are open.

    Raises NoLinkError if the link would not resolve to the file, or could change it. `unguarded` accepts both.
    """
    if sys.platform != "linux":
        raise NoLinkError

    target = _shared_path(descriptor)
    if unguarded:
        return target

    # The agent's descriptor belongs to the agent's mount, which is writable. This one belongs to ours.
    own, name = _reopen(Path(target))
    resources.callback(os.close, own)

    if _may_change(own, name):
        raise NoLinkError(_WRITABLE)
    if _has_write_ahead_log(own):
        raise NoLinkError(_LOGGED)
    return _shared_path(own)


def name_of(descriptor: int) -> Path | None:
    """Return the name by which this program can open the file of a descriptor."""
    try:
        own, name = _reopen(Path(f"/proc/self/fd/{descriptor}"))
    except NoLinkError, OSError:
        return None

    os.close(own)
    return name


def _shared_path(descriptor: int) -> str:
    """Return the path by which this user's other processes can open a descriptor."""
    with contextlib.suppress(OSError):
        folder = f"/proc/{Path('/proc/self').readlink()}/fd"
        if Path(folder).stat().st_uid == os.geteuid():  # a process that changes its user closes the folder
            os.close(os.open(f"{folder}/{descriptor}", os.O_RDONLY))
            return f"{folder}/{descriptor}"
    raise NoLinkError(_UNSHARED)


def _reopen(descriptor: Path) -> tuple[int, Path]:
    """Open the file of a descriptor's path by its name, as a library does that resolves links."""
    name = descriptor.readlink()
    if name.name.endswith(" (deleted)"):
        raise NoLinkError

    with contextlib.suppress(OSError):
        if name.samefile(descriptor):  # in a container, the name may be that of another file
            return os.open(name, os.O_RDONLY), name
    raise NoLinkError(_UNREACHABLE.format(name.parent))


def _may_change(descriptor: int, name: Path) -> bool:
    """Report whether this program or a child could write, replace or delete a file by its name."""
    if os.fstatvfs(descriptor).f_flag & os.ST_RDONLY:
        return False

    # The mode does not bind root, and the owner can change it.
    if {os.getuid(), os.geteuid()} & {0, os.fstat(descriptor).st_uid}:
        return True

    try:
        os.close(os.open(name, os.O_WRONLY))  # unlike os.access, this counts capabilities; it changes nothing
    except OSError as e:
        return not isinstance(e, PermissionError) or os.access(name.parent, os.W_OK)
    return True


def _has_write_ahead_log(descriptor: int) -> bool:
    """Report whether a file is an SQLite database that cannot be read in a read-only folder."""
    head = os.pread(descriptor, 20, 0)
    return head.startswith(b"SQLite format 3\0") and head[19:] == b"\2"
