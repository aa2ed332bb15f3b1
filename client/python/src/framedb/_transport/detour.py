"""Reads of the replicated state while the usual agent is cut off from the leader."""

from __future__ import annotations

import contextlib
import math
import random
import re
import threading
import time
from collections.abc import Callable

from .._errors import Error, NotFoundError
from .http import Agent, Response

STATE_ROUTE = re.compile(r"/v1/(sources|clusters|ingestions)(/[^/]+)?")
"""The routes that every agent answers alike, from its copy of the state."""

_LEADERLESS_AFTER = 4.0  # seconds of staleness; an election is shorter
_SEARCH_INTERVAL = 2.0
_PROBE_TIMEOUT = 1.0
_MAX_SEARCHED = 8


class Detour:
    """Repeats an outdated read at an agent that has a leader. All other calls stay with their agent."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._found: Agent | None = None
        self._searched_at = -math.inf
        self._index = 0  # of the last answer from a found agent

    def read(
        self, send: Callable[[Agent, float], Response], agents: Callable[[], list[Agent]], timeout: float, usual: Agent
    ) -> Response:
        """Return the answer of the usual agent, unless it may be outdated and another agent has a leader."""
        try:
            response = send(usual, timeout)
        except Error as e:
            is_doubtful = e.code == "no_leader" or (isinstance(e, NotFoundError) and self._is_outdated(usual))
            if is_doubtful and (newer := self._read_elsewhere(send, agents(), usual)):
                return newer
            raise

        if self._is_outdated(usual):
            return self._read_elsewhere(send, agents(), usual) or response
        return response

    def _is_outdated(self, agent: Agent) -> bool:
        """Report whether an agent has no leader, or has not caught up with what this client has read."""
        return _is_leaderless(agent) or agent.index < self._index

    def _read_elsewhere(
        self, send: Callable[[Agent, float], Response], agents: list[Agent], usual: Agent
    ) -> Response | None:
        other = self._find([a for a in agents if a is not usual])
        if other is None:
            return None

        try:
            response = send(other, _SEARCH_INTERVAL)
        except Error as e:
            if isinstance(e, NotFoundError) and self._accepts(other, usual):
                raise
            self._found = None
            return None
        return response if self._accepts(other, usual) else None

    def _accepts(self, other: Agent, usual: Agent) -> bool:
        """Report whether the found agent still had a leader when it answered, and was not further behind."""
        if _is_leaderless(other) or other.index < usual.index:
            self._found = None
            return False

        self._index = other.index
        return True

    def _find(self, others: list[Agent]) -> Agent | None:
        """Wait only for the first of repeated searches, so a program that is cut off too keeps its pace."""
        with self._lock:
            if self._found not in others:
                self._found = None

            since = time.monotonic() - self._searched_at
            if self._found or not others or since < _SEARCH_INTERVAL:
                return self._found

            self._searched_at, success = time.monotonic(), threading.Event()
            with contextlib.suppress(RuntimeError):  # the interpreter is shutting down
                for agent in random.sample(others, min(len(others), _MAX_SEARCHED)):
                    threading.Thread(
                        target=self._probe, args=(agent, success), daemon=True, name="framedb leader"
                    ).start()

            if since >= 3 * _SEARCH_INTERVAL:
                success.wait(_PROBE_TIMEOUT)
            return self._found

    def _probe(self, agent: Agent, success: threading.Event) -> None:
        with contextlib.suppress(Error):
            response = agent.request("GET", "/v1/session", timeout=_PROBE_TIMEOUT)
            if "X-Framedb-Staleness" in response.headers and not _is_leaderless(agent):
                self._found = self._found or agent
                success.set()


def _is_leaderless(agent: Agent) -> bool:
    return agent.staleness >= _LEADERLESS_AFTER
