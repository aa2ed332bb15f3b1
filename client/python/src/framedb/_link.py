"""Keeps a consumer connected to the best agent, with the frames that it holds."""

from __future__ import annotations

import contextlib
import logging
import os
import threading
import time
import weakref

from ._client import Client, Pauses, final
from ._ends import Ends
from ._errors import Error, UnavailableError
from ._fork import register
from ._http import Agent, NoAnswerError
from ._line import Delivered, Line, NoGroupsError, Request

_log = logging.getLogger("framedb")

LONGEST_WAIT = 2.0  # seconds that an agent waits for frames; its answers show that it is alive
_TICK = 0.5  # seconds between two looks at a connection
_QUIET = 2.5  # seconds of silence after which an agent is probed
_PROBE = 2.0  # seconds for that probe
_LOCAL_EVERY = 2.0  # seconds between two looks for this machine's agent
_TRANSIENT = ("overloaded", "unavailable", "outcome_unknown", "disk_full", "no_leader")


class Link:
    """A consumer's requests to whichever agent serves it. Any thread may send them."""

    def __init__(self, client: Client, spec: Request) -> None:
        """Connect. Raises Error."""
        self._client = client
        self._spec: Request = {"consumer": os.urandom(16).hex(), "client": f"pid {os.getpid()}", **spec}
        self._pid = os.getpid()
        self._closed = False
        self._connecting = threading.Lock()
        self._state = threading.RLock()  # for the fields below; a signal handler may close the consumer
        self._line: Line | None = None
        self._idle = False  # whether the program has stopped asking for frames
        self.held: set[str] = set()  # frames that are neither acknowledged nor returned
        self.notes: list[str] = []
        self.ends = Ends()
        self._local: Agent | None = None  # this machine's agent, when it is ready and the line leads elsewhere
        self._trouble: Error | None = None  # why there is no connection
        register(self)
        if self._connect(time.monotonic() + client.settings.retry_for) is None:
            assert self._trouble is not None
            raise final(self._trouble, unsure=False)

    def take(self, request: Request, until: float | None) -> Delivered:
        """Ask for frames, as one thread at a time may. No frame is under way, so this is when to change agents."""
        self._idle = False
        if self._local:
            self._move_here()
        return self.ask(request, until)

    def ask(self, request: Request, until: float | None) -> Delivered:
        """Retry a request until an agent answers. Return no frames after a timeout.

        Retries are safe, because an acknowledged frame is no longer held.
        """
        pauses = None
        while line := self._connect(until):
            try:
                if self._note(line, request, frames := line.ask(request)):
                    return frames
            except NoAnswerError as e:
                _log.info("the consumer lost its agent and is reconnecting: %s", e)
            except Error as e:
                if e.code not in _TRANSIENT:
                    raise
                _log.warning("the consumer gets no frames for now: %s", e)
                if until is not None and time.monotonic() >= until:
                    break
                pauses = pauses or Pauses(None)
                pauses.wait(e.retry_after)
            except BaseException:  # such as Ctrl-C, which may have cut an answer
                self.let_go(farewell(request.get("ack", [])))
                raise
        return []

    def _note(self, line: Line, request: Request, frames: Delivered) -> bool:
        """Record what is held after an answer. Refuse frames of which the next agent was not told."""
        with self._state:
            if frames and line is not self._line:
                line.close()
                return False
            self.held.difference_update(request.get("ack", ()))
            for told, _ in frames:
                self.held.add(told["id"])
        return True

    def forget(self, ids: list[str]) -> list[str]:
        """Stop holding frames, and return those that were held. A reconnect returns them to the group."""
        with self._state:
            ids = [i for i in ids if i in self.held]
            self.held.difference_update(ids)
        return ids

    def tell(self, request: Request) -> None:
        """Send a request if there is an agent, without waiting for its answer."""
        self._idle = self._idle or "idle" in request
        if line := self._line:
            line.tell(request)

    def _connect(self, until: float | None) -> Line | None:
        """Return the connection, connecting if needed. Return None after a timeout."""
        if (line := self._line) and not line.broken and self._pid == os.getpid():
            return line
        pauses = Pauses(None)
        while True:
            self._check()
            with self._connecting:
                if (line := self._line) and not line.broken:
                    return line
                try:
                    return self._dial_any()
                except NoAnswerError as e:
                    self._client.leave(e.agent)
                    self._trouble = e
                except Error as e:
                    if e.code not in _TRANSIENT:
                        raise
                    self._trouble = e
            _log.info("the consumer has no agent: %s", self._trouble)
            if until is not None and time.monotonic() >= until:
                return None
            pauses.wait()

    def _dial_any(self) -> Line:
        """Connect to the client's agent or, if that has no groups, to another one."""
        try:
            return self._dial(self._client.current())
        except NoGroupsError as e:
            for agent in self._client.agents():
                with contextlib.suppress(NoGroupsError, NoAnswerError):
                    return self._dial(agent)
            if "resumed" in self._spec:
                raise  # until an agent with groups is back
            raise e.refusal from None

    def _dial(self, agent: Agent) -> Line:
        with self._state:
            self._line, hello = None, {**self._spec, "held": sorted(self.held)}
        line = Line(agent, hello, self.ends)
        with self._state:
            if self._closed or hello["consumer"] != self._spec["consumer"]:  # let go by another thread meanwhile
                line.close()
                return line
            self._line, self._spec["resumed"], self.notes = line, True, line.answer.get("notes") or []
            returned = [i for i in hello["held"] if i not in self.held]
        if returned or self._idle:  # which the former connection was told, or none
            line.tell({"nack": returned, "idle": self._idle})
        watched = (weakref.ref(self), line, hello["consumer"])
        threading.Thread(target=_watch, args=watched, daemon=True, name="framedb consumer").start()
        return line

    def _move(self, line: Line, agent: Agent) -> None:
        """Connect to another agent, and only then close the line: its agent would make the consumer leave."""
        with self._connecting:
            if self._line is not line or line.broken:
                return
            consumer = self._spec["consumer"]
            try:
                self._dial(agent)
            except BaseException as e:
                with self._state:
                    if self._line is None and consumer == self._spec["consumer"]:
                        self._line = line
                if not isinstance(e, Error):
                    raise
                _log.info("the consumer stays with %s: %s", line.agent.address, e)
                return
            finally:
                if self._line is not line:
                    line.close()
        _log.info("the consumer has moved from %s to %s", line.agent.address, agent.address)

    def _move_here(self) -> None:
        line, agent, self._local = self._line, self._local, None
        if line and agent and _may_move_here(line):
            self._move(line, agent)

    def _look_for_local(self) -> None:
        with contextlib.suppress(Error):
            agent = self._client.reconsider()
            self._local = agent if agent.address.socket else None

    def _probe(self, line: Line) -> None:
        """Leave an agent that does not answer, if another one does."""
        try:
            line.agent.ask("GET", "/readyz", timeout=_PROBE)
        except NoAnswerError:
            self._client.leave(line.agent)
            with contextlib.suppress(Error):
                other = self._client.current()
                if other.address != line.agent.address and time.monotonic() - line.heard > _QUIET:
                    self._move(line, other)
            return
        except Error:
            pass  # it is alive
        line.heard = time.monotonic()

    def _check(self) -> None:
        if self._pid != os.getpid():
            raise UnavailableError(
                f"this consumer belongs to process {self._pid}, from which this one was forked",
                remedy="call framedb.consume() in this process",
            )
        if self._closed:
            raise UnavailableError("the consumer is closed", remedy="call framedb.consume() again")

    def let_go(self, last: Request | None) -> None:
        """Close the connection: others of the group get the frames, and the sources. The next request joins again."""
        with self._state:
            line, self._line, self.held = self._line, None, set()
            self._spec["consumer"] = os.urandom(16).hex()  # the agent may end the former one after the next has joined
        if line and self._pid == os.getpid():
            if last:
                line.tell(last)
            line.close()

    def close(self, last: Request | None) -> None:
        """Send a last request, and close the connection for good."""
        self._closed = True
        self.let_go(last)

    def after_fork(self) -> None:
        """Close the child's copy of the connection, so that the agent notices when the parent exits."""
        self._connecting, self._state, self._local = threading.Lock(), threading.RLock(), None
        if self._line:
            self._line.forget()
            self._line = None


def farewell(done: list[str]) -> Request:
    """Return a last request, which acknowledges some frames and returns all others without counting their delivery."""
    return {"ack": done, "nack": ["*"], "unused": True}


def _may_move_here(line: Line) -> bool:
    """Report whether a line leads to another machine. An older agent would take the consumer's frames away."""
    return not line.agent.address.socket and bool(line.answer.get("movable"))


def _watch(link: weakref.ref[Link], line: Line, consumer: str) -> None:
    """Watch a connection, and replace it even between requests, so that the consumer keeps its frames."""
    looked = time.monotonic()
    while line.lasts(_TICK) and (it := link()):
        if time.monotonic() - line.heard > _QUIET:
            it._probe(line)
        if time.monotonic() - looked > _LOCAL_EVERY and not line.broken and _may_move_here(line):
            it._look_for_local()
            looked = time.monotonic()
        del it
    pauses = Pauses(None)
    while (it := link()) and it._spec["consumer"] == consumer:
        try:
            if it._connect(time.monotonic()):
                return
        except Error:
            return  # the next request finds out why
        del it
        pauses.wait()
