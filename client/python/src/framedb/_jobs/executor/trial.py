"""Ends a run that has `limit` once it has processed that many objects or parts."""

from __future__ import annotations

import threading
from collections.abc import Callable

from ..wire import Message

_TICK = 0.2  # seconds between two looks at whether a place is still wanted


class Trial:
    """Has a place for each call that a run may make. A refusal gives its place back. Any thread may use it."""

    def __init__(self, limit: int, stop: Callable[[], None]) -> None:
        self._stop = stop
        self._changed = threading.Condition()  # guards all below
        self._free = limit
        self.left = limit  # the places that are not spent
        self.failures: dict[str, Message] = {}  # by their keys

    def take(self, wanted: int, is_unwanted: Callable[[], bool]) -> int:
        """Wait for a place, and return how many there are, up to `wanted`. Spend them, or give them back."""
        with self._changed:
            while not self._free and not is_unwanted():
                self._changed.wait(_TICK)

            count = min(wanted, self._free)
            self._free -= count
            return count

    def give_back(self, count: int) -> None:
        """Return places whose calls were refused, or were not made."""
        with self._changed:
            self._free += count
            self._changed.notify(count)

    def note_failure(self, key: str, cause: Message | None) -> None:
        """Record why parts of an object have failed, if any have. Their places are spent already."""
        with self._changed:
            if cause:
                self.failures[key] = {"key": key, **cause}

    def spend(self, key: str, cause: Message | None) -> None:
        """Use up a place for a result, or for a failure with its cause. The last one stops the run."""
        with self._changed:
            self.left -= 1
            if cause:
                self.failures[key] = {"key": key, **cause}
            else:
                self.failures.pop(key, None)

            if self.left <= 0:
                self._stop()
                self._changed.notify_all()
