"""Runs what an `async def` returns as a task, for a worker that waits in its own thread."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from typing import Any

from ..._fork import register
from .signals import TimedOut

_TICK = 0.1  # seconds between two looks at whether a task is still wanted


class _Loop:
    """An event loop in a thread of its own, because the caller's may be waiting for `run`, as in a notebook.

    It lasts as long as the process. So a client that has connected in one run still works in the next.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        register(self)

    def get(self) -> asyncio.AbstractEventLoop:
        with self._lock:
            if self._loop is None:
                self._loop = asyncio.new_event_loop()
                threading.Thread(target=self._loop.run_forever, name="framedb-job-tasks", daemon=True).start()
            return self._loop

    def after_fork(self) -> None:
        self._lock, self._loop = threading.Lock(), None


_loop = _Loop()


class _Task:
    """The outcome of an awaitable. Only the loop's thread calls the methods."""

    def __init__(self, awaitable: Awaitable[Any]) -> None:
        self._awaitable = awaitable
        self.is_done = threading.Event()
        self.value: Any = None
        self.error: BaseException | None = None

    def start(self) -> None:
        self._task = asyncio.ensure_future(self._run())
        self._task.add_done_callback(lambda _: self.is_done.set())

    def cancel(self) -> None:
        self._task.cancel()

    async def _run(self) -> None:
        try:
            self.value = await self._awaitable
        except BaseException as e:  # SystemExit would end the loop
            self.error = e


def wait_for(awaitable: Awaitable[Any], is_unwanted: Callable[[], bool]) -> Any:
    """Return the value of an awaitable. Once that is unwanted, cancel it, wait for its end, and raise TimedOut."""
    loop, task = _loop.get(), _Task(awaitable)
    loop.call_soon_threadsafe(task.start)

    try:
        while not task.is_done.wait(_TICK):
            if is_unwanted():
                raise TimedOut
    except BaseException as e:
        loop.call_soon_threadsafe(task.cancel)
        task.is_done.wait(None if isinstance(e, TimedOut) else 1.0)  # for its cleanup
        raise

    if task.error is None:
        return task.value
    try:
        raise task.error
    finally:
        task.error = None  # its traceback has the task, and that cycle would keep the function's tensors


def iterate(rows: AsyncGenerator[Any], is_unwanted: Callable[[], bool]) -> Generator[Any]:
    """Yield what an asynchronous generator yields."""
    end = object()
    try:
        while (row := wait_for(anext(rows, end), is_unwanted)) is not end:
            yield row
    except GeneratorExit:
        wait_for(rows.aclose(), is_unwanted)
        raise
