"""The row that a job with `rows=True` gives to its function."""

from __future__ import annotations

import pickle
from collections.abc import Iterator, Mapping
from typing import Any

from .item import JobItem
from .lines.calls import KEY, NUMBER, SOURCE, Usage
from .places import split_place

_IMMUTABLE = frozenset((str, int, float, bool, bytes, type(None)))


class JobRow(Mapping[str, Any]):
    """A read-only mapping with the fields of one row. Those of CSV and TSV are texts.

    When its object changes, a row keeps its answer if its fields are equal. If the function has used `number`, `input`
    or `source`, those must be equal too. Pickling counts as using them. Give `dict(row)` to another process, and to
    `json.dumps`.
    """

    __slots__ = (
        "_copies",
        "_fields",
        "_has_read_input",
        "_has_read_number",
        "_has_read_source",
        "_item",
        "_line",
        "_number",
        "_read_names",
        "_usage",
    )

    def __init__(
        self, item: JobItem, number: int, fields: dict[str, Any], line: int = 0, usage: Usage | None = None
    ) -> None:
        self._item, self._number, self._fields, self._line = item, number, fields, line
        self._has_read_number = self._has_read_source = self._has_read_input = False
        self._copies: dict[str, Any] = {}  # which the function may change, while `_fields` serves all attempts
        self._read_names: set[str] = set()
        self._usage = usage

    def _note(self, *uses: int) -> None:
        if self._usage:
            for what in uses:
                self._usage.note(what)

    @property
    def key(self) -> str:
        """The key of the object."""
        self._note(KEY)
        return self._item.key

    @property
    def number(self) -> int:
        """Counts the rows of the object from 0. The answer for an earlier job's row has that row's number."""
        self._has_read_number = True
        self._note(NUMBER)
        return split_place(self._number)[0]

    @property
    def part(self) -> int | None:
        """Counts from 0 what an earlier step has yielded for a row, and is None otherwise. It counts as `number`."""
        self._has_read_number = True
        self._note(NUMBER)
        return split_place(self._number)[1]

    @property
    def input(self) -> dict[str, Any]:
        """A copy of the row of the chain's first table. In the first step on rows, it has this row's own fields."""
        if not (table := self._item._first_table):
            return dict(self)

        self._has_read_input = True
        fields: dict[str, Any] = table.fields(self._item, self._number)
        return fields

    @property
    def source(self) -> JobItem:
        """The first input of a chain of jobs. In the first step, that is the row's own file."""
        self._has_read_source = self._item._rows_know_source = True
        self._note(KEY, SOURCE)
        return self._item.source

    def __getitem__(self, name: str) -> Any:
        self._read_names.add(name)
        value = self._fields[name]
        if type(value) in _IMMUTABLE:
            return value

        if name not in self._copies:
            self._copies[name] = pickle.loads(pickle.dumps(value))  # many times as fast as `deepcopy`
        return self._copies[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._fields)

    def __len__(self) -> int:
        return len(self._fields)

    def __reduce__(self) -> tuple[Any, ...]:
        self._has_read_number = self._has_read_source = self._item._rows_know_source = True
        if self._usage:
            self._usage.note_all()
        return JobRow, (self._item._without_large_data(), self._number, self._fields | self._copies, self._line)

    def __repr__(self) -> str:
        """Print all fields as a dict does, because a row or a batch of rows may go into a prompt."""
        return repr(dict(self))
