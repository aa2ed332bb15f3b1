"""Tells an earlier export, which has become an input of its job, from a table of the user."""

from __future__ import annotations

import csv
import io
import json
import re
from collections.abc import Iterable
from pathlib import Path

from ..._optional import required

_HEAD = 1 << 20  # bytes of a text file that are searched for keys
_FIRST_ROWS = 1000  # of Parquet
_JSON_KEY = re.compile(r'^\{"key":("(?:[^"\\\n]|\\.)*")', re.MULTILINE)


def is_earlier_export(file: Path, keys_of_results: Iterable[str]) -> bool:
    """Report whether a file's first column is `key`, and is empty or has the key of a result."""
    try:
        keys = _first_keys(file)
    except OSError, ValueError, csv.Error:
        return False
    return keys is not None and (not keys or not set(keys).isdisjoint(keys_of_results))


def _first_keys(file: Path) -> list[str] | None:
    """Return None if the first column has another name."""
    with file.open("rb") as opened:
        head = opened.read(_HEAD)
    if head.startswith(b"PAR1"):
        return _keys_of_parquet(file)

    text = head.decode("utf-8-sig", "replace")
    if not text or _JSON_KEY.match(text):
        return [json.loads(key) for key in _JSON_KEY.findall(text)]

    rows = csv.reader(io.StringIO(text[: csv.field_size_limit()], newline=""))
    cells = [row[0].removeprefix("'") for row in rows if row]  # the guard against formulas adds that
    return cells[1:] if cells[:1] == ["key"] else None


def _keys_of_parquet(file: Path) -> list[str] | None:
    with required("pyarrow.parquet").ParquetFile(file) as table:
        if table.schema_arrow.names[:1] != ["key"]:
            return None
        batch = next(table.iter_batches(_FIRST_ROWS, columns=["key"]), None)
    return [] if batch is None else list(map(str, batch.column(0).to_pylist()))
