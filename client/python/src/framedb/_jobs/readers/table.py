"""Joins a job's results into one table of pyarrow."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import chain
from typing import Any

from ..._errors import InvalidArgumentError
from ..._optional import required
from .columns import conform, is_void, to_column, widen
from .result_rows import FIRST_KEY, ORIGIN_COLUMNS, Origin, Result, ResultRows, Row, column_name

type Piece = dict[str, Any]
"""The columns of some rows, by their names."""

_ROWS, _BYTES = 4096, 512 << 10  # of the results that are Python's objects at the same time
_REMEDY = "let the function return the same types for each object, leave the field out of columns=, or use results()"


def join(results: Iterable[Result], job_bucket: str, columns: Sequence[str] | None = None, files: bool = False) -> Any:
    """Return the table of results. The arguments are those of `ResultRows`."""
    return table_of(ResultRows(results, job_bucket, columns, files))


def table_of(rows: ResultRows) -> Any:
    builder = TableBuilder(rows)
    builder.collect(explode=False)
    types = builder.types()
    return builder.join(builder.pieces, types).replace_schema_metadata(rows.metadata(types))


class TableBuilder:
    """Converts rows piece by piece, and gives all pieces the same types at the end."""

    def __init__(self, rows: ResultRows) -> None:
        self._pa = required("pyarrow")
        self._errors = (self._pa.ArrowException, OverflowError)
        self._rows = rows
        self._wanted = None if rows.columns is None else {*ORIGIN_COLUMNS, *rows.columns}

        self.pieces: list[Piece] = []
        self._types: dict[str, Any] = {}  # of all fields in their order; None while a field has had no value
        self._void_types: dict[str, Any] = {}  # for the fields that never get one

    def collect(self, explode: bool) -> None:
        """Read all rows."""
        rows: list[Row] = []
        total = 0

        for origin, row, size in self._rows.read(explode):
            is_table = type(row) is not dict
            if not is_table:
                rows.append(row)
                total += size

            if is_table or len(rows) >= _ROWS or total >= _BYTES:
                self._add_rows(rows)
                rows, total = [], 0
            if is_table:
                self._add_table(origin, row)
        self._add_rows(rows)

    def types(self) -> dict[str, Any]:
        """Return the columns of the table in their order."""
        types = {name: self._void_types[name] if kind is None else kind for name, kind in self._types.items()}
        self._rows.check_columns(types)

        names = list(types) or ["key"]
        if self._rows.columns is not None:
            names = [name for name in ("bucket", "key") if name in names] + list(self._rows.columns)
        elif FIRST_KEY in names:
            names.remove(FIRST_KEY)
        if FIRST_KEY in types:
            names.append(FIRST_KEY)

        types.setdefault("key", self._pa.string())
        return {name: types.get(name, self._pa.null()) for name in names}

    def join(self, pieces: list[Piece], types: dict[str, Any]) -> Any:
        """Return pieces as a table. They give up their columns, so that a converted one does not stay twice."""
        return self._pa.table({name: self._column(pieces, name, kind) for name, kind in types.items()})

    def _to_column(self, cells: list[Any]) -> Any:
        return to_column(cells)

    def _keep(self, piece: Piece) -> None:
        self.pieces.append(piece)

    def _add_table(self, origin: Origin, table: Any) -> None:
        piece = {name: self._pa.repeat(text, table.num_rows) for name, text in origin.items()}
        for field, column in zip(table.column_names, table.columns, strict=True):
            name = column_name(field, table.column_names, origin)
            if self._is_wanted(name):
                piece[name] = column

        for name, column in piece.items():
            try:
                self._note_type(name, column)
            except self._errors as e:
                raise _misfit(origin, name, e) from e
        if table.num_rows:
            self._keep(piece)

    def _add_rows(self, rows: list[Row]) -> None:
        piece = {}
        for name in filter(self._is_wanted, dict.fromkeys(chain.from_iterable(rows))):
            cells = [row.get(name) for row in rows]
            try:
                typed = self._rows.typed_column(name, cells)
                piece[name] = self._to_column(cells) if typed is None else typed
                self._note_type(name, piece[name])
            except self._errors as e:
                raise _misfit(rows[self._odd_cell(name, cells)], name, e) from e

        if piece:
            self._keep(piece)

    def _is_wanted(self, name: str) -> bool:
        if self._wanted is None or name in self._wanted:
            return True
        if name not in self._types:  # for the error about an unknown field
            self._note_type(name, self._pa.nulls(0))
        return False

    def _note_type(self, name: str, column: Any) -> None:
        known = self._types.setdefault(name, None)
        if is_void(column):
            self._void_types.setdefault(name, column.type)
        else:
            self._types[name] = widen(known, column.type)

    def _odd_cell(self, name: str, cells: list[Any]) -> int:
        """Return the index of the cell to blame. If a text precedes many numbers, that is the text."""
        is_first_piece = self._types.get(name) is None
        misfit = self._first_misfit(name, cells)

        kinds = [float if type(cell) is int else type(cell) for cell in cells]
        first = next(index for index, cell in enumerate(cells) if cell is not None)
        return first if is_first_piece and kinds.count(kinds[first]) < kinds.count(kinds[misfit]) else misfit

    def _first_misfit(self, name: str, cells: list[Any]) -> int:
        """Return the index of the first cell that does not fit to those before it."""
        fitting, failing = 0, len(cells)
        while failing - fitting > 1:
            middle = (fitting + failing) // 2
            try:
                self._note_type(name, self._to_column(cells[:middle]))
                fitting = middle
            except self._errors:
                failing = middle
        return fitting

    def _column(self, pieces: list[Piece], name: str, kind: Any) -> Any:
        chunks: list[Any] = []
        for piece in pieces:
            column = piece.pop(name, None) if name != "key" else piece[name]
            try:
                column = self._pa.nulls(len(piece["key"]), kind) if column is None else conform(column, kind)
            except self._errors as e:
                raise _misfit({"key": self._key_of_misfit(piece["key"], column, kind)}, name, e) from e
            chunks += getattr(column, "chunks", [column])
        return self._pa.chunked_array(chunks, kind)

    def _key_of_misfit(self, keys: Any, column: Any, kind: Any) -> str:
        for index, key in enumerate(keys):
            try:
                conform(column.take([index]), kind)
            except self._errors:
                return str(key)
        return str(keys[0])


def _misfit(row: Row, field: str, error: Exception) -> InvalidArgumentError:
    place = repr(row["key"])
    if type(row.get("row")) is int:
        place = f"row {row['row']} of {place}"
    elif type(row.get("position")) is float:
        place = f"the frame at {row['position']:.3f} s of {place}"

    message = f"the field {field!r} of the result for {place} does not fit into one column with the others: {error}"
    return InvalidArgumentError(message, remedy=_REMEDY)
