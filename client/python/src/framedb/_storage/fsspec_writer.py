"""fsspec's file for writing. Libraries expect it to be stored when they drop it, as fsspec's own files are."""

from __future__ import annotations

import atexit
import contextlib
import gc
import io
import logging
import sys
import time
import weakref
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from .._errors import NotFoundError
from .._values import parse_time
from .fsspec_errors import translated
from .next_step import before_next_step
from .object_values import ObjectInfo, as_bytes
from .objects import Objects
from .upload import Upload
from .wrappers import close_wrappers, is_in_use
from .writer import ObjectWriter

_SPOOL_LIMIT = 256 << 20  # the temporary folder may be memory
_LEAST_TTL = 0.001

_log = logging.getLogger("framedb")

# Each unfinished upload, with its file. The garbage collector would close an upload's parts in any order.
_unfinished: dict[Upload | _CompressedUpload, weakref.ref[Writer]] = {}


def begin_upload(objects: Objects, key: str, mode: str, options: dict[str, Any]) -> Upload:
    """Return the upload for a mode. That for "ab" has the object's bytes, and requires it to stay unchanged."""
    begin = partial(objects._upload, key, spool_limit=_SPOOL_LIMIT)
    if mode != "ab":
        return begin(if_absent=mode == "xb", **options)

    try:
        info = objects.stat(key)
    except NotFoundError as e:
        if e.field != "key":
            raise
        return begin(if_absent=True, **options)

    upload = begin(if_match=info.checksum, **(_options_of(info) | options))
    try:
        for piece in objects._stream(key, f'"{info.checksum}"', 0, None):
            upload.write(memoryview(piece))
    except BaseException:
        upload.close()
        raise
    return upload


def _options_of(info: ObjectInfo) -> dict[str, Any]:
    """Return the options of a put that keep an object's metadata and its expiry."""
    ttl = max(parse_time(info.expires) - time.time(), _LEAST_TTL) if info.expires else None
    return {"content_type": info.content_type or None, "meta": info.meta, "ttl": ttl}


class Writer(ObjectWriter):
    """A file for writing with the errors of files. In a transaction, the object appears at `commit`.

    `codec` is an entry of fsspec's table of compressions.
    """

    def __init__(self, path: str, mode: str, upload: Upload, autocommit: bool, codec: Any = None) -> None:
        super().__init__(path, upload)
        self.path, self.mode, self.autocommit = path, mode, autocommit
        self._is_aborted = self._is_wrapper_dropped = False
        self._reference = weakref.ref(self, lambda _: None)  # with a callback, it is cleared before any finalizer runs
        if codec:
            self._upload = _CompressedUpload(upload, codec, mode)  # type: ignore[assignment]
        _unfinished[self._upload] = self._reference

    def write(self, data: Any) -> int:
        with translated(self.path, is_exclusive=self.mode == "xb"):
            return super().write(data)

    def seekable(self) -> bool:
        """Let a TextIOWrapper ask for the position, or it would append a second byte-order mark. `seek` still fails."""
        return self.mode == "ab"

    def _dealloc_warn(self, wrapper: object) -> None:
        """Note that a wrapper of the module `io` was dropped. It calls this before `close`, and hides any error."""
        self._is_wrapper_dropped = True

    def close(self) -> None:
        if self._reference() and not self._is_wrapper_dropped:
            super().close()
        elif not self.closed and not self._abandon_if_interrupted():
            with _logged(self.path):
                super().close()

    def _interruption(self) -> BaseException | None:
        """Ignore the exception during which the garbage collector happens to run."""
        return super()._interruption() if self._reference() else None

    def _store(self) -> None:
        if self.autocommit:
            self.commit()

    def commit(self) -> None:
        if not self.closed:
            close_wrappers(self)
            self.close()

        if self.info is None and not self._is_aborted:
            self.info = _finish(self._upload, self.path, self.mode)

    def abort(self) -> None:
        self._is_aborted = True
        _unfinished.pop(self._upload, None)
        super().abort()

    discard = abort

    def __del__(self) -> None:
        if not self.autocommit or self._upload.is_over:
            super().__del__()
        elif not self._abandon_if_interrupted():
            # The garbage collector may yet close a wrapper, which then writes its last bytes. It frees this new
            # object only after that.
            finish = partial(_finish_dropped, self._upload, self.path, self.mode)
            self._last_step = _WhenFreed(finish, is_garbage=self._reference() is None)

    def _abandon_if_interrupted(self) -> bool:
        if cause := self._interruption() or self._watch.uncaught():
            self._abandon(f"its file was dropped after {type(cause).__name__}, and may be incomplete")
        return cause is not None

    def _abandon(self, reason: str) -> None:
        _log.warning("%r was not stored, because %s", self.path, reason)
        self.abort()


class _WhenFreed:
    """Makes a call once it is freed, with whether an exception has caused that."""

    def __init__(self, call: Callable[[bool], None], is_garbage: bool) -> None:
        self._call, self._is_garbage = call, is_garbage

    def __del__(self) -> None:
        before_next_step(None if self._is_garbage else sys._getframe().f_back, self._call)


def _finish(upload: Upload | _CompressedUpload, path: str, mode: str) -> ObjectInfo:
    _unfinished.pop(upload, None)
    with translated(path, is_exclusive=mode == "xb"):
        return upload.finish()


def _finish_dropped(upload: Upload | _CompressedUpload, path: str, mode: str, has_failed: bool) -> None:
    if upload.is_over:
        return

    if has_failed:
        _log.warning("%r was not stored, because its file was dropped by an exception, and may be incomplete", path)
        _unfinished.pop(upload, None)
        upload.close()
    else:
        with _logged(path):
            _finish(upload, path, mode)


@contextlib.contextmanager
def _logged(path: str) -> Iterator[None]:
    """Log the error of a file that was dropped, because no caller is left to get it."""
    try:
        yield
    except Exception as e:
        _log.error("%r was not stored, and nobody has closed its file to get the error: %s", path, e)


@atexit.register
def _finish_at_exit() -> None:
    """Store the files that are still open. Python drops them only when it can no longer send a request."""
    if _unfinished:
        gc.collect()

    for upload, reference in list(_unfinished.items()):
        if not upload.is_over:
            _finish_open_file(reference, is_in_use(reference))


def _finish_open_file(reference: weakref.ref[Writer], is_used: bool) -> None:
    file = reference()
    if file is None or not file.autocommit or file._abandon_if_interrupted():
        return

    if is_used:
        file._abandon("a thread or a library was still writing it when the program ended")
    else:
        with _logged(file.path):
            file.commit()
        file.abort()


class _CompressedUpload:
    """An upload behind a codec. Most codecs leave their file open, so as wrappers they would lose the put's error."""

    def __init__(self, upload: Upload, codec: Callable[..., Any], mode: str) -> None:
        self._upload = upload
        self._codec = codec(_Sink(upload), mode=mode[0])
        self.size = 0

    @property
    def is_over(self) -> bool:
        return self._upload.is_over

    def write(self, data: memoryview) -> None:
        self._upload.check()
        self._codec.write(data)
        self.size += len(data)

    def finish(self) -> ObjectInfo:
        with contextlib.closing(self._upload):
            self._codec.close()
            return self._upload.finish()

    def close(self) -> None:
        self._upload.close()
        self._codec.close()


class _Sink(io.RawIOBase):
    """The file of a codec. It drops what the codec writes after an abort."""

    def __init__(self, upload: Upload) -> None:
        self._upload = upload

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._upload.size

    def write(self, data: Any) -> int:
        view = as_bytes(data)
        if not self._upload.is_over:
            self._upload.write(view)
        return len(view)

    def close(self) -> None:
        """Stay open, because the garbage collector may close the codec later."""
