"""The answers for the parts of one object. Their lines lie in a temporary file, and memory has a few numbers for each.

A saved line has the `hash` of all that its answer depends on. So it is found again wherever its row has moved:

    {"hash":"…","value":{"answer":"Paris"}}
    {"hash":"…","reads":"n","value":7}
    {"hash":"…","failed":true}
    {"hash":"…","failed":true,"crashes":1}

The hash of a frame covers only its position, so it holds only within one version of a file. The frames of a linked
video therefore also have a `fingerprint`, which takes the place of the hash once the file's time or ctime has changed:

    {"hash":"…","fingerprint":"…","value":null}
"""

from __future__ import annotations

import functools
import io
import itertools
import math
import re
import threading
import time
from array import array
from collections.abc import Callable, Iterable, Iterator
from hashlib import blake2b

from ..._errors import Error
from ..._storage.objects import Objects
from ..inputs.parts import Part, PartKind
from ..item import JobItem
from ..rows import Rows
from ..wire import Message
from .hashtable import HashTable

SAVE_INTERVAL = 5.0  # seconds for which an answer may stay unsaved

_MAX_UNSAVED = 4 << 20  # bytes
_HASH_SIZE = 16
_LINE = re.compile(rb'\{(?:"row":\d+,)?"hash":"([0-9a-f]{32})",(?:"reads":"(n|s|ns)",)?')
_FINGERPRINTED = re.compile(rb'\{"hash":"[0-9a-f]{32}","fingerprint":("[0-9a-f]{32}",.*\n)')
_FAILED = b'"failed":true'
_CRASHES = re.compile(_FAILED + rb',"crashes":(\d{1,3})')

# The states of a part without an answer. Any other has the offset of its line.
_OPEN, _SUSPECT, _FAILED_FOR_GOOD = -1, -2, -3


def _hash(data: bytes) -> bytes:
    return blake2b(data, digest_size=_HASH_SIZE).digest()


def _by_fingerprint(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the lines that have a fingerprint, with that as their hash."""
    for line in lines:
        if match := _FINGERPRINTED.match(line):
            yield b'{"hash":' + match[1]


class Saver:
    """Collects lines, and passes them to `send` when they are due. Any thread may use it."""

    def __init__(self, send: Callable[[bytes], None]) -> None:
        self._send = send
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
        """Prepare for the object's result. The lines are dropped, unless their calls have taken this many seconds."""
        if time.monotonic() - self._began >= worth_saving:
            self.save()
        with self._lock:
            self._lines = []


class Answers:
    """Only one thread may use it. `source` returns a checksum of the chain's first input, once a part needs it."""

    def __init__(self, kind: PartKind, source: Callable[[], str], saver: Saver) -> None:
        self._kind, self._source, self._saver = kind, functools.cache(source), saver
        self._lines = Rows()
        self._earlier = HashTable("Q")  # the offset of each line that was loaded, plus 1
        self._reads: set[str] = set()  # what the calls for those lines have read
        self._equals = HashTable("I")  # how many parts have had a content
        self._crashes: dict[bytes, int] = {}  # by the hash of a line

        self._states, self._places, self._occurrences = array("q"), array("q"), array("I")  # by the index of a part
        self.count = 0
        self.has_read_source = False

    def load(self, item: JobItem, where: Message, version: str) -> None:
        """Read the earlier answers that the agent has named. Those that are gone or damaged only cost their calls."""
        objects = Objects(item._client, item.bucket)

        for load in self._load_previous, self._load_saved:
            try:
                load(objects, item, where, version)
            except Error as e:
                if e.code not in ("not_found", "conflict", "precondition_failed", "corrupt"):
                    raise

    def _load_previous(self, objects: Objects, item: JobItem, where: Message, version: str) -> None:
        if key := where.get("previous"):
            with objects.open(key) as file:
                self._load_lines(file)

    def _load_saved(self, objects: Objects, item: JobItem, where: Message, version: str) -> None:
        if not (prefix := where.get("saved")):
            return

        # After its last slash, the prefix may have the present ctime of a linked file.
        for info, data in objects.items(prefix[: prefix.rfind("/") + 1]):
            if info.meta.get("job-version") != version:
                continue

            is_same_file = info.key.startswith(prefix) and info.meta.get("job-input") == item.checksum
            lines = io.BytesIO(data)
            self._load_lines(lines if is_same_file or self._kind.survives_changes else _by_fingerprint(lines))

    def _load_lines(self, lines: Iterable[bytes]) -> None:
        for line in lines:
            match = _LINE.match(line)
            if not match or not line.endswith(b"}\n"):
                continue

            digest = bytes.fromhex(match[1].decode())
            if mark := _CRASHES.match(line, match.end()):
                self._crashes[digest] = max(int(mark[1]), self._crashes.get(digest, 0))
            if not line.startswith(_FAILED, match.end()) or not self._earlier.get(digest):
                self._earlier.set(digest, 1 + self._lines.add(b"{" + line[match.start(1) - len(b'"hash":"') :]))
                self._reads.add((match[2] or b"").decode())

    def is_open(self, part: Part) -> bool:
        """Report whether a part needs a call. An object's parts must come in their order, perhaps several times."""
        is_new = part.index == len(self._states)
        if not is_new and self._states[part.index] not in (_OPEN, _SUSPECT):
            return False

        part.digest = _hash(self._kind.content(part))
        if is_new:
            self._occurrences.append(self._equals.increment(part.digest))
            self._places.append(part.place)
            self._states.append(self._find(part) if self._reads and not part.fault else _OPEN)
        if self._crashes:
            part.crashes = self._crashes.get(self._identity(part, ""), 0)
        return self._states[part.index] < 0

    def _find(self, part: Part) -> int:
        """Return the state that earlier workers have left for a part."""
        candidates = ((reads, self._identity(part, reads)) for reads in self._reads)
        fingerprinted = [("", part.fingerprint[:_HASH_SIZE])] if part.fingerprint else []

        state = _OPEN
        for reads, digest in itertools.chain(candidates, fingerprinted):
            offset = self._earlier.get(digest) - 1
            match = _LINE.match(line := self._lines.line_at(offset)) if offset >= 0 else None
            if not match or match[1] != digest.hex().encode():
                continue

            if not line.startswith(_FAILED, match.end()):
                self.count += 1
                self.has_read_source |= "s" in reads
                return offset
            state = _SUSPECT
        return state

    def _identity(self, part: Part, reads: str) -> bytes:
        """Equal parts each have an answer of their own. Their number tells them apart, or else their order."""
        occurrence = self._occurrences[part.index]
        if not reads and not occurrence:
            return part.digest

        place = b"n%d" % part.place if "n" in reads else b"o%d" % occurrence
        return _hash(b"%s %s %s" % (part.digest, place, self._source().encode() if "s" in reads else b""))

    def is_suspect(self, part: Part) -> bool:
        """Report whether a part has failed for an earlier worker, so that its failure says nothing about this one."""
        return self._states[part.index] == _SUSPECT

    def add(self, part: Part, reads: str, fields: bytes, began: float) -> None:
        """Keep the answer of a call that has begun at this time."""
        if part.fingerprint:
            fields = b'"fingerprint":"%s",%s' % (part.fingerprint[:_HASH_SIZE].hex().encode(), fields)

        line = self._line(part, reads, b'"reads":"%s",%s' % (reads.encode(), fields) if reads else fields)
        self._states[part.index] = self._lines.add(line)
        self.count += 1
        self.has_read_source |= "s" in reads
        self._saver.add(line, began)

    def suspect(self, part: Part) -> None:
        """Let later workers know that a part has failed."""
        if not part.fault and not self.is_suspect(part):
            self._saver.add(self._line(part, "", _FAILED), time.monotonic())

    def crash_mark(self, part: Part) -> bytes:
        """Return the line that says that a worker has died during this attempt."""
        return self._line(part, "", b'%s,"crashes":%d' % (_FAILED, part.crashes + 1))

    def fail(self, part: Part) -> None:
        """Give a part no further call."""
        self.suspect(part)
        self._states[part.index] = _FAILED_FOR_GOOD

    def reopen(self, index: int) -> None:
        """Take back a failure."""
        self._states[index] = _OPEN

    def _line(self, part: Part, reads: str, fields: bytes) -> bytes:
        return b'{"hash":"%s",%s}\n' % (self._identity(part, reads).hex().encode(), fields)

    def seen(self) -> int:
        """Return how many parts `is_open` has had."""
        return len(self._states)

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

    def result(self) -> Iterator[bytes]:
        """Yield the lines of the result, in the order of the parts."""
        for place, offset in zip(self._places, self._states, strict=True):
            if offset >= 0:
                yield self._kind.result_line(place, self._lines.line_at(offset))

    def close(self) -> None:
        self._lines.close()
