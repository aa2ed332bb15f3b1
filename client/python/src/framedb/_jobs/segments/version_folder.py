"""The checkpoints of one version of a job. Memory holds an index, and no answers."""

from __future__ import annotations

import contextlib
import logging
import os
import threading
import time
from array import array
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from urllib.parse import quote, unquote

from ..._errors import Error
from ..lines.hash_list import HashList
from ..lines.saved_lines import hash_of_key
from ..rows import Rows
from ..wire import Message
from .checkpoint import Checkpoint, recency
from .input_folder import InputFolder
from .segments import (
    ANSWERS,
    CANCELLED,
    DamageError,
    NewRecord,
    Record,
    Segment,
    list_segments,
    stale_as_missing,
    sync_folder,
    write_segment,
)

_log = logging.getLogger("framedb")

KEEPER = "keep.framedb-checkpoints"  # in a mounted bucket, a folder ends with its last file

_MAX_LISTINGS = 8  # a record escapes a listing only by a merge, and no record is merged that often
_FIRST_WRITE = 1.0  # seconds for which a new segment may be empty
_GONE = -1  # in place of a segment's size
_LOOK_INTERVAL = 10  # seconds between two listings of a folder whose time stays the same, as on some drives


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


def version_folders(root: str, job: str) -> list[Path]:
    """List them. Raises OSError, which `glob` would take for an empty directory."""
    try:
        return [one for one in Path(root, job).iterdir() if one.name.startswith("version-") and one.is_dir()]
    except FileNotFoundError:
        return []


def saved_versions(root: str, job: str) -> list[str]:
    """Return the versions of a job that have checkpoints."""
    with explaining():
        folders = version_folders(root, job)
        return sorted(unquote(one.name.removeprefix("version-")) for one in folders if list_segments(one, ANSWERS))


class VersionFolder:
    """`inputs` is the path of an `InputFolder`. Its methods raise OSError."""

    def __init__(self, root: str, job: str, version: str, inputs: str = "") -> None:
        self.path = Path(root, job, "version-" + quote(version, safe=""))
        self._job, self.inputs = job, InputFolder(inputs)
        self._is_new = False
        self._warnings: dict[str, object] = {}
        self._damaged: set[Path] = set()
        self.cancelled: set[str] = set()
        self._seen_cancellations: dict[Path, int] = {}
        self._last_look: tuple[int, float] | None = None
        self._read_cancellations()

    def _read_cancellations(self) -> bool:
        has_news = False
        for _, record in self.records(CANCELLED, self._seen_cancellations):
            has_news = True
            if "cancel" in record.head:
                self.cancelled.add(str(record.head["cancel"]))
        return has_news

    def refresh_cancellations(self) -> bool:
        """Report whether there are new ones, as after a `redo` during a run. It usually costs one `stat`."""
        try:
            look = self.path.stat().st_mtime_ns, time.monotonic() // _LOOK_INTERVAL
        except OSError:  # the writer pauses the run
            return False

        is_due, self._last_look = look != self._last_look, look
        return is_due and self._read_cancellations()

    def prepare(self) -> None:
        """Create the folder, and make sure that it can be written."""
        self._is_new = not self.path.exists()
        self.path.mkdir(parents=True, exist_ok=True)
        for parent in self.path.parents[:3]:
            sync_folder(parent)

        with contextlib.suppress(FileExistsError):
            (self.path / KEEPER).open("xb").close()

        empty = write_segment(self.path, ANSWERS, ())
        with contextlib.suppress(OSError):  # some drives allow no deletion
            empty.unlink()

    def check_exists(self) -> None:
        """Tell a directory that has vanished from a segment that has been merged."""
        self.path.stat()

    def records(
        self, ending: str, seen: dict[Path, int] | None = None, with_torn: bool = False
    ) -> Iterator[tuple[Path, Record]]:
        """Yield the records of the segments whose sizes `seen` lacks, and add those sizes.

        A merge may hide a segment from one listing, so there are two. If a segment has gone, another follows.
        """
        seen = {} if seen is None else seen
        visited: set[Path] = set()

        for listing in range(_MAX_LISTINGS):
            is_complete = listing > 0
            for path in list_segments(self.path, ending):
                if path in visited and seen[path] > 0 and path not in self._damaged:  # or it may have been in progress
                    continue

                visited.add(path)
                try:
                    with stale_as_missing():
                        yield from self._records_of(path, seen, with_torn)
                except FileNotFoundError:
                    is_complete &= seen.get(path) == _GONE
                    seen[path] = _GONE
            if is_complete:
                return

    def _records_of(self, path: Path, seen: dict[Path, int], with_torn: bool) -> Iterator[tuple[Path, Record]]:
        size = path.stat().st_size
        if seen.get(path) != size:
            with path.open("rb") as file:
                seen[path] = size
                for record in Segment(path, file, with_torn).records(self.warn_of_damage):
                    yield path, record

    def cancel(self, ids: Iterable[str]) -> None:
        """Write each cancellation twice, because a lost one would bring its answer back."""
        if new := sorted(set(ids) - self.cancelled):
            write_segment(self.path, CANCELLED, (NewRecord({"cancel": one}) for one in new + new))

    def warn_once(self, note: str, *values: object) -> None:
        """Log a note about the job, with the first values that it gets. Any thread may call this."""
        claim = object()
        if self._warnings.setdefault(note, claim) is claim:
            _log.warning("job %s: " + note, self._job, *values)

    def announce_import(self) -> None:
        """Precede each copy of an agent's answer. A folder that exists lacks some after any kill, so it is silent."""
        if self._is_new:
            note = "%r is new, and gets the answers that the agent already has, without calls: %s"
            self.warn_once(note, str(self.path), "for another model, give a new version= or another job name")

    def end_refill(self) -> None:
        """Follow a run's first comparison. What it imports later, as after a lost connection, are its own answers."""
        self._is_new = False

    def warn_of_difference(self, key: str, is_replaced: bool) -> None:
        note = "the agent and checkpoint_dir have different answers, as for %r. "
        if is_replaced:
            note += "The directory's replace the agent's older ones"
        else:
            note += "Each keeps its own: to take the directory's, first call job.remove() with an empty checkpoint_dir"
        self.warn_once(note, key)

    def is_of_other_inputs(self, head: Message) -> bool:
        """Report whether a record was saved for another folder that exists."""
        return self.inputs.is_other(str(head.get("folder", "")))

    def warn_of_lost_segments(self) -> None:
        """Name what an interrupted copy or a clone of git-annex leaves in place of the segments."""
        segments = list_segments(self.path, ANSWERS) + list_segments(self.path, CANCELLED)
        deadline = time.monotonic() + _FIRST_WRITE

        if lost := next((path for path in segments if _is_lost(path, deadline)), None):
            note = "%r is empty or a dangling symlink, so its calls may be repeated: restore or delete such files"
            self.warn_once(note, str(lost))

    def warn_of_damage(self, path: Path) -> None:
        if path not in self._damaged:
            self._damaged.add(path)
            note = (
                "%r has a torn or damaged checkpoint, whose call may be repeated: restore the file if you have a copy"
            )
            _log.warning(note, str(path))


def _is_lost(segment: Path, deadline: float) -> bool:
    """Wait until the deadline for the first bytes of a segment, which another process may be writing."""
    try:
        while not segment.stat().st_size:
            if time.monotonic() >= deadline:
                return True
            time.sleep(_FIRST_WRITE / 20)
    except OSError:
        return os.path.islink(segment)  # noqa: PTH114
    return False


class Index:
    """Finds the answers that a folder had when it was read. Any thread may use it."""

    def __init__(self, folder: VersionFolder) -> None:
        self.folder = folder
        self.uses: frozenset[str] = frozenset()
        self._lock = threading.Lock()  # guards what `_reload` sets, once a run has begun
        self._reload()

    def _reload(self) -> None:
        self._seen: dict[Path, int] = {}
        self._paths: list[Path] = []

        # Each has an entry for each record. In `_by_call`, only a call's oldest answer so far can be found.
        self._ids, self._by_call, self._by_key = HashList(), HashList(), HashList()
        self._segments, self._offsets = array("I"), array("Q")

        self.rejected: set[str] = set()
        """The calls that have failed on some machine."""
        self.functions: Counter[str] = Counter()
        """How many answers each fingerprint has."""
        self.parts: dict[str, Message] = {}
        """Those of each fingerprint."""
        self.refresh()

    def refresh(self) -> None:
        """Add the segments that have been written meanwhile."""
        for path, record in self.folder.records(ANSWERS, self._seen):
            if (found := Checkpoint.of(record.head)) and found.id not in self.folder.cancelled:
                self._add(path, record.offset, found)
            elif "rejected" in record.head:
                self.rejected.add(str(record.head["rejected"]))
            elif isinstance(record.head.get("parts"), dict):
                self.parts[str(record.head.get("fingerprint"))] = record.head["parts"]

    def _add(self, path: Path, offset: int, checkpoint: Checkpoint) -> None:
        if not self._paths or self._paths[-1] is not path:
            self._paths.append(path)

        call = bytes.fromhex(checkpoint.call)
        earlier = self._by_call.last(call)
        try:
            rival = self._read(earlier)
        except FileNotFoundError:  # it has been merged, and the listing finds its copy
            rival = None
        is_oldest = not rival or (checkpoint.time, checkpoint.id) < (rival.time, rival.id)

        if checkpoint.used not in self.uses:
            self.uses |= {checkpoint.used}
        self.functions[checkpoint.function] += not (earlier >= 0 and self.has(checkpoint.id))

        self._segments.append(len(self._paths) - 1)
        self._offsets.append(offset)
        self._ids.append(bytes.fromhex(checkpoint.id))
        self._by_call.append(call if is_oldest else b"")
        self._by_key.append(hash_of_key(checkpoint.key))

    def has(self, answer_id: str) -> bool:
        return self._ids.last(bytes.fromhex(answer_id)) >= 0

    def has_for_its_key(self, checkpoint: Checkpoint) -> bool:
        """Unlike `has`, this leaves out the records of equal files, which may share an answer's ID."""
        answer_id = bytes.fromhex(checkpoint.id)
        return any(self._ids.has_at(number, answer_id) for number in self._by_key.find(hash_of_key(checkpoint.key)))

    def find(self, calls: set[str], key: str) -> tuple[Checkpoint, Rows] | None:
        """Return a verified answer for one of the calls. The key's own wins, then the oldest, then the lowest ID."""
        with self._lock:
            if self.folder.refresh_cancellations():
                self._reload()

            while True:
                try:
                    return self._find(calls, key)
                except FileNotFoundError:
                    self.folder.check_exists()
                    self._reload()

    def _find(self, calls: set[str], key: str) -> tuple[Checkpoint, Rows] | None:
        candidates = []
        oldest = (self._by_call.last(bytes.fromhex(call)) for call in calls)
        for number in {*oldest, *self._by_key.find(hash_of_key(key))}:
            if (found := self._read(number)) and found.call in calls:
                candidates.append((found.key != key, found.time, found.id, number))

        for *_, number in sorted(candidates):
            data = Rows()
            if found := self._read(number, data):
                data.content_type = found.content_type
                return found, data
        return None

    def is_newest(self, checkpoint: Checkpoint) -> bool:
        """Report whether its key has had no other content since. When in doubt, it has."""
        with self._lock, contextlib.suppress(FileNotFoundError):
            numbers = list(self._by_key.find(hash_of_key(checkpoint.key)))
            return len(numbers) < 2 or max(recency(self._read_head(one)) for one in numbers)[1] == checkpoint.call
        return False

    def _read(self, number: int, data: Rows | None = None) -> Checkpoint | None:
        """Return None for a negative number, and for a damaged record. Raises OSError."""
        return Checkpoint.of(self._read_head(number, data)) if number >= 0 else None

    def _read_head(self, number: int, data: Rows | None = None) -> Message:
        path = self._paths[self._segments[number]]
        try:
            with stale_as_missing(), path.open("rb") as file:
                segment = Segment(path, file)
                record = segment.record_at(self._offsets[number])
                if data is not None:
                    for piece in segment.data_of(record):
                        data.add(piece)
        except DamageError:
            self.folder.warn_of_damage(path)
            return {}
        return record.head
