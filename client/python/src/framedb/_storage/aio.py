"""Objects for asyncio. Threads wait for the agent, so the event loop is never blocked."""

# `Objects` imports this module, so it has no type here.
# mypy: warn-return-any=False

from __future__ import annotations

import asyncio
import builtins
import contextlib
import copy
import io
import itertools
import os
import threading
from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator, Callable, Generator, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from typing import IO, Any, TypeVar

from .._errors import Error
from .exception_watch import ExceptionWatch, interrupted
from .object_values import Content, ObjectInfo, Progress, as_bytes
from .warm import WarmNode
from .watch import WatchEntry, watch
from .writer import ObjectWriter

T = TypeVar("T")

# The loop's own pool has few threads. Calls that the agent has queued would take them from those that it serves.
_MAX_THREADS = 1024
_LISTED_AT_ONCE = 1000


class _Calls:
    """The calls of one operation, which run in threads, one after the other.

    A thread cannot be interrupted, so a cancelled call runs on until it asks `check_cancelled`, or ends.
    """

    def __init__(self, threads: ThreadPoolExecutor) -> None:
        self._threads = threads
        self._cancelled = threading.Event()
        self._latest: Future[Any] | None = None

    async def run(self, call: Callable[..., T], *arguments: Any, **options: Any) -> T:
        """Return the result of a call."""
        self._latest = self._threads.submit(call, *arguments, **options)
        try:
            return await asyncio.wrap_future(self._latest)
        except asyncio.CancelledError:
            self._cancelled.set()
            raise

    def check_cancelled(self) -> None:
        """Raise Error once a call has been cancelled."""
        if self._cancelled.is_set():
            raise Error("the transfer was cancelled")

    async def run_to_its_end(self, call: Callable[..., T], *arguments: Any, **options: Any) -> T:
        """Like `run`, but a cancellation waits for the thread, because the program may reuse the call's buffer next."""
        try:
            return await self.run(call, *arguments, **options)
        except asyncio.CancelledError:
            assert self._latest is not None
            ended = asyncio.wrap_future(self._latest)
            while not ended.done():
                with contextlib.suppress(asyncio.CancelledError):  # anyio cancels a task again at each `await`
                    await asyncio.wait([ended])

            if not ended.cancelled():
                ended.exception()  # asyncio would log an error that nobody has taken
            raise

    async def release(self, close: Callable[[], object]) -> None:
        """Free what the calls have used. If a cancelled one still runs, leave that to its thread."""
        if self._latest and not self._latest.done():
            self._latest.add_done_callback(lambda _: close())
        else:
            await asyncio.shield(asyncio.wrap_future(self._threads.submit(close)))


def _is_reusable_buffer(content: object) -> bool:
    """Report whether a put sends straight from memory that the program can overwrite."""
    is_array = hasattr(content, "__array_interface__")
    return is_array or isinstance(content, (bytearray, memoryview)) or type(content) is io.BytesIO


class AsyncObjects:
    """`Objects` with awaitable methods, returned by `async with db.objects(...)`. It takes the same arguments."""

    def __init__(self, objects: Any) -> None:
        self._objects = objects
        self._threads = ThreadPoolExecutor(_MAX_THREADS, "framedb asyncio")  # they end when this object is dropped

    @property
    def id(self) -> str:
        """The instance's ID; see `Objects.id`."""
        return str(self._objects.id)

    async def _run(self, call: Callable[..., T], *arguments: Any, **options: Any) -> T:
        return await _Calls(self._threads).run(call, *arguments, **options)

    def _cancellable(self, calls: _Calls) -> Any:
        """Return the objects for a put that ends when its call is cancelled."""
        objects = copy.copy(self._objects)
        objects._check_cancelled = calls.check_cancelled
        return objects

    async def put(
        self, key: str, content: Content | AsyncIterable[bytes], *, progress: Progress | None = None, **options: Any
    ) -> ObjectInfo:
        """Store an object, also from an async iterator. If it is cancelled before its last byte, nothing is stored."""
        if not isinstance(content, AsyncIterable):
            calls = _Calls(self._threads)
            run = calls.run_to_its_end if _is_reusable_buffer(content) else calls.run
            return await run(self._cancellable(calls).put, key, content, progress=progress, **options)

        async with self.open(key, "wb", **options) as file:
            async for chunk in content:
                await file.write(chunk)
                if progress:
                    progress(await file.tell(), None)

        assert file.info is not None
        return file.info

    async def get(self, key: str) -> bytes:
        """Return an object; see `Objects.get`."""
        return await self._run(self._objects.get, key)

    async def get_into(self, key: str, buffer: Any) -> int:
        """Write an object to a buffer; see `Objects.get_into`. A cancellation waits until the writing has ended."""
        return await _Calls(self._threads).run_to_its_end(self._objects.get_into, key, buffer)

    async def view(self, key: str) -> memoryview:
        """Return an object as a read-only memoryview; see `Objects.view`."""
        return await self._run(self._objects.view, key)

    async def get_many(self, keys: Iterable[str]) -> builtins.list[bytes | Error]:
        """Return the objects of some keys; see `Objects.get_many`."""
        return await self._run(self._objects.get_many, keys)

    async def download(self, key: str, target: os.PathLike[str] | IO[bytes], progress: Progress | None = None) -> None:
        """Write an object to a path or an open file; see `Objects.download`."""
        calls = _Calls(self._threads)

        def report(done: int, size: int | None) -> None:
            calls.check_cancelled()
            if progress:
                progress(done, size)

        run = calls.run_to_its_end if hasattr(target, "write") else calls.run
        await run(self._objects.download, key, target, report)

    async def exists(self, key: str) -> bool:
        """Report whether a key has an object; see `Objects.exists`."""
        return await self._run(self._objects.exists, key)

    async def stat(self, key: str) -> ObjectInfo:
        """Return an object's metadata; see `Objects.stat`."""
        return await self._run(self._objects.stat, key)

    async def copy(self, key: str, new_key: str, **options: Any) -> ObjectInfo:
        """Copy an object; see `Objects.copy`."""
        return await self._run(self._objects.copy, key, new_key, **options)

    async def move(self, key: str, new_key: str, **options: Any) -> ObjectInfo:
        """Copy an object, and delete the original; see `Objects.move`."""
        return await self._run(self._objects.move, key, new_key, **options)

    async def delete(self, key: str, **options: Any) -> None:
        """Delete an object; see `Objects.delete`."""
        await self._run(self._objects.delete, key, **options)

    async def delete_many(self, keys: Iterable[str]) -> builtins.list[Error | None]:
        """Delete objects; see `Objects.delete_many`."""
        return await self._run(self._objects.delete_many, keys)

    async def warm(
        self, key: str = "", *, progress: Callable[[int, int], object] | None = None, **options: Any
    ) -> builtins.list[WarmNode]:
        """Fetch objects into the caches of nodes; see `Objects.warm`."""
        calls = _Calls(self._threads)

        def report(done: int, total: int) -> None:
            calls.check_cancelled()
            if progress:
                progress(done, total)

        return await calls.run(self._objects.warm, key, progress=report, **options)

    async def storage_options(self) -> dict[str, Any]:
        """Return the options for the agent's S3 endpoint; see `Objects.storage_options`."""
        return await self._run(self._objects.storage_options)

    def stream(
        self, key: str, start: int = 0, end: int | None = None, progress: Progress | None = None
    ) -> AsyncGenerator[bytes]:
        """Yield the bytes of an object in pieces; see `Objects.stream`."""
        return self._iterate(self._objects.stream(key, start, end, progress), 1)

    def list(self, prefix: str = "", **options: Any) -> AsyncGenerator[ObjectInfo]:
        """Yield the objects whose keys begin with the prefix; see `Objects.list`."""
        return self._iterate(self._objects.list(prefix, **options), _LISTED_AT_ONCE)

    def items(self, prefix: str = "", *, after: str = "") -> AsyncGenerator[tuple[ObjectInfo, bytes]]:
        """Yield the metadata and the bytes of a folder's objects; see `Objects.items`."""
        return self._iterate(self._objects.items(prefix, after=after), 1)

    async def watch(
        self, prefix: str = "", *, after: str | None = None, existing: bool = False
    ) -> AsyncGenerator[WatchEntry]:
        """Yield each object that is put below the prefix; see `Objects.watch`. It begins with the iteration."""
        pages = await self._run(watch, self._objects._client, self._objects.id, prefix, after, existing)
        async with contextlib.aclosing(self._iterate(pages, 1)) as arriving:
            async for page in arriving:
                for entry in page:
                    yield entry

    async def _iterate(self, items: Generator[T], at_once: int) -> AsyncGenerator[T]:
        calls = _Calls(self._threads)
        try:
            while batch := await calls.run(tuple, itertools.islice(items, at_once)):
                for item in batch:
                    yield item
        finally:
            await calls.release(items.close)

    @contextlib.asynccontextmanager
    async def open(self, key: str, mode: str = "rb", **options: Any) -> AsyncIterator[AsyncFile]:
        """Give an object as a file with awaitable methods, for `async with`; see `Objects.open`."""
        calls, resources = _Calls(self._threads), contextlib.ExitStack()

        def open_file() -> io.BufferedIOBase:
            file: io.BufferedIOBase = self._cancellable(calls).open(key, mode, **options)
            resources.callback(file.abort if isinstance(file, ObjectWriter) else file.close)
            return file

        try:
            file = AsyncFile(await calls.run(open_file), calls)
            yield file
            await file.close()
        finally:
            await calls.release(resources.close)

    @contextlib.asynccontextmanager
    async def local(self, key: str, **options: Any) -> AsyncIterator[str]:
        """Give an object a path, for `async with`; see `Objects.local`."""
        calls, resources = _Calls(self._threads), contextlib.ExitStack()
        try:
            yield await calls.run(resources.enter_context, self._objects.local(key, **options))
        finally:
            await calls.release(resources.close)


class AsyncFile:
    """A file of `AsyncObjects.open`. Once one of its calls has been cancelled, all later calls raise Error."""

    def __init__(self, file: io.BufferedIOBase, calls: _Calls) -> None:
        self._file, self._calls = file, calls
        self._turn = asyncio.Lock()
        self._watch = ExceptionWatch()  # the file's own sees only the exceptions of its threads

    @property
    def info(self) -> ObjectInfo | None:
        """The object that a file for writing has stored, once it is closed."""
        return self._file.info if isinstance(self._file, ObjectWriter) else None

    async def read(self, size: int = -1) -> bytes:
        """Return up to `size` bytes, by default all that are left."""
        return await self._run(partial(self._file.read, size))

    async def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        """Change the position of a file for reading."""
        return await self._run(partial(self._file.seek, offset, whence))

    async def tell(self) -> int:
        """Return the position."""
        async with self._turn:
            self._calls.check_cancelled()
            return self._file.tell()

    async def write(self, data: Any) -> int:
        """Add bytes to the object."""
        view = as_bytes(data)
        async with self._turn:
            self._calls.check_cancelled()
            if isinstance(self._file, ObjectWriter) and self._file._upload.has_room(len(view)):
                return self._file.write(view)  # a change of the thread would cost more than the copy
            return await self._calls.run(self._file.write, view)

    async def close(self) -> None:
        """Close the file, which stores one for writing."""
        if not isinstance(self._file, ObjectWriter):
            await self._calls.release(self._file.close)
        elif not self._file.closed and (cause := self._watch.passing()):
            await self.abort()
            raise interrupted(self._file.name, cause) from cause
        else:
            await self._run(self._file.close)

    async def abort(self) -> None:
        """Close a file for writing without storing it."""
        if not isinstance(self._file, ObjectWriter):
            raise io.UnsupportedOperation("abort needs a file for writing")
        await self._run(self._file.abort)

    async def _run(self, call: Callable[[], T]) -> T:
        async with self._turn:
            self._calls.check_cancelled()
            return await self._calls.run(call)
