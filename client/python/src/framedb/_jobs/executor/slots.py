"""Keeps the calls in a process's pools within `workers`. A call that has timed out counts until it returns."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable

from .pool import Task


class Slots:
    """Slots that all hang for `max_outage` seconds are freed, with a call of `warn`. Any thread may use it."""

    def __init__(
        self, count: int, max_outage: float, warn: Callable[[], None], now: Callable[[], float] = time.monotonic
    ) -> None:
        self._count, self._max_outage, self._warn, self._now = count, max_outage, warn, now

        self._lock = threading.RLock()  # guards all below
        self._running = 0
        self._hanging: list[Task] = []
        self._last_timeout = 0.0

    def has_free(self) -> bool:
        with self._lock:
            self._hanging = [call for call in self._hanging if not call.has_returned]
            if len(self._hanging) == self._count and self._now() - self._last_timeout >= self._max_outage:
                self._hanging = []
                self._warn()
            return self._running + len(self._hanging) < self._count

    def take(self) -> bool:
        """Report whether there was a free slot. It must then be released."""
        with self._lock:
            has_free = self.has_free()
            self._running += has_free
            return has_free

    def release(self, call: Task) -> None:
        """Follow a call that has ended, is abandoned, or will not begin."""
        with self._lock:
            self._running -= 1
            if call.is_abandoned:
                self._hanging.append(call)
                self._last_timeout = self._now()
