"""The answers for the parts of one object. Their lines lie in a temporary file, and memory has a few numbers."""

from __future__ import annotations

import functools
import json
import math
import threading
import time
from array import array
from binascii import hexlify
from collections.abc import Callable, Iterator

from ..._encoding.answers import YIELDED, renumber
from ..._encoding.forms import PARTS
from ..causes import clip
from ..executor.parts import Part, PartKind
from ..item import JobItem
from ..lines.row_content import hash_of_selection
from ..lines.saved_lines import (
    FAILED,
    HASH_SIZE,
    UNKNOWN,
    Found,
    Source,
    hash_field,
    hash_of,
    with_call,
    without_call,
)
from ..lines.whole_videos import WHOLE_VIDEO, split_video
from ..places import MAX_NUMBER
from ..segments.blocks import Line
from ..segments.version_folder import explaining
from ..wire import Message
from .loading import load
from .matcher import Matcher
from .part_checkpoints import ObjectCheckpoints

SAVE_INTERVAL = 5.0  # seconds for which an answer may stay unsaved
MAX_RESULT = 10 << 30  # bytes, as for any result
TOO_LARGE = (
    "the answers for one file may have 10 GiB: read them with partial=True, and split the file; "
    "after a run with checkpoint_dir, the rows of its pieces keep their answers"
)

_MAX_UNSAVED = 4 << 20  # bytes
_PIECE = 256 << 10  # bytes
_MAX_CAUSE = 2000  # characters of a saved message or traceback

# The states of a part without an answer. Any other has the offset of its line.
_OPEN, _SUSPECT, _FAILED_FOR_GOOD = -1, -2, -3


class Saver:
    """Collects lines, and passes them to `send` when they are due. Any thread may use it."""

    def __init__(self, send: Callable[[list[bytes]], None]) -> None:
        self._send = send
        self.is_kept = False
        """The lines outlive the object's result."""
        self._lock = threading.Lock()  # guards all below
        self._lines: list[bytes] = []
        self._size = 0
        self._since = math.inf  # when the oldest line was added
        self._began = math.inf  # when its call began

    def add(self, line: bytes, began: float) -> None:
        now = time.monotonic()
        with self._lock:
            if not self._lines:
                self._since, self._began = now, began
            self._lines.append(line)
            self._size += len(line)

        if self._size >= _MAX_UNSAVED or now - self._since >= SAVE_INTERVAL:
            self.save()

    def save(self, older_than: float = 0) -> None:
        """Send the lines, if the oldest has waited for so many seconds."""
        with self._lock:
            if self._lines and time.monotonic() - self._since >= older_than:
                self._send(self._lines)
                self._lines, self._size, self._since, self._began = [], 0, math.inf, math.inf

    def end(self, worth_saving: float) -> list[bytes]:
        """Return the lines to save before the object's result. If that discards them, they must have taken so long."""
        with self._lock:
            lines, self._lines = self._lines, []
        return lines if self.is_kept or time.monotonic() - self._began >= worth_saving else []


class Answers:
    """Only one thread may use it."""

    def __init__(self, kind: PartKind, source: Source, saver: Saver) -> None:
        self._kind, self._calls, self._saver = kind, kind.calls, saver
        self._key = ""

        def save(line: bytes) -> None:
            saver.add(line, time.monotonic())

        self._matcher = Matcher(kind.calls.fields, source, save, kind.calls.warn_once)
        self._lines, self._earlier, self._save = self._matcher.lines, self._matcher.earlier, save

        self._states, self._places, self._occurrences = array("q"), array("q"), array("I")  # by the index of a part
        self._replaceable: set[int] = set()  # the indexes of the answered parts that get another call
        self._withheld_index: int | None = None
        self._withheld: tuple[bytes, float] | None = None  # its line, and when its call began
        self._functions: set[bytes] = set()
        self._size = 0  # of the result
        self._failed = 0
        self.has_saved_previous = False
        self.count = 0
        self.has_read_source = self.has_read_input = False
        self._has_split_rows = False

        self._directory: ObjectCheckpoints | None = None
        self._restored_below = 0  # the offset after its lines
        self._may_have_spares = False
        self.restored = 0
        self.whole_video: list[bytes] | None = None
        """The result, if the directory has it in one piece."""

    def restore(self, directory: ObjectCheckpoints) -> None:
        """Take the directory's lines before `load`, and let it decide about all other answers."""
        self._matcher.add_checkpoints(directory.lines(), directory.admits)
        self._directory, self._restored_below = directory, self._lines.size()
        self._may_have_spares = not directory.has_frames

        if whole := self._earlier.get(WHOLE_VIDEO):
            self.whole_video = split_video(whole.head)
            self.restored = len(self.whole_video)
            self._functions.add(whole.head["function"] or UNKNOWN)
        elif not self._kind.resumes:
            self._earlier.reads = []

    def load(self, item: JobItem, where: Message, version: str) -> None:
        """Read the agent's answers. Save those that only the previous result has, because the next one replaces it."""
        is_kept = where.get("kept", False)
        self._key, self._saver.is_kept = item.key, is_kept

        has_previous = load(self._matcher, self._kind, item, where, version, self._save if is_kept else None)
        self.has_saved_previous = has_previous and is_kept

    def is_open(self, part: Part) -> bool:
        """Report whether a part needs a call. An object's parts must come in their order, perhaps several times.

        A part whose answer would not fit the result gets a fault.
        """
        is_new = part.index == len(self._states)
        is_replaced = part.index in self._replaceable
        if not is_new and not is_replaced and self._states[part.index] not in (_OPEN, _SUSPECT):
            return False

        part.digest = hash_of(self._kind.content(part))
        if is_new:
            self._places.append(part.place)
            self._states.append(_OPEN)
            self._take_earlier(part)
        if self._states[part.index] >= 0:
            return is_replaced

        if self._matcher.crashes:
            part.crashes = self._matcher.crashes.get(self._identity(part, ""), 0)

        # The calls in progress will need about as much room as the earlier ones.
        if self._size * (len(self._states) - self._failed) > MAX_RESULT * self.count:
            part.fault = part.fault or TOO_LARGE
        return True

    def _take_earlier(self, part: Part) -> None:
        found, occurrence = self._matcher.find(part)
        self._occurrences.append(occurrence)
        if not found and self._earlier.reads and part.row and not (part.fault or self._calls.fields):
            self._warn_of_other_columns(part)

        if self._may_have_spares and not part.fault and not (found and found.is_answer):
            found = self._take_spare(part) or found
        if not found:
            if self._directory and self._directory.rejected and self._directory.rejected.get(self._identity(part, "")):
                self._states[part.index] = _SUSPECT
            return
        if not found.is_answer:
            self._states[part.index] = _SUSPECT
        elif self._admit(part, with_call(found.head, b""), found.reads, found.head["function"] or UNKNOWN):
            self._states[part.index] = found.offset
            if self._directory and found.offset < self._restored_below:
                self.restored += 1
                self._directory.note_restored(found.head)

    def _take_spare(self, part: Part) -> Found | None:
        """Give a row the answer of an absent table, under the hash that its own answer would have."""
        assert self._directory
        spares = self._directory.spares()
        self._may_have_spares = bool(spares.reads)

        with explaining():
            for spare in self._matcher.spares_for(part, self._occurrences[part.index], spares):
                line = self._as_own(part, spare)
                if self._directory.copy(spare, line):
                    self._matcher.columns.note(part.argument._fields)
                    self.restored += 1
                    return self._earlier.at(self._lines.add(line))
        return None

    def _as_own(self, part: Part, spare: Line) -> bytes:
        assert spare.head
        reads, call = (spare.head["reads"] or b"").decode(), spare.head["call"]
        if self._matcher.selected:
            call = call.partition(b'"fields":')[0] + self._matcher.selected.describe(part, reads)
        return self._head(part, reads) + call + spare.text[spare.head.end() :]

    def _warn_of_other_columns(self, part: Part) -> None:
        self._matcher.columns.guess(part.row, part.place)
        if names := self._matcher.columns.difference(part.row):
            note = f"{self._key} has other columns than before ({names!r:.200}), so such rows get new calls"
            remedy = "to keep their answers, give framedb.job the columns that the function reads, as fields=[...]"
            self._calls.warn_once("columns", f"{note}: {remedy}")

    def _admit(self, part: Part, line: bytes, reads: str, function: bytes) -> bool:
        """Count an answer for the result, or give its part a fault if it does not fit."""
        size = self._size + len(self._kind.result_line(part.place, line))
        if size > MAX_RESULT:
            part.fault = TOO_LARGE
            return False

        self._size = size
        self._functions.add(function)
        self.count += 1
        if reads:
            self.has_read_source |= "s" in reads
            self.has_read_input |= "i" in reads
        if part.place > MAX_NUMBER or line.endswith(YIELDED):
            self._has_split_rows = True
        return True

    def has_earlier(self) -> bool:
        """Report whether any earlier answer was loaded."""
        return bool(self._earlier.reads)

    def has_answer(self, part: Part) -> bool:
        return self._states[part.index] >= 0

    def replace_all(self) -> None:
        """Open the answered parts again. Each keeps its answer until it gets another."""
        self._replaceable = {index for index, state in enumerate(self._states) if state >= 0}

    def withhold(self, part: Part) -> None:
        """Save no answer for a part until `release`. Only the first call counts, and its part must have none yet."""
        if self._withheld_index is None:
            self._withheld_index = part.index

    def release(self) -> None:
        if self._withheld:
            self._saver.add(*self._withheld)
        self._withheld = self._withheld_index = None

    def is_suspect(self, part: Part) -> bool:
        """Report whether a part has failed for an earlier worker, so that its failure says nothing about this one."""
        return self._states[part.index] == _SUSPECT

    def add(self, part: Part, reads: str, fields: bytes, began: float) -> None:
        """Keep the answer of a call that has begun at this time. If it does not fit, its part gets a fault."""
        if self._directory and (used := self._calls.usage.letters()):
            reads = _with_used(reads, used)

        head = self._head(part, reads)
        if part.fingerprint:
            head += hash_field(b"fingerprint", part.fingerprint[:HASH_SIZE])

        line = b"%s%s}\n" % (head, fields)
        if self._admit(part, line, reads, self._calls.function):
            if part.index in self._replaceable:
                self._replaceable.remove(part.index)
                self._size -= len(self._kind.result_line(part.place, self._lines.line_at(self._states[part.index])))
                self.count -= 1
            self._failed -= self._states[part.index] == _FAILED_FOR_GOOD  # a probe may have repeated it
            self._states[part.index] = self._lines.add(line)

        if part.row:
            self._matcher.columns.note(part.argument._fields)

        saved = b"%s%s%s}\n" % (head, self._describe_call(part, reads), fields)
        if part.index == self._withheld_index:
            self._withheld = saved, began
        else:
            self._saver.add(saved, began)

    def _describe_call(self, part: Part, reads: str) -> bytes:
        call = self._calls.describe()
        if self._matcher.selected:
            return call + self._matcher.selected.describe(part, reads)

        # If the job gets these fields as its option, the answer outlasts any change of the others.
        if part.row and (names := part.given._read_names) and names != part.row.keys():
            selection = hash_of_selection(part.row, names)
            call += hash_field(b"fields", self._earlier.identity(selection, 0, part.place, reads))
        return call

    def suspect(self, part: Part) -> None:
        """Let later workers know that a part has failed, and readers why."""
        if part.fault:
            return

        cause = {name: clip((part.failure or {}).get(name, ""), _MAX_CAUSE) for name in ("message", "traceback")}
        end = b"%s,%s\n" % (FAILED, json.dumps(cause, separators=(",", ":"))[1:].encode())
        known = self._earlier.get(self._identity(part, ""))
        if not known or not known.head.string.endswith(end):
            self._save(self._head(part, "") + end)

    def crash_mark(self, part: Part) -> bytes:
        """Return the line that says that a worker has died during this attempt."""
        return b'%s%s,"crashes":%d}\n' % (self._head(part, ""), FAILED, part.crashes + 1)

    def fail(self, part: Part) -> None:
        """Give a part no further call."""
        self.suspect(part)
        self._failed += self._states[part.index] != _FAILED_FOR_GOOD
        self._states[part.index] = _FAILED_FOR_GOOD

    def reopen(self, index: int) -> None:
        """Take back a failure."""
        self._failed -= self._states[index] == _FAILED_FOR_GOOD
        self._states[index] = _OPEN

    def _identity(self, part: Part, reads: str) -> bytes:
        occurrence = self._occurrences[part.index]
        if not reads and not occurrence:
            return part.digest
        return self._earlier.identity(part.digest, occurrence, part.place, reads)

    def _head(self, part: Part, reads: str) -> bytes:
        head = b'{"hash":"%s",' % hexlify(self._identity(part, reads))
        return b'%s"reads":"%s",' % (head, reads.encode()) if reads else head

    def size(self) -> int:
        """Return the bytes of the result."""
        return self._size

    def functions(self) -> list[str]:
        """Return the fingerprints of the functions that have computed the answers."""
        return sorted({function for named in self._functions for function in named.decode().split(",")})

    def failed(self) -> int:
        return self._failed

    def seen(self) -> int:
        return len(self._states)

    def gaps(self, is_read: bool) -> Iterator[tuple[int, int | None]]:
        """Yield the place of each part without an answer, and that of the next. Unless `is_read`, more may follow."""
        for index, state in enumerate(self._states):
            following = self._places[index + 1] if index + 1 < len(self._places) else None
            if state < 0:
                yield self._places[index], following
            elif following is None and not is_read:
                yield self._places[index] + 1, None

    def content_type(self) -> str:
        return PARTS if self._has_split_rows else self._kind.content_type

    def result(self) -> Iterator[bytes]:
        """Yield the result in pieces of whole lines, in the order of the parts."""
        piece = bytearray()
        for line in renumber(self._result_lines()) if self._has_split_rows else self._result_lines():
            piece += line
            if len(piece) >= _PIECE:
                yield bytes(piece)
                piece.clear()
        yield bytes(piece)

    def _result_lines(self) -> Iterator[bytes]:
        yield from self.whole_video or ()
        places = (place for place, offset in zip(self._places, self._states, strict=True) if offset >= 0)
        lines = self._lines.lines_at(offset for offset in self._states if offset >= 0)
        if self._earlier.reads or self.restored:  # a new answer's line describes no call
            lines = map(without_call, lines)
        yield from map(self._kind.result_line, places, lines, strict=False)

    def close(self) -> None:
        self._matcher.close()


@functools.cache
def _with_used(reads: str, used: bytes) -> str:
    """Let a checkpoint depend on the number and the source if any call of its run has used them."""
    shared = "".join(letter for letter in "ns" if letter in reads or letter.encode() in used)
    return shared + reads.lstrip("ns")
