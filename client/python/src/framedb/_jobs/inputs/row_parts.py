"""The rows of objects as the parts of a job."""

from __future__ import annotations

import hashlib
import json
import logging
from collections.abc import Generator
from typing import Any

from ..._encoding.answers import encode_answer
from ..._encoding.forms import ANSWERS, split_result
from ..._encoding.npz import to_npy
from ..bar import printable
from ..item import JobItem
from ..row import JobRow
from .parts import Part
from .records import read_records

_log = logging.getLogger("framedb")

_SCALARS = frozenset((str, int, float, bool, type(None)))


def _stand_in(value: Any) -> Any:
    """Return what represents a value that JSON lacks. Those of Parquet, such as dates, have an exact `repr`."""
    if hasattr(value, "dtype") and hasattr(value, "flags"):
        return {"\0array": hashlib.sha256(to_npy(value)).hexdigest()}
    if isinstance(value, bytes):
        return {"\0bytes": hashlib.sha256(value).hexdigest()}
    return {"\0other": repr(value)}


_canonical = json.JSONEncoder(separators=(",", ":"), sort_keys=True, default=_stand_in, check_circular=False).encode


class RowParts:
    """A `PartKind`."""

    noun, content_type, is_ordered, survives_changes = "row", ANSWERS, False, True
    is_decoded, resumes = False, True

    def __init__(self, name: str) -> None:
        self._name = name
        self._guesses: set[str] = set()  # each is logged for the first file only

    def is_skipped(self, item: JobItem) -> bool:
        return False

    def read(self, item: JobItem) -> Generator[Part, None, None]:
        def warn(guess: str) -> None:
            if guess not in self._guesses:
                self._guesses.add(guess)
                _log.warning("job %s: %s: %s", self._name, printable(item.key), guess)

        for number, (fields, line, fault) in read_records(item, warn):
            yield Part(JobRow(item, number, fields or {}, line), number, fault)

    def content(self, part: Part) -> bytes:
        fields = part.argument._fields
        if _SCALARS.issuperset(map(type, fields.values())):  # as in most tables, and quicker
            return ascii(sorted(fields.items())).encode()

        try:
            return _canonical(fields).encode()
        except RecursionError:
            part.fault = "it is nested too deeply"
            return b""

    def continues(self, previous: JobItem, item: JobItem) -> bool:
        return False

    def copy(self, part: Part) -> JobRow:
        row = part.argument
        return JobRow(row._item, row._number, row._fields, row._line)

    def share_reads(self, batch: list[Part]) -> None:
        rows = [part.given for part in batch]
        has_read_number = any(row._has_read_number for row in rows)
        has_read_source = any(row._has_read_source for row in rows)

        for row in rows:
            row._has_read_number, row._has_read_source = has_read_number, has_read_source

    def encode(self, part: Part, value: Any) -> tuple[str, bytes]:
        if isinstance(value, tuple) and hasattr(value, "_asdict"):  # a NamedTuple keeps its names
            value = value._asdict()

        fields, row = encode_answer(*split_result(value)), part.given
        has_read_source = row._has_read_source or row._item._rows_know_source
        return "n" * row._has_read_number + "s" * has_read_source, fields

    def result_line(self, place: int, saved: bytes) -> bytes:
        return b'{"row":%d,%s' % (place, saved[1:])

    def describe(self, part: Part) -> str:
        line = part.argument._line
        return f"row {part.place} (line {line})" if line else f"row {part.place}"
