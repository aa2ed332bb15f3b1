"""What can be said of a table without reading all of it: about how many rows it has, and its declared types."""

from __future__ import annotations

import contextlib
import time
import zipfile
from collections.abc import Iterator
from typing import Any, BinaryIO

from ..._encoding.arrow_rows import ARROW_FILE, ARROW_STREAM
from ..._optional import required
from ..item import JobItem
from .records import read_records
from .row_options import RowOptions

_PARQUET, _ZIP = b"PAR1", b"PK\3\4"

# A sample must be much larger than the buffers of its parser, which reads ahead.
_SAMPLE_BYTES, _SAMPLE_ROWS, _SAMPLE_SECONDS = 2 << 20, 200, 2.0


class _OpenItem(JobItem):
    """Gives a parser a file whose position its owner can see."""

    def __init__(self, item: JobItem, file: BinaryIO) -> None:
        vars(self).update(vars(item))
        self._file = file

    def _open_file(self) -> BinaryIO:
        return self._file


def estimate_rows(item: JobItem, options: RowOptions) -> int:
    """Count a small table, and extrapolate from the beginning of a large one."""
    head = _head_of(item)
    if head.startswith(_PARQUET):
        return int(required("pyarrow.parquet").read_metadata(item.unguarded_path).num_rows)
    if head.startswith((ARROW_FILE, ARROW_STREAM)):
        return _estimate_arrow(item, head)

    count, deadline = 0, time.monotonic() + _SAMPLE_SECONDS
    with item._open_file() as file:
        records = read_records(_OpenItem(item, file), lambda guess: None, options, guesses=True)
        for count, _ in enumerate(records, 1):
            if count % _SAMPLE_ROWS == 0 and (file.tell() >= _SAMPLE_BYTES or time.monotonic() > deadline):
                share = _share_of_entry(item, file.tell()) if head.startswith(_ZIP) else file.tell() / item.size
                return round(count / share)
    return count


def _share_of_entry(item: JobItem, position: int) -> float:
    """Return how much of a workbook's sheet lies before a position in the archive."""
    with item._open_file() as file, zipfile.ZipFile(file) as archive:
        start, size = max((e.header_offset, e.compress_size) for e in archive.infolist() if e.header_offset < position)
    return min((position - start) / size, 1)


def _estimate_arrow(item: JobItem, head: bytes) -> int:
    with _arrow_reader(item, head) as (file, reader):
        if head.startswith(ARROW_FILE):
            last = reader.num_record_batches - 1
            return int(len(reader.get_batch(0)) * last + len(reader.get_batch(last)))
        return int(len(reader.read_next_batch()) * item.size / file.tell())


def declared_schema(item: JobItem) -> Any:
    """Return the schema of Parquet or Arrow, and None for any other table."""
    head = _head_of(item)
    if head.startswith(_PARQUET):
        return required("pyarrow.parquet").read_schema(item.unguarded_path)
    if head.startswith((ARROW_FILE, ARROW_STREAM)):
        with _arrow_reader(item, head) as (_, reader):
            return reader.schema
    return None


@contextlib.contextmanager
def _arrow_reader(item: JobItem, head: bytes) -> Iterator[tuple[Any, Any]]:
    pa = required("pyarrow")
    with pa.OSFile(item.unguarded_path) as file:
        yield file, pa.ipc.open_file(file) if head.startswith(ARROW_FILE) else pa.ipc.open_stream(file)


def _head_of(item: JobItem) -> bytes:
    with item._open_file() as file:
        return file.read(len(ARROW_FILE))
