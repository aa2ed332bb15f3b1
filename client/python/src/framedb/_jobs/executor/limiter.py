"""Makes the calls of one process wait for the rate that their API allows."""

from __future__ import annotations

import math
import threading
import time
from collections import deque
from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass

from .rate import MAX_PAUSE, Call, Rate
from .refusals import retry_after

MAX_OUTAGE = 120.0  # seconds, by default; the agent has the same

_TICK = 0.2  # seconds between two looks at whether a call is still wanted
_FIRST_REST = 0.25  # seconds after an object's second refusal
_MIN_REFUSALS = 5  # before an object's own refusals count; it may have waited long for each turn
_IDLE = 60.0  # seconds without a call, after which a refusal begins another outage
_MAX_NAMES = 10_000
_CREDIT = 20  # the errors of a type that lower the rate, after an object has got over one


@dataclass(slots=True)
class _History:
    """What is known of an object whose last call has not succeeded."""

    refusals: int = 0
    refused_since: float = math.inf
    rests_until: float = -math.inf
    error: type | None = None


class Permit:
    """The right to make one call. Report its outcome, or leave the `with` statement to report none."""

    __slots__ = ("_limiter", "call", "is_unwanted", "names")

    def __init__(
        self, limiter: Limiter, call: Call, names: Sequence[Hashable], is_unwanted: Callable[[], bool]
    ) -> None:
        self._limiter, self.call, self.names, self.is_unwanted = limiter, call, names, is_unwanted

    def succeed(self) -> None:
        """Report that the call has succeeded."""
        self._limiter._succeed(self)

    def fail(self, error: BaseException) -> bool:
        """Report the call's error. True means a refusal that is no attempt, so acquire another permit."""
        return self._limiter._fail(self, error)

    def __enter__(self) -> Permit:
        return self

    def __exit__(self, *details: object) -> None:
        self._limiter._release(self)


class Limiter:
    """Gives permits in the order in which they were asked for. `warn` gets the first refusal that is no attempt."""

    def __init__(
        self,
        workers: int,
        max_outage: float = MAX_OUTAGE,
        warn: Callable[[BaseException], None] | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self.max_outage, self._warn, self._clock = max_outage, warn, clock

        self._lock = threading.Lock()  # guards all below
        self._rate = Rate(workers)
        self._permits: set[Permit] = set()
        self._queue: deque[threading.Event] = deque()  # each wakes one that waits
        self._histories: dict[Hashable, _History] = {}
        self._credits: dict[type, int] = {}
        self._refused_since = math.inf  # no call has succeeded since
        self._due = -math.inf  # when the last refusal has allowed another call

    def try_acquire(self, names: Sequence[Hashable], is_unwanted: Callable[[], bool]) -> Permit | None:
        """Return a permit if that takes no waiting."""
        with self._lock:
            now = self._clock()
            if self._queue or self._rate.delay(now) or self._rest(names, now):
                return None
            return self._grant(names, is_unwanted, now)

    def acquire(self, names: Sequence[Hashable], is_unwanted: Callable[[], bool]) -> Permit | None:
        """Wait for the turn of a call for the objects or parts of these names. Return None once it is unwanted.

        A call that becomes unwanted later, as by a timeout, may hang, so it loses its place. Any thread may call
        `is_unwanted`, which must not block.
        """
        if permit := self.try_acquire(names, is_unwanted):
            return permit

        woken = threading.Event()
        while not is_unwanted():
            with self._lock:
                rest = self._rest(names, self._clock())
            if not rest:
                break
            woken.wait(min(rest, _TICK))

        with self._lock:
            self._queue.append(woken)
        try:
            while not is_unwanted():
                step = self._step(names, is_unwanted, woken)
                if isinstance(step, Permit):
                    return step
                woken.wait(step)
                woken.clear()
        finally:
            with self._lock:
                self._queue.remove(woken)
                self._wake_first()
        return None

    def calls_in_progress(self) -> int:
        return len(self._permits)

    def outage(self) -> float:
        """Return for how many seconds calls have been refused, while none has succeeded."""
        with self._lock:
            now = self._clock()
            return max(now - self._refused_since, 0) if now - self._due <= _IDLE else 0

    def _step(self, names: Sequence[Hashable], is_unwanted: Callable[[], bool], woken: object) -> float | Permit:
        """Return the permit, or the seconds to wait for it."""
        with self._lock:
            if self._queue[0] is not woken:
                return _TICK

            for permit in [permit for permit in self._permits if permit.is_unwanted()]:
                self._end(permit)
            now = self._clock()
            return min(self._rate.delay(now), _TICK) or self._grant(names, is_unwanted, now)

    def _rest(self, names: Sequence[Hashable], now: float) -> float:
        if not self._histories:
            return 0
        return max([0, *(self._histories[name].rests_until - now for name in names if name in self._histories)])

    def _grant(self, names: Sequence[Hashable], is_unwanted: Callable[[], bool], now: float) -> Permit:
        permit = Permit(self, self._rate.begin(now), names, is_unwanted)
        self._permits.add(permit)
        return permit

    def _wake_first(self) -> None:
        if self._queue:
            self._queue[0].set()

    def _end(self, permit: Permit) -> None:
        if permit in self._permits:
            self._permits.remove(permit)
            self._rate.end()

    def _release(self, permit: Permit) -> None:
        if permit in self._permits:
            with self._lock:
                self._end(permit)
                self._wake_first()

    def _succeed(self, permit: Permit) -> None:
        with self._lock:
            self._rate.note_success(permit.call, self._clock())
            self._refused_since = math.inf

            for name in permit.names if self._histories else ():
                if (history := self._histories.pop(name, None)) and history.error:
                    self._credits[history.error] = _CREDIT
            self._end(permit)
            self._wake_first()

    def _fail(self, permit: Permit, error: BaseException) -> bool:
        seconds, warn = retry_after(error), None
        with self._lock:
            if seconds is None:
                self._note_error(permit, type(error))
            is_excused = seconds is not None and self._note_refusal(permit, seconds)
            if is_excused:
                warn, self._warn = self._warn, None
            self._end(permit)
            self._wake_first()

        if warn:
            warn(error)
        return is_excused

    def _note_error(self, permit: Permit, kind: type) -> None:
        """Lower the rate for a type of error that passes. A batch may have failed for its size."""
        if len(permit.names) != 1:
            return

        history = self._history(permit.names[0])
        if history.error is None and self._credits.get(kind):
            self._credits[kind] -= 1
            self._rate.note_overload(permit.call, self._clock())
        history.error = kind

    def _note_refusal(self, permit: Permit, seconds: float) -> bool:
        """Return False if the refusals of the process, or those of an object, have lasted too long."""
        now = self._clock()
        if permit.call.began - self._due > _IDLE or self._refused_since > now:
            self._refused_since = now
        left = self._refused_since + self.max_outage - now
        seconds = max(min(seconds, left), 0)
        self._due = max(self._due, now + seconds)

        if left <= 0:
            self._rate.end_pause()  # from here on, the agent decides when to call
            return False

        histories = [self._history(name) for name in permit.names]
        if any(h.refusals >= _MIN_REFUSALS and now - h.refused_since >= self.max_outage for h in histories):
            return False

        for history in histories:
            rest = min(_FIRST_REST * 2 ** min(history.refusals - 1, 10), MAX_PAUSE, left) if history.refusals else 0
            history.refusals += 1
            history.refused_since, history.rests_until = min(history.refused_since, now), now + max(seconds, rest)
        self._rate.note_refusal(permit.call, now, seconds)
        return True

    def _history(self, name: Hashable) -> _History:
        if name not in self._histories and len(self._histories) >= _MAX_NAMES:
            del self._histories[next(iter(self._histories))]
        return self._histories.setdefault(name, _History())
