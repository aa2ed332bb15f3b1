"""Views of shared memory that stay right for as long as they exist, also in a forked child.

A pin belongs to the process that asked for it. A child inherits the views, but the agent reuses their memory when
the parent is done with it. So the pinned pages are copied before a fork, and the child maps each copy at the address
of the original, where its arrays and memoryviews point.
"""

from __future__ import annotations

import functools
import mmap
import os
from collections.abc import Callable
from typing import TypeVar

from .._libc import PROT_NONE, address_of, load_libc

T = TypeVar("T")

_MREMAP_MAYMOVE, _MREMAP_FIXED = 1, 2


class Pin:
    """Keeps a frame in shared memory while any view, slice or reshaped array refers to it.

    A finalizer on the view would run too early, because slices refer to the underlying buffer.
    """

    def __init__(self, release: Callable[[T], None], token: T, data: memoryview) -> None:
        self._release, self._data = functools.partial(release, token), data
        self._forget = _viewed.pop  # module variables may be gone when the finalizer runs

    def __buffer__(self, flags: int) -> memoryview:
        return self._data

    def view(self) -> memoryview | None:
        """Return a view that refers to this pin, or None if the caller has to copy the frame."""
        if load_libc() is None:
            return None
        _viewed[id(self)] = _Pages(self._data)
        if _forking:  # in another thread, which may have missed these pages
            return None
        return memoryview(self)

    def __del__(self) -> None:
        self._forget(id(self), None)
        self._release()


class _Pages:
    """The pages that hold a pinned frame. They are copied once, and all children share that copy."""

    start = length = copy = 0

    def __init__(self, data: memoryview) -> None:
        self._data = data

    def prepare(self) -> None:
        """Copy the pages, in the parent. Without memory for that, `copy` stays 0."""
        if self.copy:
            return
        libc, address = load_libc(), address_of(self._data)
        self._unmap = libc.munmap
        self.start = address - address % mmap.PAGESIZE
        end = address + len(self._data)
        self.length = end + -end % mmap.PAGESIZE - self.start  # the next frame may begin in the last page
        flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | getattr(mmap, "MAP_POPULATE", 0)
        copy = libc.mmap(None, self.length, mmap.PROT_READ | mmap.PROT_WRITE, flags, -1, 0)
        if copy != -1:
            libc.memcpy(copy, self.start, self.length)
            self.copy = copy

    def replace(self) -> None:
        """Move the copy to the address of the original, in the child."""
        if self.copy:
            moved = load_libc().mremap(self.copy, self.length, self.length, _MREMAP_MAYMOVE | _MREMAP_FIXED, self.start)
            self.copy = self.copy if moved == -1 else 0

    def __del__(self) -> None:
        if self.copy:
            self._unmap(self.copy, self.length)


# The pages of all pins with views, oldest first. Where two frames share a page, its later copy has both of them.
_viewed: dict[int, _Pages] = {}
_forking: list[None] = []  # one item for each thread that is about to fork


def _before_fork() -> None:
    _forking.append(None)
    for pages in list(_viewed.values()):
        pages.prepare()


def _in_child() -> None:
    inherited = list(_viewed.values())
    _viewed.clear()
    _forking.clear()
    for pages in inherited:  # if a copy is missing, a crash is better than another frame's bytes
        load_libc().mprotect(pages.start, pages.length, PROT_NONE)
    for pages in inherited:
        pages.replace()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_forking.pop, after_in_child=_in_child)
