"""Writes a job's rows to a file, with memory that does not grow with their number."""

from __future__ import annotations

import base64
import contextlib
import datetime
import decimal
import json
import logging
import math
import os
import pickle
import re
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import IO, Any

from ..._errors import ConflictError, InvalidArgumentError, invalid
from ..._storage.destination import open_destination
from .reading import Reading
from .result_rows import ORIGIN_COLUMNS, ResultRows, Row, column_name

_log = logging.getLogger("framedb")

_MAX_COLUMNS = 16384  # the most that spreadsheets open
_BATCH = 256 << 10  # characters of CSV that are in memory together

# A spreadsheet computes a text that begins so. Some skip spaces first, and some take the wide forms too.
_FORMULA = re.compile("[\t\r\n]|[ \0]*[-=+@\uff1d\uff0b\uff0d\uff20]")
_PLAIN_NUMBER = re.compile(r"[-+](?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][-+]?[0-9]+)?")
# Spreadsheets may also begin another cell at a semicolon or a tab.
_NEEDS_QUOTES = re.compile('[",;\t\r\n]')


def export(
    rows: ResultRows, path: str | os.PathLike[str], reading: Reading | None = None, escape_formulas: bool = True
) -> int:
    """Write the format that a path's extension names, and return the number of rows. `reading` feeds the rows."""
    suffix = Path(path).suffix.lower() if isinstance(path, (str, os.PathLike)) else ""
    if suffix not in (".csv", ".jsonl", ".parquet"):
        raise invalid("path", f"{path!r:.200} names no format: give a path that ends with .csv, .parquet or .jsonl")

    path, cells = Path(path).expanduser(), _Cells(escape_formulas)
    make_parents(path)

    with open_destination(path) as out:
        count = _write(rows, path, cells, out)
        if not count and reading and (reading.is_incomplete or not rows.has_results) and path.is_file():
            message = f"{str(path)!r} is left unchanged, because the job has no row to export"
            raise ConflictError(message, remedy="finish the job, or delete the file if you want an empty export")

    if cells.escaped:
        note = "%r has an apostrophe before each text that a spreadsheet would compute (%d): for a program, give %s"
        _log.warning(note, str(path), cells.escaped, "escape_formulas=False")
    return count


def make_parents(path: Path) -> None:
    """Create the directories above a file. Raises InvalidArgumentError if a file is in the way."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
    except (FileExistsError, NotADirectoryError) as e:
        raise invalid("path", f"{str(path.parent)!r:.200} is not a directory: give another path") from e


def _write(rows: ResultRows, path: Path, cells: _Cells, out: IO[bytes]) -> int:
    if path.suffix.lower() == ".jsonl":
        return _write_lines(rows, out)

    with _spool_beside(path) as spool:
        if path.suffix.lower() == ".csv":
            return _write_csv(rows, cells, spool, out)

        from .export_parquet import write_parquet

        return write_parquet(rows, spool, out)


def _spool_beside(path: Path) -> IO[bytes]:
    """Return a file without a name. A header or a schema needs the last row, and /tmp may be in memory."""
    try:
        return tempfile.TemporaryFile(dir=path.parent)
    except OSError:
        return tempfile.TemporaryFile()


def _plain_rows(rows: ResultRows) -> Iterator[Row]:
    """Yield the rows with only the chosen columns, also those of tables."""
    found: dict[str, Any] = {}
    for row in _all_rows(rows):
        if rows.columns is None:
            yield row
            continue

        found.update(dict.fromkeys(row))
        yield {name: row.get(name) for name in (*(name for name in row if name in ORIGIN_COLUMNS), *rows.columns)}
    rows.check_columns(found)


def _all_rows(rows: ResultRows) -> Iterator[Row]:
    for origin, row, _ in rows.read(explode=True, text_times=True):
        if type(row) is dict:
            yield row
            continue

        table = row.rename_columns([column_name(name, row.column_names, origin) for name in row.column_names])
        for batch in table.to_batches(1024):
            yield from (origin | fields for fields in batch.to_pylist())


def _plain(value: Any) -> Any:
    """Return what JSON has in place of an array, bytes, a date or a decimal."""
    if hasattr(value, "tolist"):
        is_time = value.dtype.kind in "mM"  # tolist would drop the unit
        return (value.astype(str) if is_time else value).tolist()
    if isinstance(value, bytes):
        with contextlib.suppress(UnicodeDecodeError):
            if b"\0" not in value:
                return value.decode()
        return "base64:" + base64.b64encode(value).decode()
    return value.isoformat() if isinstance(value, (datetime.date, datetime.time)) else str(value)


_to_json = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, allow_nan=False, default=_plain).encode


def json_text(value: Any) -> str:
    """Return JSON that any parser reads, which has null for NaN and Infinity."""
    try:
        return _to_json(value)
    except ValueError:
        return _to_json(json.loads(json.dumps(value, default=_plain), parse_constant=lambda _: None))


def _write_lines(rows: ResultRows, out: IO[bytes]) -> int:
    count = 0
    for row in _plain_rows(rows):
        out.write(json_text(row).encode(errors="replace") + b"\n")
        count += 1
    return count


class _Cells:
    """Makes the cells of one CSV file, and counts those that have got an apostrophe."""

    def __init__(self, escape_formulas: bool) -> None:
        self._escape_formulas = escape_formulas
        self.escaped = 0

    def of(self, value: Any) -> str:
        kind = type(value)
        if kind is str:
            if self._escape_formulas and _FORMULA.match(value) and not _PLAIN_NUMBER.fullmatch(value):
                self.escaped += 1
                value = "'" + value
            return _quoted(value)

        if kind is int or kind is float:
            return repr(value) if kind is int or math.isfinite(value) else ""
        if value is None:
            return ""
        if kind is decimal.Decimal:  # a number, which needs no apostrophe
            return f"{value:f}"
        if kind in (list, dict, tuple, bool):
            return _quoted(json_text(value))
        return self.of(_plain(value))


def _quoted(text: str) -> str:
    return '"' + text.replace('"', '""') + '"' if _NEEDS_QUOTES.search(text) else text


def _write_csv(rows: ResultRows, cells: _Cells, spool: IO[bytes], out: IO[bytes]) -> int:
    columns: dict[str, None] = {}
    batches, count, is_ascii = 0, 0, True
    for width, lines in _batches(rows, cells, columns):
        pickle.dump((width, lines), spool)
        batches, count, is_ascii = batches + 1, count + len(lines), is_ascii and all(map(str.isascii, lines))

    # Excel needs the byte-order mark to read UTF-8. ASCII gets none, because some programs take it for text.
    header = ",".join(map(cells.of, columns or dict.fromkeys(("key", *(rows.columns or ()))))) + "\r\n"
    out.write(header.encode("utf-8" if is_ascii and header.isascii() else "utf-8-sig", "replace"))

    spool.seek(0)
    for _ in range(batches):
        width, lines = pickle.load(spool)
        end = "," * (len(columns) - width) + "\r\n"  # for the columns that later rows have brought
        out.write((end.join(lines) + end).encode(errors="replace"))
    return count


def _batches(rows: ResultRows, cells: _Cells, columns: dict[str, None]) -> Iterator[tuple[int, list[str]]]:
    """Yield lines of CSV that have the same number of cells, with that number. New fields are added to `columns`."""
    lines: list[str] = []
    size = 0

    for row in _plain_rows(rows):
        has_new_fields = not row.keys() <= columns.keys()
        if lines and (has_new_fields or size >= _BATCH):
            yield len(columns), lines
            lines, size = [], 0
        if has_new_fields:
            _add_columns(columns, row)

        lines.append(",".join(map(cells.of, map(row.get, columns))))
        size += len(lines[-1])

    if lines:
        yield len(columns), lines


def _add_columns(columns: dict[str, None], row: Row) -> None:
    columns.update(dict.fromkeys(row))
    if len(columns) > _MAX_COLUMNS:
        message = f"with the result for {row['key']!r}, the CSV has more than {_MAX_COLUMNS} columns"
        raise InvalidArgumentError(message, remedy="choose some with columns=, or export to .jsonl")
