"""Finds the row or the frame that kills its process, so that the others get their answers.

1. The first crash makes the object a suspect.
2. For a suspect, the worker tells the agent which parts are in progress. After a crash, the agent saves their marks.
3. A part with a mark runs alone, after all answers are saved. If it gets a second mark, it fails without a call.
4. The part after three such parts gets no mark. If it kills too, perhaps all do, and the agent gives the object up.
"""

from __future__ import annotations

import itertools
import math
import time

from ..answers.part_answers import Answers
from ..executor.parts import Part
from .connection import Connection, Lease

MAX_MARKS = 2
_MAX_ADJACENT_KILLERS = 3
KILLER = "its worker has died 3 times, so it waits for job.retry()"

# Marks cost a message for each call. The culprit comes soon, because the answers before it were saved.
_MIN_MARKED = 2000  # attempts, however slow they are
_PERIOD = 30.0  # seconds after those
_MAX_LINES = 10_000  # they fit into one message


class CrashMarks:
    """For one object that was in progress at a crash."""

    def __init__(self, connection: Connection, lease: Lease, answers: Answers) -> None:
        self._connection, self._lease, self._answers = connection, lease, answers
        self._lines: dict[int, bytes] = {}  # by the index of a part
        self._has_changed = False
        self._attempts, self._until = 0, math.inf
        self._killers: dict[int, int] = {}  # by its index, how many adjacent ones end with each

    def fault_if_killer(self, part: Part) -> None:
        """Give a part a fault if it has all its marks. The parts must come in their order."""
        if part.crashes >= MAX_MARKS:
            part.fault = KILLER
            self._killers[part.index] = self._killers.get(part.index - 1, 0) + 1

    def begin(self, parts: list[Part]) -> None:
        """Follow the parts that the user's code is about to get."""
        self._attempts += len(parts)
        if self._attempts > _MIN_MARKED:
            self._until = min(self._until, time.monotonic() + _PERIOD)

        for part in parts:
            if self._killers.get(part.index - 1, 0) >= _MAX_ADJACENT_KILLERS:
                continue
            if part.crashes or time.monotonic() < self._until:
                self._lines[part.index], self._has_changed = self._answers.crash_mark(part), True
        self._send()

    def end(self, part: Part) -> None:
        """Follow an attempt that the process has survived."""
        self._has_changed |= self._lines.pop(part.index, None) is not None
        if part.crashes:
            self._send()  # a crash of the decoder must not give it a second mark

    def _send(self) -> None:
        if self._has_changed:
            self._has_changed = False
            self._connection.start_more([self._lease], b"".join(itertools.islice(self._lines.values(), _MAX_LINES)))
