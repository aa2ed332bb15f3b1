"""The ends of runs, as a consumer with `until_end` collects them from all its connections."""

from __future__ import annotations

from typing import Any

from .._errors import RunFailedError


class RunEnds:
    """Tells whether each source of a consumer has ended."""

    def __init__(self) -> None:
        self.all = False
        self._failures: dict[str, str] = {}  # the first of each source

    def record(self, response: dict[str, Any]) -> None:
        """Record the ends in an agent's answer."""
        for end in response.get("ended") or ():
            if end.get("error") and not self.all:
                self._failures.setdefault(end["source"], end["error"])
        self.all = self.all or bool(response.get("all_ended"))

    def check(self) -> None:
        """Raise RunFailedError if a run has failed."""
        if self._failures:
            raise RunFailedError(
                "; ".join(f"source {s}: the run failed: {reason}" for s, reason in self._failures.items())
            )
