"""A queue of decrements that a thread applies in order, each batch once."""

from __future__ import annotations

import math
import threading
import time
from collections import deque
from collections.abc import Callable

from .._errors import Error, OutcomeUnknownError, UnavailableError
from .._fork import register
from .._transport.client import Backoff
from .decrements import Batch

_CAPACITY = 1024  # batches
_UNKNOWN_RETRY_FOR = 540.0  # seconds; Redis forgets a token after ten minutes, so a later retry could count twice


class DeleteChannel:
    """Retries batches through an outage. `report` gets each failure as a text."""

    def __init__(self, apply: Callable[[Batch], None], report: Callable[[str], None]) -> None:
        self._apply = apply
        self._report = report
        self.after_fork()
        register(self)

    def after_fork(self) -> None:
        """Start empty. The parent applies what it has queued."""
        self._changed = threading.Condition()
        self._waiting: deque[Batch] = deque()  # the first one is in progress
        self._has_worker = False

    def put(self, batch: Batch) -> None:
        """Queue a batch. This blocks while the queue is full."""
        with self._changed:
            if not self._has_worker:
                threading.Thread(target=self._run, daemon=True, name="framedb delete channel").start()
                self._has_worker = True

            self._changed.wait_for(lambda: len(self._waiting) < _CAPACITY)
            self._waiting.append(batch)
            self._changed.notify_all()

    def flush(self, timeout: float) -> None:
        """Wait until the queue is empty, or report what is left after `timeout` seconds."""
        with self._changed:
            self._changed.wait_for(lambda: not self._waiting, timeout)
            left = sum(len(batch.decrements) for batch in self._waiting)
        if left:
            self._report(f"{left} queued decrements were not applied in time")

    def _run(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._waiting)
                batch = self._waiting[0]

            try:
                self._deliver(batch)
            except Exception as e:  # later batches need this thread
                self._report(f"dropping {len(batch.decrements)} decrements: {e}")

            with self._changed:
                self._waiting.popleft()
                self._changed.notify_all()

    def _deliver(self, batch: Batch) -> None:
        """Apply a batch. Raises Error if a retry cannot help, or could count twice."""
        backoff = Backoff(None)
        deadline = math.inf
        while True:
            started = time.monotonic()
            try:
                self._apply(batch)
            except UnavailableError as e:
                if isinstance(e, OutcomeUnknownError) or e.code == "timeout":
                    deadline = min(deadline, started + _UNKNOWN_RETRY_FOR)
                if time.monotonic() >= deadline:
                    raise
                self._report(f"retrying {len(batch.decrements)} decrements: {e}")
                backoff.wait()
            except Error as e:
                others = batch.without_refused(e)
                if others is None:
                    raise
                self._report(f"dropping the decrement of {e.field}: {e}")
                batch = others
            else:
                return
