"""A temporary file for the bytes of an upload."""

from __future__ import annotations

import io
import tempfile


class Spool:
    """Holds up to `limit` bytes. The file has no name, so it vanishes with its process."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self.file: io.FileIO | None = None  # without a buffer, which a forked child would flush
        self.size = 0

    def add(self, data: bytearray | memoryview) -> bool:
        """Append all bytes or none. There is no room beyond the limit, or in a full or read-only temporary folder."""
        if self.size + len(data) > self._limit:
            return False

        try:
            self.file = self.file or tempfile.TemporaryFile(buffering=0)  # noqa: SIM115
            written = 0
            while written < len(data):
                written += self.file.write(memoryview(data)[written:])
        except OSError:
            if self.file:
                self.file.truncate(self.size)
            return False

        self.size += len(data)
        return True

    def close(self) -> None:
        """Free the file's space."""
        if self.file:
            self.file.close()
        self.file, self.size = None, 0
