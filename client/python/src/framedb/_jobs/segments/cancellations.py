"""The cancelled answers for rows and frames. A record has the IDs of many, and names their group.

An answer that was imported from an agent has another ID than its original in another directory. So a cancellation
also reaches each equal answer for the same input that is older than it.
"""

from __future__ import annotations

import functools
import time
from collections import defaultdict
from collections.abc import Iterable

from ..lines.hashtable import HashTable
from ..lines.saved_lines import HASH_SIZE, hash_of
from ..wire import Message
from .blocks import Line, name_of
from .segments import CANCELLED, DamageError, NewRecord, Segment, write_segment
from .version_folder import VersionFolder

_MAX_TIME = 10**17  # the origin of a copy has room for 18 digits


class Cancellations:
    """Those that a folder had when it was read. Any thread may use it. Its methods raise OSError."""

    def __init__(self, folder: VersionFolder) -> None:
        self._folder = folder
        self._records: dict[str, set[str]] = {}  # the names of each group's
        self._latest = 0

        for _, record in folder.records(CANCELLED):
            if "group" in record.head:
                self._records.setdefault(str(record.head["group"]), set()).add(str(record.head.get("ids")))
                self._latest = max(self._latest, _time_of(record.head))

        names = sorted(name for names in self._records.values() for name in names)
        self.state = name_of(*names) if names else ""
        """It changes with each cancellation, and is empty without any."""

    def state_of(self, group: str) -> str:
        """Return the like of `state` for the answers that were first saved in a group."""
        return name_of(*sorted(self._records[group])) if group in self._records else ""

    def now(self) -> int:
        """Return the time for a new record. It follows each cancellation, even that of a machine with a fast clock."""
        return max(time.time_ns() // 10**6, self._latest + 1)

    @functools.cached_property
    def _times(self) -> HashTable:
        """When each ID was last cancelled."""
        times, loaded = HashTable("Q"), {"None"}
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
            when = _time_of(record.head)
            for start in range(0, len(data), HASH_SIZE):
                answer_id = data[start : start + HASH_SIZE]
                times.set(answer_id, max(when, times.get(answer_id)))
        return times

    def has(self, line: Line) -> bool:
        if line.copied and self.has_equal(line.block.group, line.digest(), line.copied.time):
            return True
        if (line.copied or line.block).group not in self._records:
            return False

        origin = line.origin()
        return bool(self._times.get(origin.id())) or self.has_equal(*origin)

    def has_equal(self, group: str, digest: bytes, saved_at: int = 0) -> bool:
        """Report whether an answer with this digest was cancelled after the given time."""
        return group in self._records and self._times.get(digest) > saved_at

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
        now, records = self.now(), []
        for group, data in ids.items():
            head = {"group": group, "ids": hash_of(b"%d %s" % (now, data)).hex(), "time": now}
            records.append(NewRecord(head, len(data), [bytes(data)]))

        if records:
            write_segment(self._folder.path, CANCELLED, records + records)


def _time_of(head: Message) -> int:
    """Without a usable time, a record cancels only its IDs."""
    found = head.get("time")
    return found if isinstance(found, int) and 0 < found < _MAX_TIME else 1
