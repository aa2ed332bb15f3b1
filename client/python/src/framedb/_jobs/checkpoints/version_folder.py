"""The checkpoints of one version of a job. Memory holds an index, and no answers."""

from __future__ import annotations

import contextlib
import logging
from array import array
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from urllib.parse import quote

from ..._errors import Error
from ..rows import Rows
from ..wire import Message
from .checkpoint import Checkpoint
from .hashtable import HashTable
from .saved_lines import hash_of
from .segments import (
    ANSWERS,
    CANCELLED,
    DamageError,
    NewRecord,
    Record,
    Segment,
    list_segments,
    sync_folder,
    write_segment,
)

_log = logging.getLogger("framedb")


def unusable(error: OSError) -> Error:
    remedy = "check the mount, the permissions and the free space of checkpoint_dir, and run the program again"
    return Error(f"the checkpoints cannot be used ({error})", code="unavailable", field="checkpoint_dir", remedy=remedy)


@contextlib.contextmanager
def explaining() -> Iterator[None]:
    """Turn the directory's OSError into an Error with the remedy."""
    try:
        yield
    except Error:
        raise
    except OSError as e:
        raise unusable(e) from e


class VersionFolder:
    """Its methods raise OSError."""

    def __init__(self, root: str, job: str, version: str) -> None:
        self.path = Path(root, job, "version-" + quote(version, safe=""))
        self._damaged: set[Path] = set()
        self.cancelled = {str(record.head.get("cancel")) for _, record in self.records(CANCELLED)}

    def prepare(self) -> None:
        """Create the folder, and make sure that it can be written."""
        self.path.mkdir(parents=True, exist_ok=True)
        for parent in self.path.parents[:3]:
            sync_folder(parent)

        empty = write_segment(self.path, ANSWERS, ())
        with contextlib.suppress(OSError):  # some drives allow no deletion
            empty.unlink()

    def records(self, ending: str) -> Iterator[tuple[Path, Record]]:
        """Yield the records of all segments. If one has gone meanwhile, it may have been merged into a new one."""
        seen: set[Path] = set()
        must_list = True
        while must_list:
            must_list = False
            for path in sorted(set(list_segments(self.path, ending)) - seen):
                seen.add(path)
                try:
                    with path.open("rb") as file:
                        yield from ((path, record) for record in Segment(path, file).records(self.warn_of_damage))
                except FileNotFoundError:
                    must_list = True

    def cancel(self, ids: Iterable[str]) -> None:
        """Write each cancellation twice, because a lost one would bring its answer back."""
        if new := sorted(set(ids) - self.cancelled):
            write_segment(self.path, CANCELLED, (NewRecord({"cancel": one}) for one in new + new))

    def warn_of_damage(self, path: Path) -> None:
        if path not in self._damaged:
            self._damaged.add(path)
            note = (
                "%r has a torn or damaged checkpoint, whose call may be repeated: restore the file if you have a copy"
            )
            _log.warning(note, str(path))


class Index:
    """Finds the answers that a folder had when it was read. Any thread may use it."""

    def __init__(self, folder: VersionFolder) -> None:
        self._folder = folder
        self._paths: list[Path] = []
        self._ids = HashTable("B")

        # Records are numbered from 1. A call has its oldest, and a call with a key has a list through `_same_key`.
        self._by_call, self._by_key = HashTable("I"), HashTable("I")
        self._same_key = array("I", [0])
        self._segments, self._offsets = array("I", [0]), array("Q", [0])

        self.uses: set[str] = set()
        self.functions: Counter[str] = Counter()
        """How many answers each fingerprint has."""
        self.parts: dict[str, Message] = {}
        """Those of each fingerprint."""

        for path, record in folder.records(ANSWERS):
            if (found := Checkpoint.of(record.head)) and found.id not in folder.cancelled:
                self._add(path, record.offset, found)
            elif isinstance(record.head.get("parts"), dict):
                self.parts[str(record.head.get("fingerprint"))] = record.head["parts"]

    def _add(self, path: Path, offset: int, checkpoint: Checkpoint) -> None:
        if not self._paths or self._paths[-1] is not path:
            self._paths.append(path)

        number, call, own = len(self._offsets), bytes.fromhex(checkpoint.call), _own(checkpoint.call, checkpoint.key)
        self._segments.append(len(self._paths) - 1)
        self._offsets.append(offset)
        self._same_key.append(self._by_key.get(own))
        self._by_key.set(own, number)

        rival = self._read(self._by_call.get(call))
        if not rival or (checkpoint.time, checkpoint.id) < (rival.time, rival.id):
            self._by_call.set(call, number)

        self.uses.add(checkpoint.used)
        self.functions[checkpoint.function] += not self.has(checkpoint.id)
        self._ids.set(bytes.fromhex(checkpoint.id), 1)

    def has(self, answer_id: str) -> bool:
        return bool(self._ids.get(bytes.fromhex(answer_id)))

    def find(self, calls: set[str], key: str) -> tuple[Checkpoint, Rows] | None:
        """Return a verified answer for one of the calls. The key's own wins, then the oldest, then the lowest ID."""
        candidates = []
        for number in {number for call in calls for number in self._numbers(call, key)}:
            if (found := self._read(number)) and found.call in calls:
                candidates.append((found.key != key, found.time, found.id, number))

        for *_, number in sorted(candidates):
            data = Rows()
            if found := self._read(number, data):
                data.content_type = found.content_type
                return found, data
        return None

    def _numbers(self, call: str, key: str) -> Iterator[int]:
        yield self._by_call.get(bytes.fromhex(call))

        number = self._by_key.get(_own(call, key))
        while number:
            yield number
            number = self._same_key[number]

    def _read(self, number: int, data: Rows | None = None) -> Checkpoint | None:
        """Return None for the number 0, and for a damaged record. Raises OSError."""
        if not number:
            return None

        path = self._paths[self._segments[number]]
        try:
            with path.open("rb") as file:
                segment = Segment(path, file)
                record = segment.record_at(self._offsets[number])
                if data is not None:
                    for piece in segment.data_of(record):
                        data.add(piece)
        except DamageError:
            self._folder.warn_of_damage(path)
            return None
        return Checkpoint.of(record.head)


def _own(call: str, key: str) -> bytes:
    return hash_of(ascii((call, key)).encode())
