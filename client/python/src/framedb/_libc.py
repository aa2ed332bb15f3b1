"""Operations on memory mappings that Python's own modules lack."""

from __future__ import annotations

import functools
import mmap
import os
from typing import Any

HUGE_PAGE = 2 << 20
PROT_NONE = 0
_MAP_FIXED, _MADV_COLLAPSE = 0x10, 25  # of Linux
_MFD_CLOEXEC, _MFD_ALLOW_SEALING, _F_ADD_SEALS, _F_SEAL_SHRINK = 1, 2, 1033, 2


@functools.cache
def load_libc() -> Any:
    """Return the C library's functions for memory, or None where Python cannot call them."""
    try:
        import ctypes

        libc, pointer, size, number = ctypes.CDLL(None), ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int
        libc.mmap.argtypes = [pointer, size, number, number, number, ctypes.c_long]
        libc.mremap.argtypes = [pointer, size, size, number, pointer]
        libc.munmap.argtypes = [pointer, size]
        libc.mprotect.argtypes = [pointer, size, number]
        libc.madvise.argtypes = [pointer, size, number]
        libc.memcpy.argtypes = [pointer, pointer, size]
        libc.mmap.restype = libc.mremap.restype = ctypes.c_long
        return libc if ctypes.pythonapi.PyObject_GetBuffer else None
    except ImportError, AttributeError, OSError:
        return None


def address_of(data: memoryview) -> int:
    """Return the address of a view's first byte. ctypes itself tells that only of writable views."""
    import ctypes

    buffer = (ctypes.c_size_t * 16)()  # room for a Py_buffer, which begins with the address
    ctypes.pythonapi["PyObject_GetBuffer"](ctypes.py_object(data), buffer, 0)
    address = int(buffer[0])
    ctypes.pythonapi["PyBuffer_Release"](buffer)
    return address


def create_memory_file(name: str, size: int) -> int:
    """Return the descriptor of a file in memory that cannot shrink. Only written pages take memory. Raises OSError.

    Builds of Python for old C libraries, such as conda-forge's, lack `os.memfd_create` and the names of the seals.
    """
    import fcntl

    create = getattr(load_libc(), "memfd_create", None)
    file: int = create(name.encode(), _MFD_CLOEXEC | _MFD_ALLOW_SEALING) if create else -1
    if file == -1:
        raise OSError("a file in memory cannot be created")

    try:
        os.ftruncate(file, size)
        fcntl.fcntl(file, _F_ADD_SEALS, _F_SEAL_SHRINK)
    except BaseException:
        os.close(file)
        raise
    return file


def use_huge_pages(file: int, offset: int, length: int) -> None:
    """Move a range of a memory file into huge pages, if the kernel can. Each of them must have been written to.

    `offset` and `length` are multiples of HUGE_PAGE.
    """
    if (libc := load_libc()) is None:
        return
    # The kernel wants an aligned mapping, which mmap alone does not give.
    reserved = libc.mmap(None, length + HUGE_PAGE, PROT_NONE, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS, -1, 0)
    if reserved == -1:
        return
    aligned = reserved + -reserved % HUGE_PAGE
    if libc.mmap(aligned, length, mmap.PROT_READ, mmap.MAP_SHARED | _MAP_FIXED, file, offset) != -1:
        libc.madvise(aligned, length, _MADV_COLLAPSE)
    libc.munmap(reserved, length + HUGE_PAGE)
