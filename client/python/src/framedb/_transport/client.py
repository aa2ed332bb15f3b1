"""Requests that any agent can answer, with agent selection and retries."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import logging
import os
import random
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any, TypeVar
from urllib.parse import quote, urlencode

from .._errors import Error, OutcomeUnknownError, PermissionDeniedError, UnavailableError, invalid
from .._fork import register
from .._values import json_default
from .detour import STATE_ROUTE, Detour
from .http import Agent, Body, NoResponseError, OlderAgentError, Response
from .settings import Address, Settings, is_local_socket

T = TypeVar("T")

_log = logging.getLogger("framedb")

_SILENCE = 1.0  # seconds for which a program waits for its first agent without a word
_REFRESH_INTERVAL = 30.0  # seconds until the best agent is chosen again and failures are forgotten
_PROBE_TIMEOUT = 1.0
_RETRYABLE_CODES = ("no_leader", "outcome_unknown", "overloaded")


def path(*parts: str) -> str:
    """Return an escaped path; a part that would lead to another route is refused."""
    for part in parts:
        if not part.strip("."):
            raise invalid("name", f"{part!r} is no name")
    return "/v1/" + "/".join(quote(part, safe="") for part in parts)


class Backoff:
    """Backoff between the attempts of one call, for up to `limit` seconds."""

    def __init__(self, limit: float | None) -> None:
        self._limit, self._deadline, self._next = limit, 0.0, 0.05

    def extend(self, seconds: float) -> None:
        """Leave this time out of the limit."""
        if self._deadline:
            self._deadline += seconds

    def wait(self, minimum: float = 0.0) -> bool:
        """Wait for the next attempt. Return False if there is none."""
        now = time.monotonic()
        self._deadline = self._deadline or now + (self._limit if self._limit is not None else float("inf"))
        pause = minimum * random.uniform(1, 1.25) or self._next * random.uniform(0.5, 1.5)
        self._next = min(self._next * 1.5, 1.0)
        if now + pause > self._deadline:
            return False
        time.sleep(pause)
        return True


class Client:
    """Sends requests to an agent. It prefers the local one, and fails over to others."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._configured = [Agent(a, settings) for a in settings.addresses]
        self._discovered: dict[str, Agent] = {}
        self._local: Agent | None = None
        self._active: Agent | None = None
        self._refresh_at = 0.0
        self._needs_no_token = False  # this client has reached a unix socket without one; addresses may need one
        self._found = False  # an agent was there, so this client waits for one instead of reporting other addresses
        self._has_explained_wait = False
        self._lock = threading.RLock()
        self._detour = Detour()
        self._index = 0  # Raft index of this client's latest change; reads must include it
        self.status: dict[str, Any] = {}  # of the current agent, from when it was chosen
        register(self)

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickle the settings without the Redis password. The copy connects anew, and reads this client's changes."""
        state = {"_index": self._index, "_found": self._found}
        return Client, (dataclasses.replace(self.settings, password=""),), state

    def request(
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
    ) -> Response:
        """Send a request until an agent answers it, or its retries have taken `retry_for` seconds.

        `wait` is how long the agent may block on purpose. `once` is for a change that must not be repeated. Other
        changes get an idempotency key, unless the body has `own_ids`.
        """
        q = {k: v for k, v in (query or {}).items() if v not in (None, "")}
        all_headers = dict(headers or {})
        mutates = method not in ("GET", "HEAD")
        if json_body is not None:
            body, all_headers["Content-Type"] = json.dumps(json_body, default=json_default).encode(), "application/json"
        if mutates and not once and not own_ids:
            all_headers.setdefault("Idempotency-Key", os.urandom(16).hex())
        reads_state = method == "GET" and STATE_ROUTE.fullmatch(target)
        target = f"{target}?{urlencode(q)}" if q else target

        def send(agent: Agent, timeout: float = self.settings.timeout) -> Response:
            if self._index or mutates:
                all_headers["X-Framedb-Min-Index"] = str(self._index)
            response = agent.request(method, target, body, all_headers, timeout + wait, once)
            if mutates:
                self._index = max(self._index, int(response.headers.get("X-Framedb-Index") or 0))
            return response

        if reads_state:
            return self.run(lambda agent: self._detour.read(send, self.agents, self.settings.timeout, agent))
        return self.run(send, mutates, once, wait)

    def delete(self, target: str, condition: Mapping[str, str], locally: Callable[[Agent], bool] | None) -> None:
        """Delete an object. Each attempt first calls `locally`, and uses HTTP if that returns False.

        After a lost answer it makes no further attempt, which could delete an object that was put since.
        """

        def attempt(agent: Agent) -> None:
            if locally is None or not locally(agent):
                headers = {**condition, "X-Framedb-Min-Index": str(self._index)}
                agent.request("DELETE", target, None, headers, self.settings.timeout)

        self.run(attempt, mutates=True, once=True)

    def run(self, call: Callable[[Agent], T], mutates: bool = False, once: bool = False, wait: float = 0.0) -> T:
        """Call `call` with an agent, and retry transient errors at other agents for `retry_for` seconds.

        The first `wait` seconds of the attempts do not count, because a few short failures that lie minutes apart
        would end a requested wait. With `once` it is not called again when a change may have happened. Raises Error.
        """
        backoff, uncertain = None, False  # most calls need no backoff
        started = time.monotonic()
        while True:
            retry_after, called_at = 0.0, 0.0
            try:
                agent = self.current()
                called_at = time.monotonic()
                return call(agent)
            except NoResponseError as e:
                self.mark_failed(e.agent)
                error: Error = e
                uncertain = uncertain or (mutates and e.sent)
            except Error as e:
                if not is_transient(e):
                    raise
                if e.code != "overloaded":  # switching agents would spread the overload
                    self.mark_failed(agent)
                error, retry_after = e, e.retry_after
                uncertain = uncertain or e.code == "outcome_unknown"

            waited = min(time.monotonic() - called_at, wait) if called_at else 0.0
            wait -= waited
            backoff = backoff or Backoff(self.settings.retry_for)
            backoff.extend(waited)
            if (uncertain and once) or not backoff.wait(retry_after):
                raise final_error(error, uncertain)
            if isinstance(error, NoResponseError) and not error.sent and time.monotonic() - started > _SILENCE:
                self._say_that_no_agent_answers(error)

    def expect_default_agent(self) -> None:
        """Raise UnavailableError without a retry if the program has named no agent, and none has ever answered."""
        settings = self.settings
        if not settings.defaults or not settings.has_default_retry_for():
            return

        try:
            self.current()
        except NoResponseError as e:
            if not self._found:
                raise final_error(e, uncertain=False) from None

    def _say_that_no_agent_answers(self, error: NoResponseError) -> None:
        """Explain the wait for a first agent, once."""
        if not self._found and not self._has_explained_wait:
            self._has_explained_wait = True
            _log.warning("waiting for a FrameDB agent: %s", error.message)

    def current(self) -> Agent:
        """Return the agent to ask. Raises NoResponseError when none answers."""
        with self._lock:
            if self._active is None or time.monotonic() > self._refresh_at:
                self._choose()
            assert self._active is not None
            return self._active

    def mark_failed(self, agent: Agent) -> None:
        """Make the next call look for another agent: this one failed."""
        with self._lock:
            agent.failed_at = time.monotonic()
            if self._active is agent:
                self._active = None

    def recheck_preferred(self) -> Agent:
        """Return the agent to ask, without waiting 30 s if the local one or the first given one is back."""
        for agent in self.agents():
            if agent.failed_at and agent is not self._active and (agent.address.socket or agent is self._configured[0]):
                with contextlib.suppress(Error):
                    self._probe(agent)
                    with self._lock:
                        agent.failed_at, self._active = 0.0, None
        return self.current()

    def return_to(self, agent: Agent) -> None:
        """Prefer a unix socket again, also to another agent's on this machine. Raises Error unless it is ready."""
        self._probe(agent)
        with self._lock:
            agent.failed_at, self._local, self._active = 0.0, agent, agent

    def agents(self) -> list[Agent]:
        """Return all agents, best first. Those that failed recently come last."""
        now = time.monotonic()
        candidates = ([self._local] if self._local else []) + self._configured + list(self._discovered.values())
        return sorted(candidates, key=lambda a: a.failed_at if now - a.failed_at < _REFRESH_INTERVAL else 0.0)

    def _choose(self) -> None:
        """Choose the best ready agent, or else any that answers and can explain why it is not ready.

        An address that refuses the probe is the last choice, and only until an agent has been found.
        """
        self._restart_personal()

        alive: Agent | None = None
        refusing: Agent | None = None
        older: OlderAgentError | None = None
        first_error: NoResponseError | None = None
        for agent in self.agents():
            try:
                self._probe(agent)
            except OlderAgentError as e:
                older = older or e
                continue
            except NoResponseError as e:
                agent.failed_at = time.monotonic()
                first_error = e if e.denied else first_error or e
                if agent.address.socket and e.sent:  # a starting or busy agent listens before it answers
                    self._found = True
                    self._needs_no_token |= not agent.token
                continue
            except Error as e:
                if is_transient(e) or e.code == "unavailable" or (self._found and _serves_status(agent)):
                    alive = alive or agent
                else:
                    refusing = refusing or agent
                    first_error = first_error or NoResponseError(agent, e, sent=False)
                continue
            alive = agent
            break

        if older and alive is None:
            raise older

        self._found |= alive is not None
        if not self._found:
            alive = refusing
        if alive is None:
            assert first_error is not None
            others = ", ".join(str(a.address) for a in self.agents() if a is not first_error.agent)
            first_error.message += f"; nor from {others}" if others else ""
            raise first_error
        self._active, self._refresh_at = alive, time.monotonic() + _REFRESH_INTERVAL
        with contextlib.suppress(Error):
            self._discover(alive)
            self._needs_no_token |= bool(self._active.address.socket) and not self._active.token

    def _restart_personal(self) -> None:
        """Start the personal agent if this client uses it, and it has exited or is not ready."""
        agent = self._configured[0]
        if not agent.address.is_personal:
            return

        try:
            self._probe(agent)
        except Error:
            # A pickled client may have come to another machine, where the socket has another path.
            address = Address.of_own_agent(agent.address.is_temporary)
            if address != agent.address:
                self._configured = [Agent(address, self.settings)]

    def _probe(self, agent: Agent) -> None:
        """Raise Error unless the agent is ready. One that would refuse for lack of a token counts as unreachable."""
        if self._needs_no_token and not agent.address.socket:
            try:
                agent.request("GET", "/v1/status?brief=true", timeout=_PROBE_TIMEOUT)
            except PermissionDeniedError as e:
                cause = UnavailableError("it requires a token, so this program waits for the socket of its own agent")
                raise NoResponseError(agent, cause, sent=False) from e
        agent.request("GET", "/readyz", timeout=_PROBE_TIMEOUT)

    def _discover(self, agent: Agent) -> None:
        """Ask for the other agents, and for the unix socket of one on this machine."""
        self.status = agent.request("GET", "/v1/status?brief=true", timeout=self.settings.timeout).json()
        if agent.address.is_personal:  # once it has exited, any user may listen at its port
            return

        deployment = str(self.status.get("deployment") or "")
        known = {str(a.address) for a in self._configured}
        discovered = {}
        for member in self.status.get("members") or []:
            address = Address.parse(member["address"], tls=agent.address.tls or bool(self.settings.ca_file))
            if str(address) not in known:
                discovered[str(address)] = self._discovered.get(str(address)) or Agent(
                    address, self.settings, deployment
                )
        self._discovered = discovered
        socket_path = str(self.status.get("socket") or "")
        if agent.address.socket or not is_local_socket(socket_path):
            return
        local = Agent(Address(socket=socket_path), self.settings, deployment)
        local_status = local.request("GET", "/v1/status?brief=true", timeout=self.settings.timeout).json()
        if (local_status["node"], local_status["started_at"]) == (self.status["node"], self.status["started_at"]):
            self._local = self._active = local

    def is_local(self) -> bool:
        """Report whether the agent in use is the one of this machine, asked over its unix socket."""
        return bool(self.current().address.socket)

    def pages(self, target: str, query: Mapping[str, Any], items: str, cursor: str = "cursor") -> Iterator[Any]:
        """Yield the items of a paginated list."""
        position: Any = None
        while True:
            page = self.request("GET", target, query={**query, cursor: position}).json()
            yield from page.get(items) or []
            position = page.get("next")
            if not position:
                return

    def close(self) -> None:
        """Close all connections."""
        with self._lock:
            for agent in self.agents():
                agent.close()

    def after_fork(self) -> None:
        """Drop the parent's connections in a forked child."""
        self._lock = threading.RLock()
        self._detour = Detour()
        for agent in self.agents():
            agent.after_fork()


def _serves_status(agent: Agent) -> bool:
    """Report whether an address leads to an agent that serves this client, as a proxy without /readyz may."""
    try:
        agent.request("GET", "/v1/status?brief=true", timeout=_PROBE_TIMEOUT)
    except Error:
        return False
    return True


def is_transient(error: Error) -> bool:
    """Report whether an error is transient."""
    return error.code in _RETRYABLE_CODES or (error.code == "unavailable" and error.retry_after > 0)


def final_error(error: Error, uncertain: bool) -> Error:
    """Return what a call raises after its last try."""
    is_refusal = not isinstance(error, (NoResponseError, OutcomeUnknownError))
    if uncertain and is_refusal:  # it may say that nothing was changed
        return OutcomeUnknownError(
            f"the last attempt failed ({error.message}), but an earlier one may have made the change"
        )
    if uncertain:
        return OutcomeUnknownError(f"the change may or may not have happened: {error.message}")
    if isinstance(error, NoResponseError) and error.denied:
        return UnavailableError(
            f"this user may not open the agent's socket: {error.message}",
            remedy="run as the agent's user, put its socket in a directory that you may enter, "
            "or give its host:port in FRAMEDB_ADDR",
        )
    if isinstance(error, NoResponseError):
        return UnavailableError(
            f"cannot reach FrameDB: {error.message}",
            remedy="start an agent with `framedb agent --dev --data-dir DIR`, or give the address of one in "
            "FRAMEDB_ADDR; the address `personal` starts your own agent",
        )
    return error
