"""The handle of a job with `rows=True`."""

from __future__ import annotations

import contextlib
import itertools
import math
import os
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Any

from .._errors import Error, invalid
from .._transport.client import Client
from .inputs.row_options import NO_OPTIONS, RowOptions
from .job import Job, JobCounts
from .readers.reading import Reading
from .readers.results import ListedInput, read_results
from .row import JobRow
from .s3 import S3Source
from .wire import Message

if TYPE_CHECKING:
    from .inputs.row_parts import RowParts
    from .readers.result_rows import ResultRows

_CHECKED_TABLES, _CHECKED_ROWS = 10, 100


class RowJob(Job):
    """A job whose function gets rows, returned by `framedb.job` with `rows=True`.

    An object's result is a list with a dict for each row. That has its number as `row`, and what the function has
    returned as `value`. Each value of a generator has a dict of its own, with its `part`.
    `table` has a row for each value that is not None.

    In CSV, titles above the header need the option `header`. An empty record and a repeated header get no call, but
    keep their numbers, so `row` matches the index of `pandas.read_csv`. A row with too many cells or an open quote
    fails alone. A workbook's formula gives its saved value, and its row fails if there is none.

    Parquet is unpacked before a row's size is known, so long, repeated values can take far more memory than the file.

    With `fields`, a row that lacks some of them is processed with a warning, and a row that lacks all of them fails.
    Equal rows get a call each. A row that moves to another file gets a new call, unless a checkpoint has its answer.
    """

    _has_parts = True
    _row_options = NO_OPTIONS

    def __init__(
        self, *arguments: Any, fields: str | Iterable[str] | None = None, rows: Any = True, **named: Any
    ) -> None:
        self._row_options = RowOptions.of(rows)
        self._selected_fields = None if fields is None else _names(fields)
        super().__init__(*arguments, **named)

    def _locate(self, client: Client, folder: str | os.PathLike[str] | Job | S3Source) -> None:
        super()._locate(client, folder)
        if isinstance(folder, RowJob) and not self._row_options.text():  # `row.input` reads with them
            self._row_options = folder._row_options

    def run(self, function: Callable[[Any], Any], **options: Any) -> JobCounts:
        """Call a function for each row that has no answer, in each object that has no result.

        It gets a `JobRow`, and returns a dict, or anything else that JSON can hold. Arrays keep their type and shape.
        A generator yields several rows, which are saved together, and which a next step takes one by one.
        The options and the errors are those of `Job.run`, but `batch`, `workers`, `timeout` and `limit` count rows.

        A row that fails, or is malformed, fails alone. Its object counts as failed, and `partial=True` reads its
        other answers. Those are saved every few seconds, so the next run calls the function only for what is missing.
        """
        counts: JobCounts = Job.run(self, function, **options)
        if self._selected_fields and counts.done and not counts.stored:
            self._check_fields()
        return counts

    def _check_fields(self) -> None:
        """Name misspelled and hidden fields although a run has read no row. A sample's smallest table shows them."""
        from .readers.row_lookup import check_hidden_columns

        faults, kind = [], self._part_kind()
        with contextlib.suppress(Error):  # the results do not need their files
            item = min(self._sample(_CHECKED_TABLES, {}), key=lambda item: item.size)
            with contextlib.closing(kind.read(item)) as parts:
                first = [part for part in itertools.islice(parts, _CHECKED_ROWS) if part.row]
            faults = [part.fault for part in first]

            query = self._selection() | Reading.listing("all", key=self._prefix + item.key, scans=False).query()
            for listed in read_results(self._client, f"{self._path}/results", query, self._prefix, True):
                if isinstance(listed, ListedInput):
                    check_hidden_columns(listed, kind, first)

        if faults and all(faults):
            raise invalid("fields", f"{item.key!r}: {faults[0]}")

    def sample(self, n: int = 10) -> list[JobRow]:  # type: ignore[override]
        """Return up to `n` rows as a sample: the first ones of as many objects as there are. It stores nothing."""
        rows: list[JobRow] = []
        items, kind = self._sample(n, {}), self._part_kind()
        kind.chain.job = ""

        for left, item in zip(range(len(items), 0, -1), items, strict=True):
            with contextlib.closing(kind.read(item)) as parts:
                try:
                    readable = (part.argument for part in parts if not part.fault)
                    rows += itertools.islice(readable, math.ceil((n - len(rows)) / left))
                except Error as e:
                    e.message = f"{item.key!r}: {e.message}"
                    raise
        return rows

    def _input_rows(self, reading: Reading, columns: Sequence[str] | None, flatten: bool = False) -> ResultRows:
        from .readers.input_rows import InputRows

        if reading.missing_inputs:
            raise invalid("missing_inputs", "a file that is gone has no rows to give: leave out this option, or inputs")

        reading.inputs, reading.partial = "all", True
        return InputRows(self._list_inputs(reading), self._part_kind(), self._existing_bucket(), columns, flatten)

    def _redo_rows(self, body: Message, rows: dict[str, set[int]]) -> int:
        from .redo_rows import RowRedo

        answers = RowRedo(rows, self._part_kind(), self._list_inputs, self._prefix)
        results = self._redo(body) if body["keys"] else 0
        if checkpoints := self._checkpoints():
            checkpoints.redo_rows(rows)
        else:
            answers.delete(self._redo)
        return results + answers.count

    def _about_next_run(self) -> str:
        return f"job.failures() has each failed row, and {super()._about_next_run()}"

    def _part_kind(self) -> RowParts:
        from .inputs.row_parts import RowParts

        return RowParts(self.name, self._selected_fields, self._row_options)

    def _hello(self) -> Message:
        return {**super()._hello(), "rows": True, "split_rows": True, "row_options": self._row_options.text()}


def _names(given: Any) -> tuple[str, ...]:
    names = list(given) if isinstance(given, Iterable) and not isinstance(given, str) else [given]
    if not names or not all(isinstance(name, str) for name in names):
        raise invalid("fields", f'{given!r:.100} does not name columns: give a list such as ["text"], or None for all')

    # A set has another order in each process, and the function sees the order.
    return tuple(dict.fromkeys(map(str, sorted(names) if isinstance(given, (set, frozenset)) else names)))
