"""Joins a job's results into one table of pyarrow."""

from __future__ import annotations

import io
import re
from collections.abc import Iterable, Sequence
from typing import Any, TypeAlias

from .._encoding.forms import FRAMES, PARQUET, ROWS, arrow_table, decode_result, form_of
from .._errors import InvalidArgumentError, invalid
from .._optional import required
from .columns import conform, is_void, to_column, widen

Result: TypeAlias = tuple[str, str, str, bytes]
"""A result's bucket, its input's key, its content type and its bytes."""
Row: TypeAlias = dict[str, Any]

_ROWS, _BYTES = 4096, 512 << 10  # of the results that are Python's objects at the same time
_FIRST_KEY = "first_key"
_EARLIER_JOBS = re.compile(r"(?:results/[^/]+/)+")
_REMEDY = "let the function return the same types for each object, leave the field out of columns=, or use results()"


def join(results: Iterable[Result], job_bucket: str, columns: Sequence[str] | None = None, files: bool = False) -> Any:
    """Return the table of results. If `job_bucket` names a set, and so not their own buckets, those get a column.

    With `files`, the keys are paths below a directory, so none is the result of an earlier job.
    """
    columns = [columns] if isinstance(columns, str) else columns
    if columns is not None and not (isinstance(columns, (list, tuple)) and all(isinstance(n, str) for n in columns)):
        raise invalid("columns", f'{columns!r:.100} is not a list of fields: give one such as ["vector"]')

    table = _Table(columns)
    for bucket, key, content_type, data in results:
        origin = {"key": key} if bucket == job_bucket else {"bucket": bucket, "key": key}
        if not files and (earlier := _EARLIER_JOBS.match(key)):
            origin[_FIRST_KEY] = key[earlier.end() :]

        form = form_of(content_type)
        if form == PARQUET:
            table.add_table(origin, arrow_table(data))
        elif form in (ROWS, FRAMES):
            for line in io.BytesIO(data):
                table.add_row(origin, _row_of_line(key, form, line), len(line))
        else:
            table.add_row(origin, _as_row(decode_result(key, content_type, data, for_table=True)), len(data))
    return table.finish()


def _row_of_line(key: str, form: str, line: bytes) -> Row:
    (value,) = decode_result(key, form, line)
    return _flattened(value) if form == FRAMES else _as_row(value)


def _flattened(line: Row) -> Row:
    """Return the row for a frame: its place, and the fields of its meta."""
    place: Row = {name: line[name] for name in ("origin", "time", "version", "position") if name in line}
    return place | {_column_name(name, line["meta"], place): cell for name, cell in line["meta"].items()}


def _as_row(value: Any) -> Row:
    if isinstance(value, dict):
        return value
    return {} if value is None else {"value": value}


def _column_name(field: str, fields: Any, origin: dict[str, str]) -> str:
    """Keep a result's own fields apart from the columns that name its input."""
    if field not in origin:
        return field
    while field in fields:
        field = f"result_{field}"
    return field


class _Table:
    """Converts results piece by piece, and gives all pieces the same types at the end."""

    def __init__(self, columns: Sequence[str] | None) -> None:
        self._pa = required("pyarrow")
        self._errors = (self._pa.ArrowException, OverflowError)
        self._columns = columns
        self._wanted = None if columns is None else {"bucket", "key", _FIRST_KEY, *columns}

        self._rows: list[Row] = []
        self._bytes = 0
        self._pieces: list[dict[str, Any]] = []
        self._types: dict[str, Any] = {}  # of all fields in their order; None while a field has had no value
        self._void_types: dict[str, Any] = {}  # for the fields that never get one

    def add_row(self, origin: dict[str, str], row: Row, size: int) -> None:
        if not origin.keys().isdisjoint(row):
            row = {_column_name(name, row, origin): cell for name, cell in row.items()}
        self._rows.append(origin | row)

        self._bytes += size
        if len(self._rows) >= _ROWS or self._bytes >= _BYTES:
            self._convert_rows()

    def add_table(self, origin: dict[str, str], table: Any) -> None:
        self._convert_rows()

        piece = {name: self._pa.repeat(text, table.num_rows) for name, text in origin.items()}
        for field, column in zip(table.column_names, table.columns, strict=True):
            name = _column_name(field, table.column_names, origin)
            if self._is_wanted(name):
                piece[name] = column

        for name, column in piece.items():
            try:
                self._note_type(name, column)
            except self._errors as e:
                raise _misfit(origin["key"], name, e) from e
        if table.num_rows:
            self._pieces.append(piece)

    def finish(self) -> Any:
        self._convert_rows()
        types = {name: self._void_types[name] if kind is None else kind for name, kind in self._types.items()}
        has_fields = bool(types.keys() - {"bucket", "key", _FIRST_KEY})

        names = list(types) or ["key"]
        if self._columns is not None:
            if has_fields and (unknown := [name for name in self._columns if name not in types]):
                raise invalid("columns", f"no result has the field {unknown[0]!r}: choose among {names!r:.400}")
            names = [name for name in ("bucket", "key") if name in names] + list(self._columns)
        elif _FIRST_KEY in names:
            names.remove(_FIRST_KEY)
        if _FIRST_KEY in types:
            names.append(_FIRST_KEY)

        types.setdefault("key", self._pa.string())
        return self._pa.table(
            {name: self._column(name, types.get(name, self._pa.null())) for name in dict.fromkeys(names)}
        )

    def _is_wanted(self, name: str) -> bool:
        if self._wanted is None or name in self._wanted:
            return True
        self._note_type(name, self._pa.nulls(0))  # for the error about an unknown field
        return False

    def _note_type(self, name: str, column: Any) -> None:
        known = self._types.setdefault(name, None)
        if is_void(column):
            self._void_types.setdefault(name, column.type)
        else:
            self._types[name] = widen(known, column.type)

    def _convert_rows(self) -> None:
        rows, self._rows, self._bytes = self._rows, [], 0
        piece = {}
        for name in filter(self._is_wanted, dict.fromkeys(name for row in rows for name in row)):
            cells = [row.get(name) for row in rows]
            try:
                piece[name] = to_column(cells)
                self._note_type(name, piece[name])
            except self._errors as e:
                raise _misfit(rows[self._first_misfit(name, cells)]["key"], name, e) from e

        if piece:
            self._pieces.append(piece)

    def _first_misfit(self, name: str, cells: list[Any]) -> int:
        """Return the index of the first cell that does not fit to those before it."""
        fitting, failing = 0, len(cells)
        while failing - fitting > 1:
            middle = (fitting + failing) // 2
            try:
                self._note_type(name, to_column(cells[:middle]))
                fitting = middle
            except self._errors:
                failing = middle
        return fitting

    def _column(self, name: str, kind: Any) -> Any:
        chunks: list[Any] = []
        for piece in self._pieces:
            column = piece.pop(name, None) if name != "key" else piece[name]
            try:
                column = self._pa.nulls(len(piece["key"]), kind) if column is None else conform(column, kind)
            except self._errors as e:
                raise _misfit(self._key_of_misfit(piece["key"], column, kind), name, e) from e
            chunks += getattr(column, "chunks", [column])
        return self._pa.chunked_array(chunks, kind)

    def _key_of_misfit(self, keys: Any, column: Any, kind: Any) -> str:
        for index, key in enumerate(keys):
            try:
                conform(column.take([index]), kind)
            except self._errors:
                return str(key)
        return str(keys[0])


def _misfit(key: str, field: str, error: Exception) -> InvalidArgumentError:
    message = f"the field {field!r} of the result for {key!r} does not fit into one column with the others: {error}"
    return InvalidArgumentError(message, remedy=_REMEDY)
