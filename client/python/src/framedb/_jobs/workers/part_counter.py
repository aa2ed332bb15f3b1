"""Tells the agent how far a worker has come with the rows or frames of an object."""

from __future__ import annotations

import contextlib
import threading
import time

from ..answers.part_answers import Answers
from ..executor.parts import PartKind
from ..item import JobItem
from ..wire import Message
from .connection import Connection, Lease

_INTERVAL = 0.3  # seconds between two counts. An object that is done sooner needs no estimate.
_MAX_ESTIMATE = 1 << 40  # the agent refuses more, and a header may claim anything


class PartCounter:
    """For one lease. Any thread may call `report`."""

    def __init__(self, connection: Connection, lease: Lease, answers: Answers) -> None:
        self._connection, self._lease, self._answers = connection, lease, answers
        self._is_wanted = lease.fields.get("parts", {}).get("counted", False)
        self._ticked_at = time.monotonic()
        self._estimate: int | None = None

        self.computed = 0
        """The parts whose calls have ended."""
        self.has_seen_all = self.wants_estimate = False

        self._lock = threading.Lock()  # guards all below, and keeps the counts in their order
        self._sent: Message = {}
        self._sent_computed = 0

    def tick(self) -> None:
        """Is called in the connection's thread, which must not read the object."""
        if self._is_wanted and time.monotonic() - self._ticked_at >= _INTERVAL:
            self._ticked_at = time.monotonic()
            self.wants_estimate = self._estimate is None
            self.report()

    def estimate(self, kind: PartKind, item: JobItem) -> None:
        """Find out about how many parts the object has, unless that is known."""
        if self._is_wanted and self._estimate is None and not self.has_seen_all:
            self._estimate = 0
            with contextlib.suppress(Exception):  # the pass that makes the calls meets the same damage, and reports it
                self._estimate = min(kind.estimate(item), _MAX_ESTIMATE)
        self.wants_estimate = False

    def report(self) -> None:
        with self._lock:
            is_exact, computed = self.has_seen_all, self.computed
            done, failed, seen = self._answers.count, self._answers.failed(), self._answers.seen()
            total = seen if is_exact else max(seen, self._estimate or 0)

            count = {"done": done, "failed": failed, "left": max(total - done - failed, 0), "estimated": not is_exact}
            if self._is_wanted and (seen or is_exact) and count != self._sent:
                self._connection.count(self._lease.id, {**count, "computed": computed - self._sent_computed})
                self._sent, self._sent_computed = count, computed
