"""Results that are lines of JSON: the dicts of a generator, and what a function returns for a video's frames."""

from __future__ import annotations

import contextlib
import io
import tempfile
from collections.abc import Generator
from types import GeneratorType
from typing import IO, Any

from .._encoding.forms import ROWS, encode_row
from .._errors import InvalidArgumentError

_MAX_MEMORY = 4 << 20  # bytes; further lines go to a temporary file, if there can be one


class Rows:
    """The lines of one result. A worker sends them as it does a file."""

    def __init__(self, content_type: str = ROWS) -> None:
        self.content_type = content_type
        self.error: InvalidArgumentError | None = None
        """Why a row cannot be stored. `read` raises it, so that it counts as with any other result."""
        self._file: IO[bytes] = io.BytesIO()
        self._size = 0
        self._is_complete = self._has_moved = False

    def add(self, line: bytes) -> int:
        """Append a line, which ends with a line break, and return its offset."""
        if self._size <= _MAX_MEMORY < self._size + len(line):
            self._move_to_disk()
        if self._has_moved:
            self._file.seek(self._size)
            self._has_moved = False

        self._size += self._file.write(line)
        return self._size - len(line)

    def line_at(self, offset: int) -> bytes:
        """Return a line that has been added."""
        self._has_moved = True
        self._file.seek(offset)
        return self._file.readline()

    def _move_to_disk(self) -> None:
        try:
            file = tempfile.TemporaryFile()  # noqa: SIM115
        except OSError:  # a container may have a read-only root
            return

        memory, self._file = self._file, file
        memory.seek(0)
        file.write(memory.read())

    def read(self, size: int = -1) -> bytes:
        """Return the next bytes. No line may be added afterwards."""
        if self.error:
            raise self.error
        if not self._is_complete:
            self._is_complete = True
            self._file.seek(0)
        return self._file.read(size)

    def close(self) -> None:
        """Release the lines."""
        self._file.close()

    def __del__(self) -> None:
        self.close()  # a worker drops the result of an object that has changed


def collect(value: Any) -> Any:
    """Run a generator to its end, and return its rows. Any other value is returned as it is."""
    return _collect(value) if type(value) is GeneratorType else value


def _collect(generator: Generator[Any, None, None]) -> Rows:
    rows = Rows()
    with contextlib.closing(generator):
        for number, row in enumerate(generator):
            try:
                rows.add(encode_row(row, number))  # at once, because the generator may fill the same dict again
            except InvalidArgumentError as e:
                rows.error = e
                break
    return rows
