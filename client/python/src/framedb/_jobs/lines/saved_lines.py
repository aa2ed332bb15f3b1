"""The lines in which a worker saves the answers for the parts of one object.

A line has the `hash` of all that its answer depends on. So it is found again wherever its row has moved:

    {"hash":"…","function":"python2:…","used":"","value":{"answer":"Paris"}}
    {"hash":"…","reads":"n","function":"python2:…","used":"kn","value":7}
    {"hash":"…","failed":true,"message":"ValueError: …","traceback":"…"}
    {"hash":"…","failed":true,"crashes":1}

The hash of a frame covers only its position, so it holds only within one version of a file. The frames of a linked
video therefore also have a `fingerprint`, which takes the place of the hash once the file's time or ctime has changed.

The fields from `function` on describe the call. A result lacks them, so equal answers give equal bytes, and a later
step is not repeated.

A line has these fields, in this order:

    hash             the fields that the call has got or the frame's position, which of several equal parts it is,
                     and what `reads` names
    reads            n for the row's number, s for its source, and i for its row of the chain's first table
    fingerprint      of a linked video up to this frame
    function         the fingerprint of the function, or several with commas, or "unknown". The agent reads only
                     this field, and whether a `value` follows
    used             what any call of the run had used by then: k for the key, m for metadata, n and s. Without
                     this field, that is unknown
    fields, whole    hashes of the fields that were selected or read, and of the whole row
    value or failed  the answer, or the mark of a failure, which `message` and `traceback` follow

A line with `columns` names the fields that calls have got. A line with `same` gives the answer of that hash another
`fields` and `whole`. A reader skips any other line.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from hashlib import blake2b
from typing import NamedTuple

from ..rows import Rows
from .hashtable import HashTable

HASH_SIZE = 16
FAILED = b'"failed":true'
UNKNOWN = b"unknown"  # the function of an answer that names none

_HEAD = re.compile(
    rb'\{(?:"row":\d+,(?:"part":\d+,)?)?(?P<start>)"hash":"(?P<hash>[0-9a-f]{32})",(?:"reads":"(?P<reads>n?s?i?)",)?'
    rb'(?:"fingerprint":"[0-9a-f]{32}",)?'
    rb'(?P<call>(?:"function":"(?P<function>[-\w:,]+)",)?(?:"used":"(?P<used>[a-z]*)",)?'
    rb'(?:"fields":"(?P<fields>[0-9a-f]{32})",)?(?:"whole":"(?P<whole>[0-9a-f]{32})",)?)'
)
_FINGERPRINTED = re.compile(rb'\{"hash":"[0-9a-f]{32}","fingerprint":("[0-9a-f]{32}",.*\n)')


def hash_of(data: bytes) -> bytes:
    return blake2b(data, digest_size=HASH_SIZE).digest()


def hash_of_key(key: str) -> bytes:
    return hash_of(ascii(key).encode())


def hash_of_pieces(pieces: Iterable[bytes]) -> bytes:
    digest = blake2b(digest_size=HASH_SIZE)
    for piece in pieces:
        digest.update(piece)
    return digest.digest()


def hash_field(name: bytes, digest: bytes) -> bytes:
    return b'"%s":"%s",' % (name, digest.hex().encode())


def digest_in(line: re.Match[bytes], name: str) -> bytes:
    """Return one of a line's hashes, which is empty if the line lacks it."""
    return bytes.fromhex((line[name] or b"").decode())


def parse(line: bytes) -> re.Match[bytes] | None:
    """Return the fields before an answer's value, or None for any other line."""
    return _HEAD.match(line) if line.endswith(b"}\n") else None


def call_of(functions: str | None) -> bytes:
    """Describe the call of a line that does not, by the metadata of its object."""
    is_usable = functions and re.fullmatch(r"[-\w:,]+", functions, re.ASCII)
    return b'"function":"%s",' % (str(functions).encode() if is_usable else UNKNOWN)


def with_call(head: re.Match[bytes], call: bytes) -> bytes:
    """Return a line without its row's number, and with these fields in place of those that describe its call."""
    line = head.string
    return b"{%s%s%s" % (line[head.start("start") : head.start("call")], call, line[head.end() :])


def without_call(line: bytes) -> bytes:
    """Return a line as a result has it. Those of the present worker describe no call, and need no parsing."""
    head = _HEAD.match(line) if line.find(b'"function":') > 0 else None
    return with_call(head, b"") if head else line


def by_fingerprint(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the lines that have a fingerprint, with that as their hash."""
    for line in lines:
        if match := _FINGERPRINTED.match(line):
            yield b'{"hash":' + match[1]


class Found(NamedTuple):
    """An earlier line, and where it lies."""

    offset: int
    head: re.Match[bytes]

    @property
    def is_answer(self) -> bool:
        return not self.head.string.startswith(FAILED, self.head.end())

    @property
    def reads(self) -> str:
        return (self.head["reads"] or b"").decode()


class Source(NamedTuple):
    """The first input of a chain, for the answers that have read it."""

    checksums: tuple[Callable[[], str], ...] = (str,)
    """New lines know it by the first, and earlier lines by any."""
    identify_input: Callable[[int], bytes] = lambda place: b""
    """Names a place by its row of the chain's first table."""


class Earlier:
    """Finds the lines of earlier workers. They lie in `lines`, and memory has their offsets."""

    def __init__(self, lines: Rows, source: Source, table: Callable[[str], HashTable] = HashTable) -> None:
        self._lines, self._source = lines, source
        self._offsets = table("Q")  # each plus 1
        self.reads: list[str] = []
        """What the calls have read. It is empty if there are no lines."""

    def add(self, head: re.Match[bytes], call: bytes) -> None:
        """Keep a line in place of any other with its hash. A failure replaces no answer."""
        digest, found = digest_in(head, "hash"), Found(0, head)
        if found.is_answer or not (known := self.get(digest)) or not known.is_answer:
            self._offsets.set(digest, 1 + self._lines.add(with_call(head, call)))
        if found.reads not in self.reads:
            self.reads = sorted([*self.reads, found.reads])

    def at(self, offset: int) -> Found | None:
        head = _HEAD.match(self._lines.line_at(offset)) if offset >= 0 else None
        return Found(offset, head) if head else None

    def get(self, digest: bytes) -> Found | None:
        found = self.at(self._offsets.get(digest) - 1)
        return found if found and found.head["hash"] == digest.hex().encode() else None

    def find(self, content: bytes, occurrence: int, place: int) -> Found | None:
        """Return the answer for a part, or else the mark of its failure."""
        failure = None
        for reads in self.reads:
            found = self.get(self.identity(content, occurrence, place, reads))
            if not found and "s" in reads:
                found = next(filter(None, map(self.get, self._aliases(content, occurrence, place, reads))), None)
            if found and found.is_answer:
                return found
            failure = failure or found
        return failure

    def is_for(self, found: Found, content: bytes, occurrence: int, place: int) -> bool:
        digest, reads = digest_in(found.head, "hash"), found.reads
        if digest == self.identity(content, occurrence, place, reads):
            return True
        return "s" in reads and digest in self._aliases(content, occurrence, place, reads)

    def _aliases(self, content: bytes, occurrence: int, place: int, reads: str) -> Iterator[bytes]:
        for alias in range(1, len(self._source.checksums)):
            yield self.identity(content, occurrence, place, reads, alias)

    def identity(self, content: bytes, occurrence: int, place: int, reads: str, alias: int = 0) -> bytes:
        """Equal parts each have an answer of their own. Their number tells them apart, or else their order."""
        if not reads and not occurrence:
            return content

        if "i" in reads:  # which tells equal parts apart, too
            content, occurrence = content + self._source.identify_input(place), 0

        where = b"n%d" % place if "n" in reads else b"o%d" % occurrence
        source = self._source.checksums[alias]().encode() if "s" in reads else b""
        return hash_of(b"%s %s %s" % (content, where, source))
