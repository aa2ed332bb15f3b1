"""Finds the rate that an API allows. It only decides: it has no clock and no lock, and never waits.

Go follows the same rules in client/internal/rate, whose package comment gives their reasons.
"""

from __future__ import annotations

import math
from collections import deque
from dataclasses import dataclass

MAX_PAUSE = 15.0  # seconds between two calls while all are refused

_MIN_PAUSE = 0.05
_MAX_GAP = 30.0  # seconds between two calls at the lowest rate
_SPACING = 0.7  # of an even gap, so that calls of uneven length can keep all places busy
_RECENT = 30  # the outcomes that count
_RAISE = 0.008  # the share by which a success raises the calls in progress
_SAFE = 0.75  # below this share of the rate that was too high, it rises four times as fast
_MAX_RAISE = 0.25  # calls
_FUTILE = 8  # if calls are refused as before at this fraction of the rate, the halvings are taken back
_TOLERANT_FOR = 500  # outcomes after that
_PACED_PLACES = 3  # the fewest calls that may be in progress after a lone call was refused
_PACED_FOR = 200  # outcomes after that
_WALL = 7  # refusals in a row, which chance does not explain


@dataclass(slots=True)
class Call:
    """A call in progress."""

    began: float
    round: int
    is_lone: bool  # no other was in progress when it began


@dataclass(slots=True)
class _Mark:
    """Where the rate began to fall, although most calls succeeded."""

    calls: float
    each: float  # seconds from one outcome to the next


class Rate:
    """How many calls a process may have in progress, and how far apart they begin. Times are in seconds."""

    def __init__(self, workers: int) -> None:
        self._workers = workers
        self.calls = float(workers)  # below 1, the share of the time in which a call is in progress
        self._running = 0
        self._last_start = self._held_until = -math.inf
        self._pause = 0.0  # between two calls, until one succeeds

        self._mean = 0.0  # the duration of a successful call
        self._duration = 0.0  # the same when the limit began; a changing one would shake the rate

        self._round = 0  # the refusal of a call from an earlier round is no news
        self._recent: deque[bool] = deque(maxlen=_RECENT)  # True for a refusal
        self._in_round = 0  # how many of those belong to this round
        self._in_a_row = 0
        self._may_halve = True  # a call has succeeded since the last halving

        self._too_high = math.inf  # `calls` before the last halving
        self._halved = 0.0  # its time
        self._mark: _Mark | None = None
        self._tolerant_for = self._paced_for = 0

    def delay(self, now: float) -> float:
        """Return how long the next call must wait, or infinity if another one must end first."""
        is_limited = self.calls < self._workers
        if not is_limited and not self._pause and now >= self._held_until:
            return 0
        if is_limited and self._running >= max(int(self.calls + 0.5), _PACED_PLACES if self._paced_for else 1):
            return math.inf

        gap = max(self._gap() if is_limited else 0, self._pause)
        return max(self._last_start + gap - now, self._held_until - now, 0)

    def begin(self, now: float) -> Call:
        """Follow the start of a call. Each needs one `end`."""
        self._running += 1
        self._last_start = now
        return Call(now, self._round, self._running == 1)

    def end(self) -> None:
        """Follow the end of a call, whatever its outcome."""
        self._running -= 1

    def note_success(self, call: Call, now: float) -> None:
        """Raise the rate a little."""
        took = max(now - call.began, 1e-4)
        self._mean += (took - self._mean) / 16 if self._mean else took
        self._duration = self._duration or took

        self._remember(False)
        self._pause, self._in_a_row, self._may_halve = 0, 0, True
        if self.calls < self._workers:
            share = _RAISE * max(2 * self._gap(), 1) ** 0.5  # a slow program catches up with those that share its limit
            step = min(share * self.calls, _MAX_RAISE)
            self.calls = min(self.calls + (4 * step if self.calls < _SAFE * self._too_high else step), self._workers)

    def note_refusal(self, call: Call, now: float, retry_after: float) -> None:
        """Halve the rate if refusals are frequent. If none has succeeded since, pause for longer and longer."""
        if call.is_lone:
            self._paced_for = _PACED_FOR
        if call.round != self._round:
            return

        if call.is_lone or not self._may_halve:  # refusals overtake the calls beside them, which may still succeed
            self._in_a_row += 1
        if self._may_halve:
            self.note_overload(call, now)
        else:
            self._remember(True)
            self._pause = min(max(2 * self._pause, self._gap(), _MIN_PAUSE), MAX_PAUSE)
            self._round += 1

        if self._in_a_row >= _WALL:
            self._mark, self._tolerant_for = None, 0
        if call.round != self._round:
            self._held_until = max(self._held_until, now + retry_after)

    def note_overload(self, call: Call, now: float) -> None:
        """Follow an error that may be a refusal. It lowers the rate, but causes no pause."""
        if call.round != self._round or not self._may_halve:
            return

        self._remember(True)
        refused = sum(list(self._recent)[-self._in_round :])
        if refused > (_RECENT // 2 if self._tolerant_for else _RECENT // 10):
            self._halve(now)

    def end_pause(self) -> None:
        """Let calls go on, although none has succeeded."""
        self._pause, self._held_until = 0, -math.inf

    def _gap(self) -> float:
        return _SPACING * self._duration / self.calls

    def _remember(self, is_refused: bool) -> None:
        self._recent.append(is_refused)
        self._in_round += 1
        if self._tolerant_for:
            self._tolerant_for -= 1
        if self._paced_for:
            self._paced_for -= 1

    def _halve(self, now: float) -> None:
        each = (now - self._halved) / self._in_round
        is_falling = self.calls < self._too_high and 2 * sum(self._recent) <= len(self._recent)
        if self.calls >= self._workers:
            self._duration, self._mark = self._mean, None
        elif not is_falling or self._mark is None:
            self._mark = _Mark(self.calls, each)

        self._too_high, self._halved, self._in_round = self.calls, now, 0
        self._round += 1

        if self._mark and self._mark.calls >= _FUTILE * self.calls and each >= _FUTILE * self._mark.each:
            self.calls, self._mark, self._tolerant_for = self._mark.calls, None, _TOLERANT_FOR
        else:
            self.calls = max(self.calls / 2, min(_SPACING * self._duration / _MAX_GAP, 0.5))
            self._may_halve = False
