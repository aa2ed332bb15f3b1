"""An object as a file for writing."""

from __future__ import annotations

import io
from types import TracebackType
from typing import Any

from .exception_watch import ExceptionWatch, interrupted
from .object_values import ObjectInfo, as_bytes
from .unstored import expect_end, report_unstored, reporting
from .upload import Upload


class ObjectWriter(io.BufferedIOBase):
    """Writes one object, which appears at `close`. `info` describes it from then on."""

    mode = "wb"

    def __init__(self, name: str, upload: Upload) -> None:
        self.name, self._upload = name, upload
        self.info: ObjectInfo | None = None
        self._watch = ExceptionWatch()
        self._may_get_text = self._is_wrapper_dropped = False
        expect_end(upload)

    def writable(self) -> bool:
        self._may_get_text = True
        return True

    def seekable(self) -> bool:
        """Say yes only to a TextIOWrapper, which asks `writable` first. `seek` always fails.

        That wrapper gets the byte-order mark right only for a seekable file. A muxer that got a yes would seek.
        """
        may_get_text, self._may_get_text = self._may_get_text, False
        return may_get_text

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        raise io.UnsupportedOperation(f"{self.name} cannot seek while it is written: write a local file, and put that")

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

        if self._has_caller():
            if cause := self._interruption():
                self.abort()
                raise interrupted(self.name, cause) from cause
            super().close()
            self._store()
        elif not self._abandon_if_interrupted():
            with reporting(self.name):
                super().close()
                self._store()

    def _dealloc_warn(self, wrapper: object) -> None:
        """Note that a wrapper of the module `io` was dropped. It calls this before `close`, and hides any error."""
        self._is_wrapper_dropped = True

    def _has_caller(self) -> bool:
        """Report whether the program would get an error of `close`."""
        return not self._is_wrapper_dropped

    def _interruption(self) -> BaseException | None:
        """Return the exception that has cut the file short."""
        return self._watch.passing()

    def _abandon_if_interrupted(self) -> bool:
        if cause := self._interruption() or self._watch.uncaught():
            self._abandon(f"its file was dropped after {type(cause).__name__}, and may be incomplete: close it first")
        return cause is not None

    def _abandon(self, reason: str) -> None:
        report_unstored(self.name, reason)
        self.abort()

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
            report_unstored(self.name, "its file was not closed: use it in a `with` statement, or call its abort()")
        self.abort()
