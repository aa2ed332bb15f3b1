"""Clients of data format 9 gave no number to an empty record or a repeated header. Their results are still current."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Sequence

from ..._errors import ConflictError, NotFoundError
from ..._storage.objects import Objects
from ..chain import first_key
from ..item import JobItem

_ROW = re.compile(rb'\{"row":(\d+),')


class Numbering:
    """Checks that a table's result numbers its rows as this client does. `results` are the keys that it may have."""

    def __init__(self, item: JobItem, results: Sequence[str]) -> None:
        self._item, self._results = item, results
        self._following = 0

    def check(self, number: int) -> None:
        """Take the number of the next row. Raises ConflictError if the result has one that was skipped."""
        if number > self._following:
            skipped, results, self._results = range(self._following, number), self._results, ()  # one gap tells
            if self._first_number(results, skipped.start) in skipped:
                key = first_key(self._item.key)
                message = f"an earlier version of FrameDB has given the rows of {key!r} other numbers"
                remedy = "append a blank line to that file, and run its job again: the rows keep their answers"
                raise ConflictError(message, remedy=remedy)
        self._following = number + 1

    def _first_number(self, results: Sequence[str], least: int) -> int:
        objects = Objects(self._item._client, self._item.bucket)
        for key in results:
            with self._item._reading(), contextlib.suppress(NotFoundError), objects.open(key) as lines:
                numbers = (int(row[1]) for row in map(_ROW.match, lines) if row)
                return next((number for number in numbers if number >= least), -1)
        return -1
