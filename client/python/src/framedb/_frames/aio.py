"""A consumer for asyncio. A separate thread waits for frames, so the event loop is never blocked."""

from __future__ import annotations

import asyncio
import contextlib
import queue
import sys
import threading
from collections.abc import AsyncIterator, Callable, Coroutine, Mapping
from functools import partial
from operator import itemgetter
from typing import Any

from .frame import Frame
from .loop_exit import OnExit, is_orderly, on_loop_exit, reason_of
from .member import Member
from .session import MAX_WAIT

_Job = tuple[Callable[[], list[Frame]], "asyncio.Future[list[Frame]]"]


class AsyncConsumer:
    """A `Consumer` with awaitable methods, returned by `async with framedb.consume(...)`.

    A cancelled wait, for example after a timeout, loses no frames: the next call returns them. The cancellation of
    a task is an orderly stop, so the delivery of its frame does not count.
    """

    def __init__(self, member: Member) -> None:
        self._member = member
        self._loop = asyncio.get_running_loop()
        self._jobs: queue.SimpleQueue[_Job | None] = queue.SimpleQueue()
        self._pending: asyncio.Future[list[Frame]] | None = None  # a request for frames that was cancelled
        self._buffered: list[Frame] = []  # its frames that the next call had no room for
        self._abandoned = False  # a loop has ended, and nobody has asked for frames since
        self._closed = False
        threading.Thread(target=self._work, daemon=True, name="framedb asyncio").start()

    def _work(self) -> None:
        while job := self._jobs.get():
            take, future = job
            try:
                self._call_soon(future.set_result, take())
            except Exception as e:
                self._call_soon(future.set_exception, e)

    def _call_soon(self, call: Callable[[Any], None], argument: Any) -> None:
        with contextlib.suppress(RuntimeError):  # the event loop is closed
            self._loop.call_soon_threadsafe(call, argument)

    def _take(self, n: int, timeout: float | None, linger: float) -> list[Frame]:
        while True:
            frames = self._member.take(n, MAX_WAIT if timeout is None else timeout, linger)
            if frames or timeout is not None or self._abandoned or self._member.ended:
                return frames

    async def _frames(self, n: int, timeout: float | None, linger: float) -> list[Frame]:
        """Request frames, or resume a cancelled request."""
        if self._closed:
            return self._member.take(n, timeout, linger)  # raises at once
        self._abandoned = False
        if self._pending is not None:
            await asyncio.wait([self._pending], timeout=timeout)
            if self._pending and not self._pending.done():
                return []
            self._collect()
        while not self._buffered:
            self._pending = self._loop.create_future()
            self._jobs.put((partial(self._take, n, timeout, linger), self._pending))
            await asyncio.wait([self._pending])  # which leaves it running when this call is cancelled
            self._collect()
            if timeout is not None or self._closed or self._member.ended:
                break
        frames, self._buffered = self._buffered[:n], self._buffered[n:]
        return frames

    def _collect(self) -> None:
        done, self._pending = self._pending, None
        if done is not None:
            self._buffered = done.result()

    def _release_buffered(self) -> None:
        """Return the frames that have arrived but were not handed to the program."""
        if self._pending and self._pending.done() and not self._pending.exception():
            self._buffered = self._pending.result()
            self._pending = None
        self._member.return_frames([frame.id for frame in self._buffered], unused=True)
        self._buffered = []

    def _leave_loop(self) -> None:
        self._abandoned = True
        if self._pending is None or self._pending.done():
            self._release_buffered()
            self._member.leave_loop()
        else:
            self._pending.add_done_callback(self._end_wait)

    def _end_wait(self, pending: object) -> None:
        if self._abandoned and pending is self._pending:
            self._release_buffered()
            self._member.leave_loop()
            self._member.end_loop(False)

    @property
    def ended(self) -> bool:
        """Whether `until_end` was given, and each source has ended."""
        return self._member.ended

    def __aiter__(self) -> AsyncIterator[Frame]:
        """Yield frames. Leaving the loop returns the current frame, and offers the sources to other consumers."""
        return _Loop(self, 1, 0.0, itemgetter(0), self._member.end_loop)

    def iterate_and_close(self) -> AsyncIterator[Frame]:
        """Yield frame after frame, and close the consumer when the loop is left."""
        return _Loop(self, 1, 0.0, itemgetter(0), self._close)

    def batches(self, n: int, linger: float = 0.0) -> AsyncIterator[list[Frame]]:
        """Yield up to `n` frames at once; see `Consumer.batches`."""
        return _Loop(self, n, linger, list, self._member.end_loop)

    async def take(self, n: int = 1, timeout: float | None = None) -> list[Frame]:
        """Return 1 to `n` frames, or [] when `timeout` seconds are over or the sources have ended."""
        return await self._frames(n, timeout, 0.0)

    async def ack(self, frame: Frame) -> None:
        """Acknowledge the frame. Use this with `auto_ack=False`."""
        await asyncio.to_thread(frame.ack)

    async def forward(self, frame: Frame, meta: Any = None, data: Mapping[str, Any] | None = None) -> None:
        """Acknowledge the frame and hand it on; see `Frame.forward`."""
        await asyncio.to_thread(frame.forward, meta, data)

    async def get(self, frame: Frame, name: str) -> Any:
        """Fetch the data that an earlier stage has added to the frame; see `Frame.get`."""
        return await asyncio.to_thread(frame.get, name)

    async def nack(self, frame: Frame, delay: float | None = None, reason: BaseException | str | None = None) -> None:
        """Return the frame to the group for redelivery; see `Frame.nack`."""
        if reason is None:
            reason = sys.exc_info()[1]  # the thread would not see it
        await asyncio.to_thread(frame.nack, delay, reason)

    async def release(self, frame: Frame) -> None:
        """Return a frame that the program has not used; see `Frame.release`."""
        await asyncio.to_thread(frame.release)

    async def close(self) -> None:
        """Close the consumer. Its unacknowledged frames go to other consumers of the group."""
        error = sys.exc_info()[1]
        self._close(is_orderly(error), reason_of(error))

    def _close(self, orderly: bool, reason: str = "") -> None:
        self._closed = True
        if self._pending is not None and not self._pending.done():
            self._pending.add_done_callback(lambda f: f.exception())  # "closed" is expected
        else:
            self._release_buffered()
        self._member.leave_group(orderly, reason)
        self._jobs.put(None)


class _Loop(AsyncIterator[Any]):
    """The iterator of an `async for`. It notices at once that the loop was left, which an async generator does not."""

    def __init__(
        self,
        consumer: AsyncConsumer,
        n: int,
        linger: float,
        select: Callable[[list[Frame]], Any],
        on_exit: OnExit,
    ) -> None:
        self._consumer, self._n, self._linger, self._select, self._on_exit = consumer, n, linger, select, on_exit
        self._task: asyncio.Task[Any] | None = None  # the one that runs the loop

    def __anext__(self) -> Coroutine[Any, Any, Any]:
        self._task = asyncio.current_task()
        return _next(self._consumer, self._n, self._linger, self._select)

    async def aclose(self) -> None:
        """End the loop."""
        on_exit, self._on_exit = self._on_exit, _no_op
        self._consumer._leave_loop()
        error = sys.exc_info()[1]
        on_exit(is_orderly(error), reason_of(error))

    def __del__(self) -> None:
        if self._on_exit is _no_op or sys.is_finalizing():
            return
        on_exit, task = self._on_exit, self._task
        self._consumer._leave_loop()
        # A task keeps the CancelledError that ends it, so no handler shows it.
        tracer = on_loop_exit(lambda orderly, reason: on_exit(orderly or bool(task and task.cancelled()), reason))
        self._consumer._call_soon(tracer.resolve, False)


async def _next(consumer: AsyncConsumer, n: int, linger: float, select: Callable[[list[Frame]], Any]) -> Any:
    """Return the next item of a loop. This is no method of the loop, which a traceback would keep alive."""
    frames = await consumer._frames(n, None, linger)
    if not frames and consumer.ended:
        raise StopAsyncIteration
    return select(frames)


def _no_op(orderly: bool, reason: str) -> None:
    pass
