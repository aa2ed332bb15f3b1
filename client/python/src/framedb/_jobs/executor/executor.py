"""Takes parts through `prepare`, batches and calls. A whole file is an object with one part.

add ─► queue ─► prepared ─► batch ─► limit, slot, limiter ─► function ─► the feed's answer or failure
         ▲                                                      │
         └──────────── refused, or pieces of a batch ───────────┘
"""

from __future__ import annotations

import bisect
import logging
import queue
import time
from collections import deque

from ..causes import cause_of
from ..run import Run
from .batches import FailedBatch, ReorderedError, split
from .calls import Call, Feed
from .parts import Part
from .pool import CallTimeoutError, Pool
from .signals import Signals

_log = logging.getLogger("framedb")

TICK = 0.05  # seconds between two looks at what a wait may have missed
MAX_HANGING = 1000  # threads of a pool whose calls have timed out


class Executor:
    """Belongs to the thread of one connection. That thread calls the function itself, unless the run has slots."""

    def __init__(self, run: Run, feed: Feed, signals: Signals) -> None:
        self._run, self._feed, self._signals = run, feed, signals
        self._pool = Pool(run.workers, "framedb-call")  # ordered calls need only one thread, and so stay on it
        self._events: queue.SimpleQueue[Call | None] = queue.SimpleQueue()  # a call that has ended, or a wake-up

        self.queue: deque[Part] = deque()
        self._unprepared: list[Part] = []  # of the queue
        self._running = 0  # calls in the pool
        self._inline_call: Call | None = None
        self._next_order: int | None = None  # of the part that continues the function's state
        self._next_timeout_check = 0.0

    def is_idle(self) -> bool:
        return not self.queue and not self._running

    def room(self) -> int:
        """Return how many further parts it can use now."""
        run = self._run
        wanted = run.batch.size + run.depth
        if len(self.queue) >= wanted:
            return 0

        if not run.preparer:
            has_batch = self.queue and (self.queue[0].is_alone or self.queue[0].piece)
            if has_batch or (run.slots and not run.slots.has_free()):
                return 0

        return max((min(wanted, run.trial.left) if run.trial else wanted) - len(self.queue), 0)

    def add(self, part: Part) -> None:
        self.queue.append(part)
        self._prepare_afresh(part)

    def retry(self, part: Part) -> None:
        """Queue a part that has failed, before the untried ones."""
        if self._run.is_ordered:
            bisect.insort(self.queue, part, key=lambda other: other.order)
        else:
            self.queue.appendleft(part)
        self._prepare_afresh(part)

    def step(self, expects_more: bool) -> bool:
        """Make or start the next call. False means that there is nothing to do but `wait`.

        With `expects_more`, further parts are on their way, so a short batch waits for them.
        """
        run = self._run
        if self._unprepared:
            self._submit_preparations()
        if not self.queue or (self._running and run.is_ordered):
            return False

        parts = self._next_batch(expects_more)
        if self._drop_lost(parts):
            return True
        if run.preparer and not self._are_prepared(parts):
            return False
        if run.preparer and any(part.failure_of_prepare() is not None for part in parts):
            return self._fail_unprepared(parts)
        if run.is_ordered and self._mark_restarts(parts):
            return True
        return bool(parts) and self._start(parts)

    def wait(self) -> None:
        """Wait a moment for a call to end, or for `wake`."""
        try:
            call = self._events.get(timeout=TICK)
        except queue.Empty:
            call = None

        if call:
            self._settle(call)
        self.settle_ended()

    def wake(self) -> None:
        """End a `wait`. Any thread may call this."""
        if self._events.empty():
            self._events.put(None)

    def settle_ended(self) -> None:
        """Pass on the outcomes of the pool's calls, without waiting."""
        if self._run.has_timeout and time.monotonic() >= self._next_timeout_check:
            self._next_timeout_check = time.monotonic() + TICK
            self._abandon_late_tasks()

        while not self._events.empty():
            if call := self._events.get():
                self._settle(call)

    def interrupt_if_late(self) -> None:
        """End a call in the executor's own thread that has exceeded its timeout. Any thread may call this."""
        if (call := self._inline_call) and call.is_late():
            self._inline_call = None
            self._signals.interrupt()

    def clear(self) -> list[Part]:
        """Settle the calls in progress, and give back the parts that have had no outcome."""
        while self._running:
            self.wait()

        parts = list(self.queue)
        self.queue.clear()
        self._unprepared.clear()
        for part in parts:
            part.end_attempt()
        return parts

    def close(self) -> None:
        self._pool.close()

    def _prepare_afresh(self, part: Part) -> None:
        if self._run.preparer:
            part.end_attempt()
            self._unprepared.append(part)

    def _submit_preparations(self) -> None:
        assert self._run.preparer
        parts, self._unprepared = self._unprepared, []

        self._feed.renew(parts)
        for part in parts:
            part.preparation = self._run.preparer.submit(part.given, self._run.timeout)

    def _next_batch(self, expects_more: bool) -> list[Part]:
        first, size = self.queue[0], self._run.batch.size
        if size == 1 or first.is_alone:
            return [first]

        parts: list[Part] = []
        for part in self.queue:
            is_foreign = part.owner is not first.owner and not self._run.batches_span_objects
            if len(parts) == size or part.is_alone or part.piece != first.piece or is_foreign:
                return parts
            parts.append(part)

        may_grow = expects_more and len(parts) < size and not first.piece and self.room()
        return [] if may_grow else parts

    def _drop_lost(self, parts: list[Part]) -> bool:
        lost = [part for part in parts if part.owner.is_lost()]
        for part in lost:
            self.queue.remove(part)
            part.end_attempt()
            self._feed.drop(part)
        return bool(lost)

    def _are_prepared(self, parts: list[Part]) -> bool:
        """Ask the last one first. It is likely to end last, so a batch costs few wake-ups."""
        for part in reversed(parts):
            assert part.preparation
            part.preparation.on_end = self.wake
            if not part.preparation.has_ended():
                return False
        return True

    def _fail_unprepared(self, parts: list[Part]) -> bool:
        """Fail the first part that could not be prepared. The next part takes its place in the batch."""
        part, error = next((part, error) for part in parts if (error := part.failure_of_prepare()) is not None)
        self._signals.raise_if_deliberate(error)

        trial = self._run.trial
        if trial and not trial.take(1):
            return False

        self.queue.remove(part)
        self._feed.take_failure(part, error)
        part.end_attempt()
        if trial:
            trial.give_back(1)
        return True

    def _mark_restarts(self, parts: list[Part]) -> bool:
        """Find the parts whose predecessor has failed or was skipped. Report whether there are any."""
        expected, has_marked = self._next_order, False
        for part in parts:
            if part.follows and part.order != expected:
                part.follows, has_marked = False, True
                self._prepare_afresh(part)
            expected = part.order + 1
        return has_marked

    def _start(self, parts: list[Part]) -> bool:
        run = self._run
        call = Call(run, self._feed, self._signals, parts)
        if run.slots and not run.slots.take():
            return False
        if run.trial:
            del parts[run.trial.take(len(parts)) :]
        if run.batch.may_fit_by_chance(len(parts)):
            for part in parts:
                part.is_alone = True
            self._release(call)
            return True
        if not parts or not self._feed.admit(call):
            self._release(call)
            return False

        for _ in parts:
            self.queue.popleft()
        if not run.preparer:
            self._feed.renew(parts)

        if run.slots:
            self._pool.submit(call, lambda: self._events.put(call))
            self._running += 1
            return True

        self._inline_call = call
        try:
            call.run()
            self._settle(call)
        except BaseException:
            self.queue.extend(parts)  # so that `clear` releases them
            raise
        return True

    def _release(self, call: Call) -> None:
        if self._run.slots:
            self._run.slots.release(call)
        if self._run.trial:
            self._run.trial.give_back(len(call.parts))

    def _abandon_late_tasks(self) -> None:
        for pool in (self._pool, self._run.preparer.pool) if self._run.preparer else (self._pool,):
            pool.abandon_late_tasks()
            if pool.hanging >= MAX_HANGING:
                reason = f"{MAX_HANGING} threads hang in calls that have timed out"
                self._run.stop_as_broken(f"{reason}: give the calls a timeout of their own")

    def _settle(self, call: Call) -> None:
        if self._run.slots:
            self._running -= 1
        self._feed.end(call)

        if call.answers and not call.is_abandoned:
            self._take_answers(call, call.answers)
            call.answers = None  # a result, or the error of encoding it, would keep the function's tensors
        else:
            self._take_error(call, CallTimeoutError() if call.is_abandoned else call.error)
            call.error = None  # its traceback has the call, and that cycle would keep the function's tensors
        self._release(call)

    def _take_answers(self, call: Call, answers: list[object]) -> None:
        parts = call.parts
        self._next_order = parts[-1].order + 1
        if self._run.has_batches:
            self._run.batch.note_success(len(parts), parts[0].piece)

        for part, answer in zip(parts, answers, strict=True):
            self._feed.take_answer(call, part, answer)
        for part in parts:  # only now, because an answer may be the file of another item
            part.end_attempt()

    def _take_error(self, call: Call, error: BaseException | None) -> None:
        parts = call.parts
        if error is not None:
            self._signals.raise_if_deliberate(error)
            parts[0].follows, self._next_order = False, None  # nobody knows the function's state

        if error is not None and len(parts) == 1:
            parts[0].is_alone, parts[0].piece = True, None
            self._feed.take_failure(parts[0], error)
            parts[0].end_attempt()
            return

        kept = [part for part in parts if self._feed.keeps(part, error)]
        if isinstance(error, ReorderedError):
            self._run.batch.end_batches()
        elif error is not None and len(kept) == len(parts):  # otherwise a part that has left explains the error
            self._split(call, error)

        self.queue.extendleft(reversed(kept))
        for part in parts:
            part.end_attempt()
        for part in kept:
            self._prepare_afresh(part)

    def _split(self, call: Call, error: BaseException) -> None:
        _log.info("a batch has failed, so its %ss are tried in smaller ones: %r", self._feed.noun, error)
        failed = FailedBatch(len(call.parts), cause_of(error)["message"], call.parts[0].piece)

        # A piece may have the wrong count by chance, and each one that hangs would cost a thread.
        goes_singly = call.has_wrong_count or isinstance(error, CallTimeoutError)
        for part, piece in zip(call.parts, split(failed), strict=True):
            part.piece, part.is_alone = piece, goes_singly
