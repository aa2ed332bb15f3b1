"""Decides which earlier line a row or a frame takes, for runs, dry runs and readers.

It opens no input, and knows neither the agent nor a directory. Its callers bring the lines and the parts.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Iterable, Iterator

from ..executor.parts import Part
from ..lines.hashtable import HashTable
from ..lines.row_content import row_content
from ..lines.saved_lines import FAILED, HASH_SIZE, Earlier, Found, Source, digest_in, hash_of, parse, with_call
from ..rows import Rows
from ..segments.blocks import Line
from ..segments.spare_answers import SpareAnswers
from .column_sets import ColumnSets
from .selected_rows import SelectedRows

_CRASHES = re.compile(FAILED + rb',"crashes":(\d{1,3})')


class Matcher:
    """For one object. Add its checkpoints, its saved lines and its previous result, then `reserve`, and then `find`.

    `save` gets the lines that let a later matcher decide the same. `warn` gets a subject and a text.
    """

    def __init__(
        self,
        fields: tuple[str, ...] | None,
        source: Source,
        save: Callable[[bytes], None] = lambda line: None,
        warn: Callable[[str, str], None] = lambda subject, text: None,
        new_table: Callable[[str], HashTable] = HashTable,
    ) -> None:
        self.lines = Rows()
        self.earlier = Earlier(self.lines, source, new_table)
        self.columns = ColumnSets(self.earlier, save)
        self.selected = SelectedRows(fields, self.earlier, self.columns, save, warn) if fields else None
        self.crashes: dict[bytes, int] = {}  # by the hash of a line
        self._equals = new_table("I")  # how many parts have had a content
        self._admits: Callable[[bytes], bool] | None = None

    def add_checkpoints(self, lines: Iterable[Line], admits: Callable[[bytes], bool] | None = None) -> None:
        """Take the first line of each hash. `admits` decides about the answers that only the agent has."""
        self._admits = admits
        for line in lines:
            if not line.head or not self.earlier.get(digest_in(line.head, "hash")):
                self._keep_line(line.text, line.head, b"")

    def add_saved(self, line: bytes, default_call: bytes) -> None:
        head = parse(line)
        if not head or self._is_wanted(head):
            self._keep_line(line, head, default_call)

    def add_previous(self, head: re.Match[bytes], call: bytes) -> bool:
        """Take the next line of the previous result, and report whether only that result has the answer."""
        digest = digest_in(head, "hash")
        if self.selected:
            self.selected.bindings.rank(digest)

        saved = self.earlier.get(digest)
        is_new = not (saved and saved.is_answer) and self._is_wanted(head)
        if is_new:
            self.earlier.add(head, call)
        return is_new

    def _is_wanted(self, head: re.Match[bytes]) -> bool:
        """Report whether a line of the agent's counts. A checkpoint goes first, and so does its cancellation."""
        if not self._admits or not Found(0, head).is_answer:
            return True

        known = self.earlier.get(digest_in(head, "hash"))
        return not (known and known.is_answer) and self._admits(with_call(head, b""))

    def _keep_line(self, line: bytes, head: re.Match[bytes] | None, default_call: bytes) -> None:
        if head:
            self.earlier.add(head, head["call"] or default_call)
            if mark := _CRASHES.match(line, head.end()):
                digest = digest_in(head, "hash")
                self.crashes[digest] = max(int(mark[1]), self.crashes.get(digest, 0))
        else:
            self.columns.load(line)

        if self.selected:
            self.selected.bindings.load(line, head)

    def reserve(self, parts: Iterable[Part]) -> None:
        """Make the first pass, which takes no part unless the job has `fields` and earlier lines."""
        if self.selected and self.earlier.reads:
            self.selected.reserve(parts)

    def find(self, part: Part) -> tuple[Found | None, int]:
        """Take the next part. Return its earlier line, and the occurrence under which a new one is saved."""
        if self.selected:
            return self.selected.find(part)

        occurrence = self._equals.increment(part.digest)
        if part.fault or not self.earlier.reads:
            return None, occurrence

        found = self.earlier.find(part.digest, occurrence, part.place)
        if part.fingerprint and not (found and found.is_answer):
            found = self.earlier.get(part.fingerprint[:HASH_SIZE]) or found
        return found, occurrence

    def confirms(self, part: Part, found: Found) -> bool:
        """Take the next part in place of `find`, and report whether a line has its answer."""
        if self.earlier.is_for(found, part.digest, 0, part.place):
            return True
        return self.earlier.is_for(found, part.digest, 1 + self._equals.increment(part.digest), part.place)

    def spares_for(self, part: Part, occurrence: int, spares: SpareAnswers) -> Iterator[Line]:
        """Yield the answers that a row may take, those of wholly equal rows first. It must follow `find`."""
        for reads in spares.reads:
            identity = functools.partial(self.earlier.identity, place=part.place, reads=reads)
            if self.selected:
                fields, whole = self.selected.hashes(part, reads)
                yield from spares.take(whole)
                yield from spares.take_equal(functools.partial(identity, hash_of(row_content(part.row))), 0)
                yield from spares.take(fields)
            yield from spares.take_equal(functools.partial(identity, part.digest), occurrence)

    def close(self) -> None:
        self.lines.close()
