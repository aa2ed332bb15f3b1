"""The master of a cluster: found through its Sentinels, followed after a failover."""

from __future__ import annotations

import contextlib
import math
import re
import socket
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

from .._errors import Error, OutcomeUnknownError, UnavailableError, error_from_json
from .client import Backoff
from .redis import Connection, RedisError
from .settings import is_local_socket
from .tls import Dialer

T = TypeVar("T")

_TRANSIENT = ("READONLY", "LOADING", "MASTERDOWN", "UNBLOCKED", "NOREPLICAS", "MISCONF")  # transient refusals
_FORBIDDEN = ("WRONGPASS", "NOAUTH", "NOPERM")
_MAX_IDLE = 8
_SENTINEL_TIMEOUT = 1.0  # seconds for an answer, before the next one is asked
_SOCKET_RETRY = 60.0  # seconds until a socket that timed out is tried again, which may block a call
_ROUTE_RETRY = 60.0  # seconds until a cluster that only the agent reaches is tried again
_MEMBER_CONFIG = re.compile(rb"^config_file:.*/process/([^/\n]+)/\d+/(?:redis|sentinel)\.conf\r$", re.MULTILINE)


class NoRouteError(UnavailableError):
    """The agent reaches a cluster, and this program does not. Nothing was sent."""


class Cluster:
    """A thread-safe pool of connections to one cluster's master."""

    def __init__(self, name: str, password: str, retry_for: float, addr_flag: str = "") -> None:
        self.name, self._addr_flag = name, addr_flag
        self.members: Sequence[dict[str, Any]] = ()
        self.functions: dict[Any, str] = {}  # versions of Redis functions, by the server's run ID
        self.dialer = Dialer()
        self.recheck: Callable[[], None] = lambda: None  # updates members and dialer after a connection has failed
        self.agent_reaches: Callable[[], bool] = lambda: False  # has an agent read from the master just now?
        self._no_route_until = 0.0
        self._password, self._retry_for = password, retry_for
        self._lock = threading.Lock()
        self._idle: list[Connection] = []
        self._address: str | tuple[str, int] | None = None  # of the master, when it is known
        self._seek_socket_at = math.inf  # when to look again for a socket that leads to the master
        self.run_id = b""

    def set_members(self, members: Sequence[dict[str, Any]]) -> None:
        """Update the members. One that restarts has no socket, and may be master before its new one is known."""
        known = {m.get("socket") for m in self.members}
        self.members = members
        if any(m.get("socket") not in known for m in members):
            self._seek_socket_at = 0.0

    def run(self, call: Callable[[Connection], T], repeatable: bool = True, retry_for: float = math.inf) -> T:
        """Call `call` with a connection to the master, and retry transient errors for at most `retry_for` seconds.

        Raises UnavailableError, and OutcomeUnknownError when `call` is not repeatable and its answer was
        lost; refusals have the codes that agents give them. Raises NoRouteError if only the agent reaches the master.
        """
        backoff = Backoff(min(retry_for, self._retry_for))
        while True:
            connection: Connection | None = None
            try:
                connection = self._acquire()
                result = call(connection)
            except RedisError as e:
                if e.code not in _TRANSIENT:
                    if connection:
                        self._release(connection)
                    raise from_redis_error(e) from e
                error: Exception = e
            except OSError as e:
                if connection and connection.sent and not repeatable:
                    self._discard(connection)
                    raise OutcomeUnknownError(f"cluster {self.name}: it may or may not have been done: {e}") from e
                error = e
            except BaseException:
                if connection:
                    connection.close()
                raise
            else:
                self._release(connection)
                return result
            self._discard(connection)
            if connection is None:
                self.recheck()
            if not backoff.wait():
                raise UnavailableError(
                    f"cluster {self.name} has no master that answers: {error}",
                    remedy=f"look at `framedb cluster info {self.name}{self._addr_flag}`",
                ) from error

    def _acquire(self) -> Connection:
        if time.monotonic() >= self._seek_socket_at and (local := self._move_to_socket()):
            return local
        with self._lock:
            while self._idle:
                connection = self._idle.pop()
                if connection.is_idle():
                    return connection
                connection.close()
            address, run_id = self._address, self.run_id
        if address is not None:
            if verified := self._connect_to_master(address, run_id):
                return verified
            self.close()  # the master has restarted or changed
        return self._find() if run_id else self._find_first()

    def check_route(self) -> None:
        """Raise NoRouteError if only the agent reaches the master."""
        if not self.run_id:
            with contextlib.suppress(OSError, RedisError):
                self._release(self._find_first())

    def _find_first(self) -> Connection:
        """Find a master that this program has never reached, and tell an outage from a missing route."""
        now = time.monotonic()
        if now >= self._no_route_until:
            try:
                return self._find()
            except OSError:
                if not self._lacks_route():
                    raise
            self._no_route_until = now + _ROUTE_RETRY

        raise NoRouteError(
            f"Redis is not reachable from here, though the agent reaches cluster {self.name}",
            remedy="run this program in the agent's network; in Compose, set network_mode: service:framedb",
        )

    def _lacks_route(self) -> bool:
        if self._a_sentinel_accepts():
            return False
        if self._no_route_until:
            return True  # as before, whatever state the cluster is in

        # The cluster may start while the agent waits for it.
        return self.agent_reaches() and not self._a_sentinel_accepts()

    def _a_sentinel_accepts(self) -> bool:
        for member in self.members:
            with contextlib.suppress(OSError), socket.create_connection((member["host"], member["sentinel_port"]), 1.0):
                return True
        return False

    def _connect_to_master(self, address: str | tuple[str, int], run_id: bytes) -> Connection | None:
        """Return a new connection, or None if it reaches another process or one that is no master."""
        with contextlib.ExitStack() as unused:
            connection = Connection(address, self._password, dialer=self.dialer)
            unused.callback(connection.close)
            if connection.execute("ROLE")[0] != b"master" or _run_id(connection) != run_id:
                return None
            unused.pop_all()
            return connection

    def _move_to_socket(self) -> Connection | None:
        """Leave TCP if a member's socket leads to the master, and return a connection over it."""
        with self._lock:
            address, run_id = self._address, self.run_id
            if address is not None:  # else another thread may be searching with the earlier members
                self._seek_socket_at = math.inf
        local = self._connect_by_socket(address[1], run_id) if isinstance(address, tuple) else None
        if local is None:
            return None
        with self._lock:
            if (self._address, self.run_id) == (address, run_id):
                unused, self._idle, self._address = self._idle, [], local.address
            else:
                unused, local = [local], None
        for connection in unused:
            connection.close()
        return local

    def _release(self, connection: Connection) -> None:
        with self._lock:
            if connection.address == self._address and len(self._idle) < _MAX_IDLE:
                self._idle.append(connection)
                return
        connection.close()

    def _discard(self, connection: Connection | None) -> None:
        """Close a connection that failed, and look for the master anew."""
        if connection:
            connection.close()
        self.close()

    def _find(self) -> Connection:
        """Connect to the master that a Sentinel names, by its unix socket if it is on this machine."""
        host, port = self._query_sentinels()
        remote = Connection((host, port), self._password, dialer=self.dialer)
        try:
            if remote.execute("ROLE")[0] != b"master":
                raise ConnectionError(f"{host}:{port} is no longer the master")
            self._check_identity(remote)
            run_id = _run_id(remote)
            local = self._connect_by_socket(port, run_id)
        except BaseException:
            remote.close()
            raise
        if local:
            remote.close()
        connection = local or remote
        with self._lock:
            self._address, self.run_id = connection.address, run_id
        return connection

    def _check_identity(self, connection: Connection) -> None:
        """Refuse a server of another cluster, which has inherited a port. Its files lie below its cluster's name."""
        found = _MEMBER_CONFIG.search(bytes(connection.execute("INFO", "server")))
        if found and (name := found[1].decode(errors="replace")) != self.name:
            raise ConnectionError(f"the address now belongs to another instance: cluster {name!r}")

    def _query_sentinels(self) -> tuple[str, int]:
        error: Exception = ConnectionError("it has no members")
        for member in self.members:
            try:
                sentinel = Connection(
                    (member["host"], member["sentinel_port"]), self._password, _SENTINEL_TIMEOUT, self.dialer
                )
                try:
                    self._check_identity(sentinel)
                    reply = sentinel.execute("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
                finally:
                    sentinel.close()
                if reply:
                    return reply[0].decode(), int(reply[1])
            except RedisError as e:
                if e.code in _FORBIDDEN:
                    raise
                error = e
            except OSError as e:
                error = e
        raise ConnectionError(f"no Sentinel names the master: {error}")

    def _connect_by_socket(self, port: int, run_id: bytes) -> Connection | None:
        """Return a connection over the master's unix socket, if that leads to the same server."""
        for member in self.members:
            path = member.get("socket") or ""
            if member["port"] != port or not is_local_socket(path):
                continue
            try:  # on Kubernetes all members have one port, so this may be another's socket
                if local := self._connect_to_master(path, run_id):
                    return local
            except TimeoutError, BlockingIOError:
                self._seek_socket_at = time.monotonic() + _SOCKET_RETRY
            except OSError, RedisError:
                continue
        return None

    def close(self) -> None:
        """Close the kept connections and forget where the master is."""
        with self._lock:
            idle, self._idle, self._address = self._idle, [], None
        for connection in idle:
            connection.close()

    def after_fork(self) -> None:
        """Drop the parent's connections in a forked child."""
        self._lock = threading.Lock()
        self.close()


def _run_id(connection: Connection) -> bytes:
    for line in bytes(connection.execute("INFO", "server")).splitlines():
        if line.startswith(b"run_id:"):
            return line
    return b""


def from_redis_error(error: RedisError) -> Error:
    """Convert a Redis error to this package's exception."""
    if error.code == "OOM":
        return error_from_json({"code": "overloaded", "message": f"the cluster's memory is full: {error}"})
    if error.code in _FORBIDDEN:
        return error_from_json({"code": "forbidden", "message": f"Redis rejected the password: {error}"})
    return error_from_json({"code": "internal", "message": str(error)})
