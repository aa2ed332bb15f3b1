"""The clusters that sources have left, where their frames may still wait."""

from __future__ import annotations

import logging
import time
from collections.abc import Sequence
from dataclasses import dataclass

from .route import Route

_log = logging.getLogger("framedb")

# Both are in seconds, and as in the Go client.
_LIFETIME = 600.0
_SUSPENSION = 30.0


@dataclass
class _Move:
    previous: Route
    expires_at: float


class Moves:
    """Remembers previous routes for ten minutes. Calls of `record` must not overlap."""

    def __init__(self) -> None:
        self._moves: dict[str, list[_Move]] = {}  # by source, the newest first
        self._suspended_until: dict[str, float] = {}  # by cluster

    def record(self, source: str, before: Sequence[Route], after: Sequence[Route]) -> None:
        """Remember the routes of `before` that `after` lacks."""
        now = time.monotonic()
        current = {route.cluster.name for route in after}
        moves = [_Move(route, now + _LIFETIME) for route in before] + self._moves.get(source, [])
        self._moves[source] = [m for m in moves if m.previous.cluster.name not in current and now < m.expires_at]

    def previous(self, source: str, tag: str) -> list[Route]:
        """Return the source's previous routes on a node tag, or on all tags if `tag` is empty."""
        now = time.monotonic()
        routes = [move.previous for move in self._moves.get(source, ()) if now < move.expires_at]
        return [r for r in routes if tag in ("", r.tag) and now >= self._suspended_until.get(r.cluster.name, 0.0)]

    def suspend(self, cluster: str, cause: Exception) -> None:
        """Skip a cluster for a while, so that a dead one does not delay each call for a missing frame."""
        _log.info("skipping the previous cluster %s: %s", cluster, cause)
        self._suspended_until[cluster] = time.monotonic() + _SUSPENSION
