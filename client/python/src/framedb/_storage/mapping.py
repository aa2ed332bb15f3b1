"""A read-only mapping of a file that keeps no descriptor."""

from __future__ import annotations

import mmap

from .._libc import MAP_FIXED, address_of, load_libc


def map_file(descriptor: int, size: int) -> memoryview | None:
    """Return the first `size` bytes of a file, or None if they cannot be mapped. The last view unmaps them.

    Before Python 3.13, `mmap.mmap` keeps a copy of the descriptor. So it only reserves the addresses here, and owns
    them. The C library then maps the file in their place.
    """
    libc = load_libc()
    if libc is None:
        return None
    try:
        reserved = mmap.mmap(-1, size, mmap.MAP_PRIVATE, mmap.PROT_READ)
    except (OSError, OverflowError):
        return None

    view = memoryview(reserved)
    if libc.mmap(address_of(view), size, mmap.PROT_READ, mmap.MAP_SHARED | MAP_FIXED, descriptor, 0) == -1:
        return None
    return view
