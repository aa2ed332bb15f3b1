"""Requests that any agent can answer, with agent selection and retries."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import random
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any, TypeVar
from urllib.parse import quote, urlencode

from ._errors import Error, OutcomeUnknownError, UnavailableError, invalid
from ._fork import register
from ._http import Agent, Answer, Body, NoAnswerError
from ._settings import Address, Settings, is_local_socket
from ._values import json_default

T = TypeVar("T")

_REFRESH = 30.0  # seconds until the best agent is chosen again and failures are forgotten
_PROBE = 1.0
_AGAIN = ("no_leader", "outcome_unknown", "overloaded")


def path(*parts: str) -> str:
    """Return an escaped path; a part that would lead to another route is refused."""
    for part in parts:
        if not part.strip("."):
            raise invalid("name", f"{part!r} is no name")
    return "/v1/" + "/".join(quote(part, safe="") for part in parts)


class Pauses:
    """Backoff between the attempts of one call, for up to `limit` seconds."""

    def __init__(self, limit: float | None) -> None:
        self._limit, self._until, self._next = limit, 0.0, 0.05

    def wait(self, least: float = 0.0) -> bool:
        """Wait for the next attempt. Return False if there is none."""
        now = time.monotonic()
        self._until = self._until or now + (self._limit if self._limit is not None else float("inf"))
        pause = least * random.uniform(1, 1.25) or self._next * random.uniform(0.5, 1.5)
        self._next = min(self._next * 1.5, 1.0)
        if now + pause > self._until:
            return False
        time.sleep(pause)
        return True


class Client:
    """Sends requests to an agent. It prefers the local one, and fails over to others."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._given = [Agent(a, settings) for a in settings.addresses]
        self._learned: dict[str, Agent] = {}
        self._local: Agent | None = None
        self._use: Agent | None = None
        self._due = 0.0
        self._lock = threading.RLock()
        self._index = 0  # Raft index of this client's latest change; reads must include it
        self.status: dict[str, Any] = {}  # of the current agent, from when it was chosen
        register(self)

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickle the settings without the Redis password. The copy connects anew, and reads this client's changes."""
        return Client, (dataclasses.replace(self.settings, password=""),), {"_index": self._index}

    def ask(
        self,
        method: str,
        target: str,
        *,
        query: Mapping[str, Any] | None = None,
        json_body: Any = None,
        body: Body = None,
        headers: Mapping[str, str] | None = None,
        wait: float = 0.0,
        once: bool = False,
        own_ids: bool = False,
    ) -> Answer:
        """Send a request until an agent answers it, or `retry_for` seconds after its first failure.

        `wait` is how long the agent may block on purpose. `once` is for a change that must not be repeated. Other
        changes get an idempotency key, unless the body has `own_ids`.
        """
        q = {k: v for k, v in (query or {}).items() if v not in (None, "")}
        head = dict(headers or {})
        changes = method not in ("GET", "HEAD")
        if json_body is not None:
            body, head["Content-Type"] = json.dumps(json_body, default=json_default).encode(), "application/json"
        if changes and not once and not own_ids:
            head.setdefault("Idempotency-Key", os.urandom(16).hex())
        target = f"{target}?{urlencode(q)}" if q else target

        def send(agent: Agent) -> Answer:
            if self._index or changes:
                head["X-Framedb-Min-Index"] = str(self._index)
            answer = agent.ask(method, target, body, head, self.settings.timeout + wait, once)
            if changes:
                self._index = max(self._index, int(answer.headers.get("X-Framedb-Index") or 0))
            return answer

        return self.run(send, changes, once)

    def run(self, do: Callable[[Agent], T], changes: bool = False, once: bool = False) -> T:
        """Call `do` with an agent, and retry transient errors at other agents for `retry_for` seconds.

        With `once` it is not called again when a change may have happened. Raises Error.
        """
        pauses, unsure = Pauses(self.settings.retry_for), False
        while True:
            after = 0.0
            try:
                agent = self.current()
                return do(agent)
            except NoAnswerError as e:
                self.leave(e.agent)
                error: Error = e
                unsure = unsure or (changes and e.sent)
            except Error as e:
                if not passes(e):
                    raise
                if e.code != "overloaded":  # switching agents would spread the overload
                    self.leave(agent)
                error, after = e, e.retry_after
                unsure = unsure or e.code == "outcome_unknown"
            if (unsure and once) or not pauses.wait(after):
                raise final(error, unsure)

    def current(self) -> Agent:
        """Return the agent to ask. Raises NoAnswerError when none answers."""
        with self._lock:
            if self._use is None or time.monotonic() > self._due:
                self._choose()
            assert self._use is not None
            return self._use

    def leave(self, agent: Agent) -> None:
        """Make the next call look for another agent: this one failed."""
        with self._lock:
            agent.failed_at = time.monotonic()
            if self._use is agent:
                self._use = None

    def reconsider(self) -> Agent:
        """Return the agent to ask, without waiting 30 s if the local one or the first given one is back."""
        for agent in self.agents():
            if agent.failed_at and agent is not self._use and (agent.address.socket or agent is self._given[0]):
                with contextlib.suppress(Error):
                    agent.ask("GET", "/readyz", timeout=_PROBE)
                    with self._lock:
                        agent.failed_at, self._use = 0.0, None
        return self.current()

    def agents(self) -> list[Agent]:
        """Return all agents, best first. Those that failed recently come last."""
        now = time.monotonic()
        ways = ([self._local] if self._local else []) + self._given + list(self._learned.values())
        return sorted(ways, key=lambda a: a.failed_at if now - a.failed_at < _REFRESH else 0.0)

    def _choose(self) -> None:
        """Choose the best ready agent, or else any that answers and can explain why it is not ready."""
        alive: Agent | None = None
        first: NoAnswerError | None = None
        for agent in self.agents():
            try:
                agent.ask("GET", "/readyz", timeout=_PROBE)
            except NoAnswerError as e:
                agent.failed_at = time.monotonic()
                first = first or e
                continue
            except Error:
                alive = alive or agent
                continue
            alive = agent
            break
        if alive is None:
            assert first is not None
            others = ", ".join(str(a.address) for a in self.agents() if a is not first.agent)
            first.message += f"; nor from {others}" if others else ""
            raise first
        self._use, self._due = alive, time.monotonic() + _REFRESH
        with contextlib.suppress(Error):
            self._learn(alive)

    def _learn(self, agent: Agent) -> None:
        """Ask for the other agents, and for the unix socket of one on this machine."""
        self.status = agent.ask("GET", "/v1/status?brief=true", timeout=self.settings.timeout).json()
        deployment = str(self.status.get("deployment") or "")
        known = {str(a.address) for a in self._given}
        learned = {}
        for member in self.status.get("members") or []:
            address = Address.parse(member["address"], tls=agent.address.tls or bool(self.settings.ca_file))
            if str(address) not in known:
                learned[str(address)] = self._learned.get(str(address)) or Agent(address, self.settings, deployment)
        self._learned = learned
        at = str(self.status.get("socket") or "")
        if agent.address.socket or not is_local_socket(at):
            return
        local = Agent(Address(socket=at), self.settings, deployment)
        there = local.ask("GET", "/v1/status?brief=true", timeout=self.settings.timeout).json()
        if (there["node"], there["started_at"]) == (self.status["node"], self.status["started_at"]):
            self._local = self._use = local

    def is_local(self) -> bool:
        """Report whether the agent in use is the one of this machine, asked over its unix socket."""
        return bool(self.current().address.socket)

    def pages(self, target: str, query: Mapping[str, Any], items: str, cursor: str = "cursor") -> Iterator[Any]:
        """Yield the items of a paginated list."""
        at: Any = None
        while True:
            page = self.ask("GET", target, query={**query, cursor: at}).json()
            yield from page.get(items) or []
            at = page.get("next")
            if not at:
                return

    def close(self) -> None:
        """Close all connections."""
        with self._lock:
            for agent in self.agents():
                agent.close()

    def after_fork(self) -> None:
        """Drop the parent's connections in a forked child."""
        self._lock = threading.RLock()
        for agent in self.agents():
            agent.after_fork()


def passes(error: Error) -> bool:
    """Report whether an error is transient."""
    return error.code in _AGAIN or (error.code == "unavailable" and error.retry_after > 0)


def final(error: Error, unsure: bool) -> Error:
    """Return what a call raises after its last try."""
    if unsure:
        return OutcomeUnknownError(f"the change may or may not have happened: {error.message}")
    if isinstance(error, NoAnswerError):
        return UnavailableError(
            f"cannot reach FrameDB: {error.message}",
            remedy="start an agent, or give the address of one in FRAMEDB_ADDR",
        )
    return error
