"""The cancelled answers for rows and frames. A record has the IDs of many, and names their group."""

from __future__ import annotations

import functools
from collections import defaultdict
from collections.abc import Iterable

from .blocks import Line, name_of
from .hashtable import HashTable
from .saved_lines import HASH_SIZE, hash_of
from .segments import CANCELLED, DamageError, NewRecord, Segment, write_segment
from .version_folder import VersionFolder


class Cancellations:
    """Those that a folder had when it was read. Any thread may use it. Its methods raise OSError."""

    def __init__(self, folder: VersionFolder) -> None:
        self._folder = folder
        self._records: dict[str, set[str]] = {}  # the names of each group's

        for _, record in folder.records(CANCELLED):
            if "group" in record.head:
                self._records.setdefault(str(record.head["group"]), set()).add(str(record.head.get("ids")))

        names = sorted(name for names in self._records.values() for name in names)
        self.state = name_of(*names) if names else ""
        """It changes with each cancellation, and is empty without any."""

    def state_of(self, group: str) -> str:
        """Return the like of `state` for the answers that were first saved in a group."""
        return name_of(*sorted(self._records[group])) if group in self._records else ""

    @functools.cached_property
    def _ids(self) -> HashTable:
        ids, loaded = HashTable("B"), {"None"}
        for path, record in self._folder.records(CANCELLED):
            if (name := str(record.head.get("ids"))) in loaded:
                continue

            try:
                with path.open("rb") as file:
                    data = b"".join(Segment(path, file).data_of(record))
            except DamageError:
                self._folder.warn_of_damage(path)
                continue

            loaded.add(name)
            for start in range(0, len(data), HASH_SIZE):
                ids.set(data[start : start + HASH_SIZE], 1)
        return ids

    def has(self, line: Line) -> bool:
        return (line.copied or line.block).group in self._records and bool(self._ids.get(line.origin().id()))

    def has_id(self, group: str, answer_id: bytes) -> bool:
        return group in self._records and bool(self._ids.get(answer_id))

    def collect(self, lines: Iterable[Line]) -> dict[str, bytearray]:
        """Return the IDs that cancel these answers, by their groups.

        Among them are those that the answers get if an agent's results are saved to another directory.
        """
        ids = defaultdict[str, bytearray](bytearray)
        for line in lines:
            if line.head and not self.has(line):
                origin = line.origin()
                ids[origin.group] += b"".join(sorted({origin.id(), origin.digest}))
                if line.copied:
                    ids[line.block.group] += line.digest()
        return ids

    def write(self, ids: dict[str, bytearray]) -> None:
        """Write each cancellation twice, because a lost one would bring its answer back."""
        packed = {group: bytes(data) for group, data in ids.items()}
        records = [
            NewRecord({"group": group, "ids": hash_of(data).hex()}, len(data), [data]) for group, data in packed.items()
        ]
        if records:
            write_segment(self._folder.path, CANCELLED, records + records)
