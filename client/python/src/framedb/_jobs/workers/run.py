"""What the workers of one call of `Job.run` share."""

from __future__ import annotations

import contextlib
import logging
import math
import os
import threading
import traceback
from collections.abc import Callable, Iterator
from typing import Any, TypeAlias

from ..._errors import Error
from ..._transport.client import Client
from ..._transport.http import Agent
from ..bar import printable
from ..executor.limiter import MAX_OUTAGE, Limiter
from ..executor.signals import Signals
from ..executor.trial import Trial
from ..item import JobItem
from ..wire import Message
from .connection import Connection, Lease

_log = logging.getLogger("framedb")

_TICK = 0.2  # seconds between two looks at the calls that have timed out
_GOOD_BATCHES = 20  # after which a halved batch is doubled

ProcessParts: TypeAlias = Callable[[Connection, Signals, Lease, Callable[[Lease, JobItem], bool]], None]
"""Answers an item that has parts. The last argument answers for it if it could not be read."""


class Run:
    """One call of `Job.run`. Any thread may use it."""

    def __init__(
        self,
        client: Client,
        target: str,
        name: str,
        hello: Message,
        function: Callable[[Any], Any],
        prefix: str = "",
        workers: int = 1,
        limit: int | None = None,
    ) -> None:
        self.client, self.target, self.name, self.function = client, target, printable(name), function
        self.prefix = prefix  # of the keys, which the function does not see
        self._hello = {**hello, "process": os.urandom(12).hex()}
        self.has_batches = "batch" in hello
        self.batch, self.turns = BatchSize(self.name, hello.get("batch", 1)), Turns()

        self.has_timeout = "timeout_ms" in hello
        self.first_agent: Agent | None = None  # the first that has accepted a connection
        self.has_succeeded = False
        self.stopping = threading.Event()  # no further call begins
        self.workers = workers
        self.limiter = Limiter(workers, hello.get("max_outage_ms", 1000 * MAX_OUTAGE) / 1000, self._log_refusal)
        self.trial = Trial(limit, self.stopping.set) if limit else None
        self.timeout: float = hello.get("timeout_ms", math.inf) / 1000
        self.is_patient = "max_outage_ms" in hello  # also at the start
        self.version: str = hello.get("version", "")
        self.is_on_recordings = hello.get("folder") == "recordings/"
        self.process_parts: ProcessParts | None = None
        self.broken: Message = {}  # what the end of the run says if this process has stopped itself
        self._pause = threading.Lock()  # is taken once
        self._changed_function = threading.Lock()  # is taken once
        self._first_failure = threading.Lock()  # is taken once
        self._agent_warning = threading.Lock()  # is taken once

    def hello(self) -> Message:
        """Return the first message for a connection."""
        hello = {**self._hello, "proven": self.has_succeeded}
        if self.process_parts:  # the agent would apply these two to whole objects
            hello |= {"parts": True, "batch": 1, "timeout_ms": 0}
        return hello

    def is_at_limit(self) -> bool:
        return self.trial is not None and self.trial.left <= 0

    def stop_as_broken(self, reason: str, key: str, cause: Message) -> None:
        """End the run with WorkerBroken, after a last failure."""
        self.broken = self.broken or {"message": reason, "failures": [{"key": self.prefix + key, **cause}]}
        self.stopping.set()

    def log_pause(self) -> None:
        """Log the first time that the calls for parts are spaced."""
        if self._pause.acquire(blocking=False):
            _log.warning(
                "job %s: one call after the other has failed, so it makes single ones until one works", self.name
            )

    def is_at_home(self, agent: Agent) -> bool:
        """Report whether no better agent can come back. Through another node's, objects are copies."""
        first = self.first_agent or agent
        return bool(agent.address.socket) and (not first.address.socket or first.address == agent.address)

    def go_home(self) -> bool:
        """Let the client use the agent of this node, and report whether that answers."""
        try:
            if self.first_agent and self.first_agent.address.socket:
                self.client.return_to(self.first_agent)
            return self.is_at_home(self.client.recheck_preferred())
        except Error:
            return False

    def log_agent_warning(self, text: str) -> None:
        """Log the first warning of an agent, such as that it deletes the results when it stops."""
        if self._agent_warning.acquire(blocking=False):
            _log.warning("job %s: %s", self.name, printable(text))

    def log_changed_function(self, kept: int) -> None:
        """Log that the job has results from before a change of the function."""
        if self._changed_function.acquire(blocking=False):
            note = "job %s: the function has changed under the version %s, and the results so far are kept (%d): %s"
            remedy = "to compute them again, give a new version= or call job.redo(all=True)"
            _log.warning(note, self.name, printable(self._hello["version"]), kept, remedy)

    def _log_refusal(self, error: BaseException) -> None:
        note = "job %s: a call was refused, so it is repeated later, and the job slows down if that is frequent: %.500s"
        _log.warning(note, self.name, printable("".join(traceback.format_exception_only(error)).strip()))

    def longest_call(self) -> float:
        """Return the seconds after which a call has exceeded its timeout."""
        return float(self._hello.get("timeout_ms", math.inf) / 1000 * self._hello.get("batch", 1))

    def log_failure(self, key: str, cause: Message) -> None:
        """Log the first failure with its traceback. A run that follows has no end to tell of the others."""
        if self._first_failure.acquire(blocking=False):
            lines = (cause.get("traceback") or cause["message"]).splitlines()
            _log.warning("job %s: %s has failed:\n%s", self.name, printable(key), "\n".join(map(printable, lines)))
        elif self._hello.get("follow"):
            _log.warning("job %s: %s has failed: %.500s", self.name, printable(key), printable(cause["message"]))


class BatchSize:
    """How many items the function gets at once. Go follows the same cases, in client/testdata/batches.json."""

    def __init__(self, name: str, limit: int) -> None:
        self._name, self._limit, self.size = name, limit, limit
        self._lock = threading.Lock()
        self._good = 0  # full batches since the size has changed
        self._has_warned = False

    def note_success(self, count: int) -> None:
        """Follow a batch that has succeeded."""
        with self._lock:
            self._good += count >= self.size
            if self._good >= _GOOD_BATCHES:
                self.size, self._good = min(2 * self.size, self._limit), 0

    def halve(self, count: int, cause: str) -> None:
        """Follow a batch that has failed, although each of its items has then succeeded alone."""
        with self._lock:
            self.size, self._good = min(self.size, count // 2), 0
            has_warned, self._has_warned = self._has_warned, True

        if not has_warned:
            note = "job %s: a batch of %d has failed, but none of its items alone, so batches are halved: %.500s"
            _log.warning(note, self._name, count, printable(cause))

    def end_batches(self) -> None:
        """Follow a call that has reordered its list."""
        with self._lock:
            limit, self._limit, self.size = self._limit, 1, 1

        if limit > 1:
            note = "job %s: the function has reordered its list, so it gets one item at a time from now on: %s"
            _log.warning(note, self._name, "sort a copy, and return the results in the order of the items")


class ReorderedError(Exception):
    """The function has reordered its list, so nobody knows which result belongs to which item."""


def check_order(given: list[Any], items: list[Any]) -> None:
    """Raise ReorderedError if the items that remain in the function's list have another order than before."""
    positions = {id(item): position for position, item in enumerate(items)}
    found = [positions[id(item)] for item in given if id(item) in positions]
    if found != sorted(found):
        raise ReorderedError


class Turns:
    """Lets the suspect of a crash run while no other call does. If the process dies again, only that is blamed."""

    def __init__(self) -> None:
        self._changed = threading.Condition()  # guards all below
        self._calls: dict[Connection, list[Lease]] = {}
        self._suspects: list[Connection] = []  # the first one runs, or is next

    @contextlib.contextmanager
    def take(self, connection: Connection, leases: list[Lease]) -> Iterator[None]:
        """Wait for the turn of a call, or for the end of its connection."""
        try:
            with self._changed:
                if leases[0].fields.get("alone"):
                    self._suspects.append(connection)
                while not self._is_free_for(connection) and not connection.has_ended:
                    connection.blame_nothing()
                    self._changed.wait(_TICK)
                self._calls[connection] = leases

            yield
            if any(suspect is not connection for suspect in self._suspects):
                connection.start([])  # the results are safe before a suspect runs
        finally:
            with self._changed:
                self._calls.pop(connection, None)
                if self._suspects:
                    self._suspects = [suspect for suspect in self._suspects if suspect is not connection]
                    self._changed.notify_all()

    def running(self) -> list[Connection]:
        """Return the connections whose calls are in progress, and have not timed out."""
        with self._changed:
            return [connection for connection, leases in self._calls.items() if not _are_revoked(leases)]

    def hanging(self) -> dict[Connection, list[Lease]]:
        """Return the calls that have timed out, and have not returned."""
        with self._changed:
            return {connection: leases for connection, leases in self._calls.items() if _are_revoked(leases)}

    def must_spare(self, connection: Connection, workers: int) -> bool:
        """Report whether an earlier call for this connection's object hangs, and so do half of all threads."""
        with self._changed:
            name = self._calls[connection][0].name
            others = [leases for other, leases in self._calls.items() if other is not connection]

        # The next attempt may arrive before another connection has heard of the timeout. But an object has only
        # one attempt at a time, so at most one call of each other object still runs.
        running = {leases[0].name for leases in others if not _are_revoked(leases)} - {name}
        has_earlier = any(len(leases) == 1 and leases[0].name == name for leases in others)
        return has_earlier and 2 * (len(others) - len(running)) >= workers

    def _is_free_for(self, connection: Connection) -> bool:
        if not self._suspects:
            return True

        # A call that has timed out may never return.
        running = self.running()
        waiting = [suspect for suspect in self._suspects if suspect in running or suspect not in self._calls]
        return not waiting or (waiting[0] is connection and not running)


def _are_revoked(leases: list[Lease]) -> bool:
    return all(lease.is_revoked for lease in leases)
