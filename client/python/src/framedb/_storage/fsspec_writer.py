"""fsspec's file for writing. Libraries expect it to be stored when they drop it, as fsspec's own files are."""

from __future__ import annotations

import atexit
import contextlib
import gc
import io
import sys
import time
import weakref
from collections.abc import Callable
from functools import partial
from typing import Any

from .._errors import NotFoundError
from .._values import parse_time
from .fsspec_errors import translated
from .next_call import before_next_call
from .object_values import ObjectInfo, as_bytes
from .objects import Objects
from .unstored import report_unstored, reporting
from .upload import Upload
from .wrappers import close_wrappers, is_in_use
from .writer import ObjectWriter

_SPOOL_LIMIT = 256 << 20  # the temporary folder may be memory
_LEAST_TTL = 0.001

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
        self._is_aborted = False
        self._reference = weakref.ref(self, lambda _: None)  # with a callback, it is cleared before any finalizer runs
        if codec:
            self._upload = _CompressedUpload(upload, codec, mode)  # type: ignore[assignment]
        _unfinished[self._upload] = self._reference

    def write(self, data: Any) -> int:
        with translated(self.path, is_exclusive=self.mode == "xb"):
            return super().write(data)

    def _has_caller(self) -> bool:
        return self._reference() is not None and super()._has_caller()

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


class _WhenFreed:
    """Makes a call once it is freed, with whether an exception has caused that."""

    def __init__(self, call: Callable[[bool], None], is_garbage: bool) -> None:
        self._call, self._is_garbage = call, is_garbage

    def __del__(self) -> None:
        before_next_call(None if self._is_garbage else sys._getframe().f_back, self._call)


def _finish(upload: Upload | _CompressedUpload, path: str, mode: str) -> ObjectInfo:
    _unfinished.pop(upload, None)
    with translated(path, is_exclusive=mode == "xb"):
        return upload.finish()


def _finish_dropped(upload: Upload | _CompressedUpload, path: str, mode: str, has_failed: bool) -> None:
    if upload.is_over:
        return

    if has_failed:
        report_unstored(path, "its file was dropped by an exception, and may be incomplete")
        _unfinished.pop(upload, None)
        upload.close()
    else:
        with reporting(path):
            _finish(upload, path, mode)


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
        with reporting(file.path):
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
