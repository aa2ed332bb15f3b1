"""An object as a file for writing."""

from __future__ import annotations

import io
import logging
from types import TracebackType
from typing import Any

from .exception_watch import ExceptionWatch, interrupted
from .object_values import ObjectInfo, as_bytes
from .upload import Upload

_log = logging.getLogger("framedb")


class ObjectWriter(io.BufferedIOBase):
    """Writes one object, which appears at `close`. `info` describes it from then on."""

    mode = "wb"

    def __init__(self, name: str, upload: Upload) -> None:
        self.name, self._upload = name, upload
        self.info: ObjectInfo | None = None
        self._watch = ExceptionWatch()

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._upload.size

    def write(self, data: Any) -> int:
        if self.closed:
            raise ValueError(f"{self.name} is closed")
        if isinstance(data, str):  # some libraries tell a binary file by this error
            raise TypeError(f"{self.name} is a binary file: give bytes, or use io.TextIOWrapper")

        view = as_bytes(data)
        self._upload.write(view)
        return len(view)

    def close(self) -> None:
        """Store the object. After a failed write, or during an exception, store nothing and raise an error."""
        if self.closed:
            return
        if cause := self._interruption():
            self.abort()
            raise interrupted(self.name, cause) from cause

        super().close()
        self._store()

    def _interruption(self) -> BaseException | None:
        """Return the exception that has cut the file short."""
        return self._watch.passing()

    def _store(self) -> None:
        self.info = self._upload.finish()

    def abort(self) -> None:
        """Close the file without storing it. After `close`, this does nothing."""
        self._upload.close()
        super().close()

    def __exit__(
        self, kind: type[BaseException] | None, e: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if kind is None:
            self.close()
        else:
            self.abort()

    def __del__(self) -> None:
        """Abort, where other files close: the program may have dropped the file halfway."""
        if not self._upload.is_over:
            _log.warning("%r was not stored, because its file was not closed: use it in a `with` statement", self.name)
        self.abort()
