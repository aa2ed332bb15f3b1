"""Gives earlier answers to the rows of a job with `fields`, where many rows may be equal for the function.

Rows first take the answers of wholly equal rows, which needs a pass of its own. The remaining answers go to the
remaining rows in order, each once. An answer's `fields` says which rows may take it, and `whole` which row has had it.
A row that takes another row's answer saves both again, without the value:

    {"same":"…","fields":"…","whole":"…"}
"""

from __future__ import annotations

import functools
import math
import re
from array import array
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from ..executor.parts import Part
from ..lines.hashtable import HashTable
from ..lines.row_content import hash_of_selection, row_content, select
from ..lines.saved_lines import HASH_SIZE, Earlier, Found, digest_in, hash_field, hash_of
from .column_sets import ColumnSets
from .hidden_columns import HiddenColumns

_BINDING = re.compile(
    rb'\{"same":"(?P<hash>[0-9a-f]{32})","fields":"(?P<fields>[0-9a-f]{32})","whole":"(?P<whole>[0-9a-f]{32})"\}\n'
)


class _Hashes:
    """A list of hashes, in a third of the memory."""

    def __init__(self) -> None:
        self._data = bytearray()

    def append(self, digest: bytes) -> None:
        self._data += digest.ljust(HASH_SIZE, b"\0")

    def __getitem__(self, index: int) -> bytes:
        """Return nothing beyond the end."""
        return bytes(self._data[index * HASH_SIZE : (index + 1) * HASH_SIZE])

    def __len__(self) -> int:
        return len(self._data) // HASH_SIZE


class Bindings:
    """Finds the hashes of answers by their `fields` and their `whole`. The tables hold indexes of the lists."""

    def __init__(self) -> None:
        self._answers, self._fields, self._wholes = _Hashes(), _Hashes(), _Hashes()
        self._by_whole, self._first = HashTable("I"), HashTable("I")
        self._next = array("I")  # the binding with the same `fields`
        self._ranks, self._ranked = HashTable("I"), 0

        for hashes in self._answers, self._fields, self._wholes:
            hashes.append(b"")  # a table gives 0 for an unknown hash

    def load(self, line: bytes, head: re.Match[bytes] | None) -> None:
        """Take an answer with its head, or any other line."""
        head = head or _BINDING.match(line)
        if not head or not head["fields"]:
            return

        if whole := digest_in(head, "whole"):
            self._by_whole.set(whole, len(self._answers))
        self._answers.append(digest_in(head, "hash"))
        self._fields.append(digest_in(head, "fields"))
        self._wholes.append(whole)

    def rank(self, answer: bytes) -> None:
        """Take the next answer of the previous result. Those go first, so that a new column reorders nothing."""
        self._ranked += 1
        self._ranks.set(answer, self._ranked)

    def arrange(self) -> None:
        """Follow the last `load` and `rank`."""
        count = len(self._answers)
        order = sorted(range(1, count), key=lambda index: self._ranks.get(self._answers[index]) or math.inf)

        self._next = array("I", [count]) * count  # which is beyond the end
        for index in reversed(order):
            self._next[index] = self._first.get(self._fields[index]) or count
            self._first.set(self._fields[index], index)

    def of_whole(self, whole: bytes) -> bytes:
        index = self._by_whole.get(whole)
        return self._answers[index] if self._wholes[index] == whole else b""

    def take(self, fields: bytes) -> Iterator[bytes]:
        """Yield the answers for these fields that no earlier call has yielded."""
        while self._fields[index := self._first.get(fields)] == fields:
            self._first.set(fields, self._next[index])
            yield self._answers[index]


class SelectedRows:
    """For one object. `save` gets each new line."""

    def __init__(
        self,
        names: tuple[str, ...],
        earlier: Earlier,
        columns: ColumnSets,
        save: Callable[[bytes], None],
        warn: Callable[[str, str], None],
    ) -> None:
        self._names, self._earlier, self._columns, self._save = names, earlier, columns, save
        self._hidden = HiddenColumns(names, warn)
        self.bindings = Bindings()
        self._taken = HashTable("I")  # by the hash of an answer
        self._sharers = HashTable("I")  # how many rows have a selection

        # The file may change between the passes, so a reservation names its row.
        self._reserved, self._reserved_for = array("q"), _Hashes()
        self._wholes, self._equals, self._occurrences = _Hashes(), HashTable("I"), HashTable("I")

    def reserve(self, parts: Iterable[Part]) -> None:
        """Make the first pass."""
        self.bindings.arrange()
        equals, former_equals = HashTable("I"), HashTable("I")

        for part in parts:
            whole, found = self._identify(part, equals), None
            if whole:
                self._sharers.increment(hash_of_selection(part.row, self._names))
                former = list(self._with_further_fields(part, former_equals))
                found = self._take_first([*self._of_whole(whole, part), *(answer for answer, _ in former)])
                self._check_columns(part, found, former)

            self._reserved.append(found.offset if found else -1)
            self._reserved_for.append(hash_of(b"%s%d" % (whole, part.place)))

    def _check_columns(self, part: Part, taken: Found | None, former: list[tuple[Found, dict[str, Any]]]) -> None:
        for found, given in former:
            if taken and found.offset == taken.offset:
                identity = functools.partial(self._earlier.identity, occurrence=0, place=part.place, reads=found.reads)
                self._hidden.check(given, found.head, identity)

    def _identify(self, part: Part, equals: HashTable) -> bytes:
        """Return what tells a row from all others of its object, or nothing if it has a fault."""
        try:
            content = hash_of(ascii(sorted(self._names)).encode() + row_content(part.row))
        except RecursionError:
            part.fault = "it is nested too deeply"
        return b"" if part.fault else hash_of(b"%s%d" % (content, equals.increment(content)))

    def _of_whole(self, whole: bytes, part: Part) -> Iterator[Found | None]:
        for reads in self._earlier.reads:
            if answer := self.bindings.of_whole(self._earlier.identity(whole, 0, part.place, reads)):
                yield self._earlier.get(answer)

    def _with_further_fields(self, part: Part, equals: HashTable) -> Iterator[tuple[Found, dict[str, Any]]]:
        """Yield each answer whose call has got more of this row, as before the job had `fields`, with those fields."""
        self._columns.guess(part.row, part.place)
        present = frozenset(part.row)
        selected = present.intersection(self._names)

        for names in dict.fromkeys([present, *reversed(self._columns.former)]):
            if selected < names <= present:
                given = select(part.row, names)
                content = hash_of(row_content(given))
                if found := self._earlier.find(content, equals.increment(content), part.place):
                    yield found, given

    def _take_first(self, candidates: Iterable[Found | None]) -> Found | None:
        for found in candidates:
            if found and found.is_answer and not self._taken.increment(digest_in(found.head, "hash")):
                return found
        return None

    def find(self, part: Part) -> tuple[Found | None, int]:
        """Take the next row. Return its earlier line, and the occurrence under which a new answer is saved."""
        whole = self._identify(part, self._equals)
        self._wholes.append(whole)
        if not whole:
            return None, 0

        found, occurrence = self._find_reserved(part, whole) or self._take_first(self._remaining(part)), 0
        if not found:
            found, occurrence = self._find_by_occurrence(part)
        if found and found.is_answer:
            self._bind(part, found)
        return found, occurrence

    def _find_reserved(self, part: Part, whole: bytes) -> Found | None:
        is_same_row = self._reserved_for[part.index] == hash_of(b"%s%d" % (whole, part.place))
        return self._earlier.at(self._reserved[part.index]) if is_same_row else None

    def _remaining(self, part: Part) -> Iterator[Found | None]:
        for reads in self._earlier.reads:
            fields, _ = self.hashes(part, reads)
            yield from map(self._earlier.get, self.bindings.take(fields))

    def _find_by_occurrence(self, part: Part) -> tuple[Found | None, int]:
        """Find an answer that has no `fields`, as those of a result, or else an occurrence that has no answer."""
        while True:
            occurrence = self._occurrences.increment(part.digest)
            found = self._earlier.find(part.digest, occurrence, part.place)

            # No other row can have an answer that depends on this one's number or input.
            if not found or not found.is_answer or self._take_first([found]) or found.reads not in ("", "s"):
                return found, occurrence

    def _bind(self, part: Part, found: Found) -> None:
        """Save that a row has an answer, unless the next worker would find that out anyway."""
        answer, (fields, whole) = digest_in(found.head, "hash"), self.hashes(part, found.reads)
        if self.bindings.of_whole(whole) == answer:
            return

        is_alone = self._sharers.get(hash_of_selection(part.row, self._names)) == 1
        if not is_alone or digest_in(found.head, "fields") != fields:
            self._save(b"{%s%s}\n" % (hash_field(b"same", answer), self.describe(part, found.reads)[:-1]))

    def hashes(self, part: Part, reads: str) -> tuple[bytes, bytes]:
        fields, whole = hash_of_selection(part.row, self._names), self._wholes[part.index]
        return self._earlier.identity(fields, 0, part.place, reads), self._earlier.identity(whole, 0, part.place, reads)

    def describe(self, part: Part, reads: str) -> bytes:
        """Return the `fields` and the `whole` of a row's answer."""
        fields, whole = self.hashes(part, reads)
        return hash_field(b"fields", fields) + hash_field(b"whole", whole)
