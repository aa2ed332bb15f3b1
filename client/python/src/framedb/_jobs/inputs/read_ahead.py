"""Decodes a video in a thread of its own, ahead of the calls. One thread for each, because more would hide damage."""

from __future__ import annotations

import contextlib
import threading
from collections import deque
from collections.abc import Callable, Generator

from ..executor.parts import Part


class ReadAhead:
    """Yields the parts of a generator. Up to `capacity()` of them wait, and `wake` is called for each."""

    def __init__(self, parts: Generator[Part], capacity: Callable[[], int], wake: Callable[[], None]) -> None:
        self._capacity, self._wake = capacity, wake
        self._changed = threading.Condition()  # guards all below
        self._waiting: deque[Part | BaseException] = deque()
        self._is_closed = False

        self._thread = threading.Thread(target=self._read, args=[parts], name="framedb-decode", daemon=True)
        self._thread.start()

    def is_ready(self) -> bool:
        """Report whether `next` would return without waiting."""
        return bool(self._waiting)

    def __next__(self) -> Part:
        with self._changed:
            self._changed.wait_for(self.is_ready)
            self._changed.notify()
            part = self._waiting.popleft()

        if not isinstance(part, BaseException):
            return part
        try:
            raise part
        finally:
            del part  # its traceback has this call, and that cycle would keep the variables of all callers

    def close(self) -> None:
        with self._changed:
            self._is_closed = True
            self._changed.notify()
        self._thread.join()
        self._waiting.clear()

    def _read(self, parts: Generator[Part]) -> None:
        with contextlib.closing(parts):
            try:
                while self._await_room():
                    self._add(next(parts))
            except BaseException as e:  # also StopIteration
                self._add(e)

    def _await_room(self) -> bool:
        with self._changed:
            self._changed.wait_for(lambda: self._is_closed or len(self._waiting) < self._capacity())
            return not self._is_closed

    def _add(self, part: Part | BaseException) -> None:
        with self._changed:
            self._waiting.append(part)
            self._changed.notify()
        self._wake()
