"""A worker connects to an agent, runs a loop on that connection, and connects again if it is lost."""

from __future__ import annotations

import contextlib
import logging
import socket
import threading
from collections.abc import Callable

from ..._errors import Error, UnavailableError, error_from_json
from ..._transport.client import Backoff, final_error, is_transient
from ..._transport.http import Agent, NoResponseError
from ..bar import Bar, printable
from ..executor.signals import Signals
from ..run import Run
from ..wire import Message
from .connection import Bell, Connection, upgrade
from .loop import Loop

_log = logging.getLogger("framedb")


class Runner:
    """One worker, on one connection after the other. Only the one with the bar reports a lost agent."""

    def __init__(self, run: Run, bar: Bar | None, new_loop: Callable[[Connection, Signals], Loop]) -> None:
        self._run, self._bar, self._new_loop = run, bar, new_loop
        self.connection: Connection | None = None  # the latest
        self._stored = 0  # on earlier connections
        self._lock = threading.Lock()  # no connection begins after `close`
        self._is_waiting = False  # the loss of the agent has been logged

    def serve(self, bell: Bell, signals: Signals) -> None:
        """Work until the agent ends the job, or the run stops. A lost connection is opened again."""
        client, backoff = self._run.client, self._new_backoff()

        while not self._run.stopping.is_set():
            try:
                agent, s = signals.call(client.run, self._upgrade)
            except Error as e:
                may_pass = isinstance(e, UnavailableError) or is_transient(e)
                if not may_pass or not self._is_patient():
                    raise
                signals.call(backoff.wait)
                continue

            connection = self._work(agent, s, bell, signals)
            if connection is None or self.end():
                return
            if connection.has_left:
                continue

            error = self._why_lost(agent, connection)
            if connection.has_worked and not connection.last:
                backoff = self._new_backoff()
            client.mark_failed(agent)
            if not signals.call(backoff.wait):
                raise final_error(error, uncertain=False)

    def end(self) -> Message | None:
        """Return the agent's `end`, unless that has only answered a goodbye."""
        connection = self.connection
        if connection and connection.last and connection.last["op"] == "end" and not connection.has_left:
            return connection.last
        return None

    def refusal(self) -> Error | None:
        """Return the agent's `error`, unless another connection may help."""
        last = self.connection.last if self.connection else None
        error = error_from_json(last["error"]) if last and last["op"] == "error" else None
        return error if error and not is_transient(error) else None

    def stored(self) -> int:
        """Return the number of its results, without those of a connection that was lost."""
        last = self.connection.last if self.connection else None
        return self._stored + int((last or {}).get("stored", 0))

    def close(self) -> None:
        """End the connection. The run must be stopping."""
        with self._lock:
            if self.connection:
                self.connection.close()

    def _upgrade(self, agent: Agent) -> tuple[Agent, socket.socket]:
        run = self._run
        return agent, upgrade(agent, run.target, run.client.settings.timeout, run.log_agent_warning)

    def _is_patient(self) -> bool:
        return self._run.first_agent is not None and self._run.client.settings.has_default_retry_for()

    def _new_backoff(self) -> Backoff:
        return Backoff(None if self._is_patient() else self._run.client.settings.retry_for)

    def _work(self, agent: Agent, s: socket.socket, bell: Bell, signals: Signals) -> Connection | None:
        """Return the connection once it has ended, or None if the run has stopped before it."""
        with self._lock:
            if self._run.stopping.is_set():
                s.close()
                return None
            self._stored = self.stored()
            connection = self.connection = Connection(
                s, self._run.hello(), bell, signals, self._bar, self._run.refusal_of, self._run.connections
            )

        self._run.first_agent = self._run.first_agent or agent
        with contextlib.closing(connection):
            self._new_loop(connection, signals).run(self._run.is_at_home(agent))
        self._is_waiting &= not connection.has_worked
        return connection

    def _why_lost(self, agent: Agent, connection: Connection) -> Error:
        """Return why a connection has ended, or raise it if another one cannot help."""
        if refusal := self.refusal():
            raise refusal

        if connection.last:
            error = error_from_json(connection.last["error"])
        elif isinstance(connection.error, (OSError, ValueError)):
            error = NoResponseError(agent, connection.error, sent=True)
        else:
            raise connection.error or UnavailableError("the job belongs to the parent of this process")

        if self._bar and not self._is_waiting:
            self._is_waiting = True
            _log.warning("job %s has lost its agent, and waits for one: %s", self._run.name, printable(error.message))
        return error
