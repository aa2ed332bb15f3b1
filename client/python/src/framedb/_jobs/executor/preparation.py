"""The option `prepare`: threads run it for the next inputs, while the function works on earlier ones."""

from __future__ import annotations

import contextlib
import math
import os
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from .pool import CallTimeoutError, Pool, Task
from .signals import TimedOut
from .values import resolve

_BATCHES_AHEAD = 2
_AHEAD_PER_THREAD = 2  # inputs, so that one slow input leaves no thread idle


class Preparation(Task):
    """One call of `prepare`."""

    value: Any = None
    on_end: Callable[[], None] | None = None

    def __init__(self, prepare: Callable[[Any], Any], argument: Any, timeout: float) -> None:
        super().__init__()
        self._prepare, self._argument, self._timeout = prepare, argument, timeout

        self._lock = threading.Lock()  # guards all below
        self._is_running = self._is_cancelled = False
        self._release: Callable[[], None] | None = None

    def run(self) -> None:
        with self._lock:
            if self._is_cancelled:
                return
            self._is_running = True

        try:
            self.deadline = time.monotonic() + self._timeout
            self.value = resolve(self._prepare(self._argument), lambda: self._is_cancelled or self.is_late())
        except BaseException as e:
            with self._lock:
                self.error = None if self._is_cancelled else e  # see `cancel`
        finally:
            with self._lock:
                self._is_running, release = False, self._release
            if release:
                release()

    def cancel(self, release: Callable[[], None] | None) -> None:
        """Give up the value. `release` is called as soon as `prepare` does not use its argument."""
        with self._lock:
            self._is_cancelled, self._release, is_running = True, release, self._is_running
            self.error = None  # its traceback has this task, and the variables of `prepare`
        if release and not is_running:
            release()

    def has_ended(self) -> bool:
        return self.has_returned or self.is_abandoned

    def failure(self) -> BaseException | None:
        return CallTimeoutError() if self.is_abandoned or isinstance(self.error, TimedOut) else self.error

    def notify(self) -> None:
        if self.on_end:
            self.on_end()


class Preparer:
    """What the executors of a run share for `prepare`."""

    def __init__(self, prepare: Callable[[Any], Any], threads: int | None) -> None:
        self._prepare, self.threads = prepare, threads or usable_cores()
        self.pool = Pool(self.threads, "framedb-prepare")

    def depth(self, batch: int, executors: int) -> int:
        """Return how many inputs an executor prepares beyond those of its next call. They are whole batches."""
        return batch * max(_BATCHES_AHEAD, math.ceil(_AHEAD_PER_THREAD * self.threads / batch / executors))

    def submit(self, argument: Any, timeout: float) -> Preparation:
        preparation = Preparation(self._prepare, argument, timeout)
        self.pool.submit(preparation, preparation.notify)
        return preparation


def usable_cores(cgroup: Path = Path("/sys/fs/cgroup")) -> int:
    """Return how many cores the process may use, by its affinity and by its container's quota."""
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1

    for names in ["cpu.max"], ["cpu/cpu.cfs_quota_us", "cpu/cpu.cfs_period_us"]:  # cgroup v2 and v1
        with contextlib.suppress(OSError, ValueError):  # without a quota, the first has "max"
            quota, period = (int(word) for name in names for word in (cgroup / name).read_text().split())
            if quota > 0:
                return min(cores, math.ceil(quota / period))
    return cores
