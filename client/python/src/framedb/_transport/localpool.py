"""The local connections to one agent: their upgrade, their reuse, and the pauses in which calls use HTTP."""

from __future__ import annotations

import contextlib
import http.client
import select
import socket
import sys
import time
from collections.abc import Mapping
from typing import Protocol

from .localconn import Connection
from .upgrade import read_answer, upgrade_request

_PROTOCOL = "framedb-objects/1"
_PATIENCE = 2.0  # seconds for which a call waits for the agent, before it is repeated over HTTP
_PAUSE = 10.0  # seconds for which calls use HTTP after the agent has refused a connection, or was too slow
_MAX_IDLE = 16
_MAX_PAUSED = 64

# The call over HTTP has the program's whole timeout again, so the connection gets only this share of it.
_SHARE_OF_TIMEOUT = 0.25

_TIMEOUTS = (TimeoutError, BlockingIOError)  # the second comes from the socket's own time limit


class Dialer(Protocol):
    """An agent's unix socket."""

    def dial(self, timeout: float) -> socket.socket:
        """Return a new connection."""

    def headers(self) -> Mapping[str, str]:
        """Return the headers that each request has."""


class Pool:
    """The idle local connections to one agent. An instance is named by the path of its objects.

    It needs no lock, because each change is one operation on a list or a dictionary. So a signal handler may use it.
    """

    def __init__(self, timeout: float) -> None:
        self._timeout = timeout
        self._idle: list[Connection] = []  # the oldest first
        self._paused: dict[str, float] = {}  # until when, for each instance

    def take(self, instance: str, agent: Dialer) -> Connection | None:
        """Return a connection for one call, or None if the call must use HTTP. `keep` or `drop` ends the call."""
        for connection in self._idle[::-1]:
            if connection.instance == instance:
                try:
                    self._idle.remove(connection)
                except ValueError:  # another thread has taken it
                    continue
                return connection

        if not _is_supported() or time.monotonic() < self._paused.get(instance, 0.0):
            return None
        return self._connect(instance, agent)

    def keep(self, connection: Connection) -> None:
        """End a call whose replies have been read completely."""
        if self._paused and time.monotonic() < self._paused.get(connection.instance, 0.0):
            connection.close()
            return

        self._idle.append(connection)
        if len(self._idle) > _MAX_IDLE:
            with contextlib.suppress(IndexError):
                self._idle.pop(0).close()

    def drop(self, connection: Connection, cause: BaseException | None = None) -> None:
        """End a call that has failed, and close its connection."""
        connection.hang_up()

        if isinstance(cause, _TIMEOUTS):
            self._pause(connection.instance)
        if isinstance(cause, OSError):  # after a restart or a long pause, the agent has closed the others too
            self.close()

    def close(self) -> None:
        """Close the idle connections."""
        with contextlib.suppress(IndexError):
            while True:
                self._idle.pop().close()

    def _pause(self, instance: str) -> None:
        if len(self._paused) >= _MAX_PAUSED:
            self._paused = {}
        self._paused[instance] = time.monotonic() + _PAUSE

    def _connect(self, instance: str, agent: Dialer) -> Connection | None:
        patience = min(_PATIENCE, _SHARE_OF_TIMEOUT * self._timeout)
        try:
            with contextlib.ExitStack() as on_failure:
                sock = on_failure.enter_context(agent.dial(patience))
                if not _upgrade(sock, instance, agent.headers()):
                    self._pause(instance)
                    return None

                connection = Connection(sock, instance, patience)
                on_failure.pop_all()
                return connection
        except (OSError, http.client.HTTPException) as e:
            if not isinstance(e, (ConnectionError, FileNotFoundError)):  # an agent that restarts is soon back
                self._pause(instance)
            return None


def _is_supported() -> bool:
    """Report whether this is Linux with Python's own sockets. A blocked call would stop all of gevent's greenlets."""
    return sys.platform == "linux" and socket.socket.__module__ == "socket" and hasattr(select, "poll")


def _upgrade(sock: socket.socket, instance: str, headers: Mapping[str, str]) -> bool:
    """Report whether the agent has switched to the protocol."""
    target = instance.removesuffix("objects") + "connection"
    sock.sendall(upgrade_request(target, _PROTOCOL, headers), socket.MSG_NOSIGNAL)

    # Its buffer takes no byte of the protocol, because the client speaks first.
    with sock.makefile("rb") as reader:
        answer = read_answer(reader)
    if not answer.status:
        raise ConnectionResetError("the agent has closed the connection")
    return answer.accepts(_PROTOCOL)
