"""Results that are lines of JSON: the dicts of a generator, and what a function returns for a video's frames."""

from __future__ import annotations

import contextlib
import tempfile
from collections.abc import Generator, Iterable, Iterator
from types import GeneratorType
from typing import IO, Any

from .._encoding.forms import ROWS, encode_row
from .._errors import InvalidArgumentError

_MAX_MEMORY = 4 << 20  # bytes; further lines go to a temporary file, if there can be one
_PIECE = 256 << 10  # bytes that go there together
_WINDOW = 8 << 10  # bytes
_USUAL_LINE = 1024  # bytes


class Rows:
    """The lines of one result. A worker sends them as it does a file.

    The first lines may lie in a temporary file, and the rest is in memory. They stay there while the file cannot be
    written, because their calls are paid for: a container may have a read-only root, or a small /tmp.
    """

    def __init__(self, content_type: str = ROWS) -> None:
        self.content_type = content_type
        self.error: InvalidArgumentError | None = None
        """Why a row cannot be stored. `read` raises it, so that it counts as with any other result."""
        self._file: IO[bytes] | None = None  # without a buffer, so that a write fails at once
        self._moved = 0  # the bytes of the file that count
        self._rest = bytearray()
        self._move_above = _MAX_MEMORY
        self._position = 0  # of `read`

    def add(self, line: bytes) -> int:
        """Append a line, which ends with a line break, and return its offset."""
        offset = self._moved + len(self._rest)
        self._rest += line
        if len(self._rest) > self._move_above:
            self._move_to_disk()
        return offset

    def size(self) -> int:
        return self._moved + len(self._rest)

    def pieces(self, size: int) -> Iterator[bytes]:
        """Yield all bytes from the start, up to this many at a time."""
        offset = 0
        while piece := self._bytes_at(offset, size):
            offset += len(piece)
            yield piece

    def line_at(self, offset: int) -> bytes:
        """Return a line that has been added."""
        if offset >= self._moved:
            start = offset - self._moved
            return bytes(self._rest[start : self._rest.index(b"\n", start) + 1])

        line = self._bytes_at(offset, _USUAL_LINE)
        while b"\n" not in line and (more := self._bytes_at(offset + len(line), len(line))):
            line += more
        return line[: line.index(b"\n") + 1]

    def lines_at(self, offsets: Iterable[int]) -> Iterator[bytes]:
        """Yield what `line_at` would return. Lines that lie together share a read."""
        start, window = 0, b""
        for offset in offsets:
            if not 0 <= offset - start < len(window):
                start, window = offset, self._bytes_at(offset, _WINDOW)

            end = window.find(b"\n", offset - start) + 1
            yield window[offset - start : end] if end else self.line_at(offset)

    def _bytes_at(self, offset: int, size: int) -> bytes:
        """Return up to this many bytes, from either the file or the memory."""
        if self._file and offset < self._moved:
            self._file.seek(offset)
            return self._file.read(min(size, self._moved - offset))
        return bytes(self._rest[offset - self._moved : offset - self._moved + size])

    def _move_to_disk(self) -> None:
        with contextlib.suppress(OSError):
            self._file = self._file or tempfile.TemporaryFile(buffering=0)  # noqa: SIM115
            self._file.seek(self._moved)
            if self._file.write(self._rest) == len(self._rest):
                self._moved, self._rest = self._moved + len(self._rest), bytearray()
            else:
                self._file.truncate(self._moved)  # other programs may need the room
        self._move_above = 2 * len(self._rest) + _PIECE

    def read(self, size: int) -> bytes:
        """Return the next bytes, which are none only at the end."""
        if self.error:
            raise self.error

        data = self._bytes_at(self._position, size)
        self._position += len(data)
        return data

    def close(self) -> None:
        """Release the lines."""
        self._rest = bytearray()
        self.error = None  # its traceback has this object, and that cycle would keep the refused row
        if self._file:
            self._file.close()

    def __del__(self) -> None:
        self.close()  # a worker drops the result of an object that has changed


def collect(value: Any) -> Any:
    """Run a generator to its end, and return its rows. Any other value is returned as it is."""
    return _collect(value) if type(value) is GeneratorType else value


def _collect(generator: Generator[Any]) -> Rows:
    rows = Rows()
    with contextlib.closing(generator):
        for number, row in enumerate(generator):
            try:
                rows.add(encode_row(row, number))  # at once, because the generator may fill the same dict again
            except InvalidArgumentError as e:
                rows.error = e
                break
    return rows
