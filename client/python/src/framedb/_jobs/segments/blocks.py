"""A block is a record with saved lines for the rows or frames of one file.

Each line begins with 8 hexadecimal digits and a space. The digits are the CRC-32 of the rest of the line. A block with
several lines is followed by its head again, without data. So damage costs only the lines that it touches.
A line {"rejected":"HASH"} names a row or a frame that has failed.

An answer's digest is a hash of its group, its key and its line, in the form that the line has in a result. Its ID is a
hash of that digest and the block's `time`, or the digest itself for the time 0. In a block with `copies`, the
original's group, digest and time stand before each line.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any, NamedTuple
from zlib import crc32

from ..lines.saved_lines import hash_of, parse, without_call
from ..wire import Message

MAX_BLOCK = 4 << 20  # bytes of lines after which a new block begins

_NAMES = re.compile(r"[0-9a-f]{32} [0-9a-f]{32}")
_FRONT = re.compile(rb"([0-9a-f]{8})(?: ([0-9a-f]{32}) ([0-9a-f]{32}) ([0-9]{1,18}))? (?=\{)")


def name_of(*parts: object) -> str:
    return hash_of(ascii(parts).encode()).hex()


class Block(NamedTuple):
    """The head of a block. Blocks sort by their age."""

    time: int
    """In milliseconds since 1970, or 0 for lines that have come from an agent."""
    block: str
    """Its ID."""
    group: str
    """What finds it: a hash of a table's relative key, or of a video's content and the choice of its frames."""
    key: str
    function: str
    """The fingerprints of its answers, separated by commas."""
    copies: bool
    """True if its answers were taken from absent files."""
    size: int
    folder: str = ""
    """The path of its `InputFolder`, if that is known."""
    replay: bool = False
    """True if its frames replace those of older blocks."""

    @classmethod
    def of(cls, head: Message) -> Block | None:
        """Return None for any other kind of record."""
        values: list[Any] = [head.get(name, cls._field_defaults.get(name)) for name in cls._fields]
        if list(map(type, values)) != [int, str, str, str, str, bool, int, str, bool]:
            return None

        found = cls(*values)
        return found if min(found.time, found.size) >= 0 and _NAMES.fullmatch(f"{found.block} {found.group}") else None

    def records(self, data: bytes) -> list[tuple[Message, bytes]]:
        head = self._asdict()
        has_one_line = data.find(b"\n") == len(data) - 1
        return [(head, data)] if has_one_line else [(head, data), (head, b"")]


class Origin(NamedTuple):
    """Where and when an answer was first saved. A copy keeps it, so one cancellation reaches all copies."""

    group: str
    digest: bytes
    time: int

    def id(self) -> bytes:
        """Return the answer's ID. The time tells an answer from an equal one before a `redo`."""
        return hash_of(b"%s%d" % (self.digest, self.time)) if self.time else self.digest

    def before(self, text: bytes) -> bytes:
        return b"%s %s %d %s" % (self.group.encode(), self.digest.hex().encode(), self.time, text)


def digest_of(group: str, key: str, text: bytes) -> bytes:
    """Identify an answer by its input and its value. It is the same for a saved line and for that of a result."""
    return hash_of(ascii((group, key)).encode() + without_call(text))


class Line(NamedTuple):
    """A verified line of a block. `head` is None unless it is an answer."""

    block: Block
    text: bytes
    head: re.Match[bytes] | None
    copied: Origin | None

    @classmethod
    def of(cls, block: Block, stored: bytes) -> Line | None:
        """Return None if it is damaged."""
        front = _FRONT.match(stored)
        if not front or int(front[1], 16) != crc32(stored[front.end(1) + 1 :]):
            return None

        text = stored[front.end() :]
        copied = Origin(front[2].decode(), bytes.fromhex(front[3].decode()), int(front[4])) if front[2] else None
        return cls(block, text, parse(text), copied)

    def digest(self) -> bytes:
        return digest_of(self.block.group, self.block.key, self.text)

    def origin(self) -> Origin:
        return self.copied or Origin(self.block.group, self.digest(), self.block.time)

    def depends_on_key(self) -> bool:
        """Report whether its run has used the key, or may have, because the line does not say."""
        return not self.head or self.head["used"] is None or b"k" in self.head["used"]


def encode_lines(lines: Iterable[bytes]) -> bytes:
    return b"".join([b"%08x %s" % (crc32(line), line) for line in lines])
