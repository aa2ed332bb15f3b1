"""Finds out how large the compressed batches of an Arrow file become. pyarrow unpacks each whole, without a bound.

The numbers of the fields are those of Message.fbs and File.fbs in Arrow's specification.
"""

from __future__ import annotations

import os
import struct
from collections.abc import Iterator
from typing import IO

_HEADER_TYPE, _HEADER, _BODY_LENGTH = 1, 2, 3  # of a Message
_DICTIONARY_BATCH, _RECORD_BATCH = 2, 3  # values of _HEADER_TYPE
_DATA = 1  # of a DictionaryBatch
_BUFFERS, _COMPRESSION = 2, 3  # of a RecordBatch
_DICTIONARIES, _BATCHES = 2, 3  # of a Footer
_TRAILER = 10  # bytes after the footer: its length, and "ARROW1"


class _Table:
    """The table of FlatBuffers to which the offset at a position leads."""

    def __init__(self, file: IO[bytes], position: int) -> None:
        self._file = file
        self._start = position + _read(file, position, "<I")
        self._index = self._start - _read(file, self._start, "<i")

    def find(self, field: int) -> int:
        """Return the position of a field, or 0 if it is absent."""
        entry = 4 + 2 * field
        is_listed = entry < _read(self._file, self._index, "<H")
        offset = _read(self._file, self._index + entry, "<H") if is_listed else 0
        return offset and self._start + offset

    def number(self, field: int, code: str) -> int:
        position = self.find(field)
        return position and _read(self._file, position, code)

    def structs(self, field: int, size: int) -> range:
        """Return the positions of a vector's elements."""
        start = self.find(field) + self.number(field, "<I")
        count = start and _read(self._file, start, "<I")
        return range(start + 4, start + 4 + count * size, size)


def _read(file: IO[bytes], position: int, code: str) -> int:
    file.seek(position)
    return int(struct.unpack(code, file.read(struct.calcsize(code)))[0])


def unpacked_sizes(file: IO[bytes], has_footer: bool) -> Iterator[tuple[int, int]]:
    """Yield the stored and the unpacked bytes of each compressed batch. It ends at damage, which pyarrow reports."""
    try:
        for message, body in _listed_messages(file) if has_footer else _streamed_messages(file):
            kind, batch = message.number(_HEADER_TYPE, "B"), _Table(file, message.find(_HEADER))
            if kind == _DICTIONARY_BATCH:
                kind, batch = _RECORD_BATCH, _Table(file, batch.find(_DATA))

            if kind == _RECORD_BATCH and batch.find(_COMPRESSION):
                # A buffer has an offset and a length. Its data begins with its unpacked length, or -1.
                filled = (buffer for buffer in batch.structs(_BUFFERS, 16) if _read(file, buffer + 8, "<q"))
                lengths = (_read(file, body + _read(file, buffer, "<q"), "<q") for buffer in filled)
                yield message.number(_BODY_LENGTH, "<Q"), sum(max(length, 0) for length in lengths)
    except struct.error, OSError, ValueError, OverflowError:
        return


def _message_at(file: IO[bytes], position: int) -> tuple[_Table, int]:
    """Return a message and the position of its body."""
    if _read(file, position, "<i") == -1:  # the mark that old writers lack
        position += 4
    return _Table(file, position + 4), position + 4 + _read(file, position, "<I")


def _streamed_messages(file: IO[bytes]) -> Iterator[tuple[_Table, int]]:
    position = 0
    while _read(file, position + 4, "<I"):
        message, body = _message_at(file, position)
        yield message, body
        position = body + message.number(_BODY_LENGTH, "<Q")


def _listed_messages(file: IO[bytes]) -> Iterator[tuple[_Table, int]]:
    end = file.seek(-_TRAILER, os.SEEK_END)
    footer = _Table(file, end - _read(file, end, "<I"))
    for field in _DICTIONARIES, _BATCHES:
        for block in footer.structs(field, 24):
            yield _message_at(file, _read(file, block, "<q"))
