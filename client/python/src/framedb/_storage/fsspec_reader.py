"""fsspec's files for reading. Each has its own position, reads one version of its object, and can be pickled."""

from __future__ import annotations

import io
import os
import threading
from functools import partial
from typing import Any

from fsspec.spec import AbstractBufferedFile

from .._errors import ConflictError
from .object_file import BufferedObjectFile, ObjectFile
from .objects import _FILE_BUFFER, _ORIGINAL_HEADER, Objects


class Reader(BufferedObjectFile):
    """It has no `fileno`, because forked processes share the position of a descriptor."""

    def __init__(self, fs: Any, path: str, objects: Objects, key: str, checksum: str) -> None:
        found = objects._find_file(key, checksum, "present")
        etag, size = found.headers["ETag"], int(found.headers["Content-Length"])
        self.fs, self.path, self.size, self.checksum = fs, path, size, etag.strip('"')

        fetch = partial(objects._stream, key, etag)
        if found.file is None:
            super().__init__(ObjectFile(key, size, fetch), _FILE_BUFFER)
        else:
            super().__init__(_LocalFile(key, size, fetch, found.file, _ORIGINAL_HEADER in found.headers), _FILE_BUFFER)

    def __reduce_ex__(self, protocol: object) -> tuple[Any, ...]:
        return _reopen, (self.fs, self.path, self.checksum, 0 if self.closed else self.tell())


def _reopen(fs: Any, path: str, checksum: str, position: int) -> Any:
    file = fs.open(path, "rb", checksum=checksum)
    file.seek(position)
    return file


class _LocalFile(ObjectFile):
    """Reads the file that the agent has passed, without moving its descriptor."""

    def __init__(self, name: str, size: int, fetch: Any, file: io.FileIO, is_original: bool) -> None:
        super().__init__(name, size, fetch)
        self._file = file
        self._version = self._present_version() if is_original else None  # a linked file can change in place

    def _present_version(self) -> tuple[int, int]:
        status = os.fstat(self._file.fileno())
        return status.st_size, status.st_mtime_ns

    def readinto(self, buffer: Any) -> int:
        count = os.preadv(self._file.fileno(), [buffer], self._position)
        self._advance(count)
        return count

    def _take(self, most: int) -> memoryview:
        data = os.pread(self._file.fileno(), max(min(most, self._size - self._position), 0), self._position)
        self._advance(len(data))
        return memoryview(data)

    def _advance(self, count: int) -> None:
        if self._version and self._version != self._present_version():
            raise ConflictError(f"the linked file {self.name!r} has changed since it was opened: open it again")
        self._position += count

    def close(self) -> None:
        self._file.close()
        super().close()


class CachedReader(AbstractBufferedFile):  # type: ignore[misc]  # fsspec has no types
    """A reader with one of fsspec's caches, for `cache_type` and `blockcache::`. Its small reads are slower."""

    def __init__(self, file: Reader, block_size: int | None, cache_type: str, cache_options: Any) -> None:
        self._file, self._lock = file, threading.Lock()  # a cache may read ahead in a thread
        options = {"cache_type": cache_type, "cache_options": cache_options, "checksum": file.checksum}
        super().__init__(file.fs, file.path, "rb", block_size, size=file.size, **options)

    def _fetch_range(self, start: int, end: int) -> bytes:
        with self._lock:
            self._file.seek(start)
            return self._file.read(max(min(end, self.size) - start, 0))

    def close(self) -> None:
        """Close the cache and the object's file."""
        super().close()
        self._file.close()
