"""The answers for the parts of one object. Their lines lie in a temporary file, and memory has a few numbers."""

from __future__ import annotations

import contextlib
import functools
import io
import math
import re
import threading
import time
from array import array
from collections.abc import Callable, Iterator

from ..._encoding.answers import YIELDED, renumber
from ..._encoding.forms import PARTS
from ..._errors import Error, InvalidArgumentError
from ..._storage.objects import Objects
from ..inputs.parts import Part, PartKind
from ..item import JobItem
from ..places import MAX_NUMBER
from ..rows import Rows
from ..wire import Message
from .column_sets import ColumnSets
from .hashtable import HashTable
from .row_content import hash_of_selection
from .saved_lines import (
    FAILED,
    HASH_SIZE,
    UNKNOWN,
    Earlier,
    Found,
    by_fingerprint,
    digest_in,
    hash_field,
    hash_of,
    parse,
    with_call,
    without_call,
)
from .selected_rows import SelectedRows

SAVE_INTERVAL = 5.0  # seconds for which an answer may stay unsaved
MAX_RESULT = 10 << 30  # bytes, as for any object
TOO_LARGE = "the answers for one file may have 10 GiB: read them with partial=True, and split the rest of the file"

_MAX_UNSAVED = 4 << 20  # bytes
_CRASHES = re.compile(FAILED + rb',"crashes":(\d{1,3})')

# The states of a part without an answer. Any other has the offset of its line.
_OPEN, _SUSPECT, _FAILED_FOR_GOOD = -1, -2, -3


class Saver:
    """Collects lines, and passes them to `send` when they are due. Any thread may use it."""

    def __init__(self, send: Callable[[bytes], None]) -> None:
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
                self._send(b"".join(self._lines))
                self._lines, self._size, self._since, self._began = [], 0, math.inf, math.inf

    def end(self, worth_saving: float) -> None:
        """Prepare for the object's result. Lines that it would discard are sent if they have taken so many seconds."""
        if self.is_kept or time.monotonic() - self._began >= worth_saving:
            self.save()
        with self._lock:
            self._lines = []


class Answers:
    """Only one thread may use it. `source` returns a checksum of the chain's first input, once a part needs it."""

    def __init__(self, kind: PartKind, source: Callable[[], str], saver: Saver) -> None:
        self._kind, self._calls, self._saver = kind, kind.calls, saver
        self._key = ""

        def save(line: bytes) -> None:
            saver.add(line, time.monotonic())

        self._lines, self._save = Rows(), save
        self._earlier = Earlier(self._lines, functools.cache(source))
        self._equals = HashTable("I")  # how many parts have had a content
        self._crashes: dict[bytes, int] = {}  # by the hash of a line
        self._columns = ColumnSets(self._earlier, save)
        names = self._calls.fields
        self._selected = SelectedRows(names, self._earlier, self._columns, save) if names else None

        self._states, self._places, self._occurrences = array("q"), array("q"), array("I")  # by the index of a part
        self._functions: set[bytes] = set()
        self._size = 0  # of the result
        self._failed = 0
        self.count = 0
        self.has_read_source = self.has_read_input = False
        self._has_split_rows = False

    def load(self, item: JobItem, where: Message, version: str) -> None:
        """Read the earlier answers that the agent has named. Those that are gone or damaged only cost their calls."""
        objects = Objects(item._client, item.bucket)
        self._key, self._saver.is_kept = item.key, where.get("kept", False)
        self._earlier.identify_input = lambda place: item._first_table.identify(item, place)

        for load in self._load_saved, self._load_previous:
            try:
                load(objects, item, where, version)
            except Error as e:
                if e.code not in ("not_found", "conflict", "precondition_failed", "corrupt"):
                    raise

        if self._selected and self._earlier.reads:
            # The pass that makes the calls meets the same damage, and reports it.
            with contextlib.suppress(InvalidArgumentError), contextlib.closing(self._kind.read(item)) as parts:
                self._selected.reserve(parts)

    def _load_saved(self, objects: Objects, item: JobItem, where: Message, version: str) -> None:
        if not (prefix := where.get("saved")):
            return

        # After its last slash, the prefix may have the present ctime of a linked file.
        for info, data in objects.items(prefix[: prefix.rfind("/") + 1]):
            if info.meta.get("job-version") != version:
                continue

            is_same_file = info.key.startswith(prefix) and info.meta.get("job-input") == item.checksum
            lines, call = io.BytesIO(data), _call_of(info.meta.get("job-function"))
            for line in lines if is_same_file or self._kind.survives_changes else by_fingerprint(lines):
                self._load_line(line, call)

    def _load_line(self, line: bytes, default_call: bytes) -> None:
        if head := parse(line):
            self._earlier.add(head, head["call"] or default_call)
            if mark := _CRASHES.match(line, head.end()):
                digest = digest_in(head, "hash")
                self._crashes[digest] = max(int(mark[1]), self._crashes.get(digest, 0))
        else:
            self._columns.load(line)

        if self._selected:
            self._selected.bindings.load(line, head)

    def _load_previous(self, objects: Objects, item: JobItem, where: Message, version: str) -> None:
        """Also save the answers that only the previous result has, because the next one replaces it."""
        if not (key := where.get("previous")):
            return

        call = _call_of(where.get("previous_functions"))
        with objects.open(key) as file:
            for head in filter(None, map(parse, file)):
                digest = digest_in(head, "hash")
                if self._selected:
                    self._selected.bindings.rank(digest)

                saved = self._earlier.get(digest)
                if not saved or not saved.is_answer:
                    self._earlier.add(head, call)
                    if self._saver.is_kept:
                        self._save(with_call(head, call))

    def is_open(self, part: Part) -> bool:
        """Report whether a part needs a call. An object's parts must come in their order, perhaps several times.

        A part whose answer would not fit the result gets a fault.
        """
        is_new = part.index == len(self._states)
        if not is_new and self._states[part.index] not in (_OPEN, _SUSPECT):
            return False

        part.digest = hash_of(self._kind.content(part))
        if is_new:
            self._places.append(part.place)
            self._states.append(_OPEN)
            self._take_earlier(part)
        if self._states[part.index] >= 0:
            return False

        if self._crashes:
            part.crashes = self._crashes.get(self._identity(part, ""), 0)

        # The calls in progress will need about as much room as the earlier ones.
        if self._size * (len(self._states) - self._failed) > MAX_RESULT * self.count:
            part.fault = part.fault or TOO_LARGE
        return True

    def _take_earlier(self, part: Part) -> None:
        if self._selected:
            found, occurrence = self._selected.find(part)
        else:
            occurrence = self._equals.increment(part.digest)
            found = self._find(part, occurrence) if self._earlier.reads and not part.fault else None
        self._occurrences.append(occurrence)

        if not found:
            return
        if not found.is_answer:
            self._states[part.index] = _SUSPECT
        elif self._admit(part, with_call(found.head, b""), found.reads, found.head["function"] or UNKNOWN):
            self._states[part.index] = found.offset

    def _find(self, part: Part, occurrence: int) -> Found | None:
        found = self._earlier.find(part.digest, occurrence, part.place)
        if part.fingerprint and not (found and found.is_answer):
            found = self._earlier.get(part.fingerprint[:HASH_SIZE]) or found
        if part.row and not found:
            self._warn_of_other_columns(part)
        return found

    def _warn_of_other_columns(self, part: Part) -> None:
        self._columns.guess(part.row, part.place)
        if names := self._columns.difference(part.row):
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

    def is_suspect(self, part: Part) -> bool:
        """Report whether a part has failed for an earlier worker, so that its failure says nothing about this one."""
        return self._states[part.index] == _SUSPECT

    def add(self, part: Part, reads: str, fields: bytes, began: float) -> None:
        """Keep the answer of a call that has begun at this time. If it does not fit, its part gets a fault."""
        head = self._head(part, reads)
        if part.fingerprint:
            head += hash_field(b"fingerprint", part.fingerprint[:HASH_SIZE])

        line = b"%s%s}\n" % (head, fields)
        if self._admit(part, line, reads, self._calls.function):
            self._states[part.index] = self._lines.add(line)

        if part.row:
            self._columns.note(part.argument._fields)
        self._saver.add(b"%s%s%s}\n" % (head, self._describe_call(part, reads), fields), began)

    def _describe_call(self, part: Part, reads: str) -> bytes:
        call = b'"function":"%s","used":"%s",' % (self._calls.function, self._calls.usage.letters())
        if self._selected:
            return call + self._selected.describe(part, reads)

        # If the job gets these fields as its option, the answer outlasts any change of the others.
        if part.row and (names := part.given._read_names) and names != part.row.keys():
            selection = hash_of_selection(part.row, names)
            call += hash_field(b"fields", self._earlier.identity(selection, 0, part.place, reads))
        return call

    def suspect(self, part: Part) -> None:
        """Let later workers know that a part has failed."""
        if not part.fault and not self.is_suspect(part):
            self._save(b"%s%s}\n" % (self._head(part, ""), FAILED))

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
        return self._earlier.identity(part.digest, self._occurrences[part.index], part.place, reads)

    def _head(self, part: Part, reads: str) -> bytes:
        head = b"{" + hash_field(b"hash", self._identity(part, reads))
        return b'%s"reads":"%s",' % (head, reads.encode()) if reads else head

    def functions(self) -> list[str]:
        """Return the fingerprints of the functions that have computed the answers."""
        return sorted({function for named in self._functions for function in named.decode().split(",")})

    def failed(self) -> int:
        return self._states.count(_FAILED_FOR_GOOD)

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
        """Yield the lines of the result, in the order of the parts."""
        return renumber(self._result_lines()) if self._has_split_rows else self._result_lines()

    def _result_lines(self) -> Iterator[bytes]:
        for place, offset in zip(self._places, self._states, strict=True):
            if offset >= 0:
                yield self._kind.result_line(place, without_call(self._lines.line_at(offset)))

    def close(self) -> None:
        self._lines.close()


def _call_of(functions: str | None) -> bytes:
    """Describe the call of a line that does not, by the metadata of its object."""
    is_usable = functions and re.fullmatch(r"[-\w:,]+", functions, re.ASCII)
    return b'"function":"%s",' % (str(functions).encode() if is_usable else UNKNOWN)
