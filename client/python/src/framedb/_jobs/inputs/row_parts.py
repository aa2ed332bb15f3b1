"""The rows of objects as the parts of a job."""

from __future__ import annotations

import contextlib
import logging
from collections.abc import Callable, Generator
from typing import Any

from ..._encoding.answers import Yielded, encode_answer
from ..._encoding.dialect import without_digits
from ..._encoding.forms import ANSWERS, OF_ROWS, form_of, split_result
from ..._encoding.lines import Record
from ..._errors import InvalidArgumentError
from ..bar import printable
from ..chain import earlier_steps
from ..executor.parts import Part
from ..item import JobItem
from ..lines.calls import Calls
from ..lines.row_content import row_content, select
from ..places import MAX_NUMBER, split_place
from ..row import JobRow
from .first_table import Chain, FirstTable
from .records import read_records
from .row_options import NO_OPTIONS, RowOptions
from .table_shape import estimate_rows

_log = logging.getLogger("framedb")


class RowParts:
    """A `PartKind`."""

    noun, content_type, is_ordered, survives_changes = "row", ANSWERS, False, True
    is_decoded, resumes = False, True

    def __init__(self, name: str, fields: tuple[str, ...] | None = None, options: RowOptions = NO_OPTIONS) -> None:
        self._name, self._options, self.calls = name, options, Calls(name, fields)
        self.chain = Chain(name, options)
        self.note_skipped: Callable[[int, Record], None] | None = None
        """Gets each record that has a number but is no part, in each pass."""
        self._guesses: set[str] = set()  # each is logged for the first file and line only

    def options_text(self) -> str:
        return self._options.text()

    def is_skipped(self, item: JobItem) -> bool:
        return False

    def read(self, item: JobItem) -> Generator[Part]:
        def warn(guess: str) -> None:
            if guess not in self._guesses and (kind := without_digits(guess)) not in self._guesses:
                self._guesses |= {guess, kind}
                _log.warning("job %s: %s: %s", self._name, printable(item.key), guess)

        if form_of(item.content_type) in OF_ROWS and earlier_steps(item._prefix + item.key):
            item._first_table = item._first_table or FirstTable(self.chain)

        for number, (fields, line, fault) in read_records(item, warn, self._options, self.note_skipped):
            part = Part(JobRow(item, number, fields or {}, line), number, fault)
            part.row = part.argument._fields
            if self.calls.fields and not fault:
                self._select(part, self.calls.fields)
            yield part

    def _select(self, part: Part, names: tuple[str, ...]) -> None:
        """Keep only these fields. A row may lack some, but a misspelled name must not leave all rows empty."""
        selected = part.argument._fields = select(part.row, names)

        if not selected:
            part.fault = f"it has none of the fields {list(names)!r:.200}: give fields= some of {list(part.row)!r:.200}"
        elif len(selected) < len(names):
            missing = [name for name in names if name not in selected]
            where = f"{part.argument.key}, {self.describe(part)},"
            self.calls.warn_once("fields", f"{where} lacks the fields {missing!r:.200}, and is processed without them")

    def estimate(self, item: JobItem) -> int:
        return estimate_rows(item, self._options)

    def content(self, part: Part) -> bytes:
        try:
            return row_content(part.argument._fields)
        except RecursionError:
            part.fault = "it is nested too deeply"
            return b""

    def continues(self, previous: JobItem, item: JobItem) -> bool:
        return False

    def copy(self, part: Part) -> JobRow:
        row = part.argument
        return JobRow(row._item, row._number, row._fields, row._line, self.calls.usage)

    def collect(self, generator: Generator[Any]) -> Yielded:
        yielded = Yielded()
        with contextlib.closing(generator):
            for value in generator:
                try:  # at once, because the generator may fill the same dict or array again
                    yielded.add(encode_answer(*split_result(_with_names(value))))
                except Exception as e:
                    yielded.error = e
                    break
        return yielded

    def share_reads(self, batch: list[Part]) -> None:
        rows = [part.given for part in batch]
        has_read_number = any(row._has_read_number for row in rows)
        has_read_source = any(row._has_read_source for row in rows)
        has_read_input = any(row._has_read_input for row in rows)

        for row in rows:
            row._has_read_number, row._has_read_source = has_read_number, has_read_source
            row._has_read_input = has_read_input

    def encode(self, part: Part, value: Any) -> tuple[str, bytes]:
        if isinstance(value, tuple):
            value = _with_names(value)

        fields = value.fields() if type(value) is Yielded else encode_answer(*split_result(value))
        row = part.given
        if self.calls.fields and (hidden := row._read_names.difference(self.calls.fields) & part.row.keys()):
            note = f"the function asks for the columns {sorted(hidden)!r:.200}, which fields= hides"
            raise InvalidArgumentError(f"{note}: add them there, because it has taken them for missing")

        has_read_source = row._has_read_source or row._item._rows_know_source
        reads = "n" * row._has_read_number + "s" * has_read_source
        return reads + "i" if row._has_read_input else reads, fields

    def result_line(self, place: int, saved: bytes) -> bytes:
        if place <= MAX_NUMBER:
            return b'{"row":%d,%s' % (place, saved[1:])
        return b'{"row":%d,"part":%a,%s' % (*split_place(place), saved[1:])

    def describe(self, part: Part) -> str:
        if part.place > MAX_NUMBER:
            return "row {} (part {})".format(*split_place(part.place))

        line = part.argument._line
        return f"row {part.place} (line {line})" if line else f"row {part.place}"


def _with_names(value: Any) -> Any:
    """Return a dict for a NamedTuple."""
    return value._asdict() if isinstance(value, tuple) and hasattr(value, "_asdict") else value
