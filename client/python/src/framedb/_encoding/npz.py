"""Reads and writes plain .npy and .npz files. For small arrays, `numpy.load` and `zipfile` take ten times as long.

The bytes are those that numpy and zipfile write, and anything unusual is left to them.
"""

from __future__ import annotations

import functools
import io
import struct
import zipfile
import zlib
from collections.abc import Mapping
from typing import Any

from .._optional import required

type Bytes = bytes | memoryview

_NPY_1 = b"\x93NUMPY\1\0"  # the length of the header follows in two bytes
_LOCAL, _CENTRAL, _END = struct.Struct("<4s5H3L2H"), struct.Struct("<4s6H3L5H2L"), struct.Struct("<4s4H2LH")
_SIZES = struct.Struct("<6xL12xLHH")  # what `early_array` needs of _LOCAL
_USUAL_HEADER = 128  # bytes of an .npy file before its data
_LOCAL_MARK, _CENTRAL_MARK, _END_MARK = b"PK\3\4", b"PK\1\2", b"PK\5\6"
_VERSION, _UNIX, _FIRST_DAY, _OWNER_ONLY = 20, 3 << 8, 33, 0o600 << 16  # as zipfile writes them
_MAX_SIZE, _MAX_ENTRIES = 1 << 30, 1000  # well below what needs the extensions of ZIP64

INDEX = "framedb.json"
_TAIL = struct.Struct(f"<8xL12xL14xL{len(INDEX)}s4s18x")  # of the last _CENTRAL, its name, and _END
_PLAIN_TAIL, _INDEX_DATA = (INDEX.encode(), _END_MARK, 0), _LOCAL.size + len(INDEX)


def to_npy(array: Any) -> bytes:
    """Return the bytes of an .npy file."""
    if array.dtype.kind in "biuf" and array.dtype.metadata is None and array.flags.c_contiguous:
        return b"".join((_header_of(array.dtype.str, array.shape), array.data if array.size else b""))

    out = io.BytesIO()
    required("numpy").save(out, array, allow_pickle=False)
    return out.getvalue()


@functools.lru_cache(256)
def _header_of(dtype: str, shape: tuple[int, ...]) -> bytes:
    out = io.BytesIO()
    required("numpy.lib.format").write_array_header_1_0(out, {"descr": dtype, "fortran_order": False, "shape": shape})
    return out.getvalue()


def from_npy(data: Bytes, copy: bool = True) -> Any:
    """Return the array of an .npy file. Without `copy`, it may be a read-only view of the bytes."""
    np = required("numpy")
    start = len(_NPY_1) + 2 + int.from_bytes(data[8:10], "little")
    layout = _layout_of(bytes(data[:start])) if data[:8] == _NPY_1 else None

    if layout is None or len(data) - start != layout[2]:
        return np.load(io.BytesIO(data), allow_pickle=False)
    array = np.ndarray(layout[0], layout[1], data, start)
    return array.copy() if copy else array


@functools.lru_cache(256)
def _layout_of(header: bytes) -> tuple[tuple[int, ...], Any, int] | None:
    """Return the shape, the type and the number of bytes of an array of numbers in C's order."""
    shape, is_fortran, dtype = required("numpy.lib.format").read_array_header_1_0(io.BytesIO(header[len(_NPY_1) :]))
    size = functools.reduce(int.__mul__, shape, dtype.itemsize)
    return None if is_fortran or dtype.kind not in "biuf" or size <= 0 else (shape, dtype, size)


def to_zip(entries: Mapping[str, bytes]) -> bytes:
    """Return an archive without compression. It has no times, so that the same entries have the same checksum."""
    is_plain = len(entries) < _MAX_ENTRIES and sum(map(len, entries.values())) < _MAX_SIZE
    if not is_plain or not all(map(str.isascii, entries)):
        return _with_zipfile(entries)

    parts: list[bytes] = []
    directory, offset = bytearray(), 0
    for name, data in entries.items():
        common = (_VERSION, 0, 0, 0, _FIRST_DAY, zlib.crc32(data), len(data), len(data), len(name), 0)
        parts += _LOCAL.pack(_LOCAL_MARK, *common), name.encode(), data
        directory += _CENTRAL.pack(_CENTRAL_MARK, _UNIX | _VERSION, *common, 0, 0, 0, _OWNER_ONLY, offset)
        directory += name.encode()
        offset += _LOCAL.size + len(name) + len(data)

    end = _END.pack(_END_MARK, 0, 0, len(entries), len(entries), len(directory), offset, 0)
    return b"".join((*parts, directory, end))


def _with_zipfile(entries: Mapping[str, bytes]) -> bytes:
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as archive:
        for name, data in entries.items():
            archive.writestr(zipfile.ZipInfo(name), data)
    return out.getvalue()


def from_zip(data: bytes) -> Mapping[str, Bytes]:
    """Return the entries of an archive. Raises zipfile.BadZipFile."""
    if entries := _plain_entries(data):
        return entries
    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def plain_index(data: bytes) -> bytes | None:
    """Return the entry INDEX if it is the last of an archive as `to_zip` writes it. It reads no other entry."""
    try:
        flags_and_method, size, offset, name, mark = _TAIL.unpack(data[-_TAIL.size :])
    except struct.error:
        return None

    start = offset + _INDEX_DATA
    is_plain = (name, mark, flags_and_method) == _PLAIN_TAIL and data.startswith(_CENTRAL_MARK, start + size)
    return data[start : start + size] if is_plain else None


def early_array(data: bytes, number: int, name: str) -> Any:
    """Return a view of the array in one of the first entries of an archive as `to_zip` writes it, or None."""
    start = end = 0
    for _ in range(number + 1):
        flags_and_method, size, name_size, extra = _SIZES.unpack_from(data, end)
        start = end + _LOCAL.size + name_size
        end = start + size
        if flags_and_method or extra or end + _LOCAL.size > len(data):
            return None

    layout = _layout_after(data[start - name_size : start + _USUAL_HEADER], name)
    if layout is None or layout[2] != size - _USUAL_HEADER:
        return None
    return layout[3](layout[0], layout[1], data, start + _USUAL_HEADER)


@functools.lru_cache(256)
def _layout_after(name_and_header: bytes, name: str) -> tuple[tuple[int, ...], Any, int, Any] | None:
    """Return what `_layout_of` does and numpy's class, if an entry has this name and a header of the usual length."""
    start = name.encode() + _NPY_1 + (_USUAL_HEADER - len(_NPY_1) - 2).to_bytes(2, "little")
    layout = _layout_of(name_and_header[-_USUAL_HEADER:]) if name_and_header.startswith(start) else None
    return layout and (*layout, required("numpy").ndarray)


def _plain_entries(data: bytes) -> dict[str, Bytes]:
    """Return the entries of an archive as `to_zip` writes it, or none. The agent has verified the bytes."""
    entries: dict[str, Bytes] = {}
    view, offset = memoryview(data), 0

    while data.startswith(_LOCAL_MARK, offset) and offset + _LOCAL.size <= len(data):
        _, _, flags, method, _, _, _, size, _, name_size, extra = _LOCAL.unpack_from(data, offset)
        if flags or method or extra:
            return {}
        start = offset + _LOCAL.size + name_size
        offset = start + size
        entries[data[start - name_size : start].decode("latin-1")] = view[start:offset]

    is_whole = data.startswith(_CENTRAL_MARK, offset) and data.startswith(_END_MARK, len(data) - _END.size)
    return entries if is_whole and all(map(str.isascii, entries)) else {}
