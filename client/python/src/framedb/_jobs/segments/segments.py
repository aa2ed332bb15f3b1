"""The files of a checkpoint directory, and their format.

A segment is written once under a random name, and never changed. Each record begins with the first bytes of that
name. So a reader finds the next record after damage, and never takes a part of an answer for a record.

The segments of a version are in NAME/version-VERSION. A segment's name is 32 hexadecimal digits, and then ANSWERS or
CANCELLED. The empty file "keep.framedb-checkpoints" keeps the folder in existence on a mounted S3 bucket.

A segment begins with the line "framedb-checkpoints 1", and a reader refuses a higher number. Records follow, with
big-endian numbers. They hold no pickle.

    8 bytes       the first 16 digits of the segment's name
    4, 8          the sizes of the head and the data
    up to 65,536  the head, a JSON object
    4             the CRC-32 of all that
    any           the data, such as a result's bytes
    4             the CRC-32 of the data

The fields of its head tell what a record is. A reader ignores other records and fields. Times are in milliseconds
since 1970.

id, call, used, time, key, function, content_type
    An answer for a whole file. `call` is a hash of all that it depends on, and `used` says what that is, in the
    letters of saved_lines.py. `time` is 0 for a result from before the job had `checkpoint_dir`. Such an
    answer, and one that was copied from another file, also has `taken`: when this file got the answer.
fingerprint, parts
    The description of a function.
rejected
    The `call` of a file that has failed, as if it had used the key.
cancel
    The `id` of an answer that no longer counts.
block, group, key, time, function, copies, size
    A block of answers for rows or frames; see blocks.py.
group, ids, time
    Cancellations for that group. The data has IDs of 16 bytes, and `ids` names the record. They also cancel equal
    answers for the same input from before `time`.
compared
    A note that a result in the agent was compared with the directory, and that no answer was missing. Later runs
    skip that comparison.

An answer and a block may also have `folder`, the real path or the URL of the job's inputs.
"""

from __future__ import annotations

import contextlib
import errno
import json
import os
import re
import struct
import zlib
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import IO, NamedTuple

from ..._errors import ConflictError
from ..wire import Message

ANSWERS, CANCELLED = ".answers.framedb-checkpoints", ".cancelled.framedb-checkpoints"
PIECE = 1 << 20

_FORMAT = 1
_FIRST_LINE = b"framedb-checkpoints %d\n" % _FORMAT
_ANY_FIRST_LINE = re.compile(rb"framedb-checkpoints (\d{1,6})\n")
_NAME = re.compile(r"[0-9a-f]{32}")
_START = struct.Struct(">8sIQ")  # the marker, and the sizes of the head and the data
_CRC = struct.Struct(">I")
_MAX_HEAD = 64 << 10
_SEARCH = 4096  # bytes that are searched for a marker at once

_to_json = json.JSONEncoder(separators=(",", ":")).encode


class DamageError(Exception):
    """A record is torn or damaged."""


class NewRecord(NamedTuple):
    """The pieces have `size` bytes together."""

    head: Message
    size: int = 0
    pieces: Iterable[bytes] = ()


class Record(NamedTuple):
    """It begins at `offset`, and its `size` bytes of data at `start`."""

    head: Message
    offset: int
    start: int
    size: int

    def start_of_previous(self, size: int) -> int:
        """Return where the data of the record before this one begins, if it has this size."""
        return self.offset - _CRC.size - size


def list_segments(folder: Path, ending: str) -> list[Path]:
    """Return none if the folder is missing."""
    try:
        return sorted(path for path in folder.iterdir() if _NAME.match(path.name) and path.name.endswith(ending))
    except FileNotFoundError:
        return []


@contextlib.contextmanager
def stale_as_missing() -> Iterator[None]:
    """Raise FileNotFoundError where NFS says that another machine has deleted a segment."""
    try:
        yield
    except OSError as e:
        if e.errno == errno.ESTALE:
            raise FileNotFoundError(errno.ENOENT, e.strerror, e.filename) from e
        raise


def write_segment(folder: Path, ending: str, records: Iterable[NewRecord]) -> Path:
    """Write and sync a new segment. It is not renamed, which some FUSE drives cannot do. Raises OSError."""
    path = folder / (os.urandom(16).hex() + ending)
    marker = _marker_of(path)
    try:
        with path.open("xb") as file:
            file.write(_FIRST_LINE)
            for record in records:
                file.writelines(_encode(marker, record))
            file.flush()
            os.fsync(file.fileno())
    except OSError, DamageError:
        with contextlib.suppress(OSError):
            path.unlink()
        raise

    sync_folder(folder)
    return path


def sync_folder(folder: Path) -> None:
    with contextlib.suppress(OSError):  # not each file system can
        descriptor = os.open(folder, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


def _marker_of(path: Path) -> bytes:
    return bytes.fromhex(path.name[:16])


def _encode(marker: bytes, record: NewRecord) -> Iterator[bytes]:
    head = _to_json(record.head).encode()
    front = _START.pack(marker, len(head), record.size) + head
    yield front + _CRC.pack(zlib.crc32(front))

    crc = 0
    for piece in record.pieces:
        crc = zlib.crc32(piece, crc)
        yield piece
    yield _CRC.pack(crc)


class Segment:
    """Reads an open segment. Only one thread may use it. `with_torn` also gives a record whose data is cut."""

    def __init__(self, path: Path, file: IO[bytes], with_torn: bool = False) -> None:
        self._with_torn = with_torn
        self._path, self._file, self._marker = path, file, _marker_of(path)
        self._size = file.seek(0, os.SEEK_END)

    def records(self, on_damage: Callable[[Path], None]) -> Iterator[Record]:
        """Yield the records whose heads are whole, and skip their data. Raises ConflictError for a newer format."""
        self._file.seek(0)
        first = _ANY_FIRST_LINE.match(self._file.read(64))
        if first and int(first[1]) > _FORMAT:
            message = f"{str(self._path)!r} has checkpoints of a newer format"
            raise ConflictError(message, field="checkpoint_dir", remedy="upgrade the package framedb")

        offset = first.end() if first else 0
        while offset < self._size:
            try:
                record = self.record_at(offset)
            except DamageError:
                on_damage(self._path)
                offset = self._find_marker(offset + 1)
            else:
                yield record
                offset = record.start + record.size + _CRC.size

        if offset > self._size:
            on_damage(self._path)

    def record_at(self, offset: int) -> Record:
        """Read a head. Raises DamageError."""
        self._file.seek(offset)
        front = self._read(_START.size)
        marker, head_size, size = _START.unpack(front)

        start = offset + _START.size + head_size + _CRC.size
        is_usable = start < self._size if self._with_torn else start + size + _CRC.size <= self._size
        if marker != self._marker or head_size > _MAX_HEAD or not is_usable:
            raise DamageError

        text = self._read(head_size)
        self._check(zlib.crc32(front + text))
        with contextlib.suppress(ValueError, RecursionError):
            if isinstance(head := json.loads(text), dict):
                return Record(head, offset, start, min(size, self._size - start))
        raise DamageError

    def data_of(self, record: Record) -> Iterator[bytes]:
        """Yield the data in pieces. Raises DamageError, perhaps after the last one."""
        self._file.seek(record.start)
        crc = 0
        for done in range(0, record.size, PIECE):
            piece = self._read(min(PIECE, record.size - done))
            crc = zlib.crc32(piece, crc)
            yield piece
        self._check(crc)

    def _read(self, size: int) -> bytes:
        data = self._file.read(size)
        if len(data) < size:
            raise DamageError
        return data

    def _check(self, crc: int) -> None:
        if self._read(_CRC.size) != _CRC.pack(crc):
            raise DamageError

    def _find_marker(self, offset: int) -> int:
        for start in range(offset, self._size, _SEARCH):
            self._file.seek(start)
            if (found := self._file.read(_SEARCH + len(self._marker)).find(self._marker)) >= 0:
                return start + found
        return self._size
