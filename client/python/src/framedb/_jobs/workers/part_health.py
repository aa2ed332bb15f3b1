"""Decides what the failures of parts say about the process, by the rules that the agent has for whole objects.

An outage, a bug and a stretch of bad parts all begin with failures in a row. The process is then *doubted*: it makes
one call at a time, a *probe*, with parts that lie further and further on, and no failure counts against a part.
"""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable

RESTS = (1.0, 4.0)  # seconds after the first attempt, and after any later one
FIRST_PROBE_PAUSE = 1.0  # seconds; it doubles

_ATTEMPTS, _PASSING_ATTEMPTS = 3, 6  # the latter for a type of error that some part has got over
MIN_STREAK, MAX_STREAK = 5, 20
_MAX_PROBE_PAUSE = 15.0
_MIN_PROBES, _FIRST_PROBES = 3, 5  # that must fail before a process stops; the latter if it has never succeeded
_TOLERANCE_FACTOR = 4  # by which a streak may grow after each probe that has shown it to be a stretch of bad parts


class Health:
    """Any thread may use it. With `is_patient`, an outage at the start is awaited like any other."""

    def __init__(
        self, workers: int, max_outage: float, is_patient: bool, now: Callable[[], float] = time.monotonic
    ) -> None:
        self._usual_streak = min(MIN_STREAK + workers - 1, MAX_STREAK)  # threads fail adjacent parts together
        self._max_outage, self._is_patient, self._now = max_outage, is_patient, now

        self._lock = threading.Lock()  # guards all below
        self.clock = 0
        """Counts the failures. A call that began before one says nothing about it."""
        self.good_start = -1
        """When the latest successful call began."""
        self._streak: list[int] = []  # the first failure of each part since then
        self._tolerance = 0
        self._running = 0  # parts
        self._passing: set[type] = set()
        self._stubborn: set[type | None] = set()  # parts have failed for good with these errors

        self.is_doubted = False
        self._doubt_clock, self._doubt_time = 0, 0.0
        self._probes, self._probe_time = 0, 0.0

    @property
    def is_proven(self) -> bool:
        return self.good_start >= 0

    def admit(self, count: int, is_probe: bool = False) -> bool:
        """Report whether a call may begin, which must then be ended. Until one has succeeded, only a few may."""
        with self._lock:
            is_held = self.is_doubted or (self.good_start < 0 and self._running + len(self._streak) >= MAX_STREAK)
            if is_held and not is_probe:
                return False
            self._running += count
            return True

    def end(self, count: int) -> None:
        with self._lock:
            self._running -= count

    def note_success(self, began: int, earlier_error: type | None) -> None:
        """Follow a call that began at this `clock`."""
        with self._lock:
            if self.is_doubted and began >= self._doubt_clock:
                self.is_doubted, self._tolerance = False, _TOLERANCE_FACTOR * self._longest_streak()
            elif not self.is_doubted:
                self._tolerance = 0

            self.good_start = max(self.good_start, began)
            if self._streak:
                self._streak = [at for at in self._streak if at > began]
            if earlier_error:
                self._passing.add(earlier_error)

    def note_failure(self, is_news: bool, refused_for: float = 0) -> int:
        """Return the `clock` of a failure. `is_news` is false if the part has failed before."""
        with self._lock:
            self.clock += 1
            if is_news and not self.is_doubted:
                self._streak.append(self.clock)
                if len(self._streak) >= self._longest_streak():
                    self.is_doubted, self._doubt_clock, self._doubt_time = True, self.clock, self._now() - refused_for
                    self._probes, self._probe_time = 0, 0.0
            return self.clock

    def _longest_streak(self) -> int:
        return max(self._tolerance, self._usual_streak if self.is_proven else MAX_STREAK)

    def tolerate(self, untried: int = 0) -> bool:
        """End a doubt if the streak and the last untried parts are too few for an outage. Report if it has ended."""
        with self._lock:
            if self.is_doubted and len(self._streak) + untried < MAX_STREAK:
                self.is_doubted, self._tolerance = False, MAX_STREAK
                if untried:  # the next pass meets the same parts again
                    self._streak = []
            return not self.is_doubted

    def has_attempts_left(self, attempts: int, error: type) -> bool:
        with self._lock:
            if attempts < (_PASSING_ATTEMPTS if error in self._passing else _ATTEMPTS):
                return True
            self._stubborn.add(error)
            return False

    def rest(self, attempts: int, error: type | None, failed_at: int) -> float:
        """Return the seconds between a failure and the next attempt. Waiting helps only if the error may pass."""
        is_own_fault = self.good_start >= failed_at or error in self._stubborn
        if not attempts or not (self.is_proven or self._is_patient) or (is_own_fault and error not in self._passing):
            return 0
        return RESTS[min(attempts, len(RESTS)) - 1]

    def begin_probe(self) -> bool:
        """Report whether a probe is due. It must then be followed by `end_probe`."""
        with self._lock:
            if not self.is_doubted or self._now() < self._probe_time:
                return False
            self._probe_time = math.inf
            return True

    def end_probe(self) -> str:
        """Return why the process must stop, or ""."""
        with self._lock:
            waits = self.is_proven or self._is_patient
            pause = min(FIRST_PROBE_PAUSE * 2 ** min(self._probes, 10), _MAX_PROBE_PAUSE) if waits else 0
            self._probes, self._probe_time = self._probes + 1, self._now() + pause

            if self.is_doubted and not waits and self._probes >= _FIRST_PROBES:
                return "its first calls have all failed"
            if self.is_doubted and self._probes >= _MIN_PROBES and self._now() - self._doubt_time >= self._max_outage:
                return f"every call has failed for {self._max_outage:g} s"
            return ""
