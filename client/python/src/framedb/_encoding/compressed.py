"""Unpacks xz and Zstandard while a table is read."""

from __future__ import annotations

import io
import re
from typing import IO, Any

from .._errors import InvalidArgumentError
from .._optional import required

_XZ = b"\xfd7zXZ\0"
_ZSTANDARD = re.compile(rb"\x28\xb5\x2f\xfd|[\x50-\x5f]\x2a\x4d\x18")  # pzstd begins with a skippable frame


def unpacked(file: IO[bytes], head: bytes) -> io.BufferedReader | None:
    """Return None for a file in neither format. A read raises InvalidArgumentError where the file is damaged."""
    if head.startswith(_XZ):
        lzma = required("lzma")
        return io.BufferedReader(_Unpacking(lzma.LZMAFile(file), lzma.LZMAError))
    if _ZSTANDARD.match(head):
        pa = required("pyarrow")
        return io.BufferedReader(_Unpacking(pa.CompressedInputStream(file, "zstd"), pa.ArrowException))
    return None


class _Unpacking(io.RawIOBase):
    def __init__(self, stream: Any, error: type[Exception]) -> None:
        self._stream, self._errors = stream, (error, EOFError, OSError)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        try:
            return int(self._stream.readinto(buffer))
        except self._errors as e:
            if getattr(e, "errno", None):  # the disk has failed
                raise
            raise InvalidArgumentError(f"the file is damaged or cut off ({e})") from e

    def close(self) -> None:
        self._stream.close()
        super().close()
