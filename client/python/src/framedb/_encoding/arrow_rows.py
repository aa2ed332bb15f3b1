"""Reads the rows of Arrow's files and streams, as Feather and Hugging Face's `save_to_disk` write them."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .._errors import InvalidArgumentError
from .._optional import required
from .arrow_sizes import unpacked_sizes
from .lines import MAX_ROW, TOO_LARGE, Record

ARROW_FILE, ARROW_STREAM = b"ARROW1\0\0", b"\xff\xff\xff\xff"

_MAX_BATCH = 1024  # rows that are Python's objects at the same time
_MAX_UNPACKED, _MAX_RATIO = 16 * MAX_ROW, 20  # a compressed batch may exceed only one of them
_SHARING = re.compile("dictionary<|_view|run_end_encoded<")  # types in which any number of rows may share one value


def read_arrow(path: str, head: bytes) -> Iterator[Record]:
    """Yield the records. Raises InvalidArgumentError where the file is damaged."""
    pa = required("pyarrow")
    _check_sizes(path, head)

    try:
        with pa.OSFile(path) as file:  # a mapped file would kill the process if somebody truncated it
            if head.startswith(ARROW_FILE):
                reader = pa.ipc.open_file(file)
                batches = map(reader.get_batch, range(reader.num_record_batches))
            else:
                batches = pa.ipc.open_stream(file)

            for batch in batches:
                refuse_periods(batch.schema)
                batch.validate(full=True)  # Arrow trusts the offsets in a file
                yield from _of_batch(batch)
    except (pa.ArrowException, OSError) as e:
        raise InvalidArgumentError(f"the Arrow file is damaged or cut off ({e})") from e


def refuse_periods(schema: Any) -> None:
    """Raise InvalidArgumentError for a column of pandas' `Period`, which Arrow gives as a count of periods."""
    for field in schema:
        stored = (field.metadata or {}).get(b"ARROW:extension:name", b"")  # unless pandas has registered its type
        if stored == b"pandas.period" or getattr(field.type, "extension_name", "") == "pandas.period":
            message = f"its column {field.name!r:.100} has pandas' type Period, whose values would be plain numbers"
            raise InvalidArgumentError(message, remedy="write that column with astype(str) or dt.to_timestamp()")


def _check_sizes(path: str, head: bytes) -> None:
    with Path(path).open("rb") as file:
        for stored, unpacked in unpacked_sizes(file, head.startswith(ARROW_FILE)):
            if unpacked > max(_MAX_UNPACKED, _MAX_RATIO * stored):
                message = f"a record batch of {stored} bytes would take {unpacked >> 20} MiB of memory"
                raise InvalidArgumentError(message, remedy="write the file with smaller batches, or as Parquet")


def _of_batch(batch: Any) -> Iterator[Record]:
    shares_values = any(_SHARING.search(str(kind)) for kind in batch.schema.types)

    for start in range(0, len(batch), _MAX_BATCH):
        rows = batch.slice(start, _MAX_BATCH)
        most = len(rows) * rows.get_total_buffer_size() if shares_values else rows.nbytes
        if most <= MAX_ROW:
            yield from map(Record, rows.to_pylist())
        else:
            yield from (_of_row(rows.slice(index, 1), shares_values) for index in range(len(rows)))


def _of_row(row: Any, shares_values: bool) -> Record:
    if shares_values or row.nbytes <= MAX_ROW:  # shared values count in `nbytes` of each row
        (fields,) = row.to_pylist()
        if sum(len(value) for value in fields.values() if isinstance(value, (str, bytes))) <= MAX_ROW:
            return Record(fields)
    return Record(None, fault=TOO_LARGE)
