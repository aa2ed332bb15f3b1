"""The ends of runs, as a consumer with `until_end` collects them from all its connections."""

from __future__ import annotations

from typing import Any

from ._errors import RunFailedError


class Ends:
    """Tells whether each source of a consumer has ended."""

    def __init__(self) -> None:
        self.all = False
        self._failures: dict[str, str] = {}  # the first of each source

    def note(self, answer: dict[str, Any]) -> None:
        """Record the ends in an agent's answer."""
        for end in answer.get("ended") or ():
            if end.get("error") and not self.all:
                self._failures.setdefault(end["source"], end["error"])
        self.all = self.all or bool(answer.get("all_ended"))

    def check(self) -> None:
        """Raise RunFailedError if a run has failed."""
        if self._failures:
            raise RunFailedError("; ".join(f"source {s}: the run failed: {why}" for s, why in self._failures.items()))
