"""An object as a seekable file, read by ranges."""

from __future__ import annotations

import io
import operator
import os
from collections.abc import Callable, Generator
from typing import Any

# After a seek, a request asks for what is read. Each that follows in order asks for 32 times as much.
_LEAST_RANGE, _MOST_RANGE = 64 << 10, 256 << 20


class BufferedObjectFile(io.BufferedReader):
    """Tells its ObjectFile the size of a read.

    A BufferedReader splits a long read into whole buffers and a rest. The rest would look like a read in order, and
    ask for 32 times as much.
    """

    def __init__(self, file: ObjectFile, buffer_size: int) -> None:
        super().__init__(file, buffer_size)
        self._file = file

    def read(self, size: int | None = -1) -> bytes:
        self._file.whole_read = size or 0
        try:
            return super().read(size)
        finally:
            self._file.whole_read = 0


class ObjectFile(io.RawIOBase):
    """Reads one version of an object. `fetch` yields its bytes from a start to before an end."""

    mode = "rb"

    def __init__(self, name: str, size: int, fetch: Callable[[int, int], Generator[bytes]]) -> None:
        self.name, self._size, self._fetch = name, size, fetch
        self._position = 0
        self._piece, self._piece_end = memoryview(b""), 0  # the latest bytes that have arrived
        self._request: Generator[bytes] | None = None  # yields the bytes after the piece
        self._request_end = self._range = 0
        self._pid = os.getpid()
        self.whole_read = 0  # the size of the program's read, of which `readinto` gets a part

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        origins = {os.SEEK_SET: 0, os.SEEK_CUR: self._position, os.SEEK_END: self._size}
        if whence not in origins:
            raise ValueError(f"whence is {whence}: give os.SEEK_SET, os.SEEK_CUR or os.SEEK_END")
        position = origins[whence] + operator.index(offset)
        if position < 0:
            raise OSError(f"{self.name} has no position {position}")  # as a file does; zipfile relies on it
        self._position = position
        return position

    def readinto(self, buffer: Any) -> int:
        target = memoryview(buffer).cast("B")
        data = self._take(len(target))
        target[: len(data)] = data
        return len(data)

    def readall(self) -> bytes:
        return b"".join(iter(lambda: self._take(self._size), b""))

    def close(self) -> None:
        self._end_request()
        self._piece = memoryview(b"")
        super().close()

    def _take(self, most: int) -> memoryview:
        """Return some bytes at the position, and move it behind them. At the end there are none."""
        if self._position >= self._size or not most:
            return memoryview(b"")
        while not 0 < self._piece_end - self._position <= len(self._piece):
            self._next_piece(most)
        data = self._piece[self._position - self._piece_end :][:most]
        self._position += len(data)
        return data

    def _next_piece(self, wanted: int) -> None:
        near = 0 <= self._position - self._piece_end <= _LEAST_RANGE  # skipping is cheaper than a request
        if not near or self._pid != os.getpid():  # a forked child must not read its parent's connection
            self._end_request()
            self._range, self._pid = 0, os.getpid()
        if self._request is None:
            self._range = min(max(32 * self._range, wanted, self.whole_read, _LEAST_RANGE), _MOST_RANGE)
            self._piece, self._piece_end = memoryview(b""), self._position
            self._request_end = min(self._position + self._range, self._size)
            self._request = self._fetch(self._position, self._request_end)
        try:
            self._piece = memoryview(next(self._request))
            self._piece_end += len(self._piece)
        except BaseException:
            self._end_request()
            raise
        if self._piece_end == self._request_end:  # its connection can serve the next request
            self._end_request()

    def _end_request(self) -> None:
        request, self._request = self._request, None
        if request is not None:
            request.close()
