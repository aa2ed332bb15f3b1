"""Calls the function for the parts of one object that have no answer, and tries again those that fail."""

from __future__ import annotations

import contextlib
import itertools
import logging
import queue
import time
from collections import deque
from collections.abc import Callable, Generator, Iterator

from ..._errors import InvalidArgumentError
from ..causes import TIMED_OUT, cause_of
from ..checkpoints.part_answers import Answers
from ..executor.part_calls import MAX_HANGING, Call, Caller, CallTimeoutError, Pool
from ..executor.signals import Signals, Terminated, TimedOut
from ..inputs.parts import Part, PartKind
from ..item import JobItem
from ..wire import Message
from .connection import Connection
from .part_failures import Failures
from .part_health import Health
from .run import ReorderedError, Run

_log = logging.getLogger("framedb")

_TICK = 0.05  # seconds between two looks at what a wait may have missed
_MAX_PARKED = 64  # failed parts that wait while others are called; each may hold a frame
_STRIDE_FACTOR, _MAX_STRIDE = 4, 4096  # of the parts between two probes


class PartWork:
    """What the objects of one call of `run` share."""

    def __init__(self, run: Run, kind: PartKind) -> None:
        self.kind, self.pool = kind, Pool(run.workers)
        self.health = Health(run.workers, run.limiter.max_outage, run.is_patient)
        self.is_inline = run.workers == 1 or (kind.is_ordered and not run.has_timeout)
        self.answered = 0  # for the bar, which may miss a few


class PartLoop:
    """Goes through an object in passes. A further one follows only a doubt, whose probes skip parts.

    `is_lost` says that the agent has taken the object away.
    """

    def __init__(
        self,
        run: Run,
        work: PartWork,
        item: JobItem,
        answers: Answers,
        signals: Signals,
        connection: Connection,
        is_lost: Callable[[], bool],
    ) -> None:
        self._run, self._work, self._item, self._answers, self._signals = run, work, item, answers, signals
        self._kind, self._health, self._connection, self._is_lost = work.kind, work.health, connection, is_lost
        self._caller = Caller(run, work.kind, (item.bucket, item.key), is_lost)

        self._unread: Iterator[Part] = iter(())  # the open parts that this pass has not reached
        self._untried: deque[Part] = deque()
        self._alone: deque[Part] = deque()  # of a batch that has failed
        self._parked: list[Part] = []  # each has failed, and has attempts left
        self._running: set[Call] = set()
        self._ended: queue.SimpleQueue[Call] = queue.SimpleQueue()
        self._last = -1  # the index of the part that the function has had last
        self._failed_batch: tuple[int, str, set[int]] | None = None  # its size, its cause, and the parts that are open
        self._inline_call: Call | None = None
        self._is_simple = work.is_inline and not run.has_batches and not run.trial

        self.failures = Failures(work.kind.noun)
        self.is_read = False
        """A pass has reached the object's end, or `read_error`."""
        self.read_error: Exception | None = None
        self.is_unread = False
        """A call has returned although the object or its source could not be read, so the object must go back."""
        self.is_finished = False
        """Each part has an answer, or has failed for good."""
        self.doubt: Message | None = None
        """The last failure, if the object was given up because no call succeeds."""

    def run(self) -> None:
        """Return when the object is finished, lost or given up, or the run stops. Raises what a signal does."""
        while not self.is_finished and not self.doubt and not self._must_end():
            with contextlib.closing(self._open_parts()) as self._unread:
                try:
                    self.is_finished = self._call_all()
                finally:
                    self._await_running()

                if not self.is_finished and not self._must_end():
                    self._probe()
            self._untried, self._alone, self._parked = deque(), deque(), []

        self._kind.finish(self._item, self.is_finished and self._last == self._answers.seen() - 1)

    def interrupt_if_late(self) -> None:
        """End a call in the worker's own thread that has exceeded its timeout. Any thread may call this."""
        if (call := self._inline_call) and call.is_late():
            self._inline_call = None
            self._signals.interrupt()

    def _must_end(self) -> bool:
        self._signals.check()
        return self._run.stopping.is_set() or self._is_lost() or self.is_unread

    def _open_parts(self) -> Generator[Part, None, None]:
        self.is_read = False
        with contextlib.closing(self._kind.read(self._item)) as parts:
            for index in itertools.count():
                try:
                    part = next(parts)
                except Exception as e:
                    self.is_read, self.read_error = True, None if isinstance(e, StopIteration) else e
                    return

                part.index = index
                is_open = self._answers.is_open(part)
                if is_open and not part.fault:
                    yield part
                elif self._must_end() and not self._run.is_at_limit():  # at its limit, an object may still be whole
                    return
                elif is_open:
                    self._fail_for_good(part, {"message": part.fault})

    def _has_untried(self, count: int = 1) -> bool:
        if len(self._untried) < count:
            self._untried.extend(itertools.islice(self._unread, count - len(self._untried)))
        return bool(self._untried)

    def _call_all(self) -> bool:
        """Report whether all parts are finished. Otherwise the process is doubted, or the work must end."""
        while True:
            while self._running and self._take_ended(0):
                pass

            if self._must_end() and not self._run.is_at_limit():
                return False
            if not (self._running or self._parked or self._alone or self._has_untried()):
                return self.is_read
            if self._health.is_doubted and (self._has_untried() or not self._health.tolerate()):
                return False
            if self._run.is_at_limit():
                return False

            self._connection.await_room()
            if not self._start_next():
                self._take_ended(_TICK)
            elif self._is_simple:
                self._call_while_all_succeed()

    def _call_while_all_succeed(self) -> None:
        """Do what `_call_all` does for single calls in this thread, but quicker, because there is no choice."""
        while not (self._parked or self._alone or self._untried) and (part := next(self._unread, None)):
            if self._must_end() or not self._health.admit(1):
                self._untried.append(part)
            else:
                self._connection.await_room()
                self._start([part])

    def _start_next(self) -> bool:
        """Begin a call if one is due and has room. False means that there is nothing to do but wait."""
        if self._running and self._kind.is_ordered:
            return False
        if not self._work.is_inline and not self._work.pool.reserve(_TICK):
            return True

        parts: list[Part] = []
        try:
            parts = self._take_due()
        finally:
            if not parts and not self._work.is_inline:
                self._work.pool.release()

        if parts:
            self._start(parts)
        return bool(parts)

    def _take_due(self) -> list[Part]:
        """Remove the parts for the next call from their queue, if it may begin."""
        origin: deque[Part] | list[Part]
        if due := self._parked and self._due_retry():
            origin, parts = self._parked, [due]
        elif self._parked and (self._kind.is_ordered or len(self._parked) >= _MAX_PARKED):
            return []
        elif self._alone:
            origin, parts = self._alone, [self._alone[0]]
        else:
            size = self._run.batch.size
            self._has_untried(size)
            origin, parts = self._untried, list(itertools.islice(self._untried, size))

        parts = self._admitted(parts)
        for part in parts:
            origin.remove(part)
        return parts

    def _admitted(self, parts: list[Part]) -> list[Part]:
        trial = self._run.trial
        if trial:
            parts = parts[: trial.take(len(parts), lambda: True)]
        if parts and self._health.admit(len(parts)):
            return parts

        if trial:
            trial.give_back(len(parts))
        return []

    def _due_retry(self) -> Part | None:
        """Untried parts go first until one has succeeded, because they show whether the function works at all."""
        may_wait = not self._kind.is_ordered and len(self._parked) < _MAX_PARKED
        can_learn = may_wait and (bool(self._alone) or self._has_untried())
        now = time.monotonic()

        for part in self._parked:
            has_rested = now - part.failed_time >= self._health.rest(part.attempts, part.error, part.failed_at)
            if has_rested and (not can_learn or self._health.good_start >= part.failed_at):
                return part
        return None

    def _start(self, parts: list[Part]) -> None:
        call = Call(parts, self._health.clock, self._last)
        for part in parts:
            self._kind.begin(self._item, part, part.index == self._last + 1)
            self._last = part.index

        if not self._work.is_inline:
            self._running.add(call)
            self._work.pool.submit(self._caller, call, self._ended.put)
            return

        self._inline_call = call
        try:
            self._signals.call(self._caller.make, call, is_revoked=call.is_late if self._run.has_timeout else None)
        except TimedOut:  # it has come just as the call ended
            call.error = None if call.answers else CallTimeoutError()
        except BaseException:
            if call.answers:
                self._settle(call)
            raise

        if self._signals.stop:  # the function has swallowed it, so its value may be incomplete
            raise self._signals.stop
        self._settle(call)

    def _take_ended(self, seconds: float) -> bool:
        """Settle a call of the pool that has ended, or wait this long for one. Report whether there was one."""
        try:
            call = self._ended.get(timeout=seconds)
        except queue.Empty:
            if self._run.has_timeout:
                self._abandon_late_calls()
            return False

        self._running.remove(call)
        self._settle(call)
        return True

    def _abandon_late_calls(self) -> None:
        pool = self._work.pool
        for call in [call for call in self._running if call.is_late() and pool.abandon(call)]:
            self._running.remove(call)
            timed_out = Call(call.parts, call.began_at, call.before)  # the thread may still write to the other
            timed_out.error = CallTimeoutError()
            self._settle(timed_out)

        if pool.hanging >= MAX_HANGING:
            reason = f"{MAX_HANGING} threads hang in calls that have timed out: give the calls a timeout of their own"
            self._run.stop_as_broken(reason, self._item.key, TIMED_OUT)

    def _await_running(self) -> None:
        """Each call holds a place in the pool and in the trial, so it is settled even if its object is lost."""
        while self._running:
            self._take_ended(_TICK)

    def _settle(self, call: Call) -> None:
        self._health.end(len(call.parts))
        if isinstance(call.error, (KeyboardInterrupt, SystemExit, Terminated)):
            raise call.error

        if call.answers and self._is_guesswork(call.answers):
            self.is_unread, call.answers = True, None

        if call.answers:
            if self._run.has_batches:
                self._note_batch(call.parts)
            for part, answer in zip(call.parts, call.answers, strict=True):
                self._take_answer(call, part, answer)
            return

        if self._kind.is_ordered:
            self._last = call.before
        if call.error and len(call.parts) == 1:
            self._take_failure(call.parts[0], call.error)
            return

        if self._run.trial:
            self._run.trial.give_back(len(call.parts))
        self._alone.extendleft(reversed(call.parts))
        if isinstance(call.error, ReorderedError):
            self._run.batch.end_batches()
        elif call.error:
            _log.info("a batch has failed, so its %ss are tried one by one: %r", self._kind.noun, call.error)
            self._failed_batch = len(call.parts), _cause(call.error)["message"], {part.index for part in call.parts}

    def _is_guesswork(self, answers: list[tuple[str, bytes] | InvalidArgumentError]) -> bool:
        """Report whether the function may have swallowed the error of reading its source."""
        if not self._item._read_error():
            return False
        return any(isinstance(answer, tuple) and "s" in answer[0] for answer in answers)

    def _note_batch(self, parts: list[Part]) -> None:
        if self._failed_batch and parts[0].index in self._failed_batch[2]:
            size, cause, indexes = self._failed_batch
            indexes.remove(parts[0].index)
            if not indexes:
                self._run.batch.halve(size, cause)
        else:
            self._run.batch.note_success(len(parts))

    def _take_answer(self, call: Call, part: Part, answer: tuple[str, bytes] | InvalidArgumentError) -> None:
        if isinstance(answer, InvalidArgumentError):  # another call would be wasted
            part.failure = _cause(answer)
            self._health.note_failure(is_news=not self._health.is_proven and not self._answers.is_suspect(part))
            self._fail_for_good(part, part.failure)
        else:
            self._answers.add(part, *answer, call.began)
            self._health.note_success(call.began_at, part.error)
            self._run.has_succeeded = True
            self._work.answered += 1

        if self._run.trial:
            self._run.trial.spend(self._item.key, None)

    def _take_failure(self, part: Part, error: BaseException) -> None:
        was_doubted, is_news = self._health.is_doubted, not part.failure and not self._answers.is_suspect(part)
        part.failure, part.error, part.failed_time = _cause(error), type(error), time.monotonic()
        part.failed_at = self._health.note_failure(is_news, self._run.limiter.outage())
        part.attempts += not was_doubted
        self._run.log_failure(f"{self._item.key}, {self._kind.describe(part)},", part.failure)

        if self._run.trial:  # it makes one attempt
            self._fail_for_good(part, part.failure)
            self._run.trial.spend(self._item.key, None)
        elif self._health.has_attempts_left(part.attempts, part.error):
            self._parked.append(part)
        else:
            self._fail_for_good(part, part.failure)

    def _fail_for_good(self, part: Part, cause: Message) -> None:
        self._answers.fail(part)
        self.failures.add(part, self._kind.describe(part), cause, self._health.good_start)

    def _probe(self) -> None:
        """Make single calls until the doubt has ended. Set `doubt` if this object's parts cannot end it."""
        failed, self._parked = self._parked, []

        for part in self._probes(failed):
            if not self._await_probe():
                break

            self._start([part])
            self._await_running()
            self._parked.clear()
            if part.failure and part not in failed:
                failed.append(part)

            if reason := self._health.end_probe():
                self._run.stop_as_broken(reason, self._item.key, self._last_cause(failed))
            if not self._health.is_doubted or reason:
                break

        if self._health.is_doubted and (self._run.broken or not self._must_end()):
            self.doubt = self._last_cause(failed)
            for part in failed:
                self._answers.suspect(part)
        elif not self._health.is_doubted:
            for index in self.failures.forgive():
                self._answers.reopen(index)

    def _last_cause(self, failed: list[Part]) -> Message:
        if not failed or not (cause := failed[-1].failure):
            return {"message": "the calls for other objects have all failed"}
        return {**cause, "message": f"{self._kind.describe(failed[-1])}: {cause['message']}"}

    def _probes(self, failed: list[Part]) -> Iterator[Part]:
        """Bad parts lie together, so each is further from the last. If the job has no other objects, they repeat."""
        untried, stride, count = itertools.chain(self._alone.copy(), self._untried, self._unread), _STRIDE_FACTOR, 0
        while last := deque(itertools.islice(untried, stride), maxlen=1):
            yield last[0]
            stride, count = min(_STRIDE_FACTOR * stride, _MAX_STRIDE), count + 1

        for part in itertools.cycle([part for part in failed if self._answers.is_open(part)]):
            if count and self._connection.has_other_work():
                return
            yield part
            count += 1

    def _await_probe(self) -> bool:
        """Wait for the turn of a probe, and take its places. False means that it is no longer needed."""
        trial, pool = self._run.trial, None if self._work.is_inline else self._work.pool

        while self._health.is_doubted and not self._must_end():
            if pool and not pool.reserve(_TICK):
                continue

            has_place = not trial or trial.take(1, lambda: True)
            if has_place and self._health.begin_probe():
                self._run.log_pause()
                return True

            if trial and has_place:
                trial.give_back(1)
            if pool:
                pool.release()
            time.sleep(_TICK)
        return False


def _cause(error: BaseException) -> Message:
    return TIMED_OUT if isinstance(error, CallTimeoutError) else cause_of(error)
