"""The answers of tables that are absent, as after a new name or new shards. Each goes to one row."""

from __future__ import annotations

import functools
import itertools
from array import array
from collections.abc import Callable, Iterator

from ..lines.hashtable import HashTable
from ..lines.saved_lines import digest_in
from .block_index import BlockIndex, Located
from .blocks import Line, name_of

_END = 1  # of a list; a table gives 0 for an unknown hash
_CACHED_GROUPS = 256


def group_of_table(key: str) -> str:
    return name_of("rows", key)


class SpareAnswers:
    """Only one thread may use it. Its methods raise OSError."""

    def __init__(self, index: BlockIndex, is_present: Callable[[str], bool], has_fields: bool) -> None:
        self._index, self._has_fields = index, has_fields
        self.reads: list[str] = []
        """What the calls have read. It is empty if there are no answers."""
        self._taken = HashTable("B")  # by the digest of an answer's origin
        self._exhausted = HashTable("I")  # how many occurrences of a row have no answer left

        # The lines with one hash form a list through `_next`, the oldest first.
        self._first, self._next = HashTable("I"), array("I", [0, 0])
        self._blocks, self._offsets, self._sizes = array("I", [0, 0]), array("I", [0, 0]), array("I", [0, 0])
        self._blocks_of = functools.lru_cache(_CACHED_GROUPS)(
            lambda group: {found.block.block: found for found in index.blocks(group)}
        )

        self._names = sorted(set(self._find_blocks(is_present)), reverse=True)
        for number in range(len(self._names)):
            self._add_block(number)

    def _find_blocks(self, is_present: Callable[[str], bool]) -> Iterator[bytes]:
        """Yield the time, the ID and the group of each spare block. An answer that a present table has is taken."""
        for found in self._index.all_blocks():
            block = found.block
            if block.group != group_of_table(block.key):
                continue

            if not is_present(block.key):
                yield bytes.fromhex(f"{block.time:016x}"[-16:] + block.block + block.group)
            elif block.copies:
                for line in self._index.lines([found]):
                    self._take(line)

    def _locate(self, number: int) -> Located | None:
        name = self._names[number]
        return self._blocks_of(name[24:].hex()).get(name[8:24].hex())

    def _add_block(self, number: int) -> None:
        if not (found := self._locate(number)):
            return

        entries: list[tuple[bytes, int, int]] = []
        end = 0
        for stored in self._index.stored_lines(found):
            end += len(stored)
            line = self._index.verify(found, stored)
            if not line or not line.head or line.depends_on_key():
                continue

            if (reads := (line.head["reads"] or b"").decode()) not in self.reads:
                self.reads = sorted([*self.reads, reads])
            entries += [(digest, end - len(stored), len(stored)) for digest in self._hashes_of(line)]

        for digest, offset, size in reversed(entries):
            self._next.append(self._first.set(digest, len(self._next)) or _END)
            self._blocks.append(number)
            self._offsets.append(offset)
            self._sizes.append(size)

    def _hashes_of(self, line: Line) -> list[bytes]:
        if not (head := line.head):
            return []

        names = ("whole" if head["whole"] else "hash", "fields") if self._has_fields else ("hash",)
        return [digest_in(head, name) for name in names if head[name]]

    def _take(self, line: Line) -> bool:
        return not self._index.cancellations.has(line) and not self._taken.set(line.origin().digest, 1)

    def take(self, digest: bytes) -> Iterator[Line]:
        """Yield the answers with this hash that no earlier call has yielded."""
        while (number := self._first.get(digest)) > _END:
            self._first.set(digest, self._next[number])
            if not (found := self._locate(self._blocks[number])):
                continue

            line = self._index.verify(found, self._index.read(found, self._offsets[number], self._sizes[number]))
            if line and digest in self._hashes_of(line) and self._take(line):
                yield line

    def take_equal(self, identity: Callable[[int], bytes], own: int) -> Iterator[Line]:
        """Yield the answers for equal rows. `identity` gives the hash of each occurrence, and the own goes first."""
        yield from self.take(identity(own))

        first = identity(0)
        for occurrence in itertools.count(self._exhausted.get(first)):
            digest = identity(occurrence)
            if not self._first.get(digest) or (occurrence and digest == first):  # the row's number tells them apart
                return
            yield from self.take(digest)
            self._exhausted.set(first, occurrence + 1)
