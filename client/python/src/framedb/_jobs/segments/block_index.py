"""Finds the blocks of a version's folder. Memory holds where each block lies, and nothing for its lines."""

from __future__ import annotations

import io
import threading
from array import array
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from ..lines.hash_list import HashList
from ..lines.hashtable import HashTable
from ..wire import Message
from .blocks import Block, Line, name_of
from .cancellations import Cancellations
from .segments import ANSWERS, PIECE, DamageError, Record, Segment, stale_as_missing
from .version_folder import VersionFolder


class Located(NamedTuple):
    """A block whose data begins at `start`. If its segment is torn, it has fewer bytes than its head says."""

    block: Block
    path: Path
    start: int
    size: int

    @classmethod
    def of(cls, path: Path, record: Record) -> Located | None:
        if not (block := Block.of(record.head)):
            return None
        if record.size:
            return cls(block, path, record.start, record.size)

        start = record.start_of_previous(block.size)
        return cls(block, path, start, block.size) if start > 0 else None


class BlockIndex:
    """Any thread may use it. Its methods raise OSError."""

    def __init__(self, folder: VersionFolder) -> None:
        self.folder, self.cancellations = folder, Cancellations(folder)
        self.fingerprints: set[str] = set()
        self.parts: dict[str, Message] = {}
        """Those of each fingerprint."""
        self._compared = HashTable("B")
        self._lock = threading.RLock()  # guards what `_reload` sets
        self._reload()

    def _reload(self) -> None:
        with self._lock:
            self._seen: dict[Path, int] = {}
            self._paths: list[Path] = []

            self._groups, self._segments, self._offsets = HashList(), array("I"), array("Q")  # of each block
            self.refresh()

    def refresh(self) -> None:
        """Add the segments that have been written meanwhile."""
        with self._lock:
            previous = None
            for path, record in self.folder.records(ANSWERS, self._seen, with_torn=True):
                if not record.size and record.head == previous:
                    continue

                previous = record.head
                if block := Block.of(record.head):
                    self._add(path, record.offset, block)
                elif "compared" in record.head:
                    self._compared.set(bytes.fromhex(name_of(record.head["compared"])), 1)
                elif isinstance(record.head.get("parts"), dict):
                    self.parts[str(record.head.get("fingerprint"))] = record.head["parts"]

    def refresh_cancellations(self) -> None:
        with self._lock:
            if self.folder.refresh_cancellations():
                self.cancellations = Cancellations(self.folder)

    def _add(self, path: Path, offset: int, block: Block) -> None:
        if not self._paths or self._paths[-1] is not path:
            self._paths.append(path)

        self._groups.append(bytes.fromhex(block.group))
        self._segments.append(len(self._paths) - 1)
        self._offsets.append(offset)
        self.fingerprints.update(block.function.split(","))

    def has_compared(self, name: str) -> bool:
        """Report whether the folder records a comparison with an agent's result."""
        return bool(self._compared.get(bytes.fromhex(name_of(name))))

    def all_blocks(self) -> Iterator[Located]:
        """Yield the blocks that the folder has now, in no order and perhaps twice."""
        previous = None
        for path, record in self.folder.records(ANSWERS, with_torn=True) if self._paths else ():
            if (found := Located.of(path, record)) and found != previous:
                yield found
            previous = found

    def blocks(self, group: str) -> list[Located]:
        """Return the oldest first. Of two copies of a block, the longer one counts."""
        with self._lock:
            while True:
                try:
                    found = sorted(self._read_heads(group), key=lambda one: (one.block, one.size))
                    return list({one.block: one for one in found}.values())
                except FileNotFoundError:  # its process has merged it
                    self.folder.check_exists()
                    self._reload()

    def _read_heads(self, group: str) -> Iterator[Located]:
        for number in self._groups.find(bytes.fromhex(group)):
            path = self._paths[self._segments[number]]
            try:
                with stale_as_missing(), path.open("rb") as file:
                    found = Located.of(path, Segment(path, file, with_torn=True).record_at(self._offsets[number]))
                if found and found.block.group == group:
                    yield found
            except DamageError:
                self.folder.warn_of_damage(path)

    def read(self, found: Located, offset: int, size: int) -> bytes:
        """Return a part of a block's data, unverified. It is empty if the block has been deleted."""
        try:
            with stale_as_missing(), found.path.open("rb") as file:
                file.seek(found.start + offset)
                return file.read(size)
        except FileNotFoundError:
            moved = [other for other in self.blocks(found.block.group) if other.block == found.block]
            return self.read(moved[0], offset, size) if moved else b""

    def stored_lines(self, found: Located) -> Iterator[bytes]:
        """Yield a block's data line by line, unverified."""
        begun: list[bytes] = []
        for offset in range(0, found.size, PIECE):
            lines, end, rest = self.read(found, offset, min(PIECE, found.size - offset)).rpartition(b"\n")
            if end:
                yield from io.BytesIO(b"".join([*begun, lines, end]))
                begun.clear()
            begun.append(rest)

        if any(begun):
            yield b"".join(begun)

    def verify(self, found: Located, stored: bytes) -> Line | None:
        if not (line := Line.of(found.block, stored)):
            self.folder.warn_of_damage(found.path)
        return line

    def lines(self, blocks: Iterable[Located]) -> Iterator[Line]:
        """Yield the lines that are whole, also the cancelled ones."""
        for found in blocks:
            for stored in self.stored_lines(found):
                if line := self.verify(found, stored):
                    yield line

    def count_answers(self, fingerprints: set[str]) -> Counter[str]:
        """Return how many answers each of these functions has."""
        blocks = (one for one in self.all_blocks() if fingerprints.intersection(one.block.function.split(",")))
        counts = Counter[str]()

        for line in self.lines(blocks) if fingerprints else ():
            if line.head and not line.copied and not self.cancellations.has(line):
                counts.update(fingerprints.intersection((line.head["function"] or b"").decode().split(",")))
        return counts
