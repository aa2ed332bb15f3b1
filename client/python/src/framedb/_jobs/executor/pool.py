"""Threads for the user's code. No signal can interrupt a thread, so one that exceeds its timeout is replaced."""

from __future__ import annotations

import contextvars
import math
import queue
import threading
import time
from collections.abc import Callable

_CLOSE_TIMEOUT = 5.0  # seconds


class CallTimeoutError(Exception):
    """A call has taken longer than the timeout."""


class Task:
    """One call of the user's code."""

    def __init__(self) -> None:
        self.deadline = math.inf
        self.error: BaseException | None = None
        self.has_returned = False
        self.is_abandoned = False
        """It has timed out in a pool. Its thread may still write to the other fields, so ignore them."""

    def run(self) -> None:
        raise NotImplementedError

    def is_late(self) -> bool:
        return self.is_abandoned or (self.deadline < math.inf and time.monotonic() >= self.deadline)


class Pool:
    """Runs tasks in their order, and starts up to `size` threads as it needs them. Any thread may use it."""

    def __init__(self, size: int, name: str) -> None:
        self._size, self._name, self._context = size, name, contextvars.copy_context()
        self._tasks: queue.SimpleQueue[tuple[Task, Callable[[], None]] | None] = queue.SimpleQueue()

        self._changed = threading.Condition()  # guards all below
        self._running: dict[Task, Callable[[], None]] = {}
        self._threads = self._unfinished = 0  # without those that hang
        self.hanging = 0

    def submit(self, task: Task, on_end: Callable[[], None]) -> None:
        """`on_end` is called once, when the task has returned or is abandoned. It must not wait."""
        with self._changed:
            self._unfinished += 1
            self._add_threads()
        self._tasks.put((task, on_end))

    def abandon_late_tasks(self) -> None:
        with self._changed:
            for task in [task for task in self._running if task.is_late()]:
                task.is_abandoned = True
                self.hanging += 1
                self._threads -= 1
                self._end(task)
            self._add_threads()

    def close(self) -> None:
        """End the threads. A library may abort the process if the interpreter exits during one of its calls."""
        with self._changed:
            for _ in range(self._threads):
                self._tasks.put(None)
            self._changed.wait_for(lambda: not self._running, _CLOSE_TIMEOUT)

    def _add_threads(self) -> None:
        while self._threads < min(self._unfinished, self._size):
            threading.Thread(target=self._context.copy().run, args=[self._serve], name=self._name, daemon=True).start()
            self._threads += 1

    def _serve(self) -> None:
        while (entry := self._tasks.get()) and self._run(*entry):
            del entry  # its frames may be large

    def _run(self, task: Task, on_end: Callable[[], None]) -> bool:
        """Report whether this thread still belongs to the pool."""
        with self._changed:
            self._running[task] = on_end
        try:
            task.run()
        except BaseException as e:
            task.error = e

        with self._changed:
            task.has_returned = True
            if task.is_abandoned:
                self.hanging -= 1
                task.error = None  # the error is ignored, and its traceback would keep the task in a cycle
            else:
                self._end(task)
            return not task.is_abandoned

    def _end(self, task: Task) -> None:
        self._unfinished -= 1
        self._running.pop(task)()
        self._changed.notify_all()
