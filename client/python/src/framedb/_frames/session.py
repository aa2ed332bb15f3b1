"""Keeps a consumer connected to the best agent, with the frames that it holds."""

from __future__ import annotations

import contextlib
import logging
import os
import threading
import time
import weakref
from collections.abc import Sequence

from .._errors import ConflictError, Error, UnavailableError, invalid
from .._fork import register
from .._transport.client import Backoff, Client, final_error
from .._transport.http import Agent, NoResponseError
from .connection import ConsumerConnection, Delivered, NotAdmittedError, Request
from .run_ends import RunEnds

_log = logging.getLogger("framedb")

MAX_WAIT = 2.0  # seconds that an agent waits for frames; its answers show that it is alive
_WATCH_INTERVAL = 0.5  # seconds between two looks at a connection
_MAX_SILENCE = 2.5  # seconds of silence after which an agent is probed
_PROBE_TIMEOUT = 2.0  # seconds for that probe
_LOCAL_CHECK_INTERVAL = 2.0  # seconds between two looks for this machine's agent
_TRANSIENT = ("overloaded", "unavailable", "outcome_unknown", "disk_full", "no_leader")


class Session:
    """A consumer's requests to whichever agent serves it. Any thread may send them."""

    def __init__(self, client: Client, spec: Request) -> None:
        """Connect. Raises Error."""
        self._client = client
        self._spec: Request = {"consumer": os.urandom(16).hex(), "client": f"pid {os.getpid()}", **spec}
        self._pid = os.getpid()
        self._closed = False
        self._connect_lock = threading.Lock()
        self._state_lock = threading.RLock()  # for the fields below; a signal handler may close the consumer
        self._connection: ConsumerConnection | None = None
        self._idle = False  # whether the program has stopped asking for frames
        self.held: set[str] = set()  # frames that are neither acknowledged nor returned
        self.notes: list[str] = []
        self.ends = RunEnds()
        self._local: Agent | None = None  # this machine's agent, when it is ready and the line leads elsewhere
        self._last_error: Error | None = None  # why there is no connection
        register(self)
        if self._connect(time.monotonic() + client.settings.retry_for) is None:
            assert self._last_error is not None
            raise final_error(self._last_error, uncertain=False)

    def take(self, request: Request, deadline: float | None) -> Delivered:
        """Ask for frames, as one thread at a time may. No frame is under way, so this is when to change agents."""
        self._idle = False
        if self._local:
            self._move_to_local()
        return self.request(request, deadline)

    def request(self, request: Request, deadline: float | None, payload: Sequence[memoryview] = ()) -> Delivered:
        """Retry a request until an agent answers. Return no frames after a timeout.

        Retries are safe, because an acknowledged frame is no longer held.
        """
        backoff = None
        while connection := self._connect(deadline):
            try:
                frames = connection.request(request, payload)
                if "get" in request or self._record_held(connection, request, frames):
                    return frames
            except NoResponseError as e:
                _log.info("the consumer lost its agent and is reconnecting: %s", e)
            except Error as e:
                if e.code not in _TRANSIENT:
                    raise
                _log.warning("the consumer gets no frames for now: %s", e)
                if deadline is not None and time.monotonic() >= deadline:
                    break
                backoff = backoff or Backoff(None)
                backoff.wait(e.retry_after)
            except BaseException:  # such as Ctrl-C, which may have cut an answer
                self.disconnect(leave_request(request.get("ack", [])))
                raise
        return []

    def forward(self, frame_id: str, options: Request) -> None:
        """Forward a frame that is held. A retry is safe, because the agent forwards a frame once."""
        if not self._spec.get("forward"):
            raise invalid("forward", "the consumer is no stage: call consume() with forward=True")
        if frame_id not in self.held:
            raise ConflictError(f"frame {frame_id} is finished: forward it once, before it is acknowledged or returned")
        payload = options.pop("payload", ())
        self.request({"forward": {"id": frame_id, **options}}, None, payload)
        self.forget([frame_id])

    def get(self, frame_id: str, name: str) -> tuple[str, memoryview]:
        """Return the format and the bytes of a held frame's named data."""
        if frame_id not in self.held:
            raise ConflictError(
                f"frame {frame_id} is finished: get its data before it is acknowledged, forwarded or returned"
            )

        deadline = time.monotonic() + self._client.settings.retry_for
        answer = self.request({"get": {"id": frame_id, "name": name}}, deadline)
        if not answer:
            raise UnavailableError(f"cannot get {name!r} of frame {frame_id}: its agent or its cluster does not answer")

        description, data = answer[0]
        return description.get("format", ""), data

    def _record_held(self, connection: ConsumerConnection, request: Request, frames: Delivered) -> bool:
        """Record what is held after an answer. Refuse frames of which the next agent was not told."""
        with self._state_lock:
            if frames and connection is not self._connection:
                connection.close()
                return False
            self.held.difference_update(request.get("ack", ()))
            for description, _ in frames:
                self.held.add(description["id"])
        return True

    def forget(self, ids: list[str]) -> list[str]:
        """Stop holding frames, and return those that were held. A reconnect returns them to the group."""
        with self._state_lock:
            ids = [i for i in ids if i in self.held]
            self.held.difference_update(ids)
        return ids

    def notify(self, request: Request) -> None:
        """Send a request if there is an agent, without waiting for its answer."""
        self._idle = self._idle or "idle" in request
        if connection := self._connection:
            connection.notify(request)

    def _connect(self, deadline: float | None) -> ConsumerConnection | None:
        """Return the connection, connecting if needed. Return None after a timeout."""
        if (connection := self._connection) and not connection.broken and self._pid == os.getpid():
            return connection
        backoff = Backoff(None)
        while True:
            self._check()
            with self._connect_lock:
                if (connection := self._connection) and not connection.broken:
                    return connection
                try:
                    return self._dial(self._client.current())
                except NotAdmittedError as e:
                    if str(e) != str(self._last_error):
                        _log.warning("waiting: %s", e)
                    self._last_error = e
                    if "resumed" not in self._spec:  # retry_for bounds only the search for an agent
                        deadline = time.monotonic() + max(self._client.settings.retry_for, 1.0)
                except NoResponseError as e:
                    self._client.mark_failed(e.agent)
                    self._last_error = e
                except Error as e:
                    if e.code not in _TRANSIENT:
                        raise
                    self._last_error = e
            _log.info("the consumer has no agent: %s", self._last_error)
            if deadline is not None and time.monotonic() >= deadline:
                return None
            backoff.wait()

    def _dial(self, agent: Agent) -> ConsumerConnection:
        with self._state_lock:
            self._connection, hello = None, {**self._spec, "held": sorted(self.held)}
        connection = ConsumerConnection(agent, hello, self.ends)
        with self._state_lock:
            if self._closed or hello["consumer"] != self._spec["consumer"]:  # let go by another thread meanwhile
                connection.close()
                return connection
            self._connection, self._spec["resumed"], self.notes = (
                connection,
                True,
                connection.greeting.get("notes") or [],
            )
            returned = [i for i in hello["held"] if i not in self.held]
        if returned or self._idle:  # which the former connection was told, or none
            connection.notify({"nack": returned, "idle": self._idle})
        watched = (weakref.ref(self), connection, hello["consumer"])
        threading.Thread(target=_watch, args=watched, daemon=True, name="framedb consumer").start()
        return connection

    def _move(self, connection: ConsumerConnection, agent: Agent) -> None:
        """Connect to another agent, and only then close the line: its agent would make the consumer leave."""
        with self._connect_lock:
            if self._connection is not connection or connection.broken:
                return
            consumer = self._spec["consumer"]
            try:
                self._dial(agent)
            except BaseException as e:
                with self._state_lock:
                    if self._connection is None and consumer == self._spec["consumer"]:
                        self._connection = connection
                if not isinstance(e, Error):
                    raise
                _log.info("the consumer stays with %s: %s", connection.agent.address, e)
                return
            finally:
                if self._connection is not connection:
                    connection.close()
        _log.info("the consumer has moved from %s to %s", connection.agent.address, agent.address)

    def _move_to_local(self) -> None:
        connection, agent, self._local = self._connection, self._local, None
        if connection and agent and not connection.agent.address.socket:
            self._move(connection, agent)

    def _find_local(self) -> None:
        with contextlib.suppress(Error):
            agent = self._client.recheck_preferred()
            self._local = agent if agent.address.socket else None

    def _probe(self, connection: ConsumerConnection) -> None:
        """Leave an agent that does not answer, if another one does."""
        try:
            connection.agent.request("GET", "/readyz", timeout=_PROBE_TIMEOUT)
        except NoResponseError:
            self._client.mark_failed(connection.agent)
            with contextlib.suppress(Error):
                other = self._client.current()
                if other.address != connection.agent.address and time.monotonic() - connection.last_seen > _MAX_SILENCE:
                    self._move(connection, other)
            return
        except Error:
            pass  # it is alive
        connection.last_seen = time.monotonic()

    def _check(self) -> None:
        if self._pid != os.getpid():
            raise UnavailableError(
                f"this consumer belongs to process {self._pid}, from which this one was forked",
                remedy="call framedb.consume() in this process",
            )
        if self._closed:
            raise UnavailableError("the consumer is closed", remedy="call framedb.consume() again")

    def disconnect(self, last_request: Request | None) -> None:
        """Close the connection: others of the group get the frames, and the sources. The next request joins again."""
        with self._state_lock:
            connection, self._connection, self.held = self._connection, None, set()
            self._spec["consumer"] = os.urandom(16).hex()  # the agent may end the former one after the next has joined
        if connection and self._pid == os.getpid():
            if last_request:
                connection.notify(last_request)
            connection.close()

    def close(self, last_request: Request | None) -> None:
        """Send a last request, and close the connection for good."""
        self._closed = True
        self.disconnect(last_request)

    def after_fork(self) -> None:
        """Close the child's copy of the connection, so that the agent notices when the parent exits."""
        self._connect_lock, self._state_lock, self._local = threading.Lock(), threading.RLock(), None
        if self._connection:
            self._connection.forget()
            self._connection = None


def leave_request(acknowledged: list[str]) -> Request:
    """Return a last request, which acknowledges some frames and returns all others without counting their delivery."""
    return {"ack": acknowledged, "nack": ["*"], "unused": True}


def _watch_interval(connection: ConsumerConnection) -> float:
    """Return the seconds until the next check. A request that waits notices the connection's end itself."""
    if connection.is_waiting() and connection.agent.address.socket:
        return max(_WATCH_INTERVAL, connection.last_seen + _MAX_SILENCE - time.monotonic())
    return _WATCH_INTERVAL


def _watch(reference: weakref.ref[Session], connection: ConsumerConnection, consumer: str) -> None:
    """Watch a connection, and replace it even between requests, so that the consumer keeps its frames."""
    checked_at = time.monotonic()
    while connection.stays_open(_watch_interval(connection)) and (session := reference()):
        if time.monotonic() - connection.last_seen > _MAX_SILENCE:
            session._probe(connection)
        if (
            time.monotonic() - checked_at > _LOCAL_CHECK_INTERVAL
            and not connection.broken
            and not connection.agent.address.socket
        ):
            session._find_local()
            checked_at = time.monotonic()
        del session
    backoff = Backoff(None)
    while (session := reference()) and session._spec["consumer"] == consumer:
        try:
            if session._connect(time.monotonic()):
                return
        except Error:
            return  # the next request finds out why
        del session
        backoff.wait()
