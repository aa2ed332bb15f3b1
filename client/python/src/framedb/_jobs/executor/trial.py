"""Ends a run that has `limit` once it has processed that many objects or parts."""

from __future__ import annotations

import threading
from collections.abc import Callable

from ..wire import Message


class Trial:
    """Has a place for each call that a run may make. A refusal spends none. Any thread may use it."""

    def __init__(self, limit: int, stop: Callable[[], None]) -> None:
        self._stop = stop
        self._lock = threading.Lock()  # guards all below
        self._taken = 0
        self.left = limit  # the places that are not spent
        self.failures: dict[str, Message] = {}  # by their keys

    def take(self, wanted: int) -> int:
        """Reserve up to `wanted` places for a call, and return their number."""
        with self._lock:
            count = max(min(wanted, self.left - self._taken), 0)
            self._taken += count
            return count

    def give_back(self, count: int) -> None:
        """End a reservation, after the call's outcomes have spent their places."""
        with self._lock:
            self._taken -= count

    def note_failure(self, key: str, cause: Message | None) -> None:
        """Record why parts of an object have failed, if any have. Their places are spent already."""
        with self._lock:
            if cause:
                self.failures[key] = {"key": key, **cause}

    def spend(self, key: str, cause: Message | None) -> None:
        """Use up a place for a result, or for a failure with its cause. The last one stops the run."""
        with self._lock:
            self.left -= 1
            if cause:
                self.failures[key] = {"key": key, **cause}
            else:
                self.failures.pop(key, None)

            if self.left <= 0:
                self._stop()
