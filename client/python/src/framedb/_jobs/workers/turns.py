"""Knows the objects that each connection of a process works on."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator

from .connection import Connection, Lease

_TICK = 0.2  # seconds between two looks at the calls that have timed out


class Turns:
    """Lets the suspect of a crash run while no other call does. If the process dies again, only that is blamed."""

    def __init__(self) -> None:
        self._changed = threading.Condition()  # guards all below
        self._calls: dict[Connection, list[Lease]] = {}
        self._suspects: list[Connection] = []  # the first one runs, or is next

    @contextlib.contextmanager
    def take(self, connection: Connection, leases: list[Lease]) -> Iterator[None]:
        """Wait for the turn of these objects, or for the end of their connection."""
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

    def has_suspect(self) -> bool:
        """Report whether the suspect of a crash waits or runs. One that has timed out may never return."""
        return bool(self._suspects) and not self.hanging().keys() >= set(self._suspects)

    def note_call(self, connection: Connection, leases: list[Lease]) -> None:
        """Follow a call within a connection's turn."""
        with self._changed:
            self._calls[connection] = leases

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
    return bool(leases) and all(lease.is_revoked for lease in leases)
