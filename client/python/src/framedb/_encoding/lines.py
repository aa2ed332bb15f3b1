"""The lines of a table that is a text, in any encoding that its mark names, and with a bound on their length."""

from __future__ import annotations

import io
import re
import zlib
from collections import deque
from collections.abc import Iterator
from typing import IO, Any, NamedTuple

from .._errors import InvalidArgumentError
from .marks import encoding_of_mark

MAX_ROW = 16 << 20  # characters, or bytes in Parquet
TOO_LARGE = f"it is larger than the {MAX_ROW >> 20} MiB that a row may have"
UNDECODED = 'it is not UTF-8, or not in the given encoding: name its own, as in rows={"encoding": "cp1252"}'

FENCE = re.compile(r"```\w*\n?")  # the first and the last line of a table that was copied from a chat

_MAX_SKIPPED = 8 * MAX_ROW  # characters of lines that are too long; a small compressed file may hold terabytes


class Record(NamedTuple):
    """A row of a table. A malformed one has no fields, and says why. `line` counts from 1, and is 0 without lines."""

    fields: dict[str, Any] | None
    line: int = 0
    fault: str = ""


class SkippedRecord(Record):
    """Takes a number and gets no call, so that the later rows have the numbers that pandas gives them."""


SKIPPED_RECORD = SkippedRecord(None)


class MalformedError(Exception):
    """A row cannot be read, but those after it can."""


def _encoding_of(head: bytes, given: str | None) -> str:
    """Return the given encoding, else that of a byte-order mark, else UTF-8. Raises InvalidArgumentError."""
    if marked := encoding_of_mark(head, given):
        return marked

    wide = _unmarked_utf16(head)
    if given and not given.startswith("utf-8"):
        return wide if wide and given == "utf-16" else given
    if wide:  # its zero bytes would pass as UTF-8
        remedy = f'name its encoding, as in rows={{"encoding": "{wide}"}}'
        raise InvalidArgumentError("it is not UTF-8, and has no byte-order mark", remedy=remedy)
    return "utf-8"


def _unmarked_utf16(head: bytes) -> str:
    """Return the byte order that the first two characters suggest, or an empty text."""
    if len(head) >= 4 and head[1] == head[3] == 0 and head[0] and head[2]:
        return "utf-16-le"
    if len(head) >= 4 and head[0] == head[2] == 0 and head[1] and head[3]:
        return "utf-16-be"
    return ""


def has_undecoded_bytes(text: str) -> bool:
    """Report whether a line had bytes that are not UTF-8."""
    try:
        text.encode()
    except UnicodeEncodeError:
        return True
    return False


class Lines:
    """Each line ends with a line feed, except perhaps the last. Undecodable bytes become surrogates."""

    def __init__(self, file: IO[bytes], head: bytes, encoding: str | None = None) -> None:
        self._text = io.TextIOWrapper(file, _encoding_of(head, encoding), "surrogateescape")
        self._returned: deque[str] = deque()
        self._skipped = 0
        self.number = 0
        """Of the line that was read last."""

    def read(self) -> str:
        """Return the next line, or "" at the end. Raises MalformedError for a long one, and InvalidArgumentError."""
        self.number += 1
        line = self._returned.popleft() if self._returned else self._read_piece()
        if len(line) > MAX_ROW and not line.endswith("\n"):
            self._skip_rest()
            raise MalformedError(TOO_LARGE)
        return line

    def put_back(self, lines: list[str]) -> None:
        """Let the lines that were read last come again."""
        self._returned.extendleft(reversed(lines))
        self.number -= len(lines)

    def peek(self, count: int, size: int) -> list[str]:
        """Return up to `count` first lines, and no further one after `size` characters. They will still be read."""
        while len(self._returned) < count and size > 0 and (line := self._read_piece()):
            self._returned.append(line)
            size -= len(line)
        return list(self._returned)

    def read_text(self, size: int) -> str:
        """Return up to this many characters, for a format whose rows are not lines. Its reader sets `number`."""
        return self._read_piece(size)

    def count_skipped(self, characters: int) -> None:
        """Count a part of a row that is too long. Raises InvalidArgumentError once there are too many."""
        self._skipped += characters
        if self._skipped > _MAX_SKIPPED:
            message = f"line {self.number}: {TOO_LARGE}, by so much that the rest of the file is not read"
            raise InvalidArgumentError(message, remedy="split it")

    def close(self) -> None:
        """Close the file too."""
        self._text.close()

    def _skip_rest(self) -> None:
        while (piece := self._read_piece()) and not piece.endswith("\n"):
            self.count_skipped(len(piece))

    def _read_piece(self, size: int = 0) -> str:
        try:
            return self._text.read(size) if size else self._text.readline(MAX_ROW + 1)
        except (EOFError, zlib.error, UnicodeError, OSError) as e:
            if getattr(e, "errno", None):
                raise
            raise InvalidArgumentError(f"the file is damaged or cut off near line {max(self.number, 1)} ({e})") from e


def read_plain_lines(lines: Lines) -> Iterator[Record]:
    """Yield each line in the field `text`. A blank line only takes its number."""
    while True:
        try:
            line = lines.read()
            if not line:
                return
            if has_undecoded_bytes(line):
                raise MalformedError(UNDECODED)
            record = Record({"text": line.removesuffix("\n")}, lines.number) if line.strip() else SKIPPED_RECORD
        except MalformedError as e:
            record = Record(None, lines.number, str(e))
        yield record
