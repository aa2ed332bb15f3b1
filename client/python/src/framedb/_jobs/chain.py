"""Jobs on the results of other jobs."""

from __future__ import annotations

import logging
import mmap
import re
from collections.abc import Mapping
from typing import Any

from .bar import printable

_log = logging.getLogger("framedb")

_EARLIER_STEPS = re.compile(r"(?:results/[A-Za-z0-9][-A-Za-z0-9_]*/)*")


def first_key(key: str) -> str:
    """Return the key with which a chain has begun, for a result of any of its steps, or for a prefix."""
    return _EARLIER_STEPS.sub("", key, count=1)


def earlier_steps(key: str) -> tuple[str, ...]:
    """Return the names of the jobs that have led to a result, from the last to the first."""
    return tuple(key.removesuffix(first_key(key)).split("/")[1::2])


def warn_of_earlier_steps(name: str, progress: Mapping[str, Any], status_command: str) -> None:
    """Log what has not reached a job. `status_command` lacks only the name of a job."""
    left, failed = progress.get("earlier_left", 0), progress.get("earlier_failed", 0)
    if left or failed:
        lacking = "1 object" if left + failed == 1 else f"{left + failed} objects"
        note = "job %s: earlier steps have no result for %s (%d left, %d failed): see %s %s"
        _log.warning(note, name, lacking, left, failed, status_command, printable(progress["earlier_job"]))


class ReadMark:
    """Says whether an object has been read, also by a child that the function has forked."""

    def __init__(self) -> None:
        self._byte = mmap.mmap(-1, 1)

    def set(self) -> None:
        self._byte[0] = 1

    def is_set(self) -> bool:
        return self._byte[0] == 1

    def __reduce__(self) -> tuple[Any, ...]:
        """Count as read, because nobody learns what another process does with its copy."""
        self.set()
        return ReadMark, ()
