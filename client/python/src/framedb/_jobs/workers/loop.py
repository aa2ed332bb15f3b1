"""What the loops for files and for parts share: when a connection takes objects, and when it leaves."""

from __future__ import annotations

import contextlib
import math
import time
from abc import abstractmethod

from ..causes import clip
from ..executor.calls import Feed
from ..executor.executor import Executor
from ..executor.signals import Signals
from ..item import JobItem
from ..run import Run
from ..wire import Message
from .connection import Connection, Lease
from .turns import Turns

_HOME_INTERVAL = 2.0  # seconds between two looks for the agent of this node
_CHANGED = ("precondition_failed", "not_found")


class Loop(Feed):
    """Feeds the objects of one connection to its executor."""

    def __init__(self, run: Run, turns: Turns, connection: Connection, signals: Signals) -> None:
        self._run, self._turns, self._connection, self._signals = run, turns, connection, signals
        self._executor = Executor(run, self, signals)
        self._next_home_check = math.inf
        self._is_home_back = False

    def run(self, is_at_home: bool) -> None:
        """Return when the connection has ended. Any exception, such as Ctrl-C, makes the worker leave first."""
        connection = self._connection
        connection.on_tick, connection.on_items = self._on_tick, self._executor.wake
        connection.on_stored = self._run.checkpoints.confirm if self._run.checkpoints else None
        self._next_home_check = math.inf if is_at_home else time.monotonic() + _HOME_INTERVAL

        with contextlib.closing(self._executor):
            try:
                while not self._must_end() and not self._must_go_home():
                    if leases := connection.take(self._objects_per_call(), self._has_other_business):
                        with self._turns.take(connection, leases):
                            self._process(leases)
            finally:
                connection.on_tick = connection.on_items = None
                connection.leave()

    @abstractmethod
    def _objects_per_call(self) -> int: ...

    @abstractmethod
    def _process(self, leases: list[Lease]) -> None:
        """Answer these objects, and those that `_take_more` adds meanwhile."""

    def _on_tick(self) -> None:
        """Run in the connection's thread, also during a long call."""
        self._executor.interrupt_if_late()

    def _must_end(self) -> bool:
        self._signals.check()
        return self._run.stopping.is_set() or self._connection.has_ended

    def _may_take_more(self) -> bool:
        """Take nothing while the suspect of a crash waits for the other objects, or runs."""
        return not self._turns.has_suspect() and not self._must_go_home()

    def _take_more(self, count: int) -> list[Lease]:
        return self._connection.take_more(count) if count and self._may_take_more() else []

    def _expects_more(self) -> bool:
        return self._connection.expects_more() and self._may_take_more()

    def _has_other_business(self) -> bool:
        return self._run.stopping.is_set() or time.monotonic() >= self._next_home_check

    def _must_go_home(self) -> bool:
        if not self._is_home_back and time.monotonic() >= self._next_home_check:
            self._connection.flush()
            self._is_home_back = self._run.go_home()
            self._next_home_check = time.monotonic() + _HOME_INTERVAL
        return self._is_home_back


def answer_unread(connection: Connection, lease: Lease, item: JobItem) -> bool:
    """Answer for an item that could not be read, whatever the function has made of that. Report if it is one."""
    error = item._read_error()
    if error is None:
        return False

    answer: Message
    if error.code in _CHANGED:
        answer = {"op": "return", "changed": True}
    elif error.code == "corrupt":
        answer = {"op": "fail", "message": f"the object is damaged: restore, replace or delete it ({error})"}
    else:
        answer = {"op": "return", "message": clip(f"an object of bucket {item.bucket} cannot be read: {error}")}
    connection.answer({**answer, "id": lease.id, "read_source": item._has_read_source})
    return True
