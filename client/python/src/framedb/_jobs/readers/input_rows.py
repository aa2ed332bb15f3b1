"""The rows of `inputs=True`: each row of the inputs with its own columns, and then those of its answer."""

from __future__ import annotations

import contextlib
import itertools
import pickle
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any

from ..._encoding.answers import decode_answers
from ..._encoding.lines import Record
from ..._errors import Error
from ..._optional import required
from ..inputs.row_parts import RowParts
from ..inputs.table_shape import declared_schema
from ..places import split_place
from ..rows import Rows
from .export import json_text
from .flatten import FlatRows
from .input_schema import InputSchema
from .result_rows import Origin, ResultRows, Row
from .results import ListedInput
from .row_lookup import Outcome, outcomes
from .unfinished import is_unreadable

type _Joined = tuple[Row, Row, Row]
"""The fields of an input row, those of its answer, and the job's own."""

_OWN = ("error", "bucket", "key", "row", "part")
_BATCH = 256 << 10  # bytes of the spool that are in memory together


class _Skipped:
    """The empty records and repeated headers of one file. They get no call, but no row may take their place."""

    def __init__(self, origin: Origin) -> None:
        self._origin = origin
        self._headers: dict[int, Row] = {}
        self._following = self.end = 0

    def note(self, number: int, record: Record) -> None:
        self.end = max(self.end, number + 1)
        if record.fields:
            self._headers[number] = record.fields

    def before(self, place: int) -> Iterator[_Joined]:
        """Yield those between the previous place and this one."""
        for number in range(self._following, min(place, self.end)):
            yield self._headers.pop(number, {}), {}, {**self._origin, "row": number}
        self._following = place + 1


class InputRows(ResultRows):
    """The inputs' columns keep their names. Any row may bring a new one, so all rows wait in a spool first."""

    def __init__(
        self,
        inputs: Iterable[ListedInput],
        kind: RowParts,
        job_bucket: str,
        columns: Sequence[str] | None,
        flatten: bool = False,
    ) -> None:
        super().__init__((), job_bucket, columns)
        self._inputs, self._kind = inputs, kind
        self._flat = FlatRows((), job_bucket, columns) if flatten else None

        # Only the keys count, in their order.
        self._input_fields: dict[tuple[str, type], None] = {}
        self._answer_fields: Row = {}
        self._own_fields: Row = {}

        self._schema = InputSchema()
        self._mixed: set[str] = set()  # the inputs' columns that have both texts and other values

    def read(self, explode: bool = False, text_times: bool = False) -> Iterator[tuple[Origin, Any, int]]:
        with contextlib.closing(Rows()) as spool:
            sizes = []
            for batch in map(pickle.dumps, self._batches()):
                spool.add(batch)
                sizes.append(len(batch))

            empty, answer_names, own_names = self._name_columns()
            for data in itertools.chain.from_iterable(pickle.loads(spool.read(size)) for size in sizes):
                fields, answer, own = pickle.loads(data)
                row = empty | fields
                row.update(zip(map(answer_names.__getitem__, answer), answer.values(), strict=True))
                row.update(zip(map(own_names.__getitem__, own), own.values(), strict=True))
                yield own, row, len(data) + len(empty)

    def _name_columns(self) -> tuple[Row, dict[str, str], dict[str, str]]:
        """Return a row without values, and the columns for the fields of answers and for the job's own."""
        inputs = dict.fromkeys(name for name, _ in self._input_fields)
        others = {name for name, kind in self._input_fields if kind not in (str, type(None))}
        self._mixed = {name for name in others if (name, str) in self._input_fields}

        # An answer's `error` has the same column whether or not a row has failed.
        own = _renamed([name for name in _OWN if name in self._own_fields], inputs, "job_")
        answers = _renamed(self._answer_fields, {*inputs, *own.values(), "error"}, "result_")
        return dict.fromkeys([*inputs, *answers.values(), *own.values()]), answers, own

    def _batches(self) -> Iterator[list[bytes]]:
        batch: list[bytes] = []
        size = 0

        for fields, answer, own in itertools.chain.from_iterable(map(self._of_input, self._inputs)):
            if self._flat:
                fields, answer = self._flat.flat_row(own, fields), self._flat.flat_row(own, answer)
            self._input_fields.update(dict.fromkeys(zip(fields, map(type, fields.values()), strict=True)))
            self._answer_fields.update(answer)
            self._own_fields.update(own)

            batch.append(pickle.dumps((fields, answer, own)))
            size += len(batch[-1])
            if size >= _BATCH:
                yield batch
                batch, size = [], 0
        yield batch

    def _of_input(self, listed: ListedInput) -> Iterator[_Joined]:
        self.has_results, item = True, listed.item
        origin = {"key": item.key} if item.bucket == self._job_bucket else {"bucket": item.bucket, "key": item.key}
        skipped = _Skipped(origin)
        self._kind.note_skipped = skipped.note

        try:
            for outcome in outcomes(listed, self._kind):
                if outcome.part.index == 0:
                    self._schema.add(declared_schema(item))
                yield from skipped.before(outcome.part.place)
                yield from self._of_outcome(origin, outcome)
            yield from skipped.before(skipped.end)
        except Error as e:
            if not is_unreadable(e, listed):
                e.message = e.message if repr(item.key) in e.message else f"{item.key!r}: {e.message}"
                raise
            yield {}, {}, {**origin, "error": str(e)}

    def _of_outcome(self, origin: Origin, outcome: Outcome) -> Iterator[_Joined]:
        fields, answers = dict(outcome.part.row), decode_answers(outcome.line) if outcome.line else []
        for answer in answers:
            yield fields, self._row_of(answer.pop("value")), origin | answer

        if not answers:
            number, part = split_place(outcome.part.place)
            own = {"row": number, "part": part, "error": outcome.cause["message"] if outcome.cause else None}
            yield fields, {}, origin | {name: value for name, value in own.items() if value is not None}

    def metadata(self, columns: Collection[str]) -> dict[bytes, bytes] | None:
        return self._schema.metadata(columns) or None

    def typed_column(self, name: str, cells: list[Any]) -> Any:
        pa = required("pyarrow")
        if name in self._mixed:  # as with "N/A" among a workbook's numbers
            return pa.array([cell if cell is None else _text_of(cell) for cell in cells], pa.string())

        if name in self._schema.types:
            with contextlib.suppress(pa.ArrowException):  # pyarrow cannot build each type from Python's values
                return pa.array(cells, self._schema.types[name])
        return None


def _text_of(cell: Any) -> str:
    return json_text(cell) if isinstance(cell, (list, dict)) else str(cell)


def _renamed(fields: Collection[str], taken: Collection[str], prefix: str) -> dict[str, str]:
    """Return a column for each field, which gets the prefix as often as its name is in use."""
    used, columns = {*fields, *taken}, {}
    for field in fields:
        name = field
        while field in taken and name in used:
            name = prefix + name

        used.add(name)
        columns[field] = name
    return columns
