"""The object that a job's function gets."""

from __future__ import annotations

import contextlib
import copy
import io
from collections.abc import Generator, Iterator, Mapping
from typing import TYPE_CHECKING, Any, BinaryIO

from .._encoding.formats import identify
from .._encoding.marks import encoding_of_mark
from .._errors import ConflictError, Error, UnavailableError
from .._storage.objects import Objects
from .._transport.client import Client
from .._transport.http import Response
from .._values import whole_number
from .bad_input import Decoding
from .caveats import warn_once
from .chain import ReadMark, first_key

if TYPE_CHECKING:
    from numpy.typing import NDArray

_MAX_SIDE = 65535  # of a JPEG
_MAX_SMALL = 128 << 10  # bytes; only a linked file comes with its item if it has more


class _WatchedObjects(Objects):
    """Remembers why a read has failed. The function may wrap or swallow the exception."""

    error: Error | None = None

    def _find_file(self, key: str, checksum: str, wish: str) -> Response:
        try:
            return super()._find_file(key, checksum, wish)
        except Error as e:
            self.error = e
            raise

    def _stream(self, *args: Any, **options: Any) -> Generator[bytes]:
        try:
            yield from super()._stream(*args, **options)
        except Error as e:
            self.error = e
            raise


class JobItem:
    """One object of a job, in the version for which the result will count.

    Its files and its path are valid until the function has returned. If the object changes or cannot be reached, a
    read raises an Error. The job then ignores the outcome of the call, and processes the object again later.
    """

    key: str
    """In a job on a directory, the file's path below it."""
    size: int
    """In bytes."""
    bucket: str
    """In a set of buckets, the one that has the object."""
    checksum: str
    content_type: str
    meta: Mapping[str, str]

    _prefix = ""  # what a job on a directory takes from the keys
    _source: _Source | None = None
    _s3: object = None  # a sample keeps the credentials of its job with the agent
    _first_table: Any = None  # a FirstTable, if the item has the answers of an earlier job on rows
    _rows_know_source = False  # a row has asked for `source`, which the function may remember for the later ones

    def __init__(self, client: Client, fields: Mapping[str, Any], data: bytes, prefix: str = "") -> None:
        self.key, self.size, self._prefix = fields["key"].removeprefix(prefix), fields["size"], prefix
        self.bucket, self.checksum = fields["bucket"], fields["checksum"]
        self.content_type, self.meta = fields.get("content_type", ""), fields.get("user") or {}

        self._client = client
        self._data = data if fields.get("inline") else None
        self._is_linked = fields.get("linked", False)
        self._objects: _WatchedObjects | None = None
        self._resources: contextlib.ExitStack | None = None
        self._paths: dict[bool, str] = {}  # by whether the path is unguarded
        self._is_released = False

        if "source" in fields:
            self._source = _Source(client, fields["source"], first_key(prefix))

    @property
    def source(self) -> JobItem:
        """The first input of a chain of jobs. In the first step, that is the item itself.

        The result depends on it if the function uses its bytes, its size or its checksum, or pickles the item.
        """
        if self._source:
            return self._source
        if first_key(self._prefix + self.key) == self._prefix + self.key:
            return self
        raise ConflictError("only an item of a job's function has a source", field="source")

    @property
    def _has_read_source(self) -> bool:
        return self._source is not None and self._source.mark.is_set()

    def _identify_input(self, place: int) -> bytes:
        """Return nothing in a first step, whose checkpoint directory may have a later step's answers under its name."""
        return self._first_table.identify(self, place) if self._first_table else b""

    @property
    def name(self) -> str:
        """The last part of the key, such as "cat.jpg"."""
        return self.key.rpartition("/")[2]

    @property
    def _stored_key(self) -> str:
        key = self._prefix + self.key
        if "job-partial" in self.meta and key.startswith("results/"):  # it stands for an earlier step's whole result
            _, name, rest = key.split("/", 2)
            return f"results/{name}.partial/{rest}"
        return key

    def read(self) -> bytes:
        """Return all bytes. For a large object, `open` and `path` need less memory."""
        if self._data is not None:
            return self._data
        with self._bucket()._open_file(self._stored_key, self.checksum, "fetch") as file:  # it joins a prefetch
            return file.read()

    def text(self, encoding: str | None = None, errors: str = "strict") -> str:
        """Return the object as a text. The arguments are those of `bytes.decode`.

        Without an encoding, it is UTF-8, or what its byte-order mark says. That mark is dropped.
        Raises InvalidArgumentError if the mark contradicts the given encoding.
        """
        data = self.read()
        with Decoding(self):
            return data.decode(encoding_of_mark(data, encoding) or encoding or "utf-8", errors)

    def numpy(self, *, native: bool = False) -> NDArray[Any]:
        """Return a picture as `Frame.numpy` does: height x width x 3, upright, BGR. An .npy file gives its array.

        Transparent parts are put on white. `native=True` keeps the alpha and the depth.
        Without Pillow, only the alpha channels and palettes of PNG and WebP count as transparent.
        """
        return self._decode(memoryview(self.read()), native)

    def _decode(self, data: memoryview, native: bool) -> NDArray[Any]:
        from .._encoding.photos import decode_photo
        from .._encoding.placeholders import refuse_placeholder

        format, width, height, _ = identify(data, "", 0, 0)
        try:
            with Decoding(self, is_image=True):
                refuse_placeholder(data)
                picture: NDArray[Any] = decode_photo(data, format or "unknown", width, height, native, self._warn)
        except Error as e:
            e.message = e.message.replace("the frame", "the object", 1)
            if self.content_type.startswith("video/"):
                e.message += "; it is a video, whose frames a job with fps=1 passes to the function"
            raise
        return picture

    def image(self, *, at_least: int | None = None) -> Any:
        """Return a picture as a `PIL.Image.Image`: upright and RGB, with transparent parts on white.

        With `at_least`, a JPEG is decoded at 1/2, 1/4 or 1/8 of its size, as long as each side keeps that many pixels.
        That is faster, but coordinates then refer to the smaller image. Other formats keep their size.
        """
        from .._encoding.decode import to_image
        from .._encoding.photos import jpeg_image

        if at_least is not None:
            at_least = whole_number("at_least", at_least, 1, _MAX_SIDE)

        data = self.read()
        return jpeg_image(data, at_least) or to_image(self._decode(memoryview(data), native=False))

    def _warn(self, caveat: str) -> None:
        warn_once(self.bucket, self.key, caveat)

    def value(self) -> Any:
        """Return what the function of an earlier job has returned. An unknown content type gives the bytes."""
        from .._encoding.forms import decode

        return decode(self.content_type, self.read())

    def open(self) -> io.BufferedIOBase:
        """Return the object as a seekable binary file. With `prefetch=False`, only what is read is transferred."""
        if self._data is not None:
            return io.BytesIO(self._data)
        return self._stack().enter_context(self._bucket().open(self._stored_key, checksum=self.checksum))

    @property
    def path(self) -> str:
        """The name of a file with the key's extension, also for child processes; see `Objects.local`.

        No write to it changes a stored object, so it may be a temporary copy. A linked file's path is the original.
        """
        return self._path(unguarded=False)

    @property
    def unguarded_path(self) -> str:
        """Like `path` without the copy, for a caller that only reads, and does not resolve links.

        A write to it can destroy the stored object.
        """
        return self._path(unguarded=True)

    def _open_file(self) -> BinaryIO:
        """Return the object for a library that makes many small reads."""
        return io.BytesIO(self._data) if self._data is not None else open(self.unguarded_path, "rb")  # noqa: PTH123

    @contextlib.contextmanager
    def _reading(self) -> Iterator[None]:
        """Guard other requests for this item. If they get no answer, the item goes back without blame."""
        try:
            yield
        except UnavailableError as e:
            self._bucket().error = e
            raise

    def _path(self, unguarded: bool) -> str:
        stack = self._stack()
        try:
            if unguarded not in self._paths:
                self._paths[unguarded] = self._make_path(stack, unguarded)
        except OSError as e:  # such as a full disk, which is not the object's fault
            error = self._bucket().error = Error(f"it cannot be written to a temporary file: {e}", code="unavailable")
            raise error from e
        return self._paths[unguarded]

    def _make_path(self, stack: contextlib.ExitStack, unguarded: bool) -> str:
        from .._storage.local import temporary_path, write

        if self._data is None:
            local = self._bucket().local(self._stored_key, checksum=self.checksum, unguarded=unguarded)
            return stack.enter_context(local)

        if self._is_linked and (original := self._bucket()._original(self._stored_key, self.checksum, stack)):
            return original

        path = stack.enter_context(temporary_path(self.key))
        write(path, [self._data], self.size)
        return str(path)

    def _bucket(self) -> _WatchedObjects:
        self._objects = self._objects or _WatchedObjects(self._client, self.bucket)
        return self._objects

    def _stack(self) -> contextlib.ExitStack:
        if self._is_released:
            raise ConflictError(f"the call for {self.key!r} has ended", remedy="use its files within the function")
        self._resources = self._resources or contextlib.ExitStack()
        return self._resources

    def _read_error(self, verify: bool = False) -> Error | None:
        """Return why a read has failed. `verify` asks the agent too, because a child process may have read."""
        if self._source and self._has_read_source and (error := self._source._read_error(verify)):
            return error

        if verify and self._data is None and self._bucket().error is None:
            with contextlib.suppress(Error):
                self._bucket().open(self._stored_key, checksum=self.checksum).close()
        return self._objects.error if self._objects else None

    def _release(self) -> None:
        self._is_released = True
        if self._source:
            self._source._release()
        if self._resources:
            self._resources.close()

    def _without_large_data(self) -> JobItem:
        """Return the item for the pickle of a row, because each of many rows would carry the whole file."""
        if self._data is None or self.size <= _MAX_SMALL:
            return self

        item = copy.copy(self)
        item._data = None
        return item

    def __getstate__(self) -> dict[str, Any]:
        """Return the state for pickling. The copy opens its own files."""
        return {**self.__dict__, "_objects": None, "_resources": None, "_paths": dict(self._paths)}

    def __repr__(self) -> str:
        return f"<JobItem {self.key!r}, {self.size} bytes>"


class _Source(JobItem):
    """The first input of a chain. Each read needs its checksum, and so sets the mark."""

    def __init__(self, client: Client, fields: Mapping[str, Any], prefix: str) -> None:
        super().__init__(client, fields, b"", prefix)
        self.mark = ReadMark()
        self._watched = {name: self.__dict__.pop(name) for name in ("size", "checksum")}

    def __getattr__(self, name: str) -> Any:
        if name not in ("size", "checksum"):
            raise AttributeError(f"'JobItem' object has no attribute {name!r}")

        self.mark.set()
        return self._watched[name]

    def __repr__(self) -> str:
        return f"<JobItem {self.key!r}, {self._watched['size']} bytes>"
