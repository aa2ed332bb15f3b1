"""Feeds the rows or frames that have no answer to the executor, and tries again those that fail."""

from __future__ import annotations

import contextlib
import itertools
import time
from collections import deque
from collections.abc import Iterator
from types import GeneratorType
from typing import Any

from ..._errors import InvalidArgumentError
from ..answers import part_answers
from ..bar import Bar
from ..causes import cause_of
from ..executor.calls import Call
from ..executor.parts import Part, PartKind
from ..executor.signals import Signals
from ..run import Run
from ..wire import Message
from .connection import Connection, Lease
from .loop import Loop
from .open_objects import OpenObjects
from .part_health import MIN_STREAK, Health
from .part_worker import PartWorker
from .turns import Turns

_MAX_PARKED = 64  # failed parts that wait while others are called; each may hold a frame
_STRIDE_FACTOR, _MAX_STRIDE = 4, 4096  # of the parts between two probes

# Rows that are read together cost a fifth less CPU time than if reads and calls alternate. A large row takes long to
# read, so the time also bounds the memory.
_ROWS_AHEAD, _READING_TIME = 32, 0.001


class PartWork:
    """What the connections of one run share."""

    def __init__(self, run: Run, kind: PartKind, bar: Bar) -> None:
        self.kind, self.health = kind, Health(run.workers, run.limiter.max_outage, run.is_patient)
        self.answered = 0  # for the bar, which may miss a few
        bar.note = lambda: f", {self.answered:,} {kind.noun}s" if self.answered else ""


class PartLoop(Loop):
    """One file may be the whole job, so `Health` judges the failures of parts, and not the agent."""

    def __init__(self, work: PartWork, run: Run, turns: Turns, connection: Connection, signals: Signals) -> None:
        super().__init__(run, turns, connection, signals)
        self._work, self._kind, self._health, self.noun = work, work.kind, work.health, work.kind.noun
        self._objects = OpenObjects(run, work.kind, connection, signals, self._executor)

        self._parked: list[Part] = []  # each has failed, and has attempts left
        self._unprepared = range(0)  # the orders of the latest adjacent parts whose `prepare` has failed
        self._has_marked_part = False  # the executor has got one last; see part_crashes
        self._is_probing = False
        self._reads_ahead = not (work.kind.is_decoded or run.has_batches or run.slots or run.preparer or run.trial)

    def _objects_per_call(self) -> int:
        return 1

    def _on_tick(self) -> None:
        # At a trial's limit, `conclude` saves the answers, after it has estimated the parts that are left.
        is_interrupted = self._run.stopping.is_set() and not self._run.is_at_limit()
        is_ending = is_interrupted or self._connection.has_heard_stop
        self._objects.save(0 if is_ending else part_answers.SAVE_INTERVAL)
        self._objects.report()
        super()._on_tick()

    def _process(self, leases: list[Lease]) -> None:
        self._turns.note_call(self._connection, [])  # the agent times no part, so a revoked object does not hang

        objects = self._objects
        with contextlib.closing(objects):
            try:
                objects.open(leases[0])
                while objects.all and not self._must_end():
                    self._step()
            finally:
                self._executor.clear()
                self._parked.clear()

            objects.conclude_all()

    def _step(self) -> None:
        executor, objects = self._executor, self._objects
        executor.settle_ended()
        expects_more = self._fill()

        if self._kind.is_ordered and (video := self._due_replay()):
            executor.clear()
            self._parked.clear()
            video.begin_replay()
            objects.forgive_and_rewind()
        elif objects.done:
            objects.conclude_done()
        elif self._health.is_doubted and (self._has_untried() or not self._health.tolerate()):
            self._probe()
        elif self._parked and (part := self._due_retry()):
            self._parked.remove(part)
            executor.retry(part)
        elif (self._parked and self._kind.is_ordered) or not executor.step(expects_more):
            self._connection.flush()
            executor.wait()

    def _due_replay(self) -> PartWorker | None:
        return next((owner for owner in self._objects.all if owner.needs_replay()), None)

    def _fill(self) -> bool:
        """Give the executor the parts that it can use. Report whether further ones are on their way."""
        executor, objects = self._executor, self._objects
        room = executor.room() if len(self._parked) < _MAX_PARKED else 0

        while room:
            part = objects.peek()
            if part is None:
                if not self._may_open() or not (leases := self._take_more(1)):
                    return bool(objects.unread) or (self._may_open() and self._expects_more())
                objects.open(leases[0])
                continue

            if (part.crashes or self._has_marked_part) and not executor.is_idle():
                return False
            self._has_marked_part = part.crashes > 0
            executor.add(objects.take())
            room -= 1
            if self._reads_ahead and not part.crashes:
                self._read_ahead()
        return False

    def _read_ahead(self) -> None:
        """Queue some further rows of the open object."""
        executor, objects = self._executor, self._objects
        deadline = time.monotonic() + _READING_TIME

        for _ in range(_ROWS_AHEAD):
            if time.monotonic() > deadline or not (part := objects.peek()) or part.crashes:
                return
            executor.add(objects.take())

    def _may_open(self) -> bool:
        """Report whether the executor needs another object. Until then, the agent can give that to another process."""
        has_batch = bool(self._executor.queue) and not self._run.preparer
        return self._objects.has_room() and not has_batch and not self._health.is_doubted and not self._must_end()

    def _has_untried(self) -> bool:
        return any(not part.failure for part in self._executor.queue) or self._objects.peek(wait=True) is not None

    def _due_retry(self) -> Part | None:
        """Untried parts go first until one has succeeded, because they show whether the function works at all."""
        can_learn = not self._kind.is_ordered and len(self._parked) < _MAX_PARKED and self._has_untried()
        now = time.monotonic()

        for part in self._parked:
            has_rested = now - part.failed_time >= self._health.rest(part.attempts, part.error, part.failed_at)
            if has_rested and (not can_learn or self._health.good_start >= part.failed_at):
                return part
        return None

    # The executor calls these.

    def renew(self, parts: list[Part]) -> None:
        for part in parts:
            part.given = self._kind.copy(part)
            if part.crashes:
                self._objects.save()

        if marks := parts[0].owner.marks:  # such an object is the only open one
            marks.begin(parts)

    def admit(self, call: Call) -> bool:
        if self._run.checkpoints and not self._run.checkpoints.writer.has_room():
            return False

        self._connection.await_room()
        call.began_at = self._health.clock
        return self._health.admit(len(call.parts), self._is_probing)

    def pause(self) -> None:
        pass

    def begin(self, call: Call) -> bool:
        return True

    def collect(self, value: Any) -> Any:
        return self._kind.collect(value) if type(value) is GeneratorType else value

    def encode(self, call: Call, values: list[Any]) -> list[Any]:
        if len(values) > 1:
            self._kind.share_reads(call.parts)
        return list(map(self._encode, call.parts, values, strict=False))

    def _encode(self, part: Part, value: Any) -> tuple[str, bytes] | InvalidArgumentError:
        try:
            return self._kind.encode(part, value)
        except InvalidArgumentError as e:
            return e
        except Exception as e:  # a value may run the user's code
            return InvalidArgumentError(f"result cannot be stored: {type(e).__name__}: {e}")

    def end(self, call: Call) -> None:
        self._health.end(len(call.parts))

    def take_answer(self, call: Call, part: Part, answer: tuple[str, bytes] | InvalidArgumentError) -> None:
        owner: PartWorker = part.owner
        if isinstance(answer, InvalidArgumentError):  # another call would be wasted
            part.failure = cause_of(answer)
            self._health.note_failure(is_news=not self._health.is_proven and not owner.answers.is_suspect(part))
            owner.fail_part(part, part.failure, self._health.good_start)
        elif owner.add_answer(part, *answer, call.began):
            self._health.note_success(call.began_at, part.error)
            self._run.has_succeeded = True
            self._work.answered += 1
            if self._kind.is_ordered:
                owner.replay.note_answer(part)

        if self._run.trial and owner.error is None:
            self._run.trial.spend(owner.item.key, None)
        self._objects.finish(part)

    def take_failure(self, part: Part, error: BaseException) -> None:
        owner: PartWorker = part.owner
        if not self.keeps(part, error):
            return

        was_doubted, is_news = self._health.is_doubted, self._is_news(part)
        part.failure, part.error, part.failed_time = cause_of(error), type(error), time.monotonic()
        part.failed_at = self._health.note_failure(is_news, self._run.limiter.outage())
        part.attempts += not was_doubted
        self._run.log_failure(f"{owner.item.key}, {self._kind.describe(part)},", part.failure)

        if self._run.trial:  # it makes one attempt
            self._run.trial.spend(owner.item.key, None)
        elif self._health.has_attempts_left(part.attempts, part.error):
            self._parked.append(part)
            return

        owner.fail_part(part, part.failure, self._health.good_start)
        self._objects.finish(part)

    def _is_news(self, part: Part) -> bool:
        """Report whether a failure may belong to an outage."""
        if part.failure or part.owner.answers.is_suspect(part):
            return False
        if part.failure_of_prepare() is None:
            return True

        # No call succeeds between the bad parts of one batch, so only a stretch of adjacent ones is a streak.
        first = self._unprepared.start if part.order == self._unprepared.stop else part.order
        self._unprepared = range(first, part.order + 1)
        return len(self._unprepared) >= MIN_STREAK

    def keeps(self, part: Part, error: BaseException | None) -> bool:
        owner: PartWorker = part.owner
        if error is not None and not self._kind.resumes and not owner.is_lost():
            owner.error = error  # the agent sends the object again
            if self._run.trial:
                self._run.trial.spend(owner.item.key, cause_of(error))

        if owner.is_lost():
            self.drop(part)
            return False
        if error is not None and not owner.answers.is_suspect(part):
            owner.replay.note_error(part)
        if owner.marks:
            owner.marks.end(part)
        return True

    def drop(self, part: Part) -> None:
        self._objects.finish(part)

    # The rest runs while the process is doubted.

    def _probe(self) -> None:
        """Make single calls until the doubt has ended. Give up the open objects if their parts cannot end it."""
        queued = self._executor.clear()
        self._objects.conclude_done()
        failed, self._parked = self._parked + [part for part in queued if part.failure], []

        for part in self._probes([part for part in queued if not part.failure], failed):
            if not self._await_probe():
                break

            self._call_alone(part)
            if part.failure and part not in failed:
                failed.append(part)
            if reason := self._health.end_probe():
                key = self._run.prefix + part.owner.item.key
                self._run.stop_as_broken(reason, {"key": key, **self._last_cause(failed, part.owner)})
            if not self._health.is_doubted or reason:
                break

        if not self._health.is_doubted:
            self._objects.forgive_and_rewind()
        elif self._run.broken or not self._must_end():
            self._give_up(failed)

    def _probes(self, queued: list[Part], failed: list[Part]) -> Iterator[Part]:
        """Bad parts lie together, so each is further from the last. If the job has no other objects, they repeat."""
        untried, stride, count = enumerate(itertools.chain(queued, self._objects.rest()), 1), _STRIDE_FACTOR, 0
        while last := deque(itertools.islice(untried, stride), maxlen=1):
            count, part = last[0]
            yield part
            stride = min(_STRIDE_FACTOR * stride, _MAX_STRIDE)

        if not self._has_other_work():
            self._health.tolerate(count)  # if that ends the doubt, no further probe is made

        for part in itertools.cycle([part for part in failed if part.owner.answers.is_open(part)]):
            if part.owner.is_lost() or (count and self._has_other_work()):
                return
            yield part
            count += 1

    def _has_other_work(self) -> bool:
        return self._connection.has_other_work(len(self._objects.all))

    def _await_probe(self) -> bool:
        """Wait for the turn of a probe. False means that it is no longer needed."""
        while self._health.is_doubted and not self._must_end():
            if self._health.begin_probe():
                self._run.log_pause()
                return True
            self._executor.wait()
        return False

    def _call_alone(self, part: Part) -> None:
        part.owner.pending += 1  # a probe may repeat, so it must not finish its object
        self._is_probing = True
        self._executor.add(part)

        while not self._executor.is_idle() and not self._must_end():
            if not self._executor.step(expects_more=False):
                self._executor.wait()

        self._executor.clear()
        self._parked.clear()
        self._is_probing = False

    def _give_up(self, failed: list[Part]) -> None:
        for part in failed:
            part.owner.answers.suspect(part)
        for owner in self._objects.all:
            owner.doubt = self._last_cause(failed, owner)
        self._objects.conclude_all()

    def _last_cause(self, failed: list[Part], owner: PartWorker) -> Message:
        for part in reversed(failed):
            if part.owner is owner and part.failure:
                return {**part.failure, "message": f"{self._kind.describe(part)}: {part.failure['message']}"}
        return {"message": "the calls for other objects have all failed"}
