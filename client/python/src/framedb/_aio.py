"""A consumer for asyncio. A separate thread waits for frames, so the event loop is never blocked."""

from __future__ import annotations

import asyncio
import queue
import threading
from collections.abc import AsyncIterator, Callable
from typing import TYPE_CHECKING, Any

from ._frame import Frame

if TYPE_CHECKING:
    from ._consumer import Consumer

_Job = tuple[Callable[[], Any], "asyncio.Future[Any]"]


class AsyncConsumer:
    """A `Consumer` with awaitable methods, returned by `async with framedb.consume(...)`.

    A cancelled wait, for example after a timeout, loses no frames: the next call returns them.
    """

    def __init__(self, consumer: Consumer) -> None:
        self._consumer = consumer
        self._loop = asyncio.get_running_loop()
        self._jobs: queue.SimpleQueue[_Job | None] = queue.SimpleQueue()
        self._waiting: asyncio.Future[Any] | None = None  # a request for frames that was cancelled
        self._rest: list[Frame] = []  # its frames that the next call had no room for
        threading.Thread(target=self._work, daemon=True, name="framedb asyncio").start()

    def _work(self) -> None:
        while job := self._jobs.get():
            do, future = job
            result, error = None, None
            try:
                result = do()
            except Exception as e:
                error = e
            try:
                self._loop.call_soon_threadsafe(_settle, future, result, error)
            except RuntimeError:  # the event loop is closed
                return

    async def _frames(self, n: int, timeout: float | None, linger: float) -> list[Frame]:
        """Request frames, or resume a cancelled request."""
        if self._waiting is not None:
            await asyncio.wait([self._waiting], timeout=timeout)
            if not self._waiting.done():
                return []
            self._collect()
        if not self._rest:
            self._waiting = self._loop.create_future()
            self._jobs.put((lambda: self._consumer._take(n, timeout, linger), self._waiting))
            await asyncio.wait([self._waiting])  # which leaves it running when this call is cancelled
            self._collect()
        frames, self._rest = self._rest[:n], self._rest[n:]
        return frames

    def _collect(self) -> None:
        done, self._waiting = self._waiting, None
        if done is not None:
            self._rest = done.result()

    def _give_back(self) -> None:
        if self._waiting is None and self._consumer._auto_ack:
            self._rest = []
            self._jobs.put((self._consumer._give_back, self._loop.create_future()))

    def __aiter__(self) -> AsyncIterator[Frame]:
        """Yield frames. Leaving the loop early returns the current frame to the group."""
        return _Loop(self, 1, 0.0, lambda batch: batch[0])

    async def until_left(self) -> AsyncIterator[Frame]:
        """Yield frame after frame, and close the consumer when the loop is left."""
        try:
            async for frame in self:
                yield frame
        finally:
            await self.close()

    def batches(self, n: int, linger: float = 0.0) -> AsyncIterator[list[Frame]]:
        """Yield up to `n` frames at once; see `Consumer.batches`."""
        return _Loop(self, n, linger, lambda batch: batch)

    async def take(self, n: int = 1, timeout: float | None = None) -> list[Frame]:
        """Return 1 to `n` frames, or [] when `timeout` seconds are over."""
        return await self._frames(n, timeout, 0.0)

    async def ack(self, frame: Frame) -> None:
        """Acknowledge the frame. Use this with `auto_ack=False`."""
        await asyncio.to_thread(frame.ack)

    async def nack(self, frame: Frame) -> None:
        """Return the frame to the group for redelivery."""
        await asyncio.to_thread(frame.nack)

    async def close(self) -> None:
        """Close the consumer. Its unacknowledged frames go to other consumers of the group."""
        if self._waiting is not None:
            self._waiting.add_done_callback(lambda f: f.exception())  # "closed" is expected
        self._consumer.close()
        self._jobs.put(None)


class _Loop(AsyncIterator[Any]):
    """The iterator of an `async for`. It notices at once that the loop was left, which an async generator does not."""

    def __init__(self, consumer: AsyncConsumer, n: int, linger: float, pick: Callable[[list[Frame]], Any]) -> None:
        self._consumer, self._n, self._linger, self._pick = consumer, n, linger, pick

    async def __anext__(self) -> Any:
        return self._pick(await self._consumer._frames(self._n, None, self._linger))

    def __del__(self) -> None:
        self._consumer._give_back()


def _settle(future: asyncio.Future[Any], result: Any, error: Exception | None) -> None:
    if future.done():
        return
    if error is None:
        future.set_result(result)
    else:
        future.set_exception(error)
