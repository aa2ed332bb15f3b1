"""The ends of runs, as the workers of one loader tell them to each other."""

from __future__ import annotations

import multiprocessing
import os
import weakref
from multiprocessing.context import get_spawning_popen
from typing import Any


class SharedEnds:
    """Counts ends in shared memory. An agent tells no end to a worker that connects after a short run."""

    def __init__(self, count: Any = None, seen: int = 0) -> None:
        self._count = multiprocessing.RawValue("q") if count is None else count
        self._seen = seen  # the ends before this worker was started, and those that it has had
        _all.add(self)

    def record(self) -> None:
        """Tell the other workers that this one has had an end."""
        self._seen += 1
        self._count.value = max(self._count.value, self._seen)

    def catch_up(self) -> bool:
        """Report, once, whether another worker has had an end that this one has not."""
        seen, self._seen = self._seen, int(self._count.value)
        return self._seen > seen

    def __reduce__(self) -> tuple[Any, ...]:
        """Share the count with a worker that is being spawned. Any other copy gets its own."""
        return SharedEnds, (self._count, self._count.value) if get_spawning_popen() else ()


_all: weakref.WeakSet[SharedEnds] = weakref.WeakSet()


def _before_fork() -> None:
    for ends in list(_all):
        ends.catch_up()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork)
