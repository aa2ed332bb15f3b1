"""The table with which a chain of jobs on rows has begun. `JobRow.input` reads it."""

from __future__ import annotations

import base64
import contextlib
import json
import os
import pickle
import threading
from array import array
from collections.abc import Generator
from typing import Any

from ..._encoding.lines import Record
from ..._errors import ConflictError
from ..._storage.objects import Objects
from ..chain import earlier_steps
from ..item import JobItem
from ..lines.hashtable import HashTable
from ..lines.row_content import row_content
from ..lines.saved_lines import hash_of
from ..places import split_place
from ..rows import Rows
from .numbering import Numbering
from .records import read_records
from .row_options import RowOptions

_NO_ROW = -1


class Chain:
    """Reads the first tables for a later step. `job` is empty if that step need not have run, as for a sample."""

    def __init__(self, job: str, options: RowOptions) -> None:
        self.job, self._options = job, options
        self._checked: set[tuple[str, ...]] = set()

    def read(self, item: JobItem) -> Generator[tuple[int, Record]]:
        """Yield the rows of an item's source. Raises ConflictError if the item's numbers may refer to other rows."""
        source, steps = item.source, earlier_steps(item._prefix + item.key)
        if steps not in self._checked:
            with item._reading():
                self._check(Objects(item._client, item.bucket), steps)
            self._checked.add(steps)

        results = [f"results/{steps[-1]}{suffix}/{source._stored_key}" for suffix in (".partial", "")]
        numbering = Numbering(item, results)
        records = read_records(source, lambda _: None, self._options, guesses=True)  # the first step has accepted it

        with contextlib.closing(records):
            for number, record in records:
                numbering.check(number)
                yield number, record

    def _check(self, objects: Objects, steps: tuple[str, ...]) -> None:
        definitions = {name: json.loads(objects.get(f"results/{name}.json")) for name in (*steps, self.job) if name}
        for name in steps:
            if not definitions[name].get("rows"):
                message = f"row.input needs rows=True in all earlier steps, and the job {name} lacks it"
                raise ConflictError(message, remedy="let each step return the fields that the next one needs")

        # A definition has only the agent's hash of the options.
        first = definitions[steps[-1]].get("row_options")
        own = definitions[self.job].get("row_options") if self.job else first
        if own != first or bool(first) != bool(self._options.text()):
            message = f"row.input needs the options with which the job {steps[-1]} has read its tables"
            raise ConflictError(message, remedy="give this job the same rows=")


class FirstTable:
    """For one item, which each method gets. Any thread may use it.

    It reads only as far as a row asks. Calls come in any order, so the rows stay in a temporary file.
    """

    def __init__(self, chain: Chain | None = None) -> None:
        self._chain, self._process = chain, os.getpid()
        self._lock = threading.Lock()  # guards all below
        self._records: Generator[tuple[int, Record]] | None = None

    def fields(self, item: JobItem, place: int) -> dict[str, Any]:
        """Return a copy of the row from which a place has come."""
        fields: dict[str, Any] = pickle.loads(base64.b64decode(self._line(item, place).partition(b" ")[2]))
        return fields

    def identify(self, item: JobItem, place: int) -> bytes:
        """Return what tells a place from all others, wherever its row has moved. Stored answers are found by it."""
        return b"%s.%d" % (self._line(item, place).partition(b" ")[0], split_place(place)[1] or 0)

    def _line(self, item: JobItem, place: int) -> bytes:
        if not self._chain or os.getpid() != self._process:
            raise ConflictError("row.input works only in the job's process", remedy="pass it to the other process")

        number = split_place(place)[0]
        with self._lock:
            try:
                self._read_until(self._records or self._open(self._chain, item), number)
            except BaseException:  # such as a timeout, which may have cut any step
                self._close_locked()
                raise

            if number >= len(self._offsets) or self._offsets[number] == _NO_ROW:
                raise ConflictError(f"the first table has no row {number}", remedy="run the earlier steps again")
            return self._lines.line_at(self._offsets[number])

    def _open(self, chain: Chain, item: JobItem) -> Generator[tuple[int, Record]]:
        item._stack().callback(self._close)
        self._lines, self._offsets, self._equals = Rows(), array("q"), HashTable("I")
        self._records = chain.read(item)
        return self._records

    def _read_until(self, records: Generator[tuple[int, Record]], wanted: int) -> None:
        while len(self._offsets) <= wanted and (entry := next(records, None)):
            number, record = entry
            self._offsets.extend([_NO_ROW] * (number - len(self._offsets)))
            self._offsets.append(_NO_ROW if record.fields is None else self._add(record.fields))

    def _add(self, fields: dict[str, Any]) -> int:
        try:
            digest, data = hash_of(row_content(fields)), base64.b64encode(pickle.dumps(fields))
        except RecursionError:  # it has failed in the first step
            return _NO_ROW
        return self._lines.add(b"%s.%d %s\n" % (digest.hex().encode(), self._equals.increment(digest), data))

    def _close(self) -> None:
        with self._lock:
            self._close_locked()

    def _close_locked(self) -> None:
        records, self._records = self._records, None
        if records:
            records.close()
            self._lines.close()

    def __reduce__(self) -> tuple[Any, ...]:
        return FirstTable, ()
