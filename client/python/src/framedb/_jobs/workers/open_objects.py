"""The objects with rows or frames that one connection works on. Their open parts form one stream."""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Generator, Iterator

from ..executor.executor import Executor
from ..executor.parts import Part, PartKind
from ..executor.preparation import usable_cores
from ..executor.signals import Signals
from ..inputs.read_ahead import ReadAhead
from ..run import Run
from .connection import Connection, Lease
from .part_worker import PartWorker

_MIN_DECODED = 2  # frames that a decoder may be ahead, or else its share of a batch


class OpenObjects:
    """Only the executor's thread may use it, except for `save` and `report`."""

    def __init__(self, run: Run, kind: PartKind, connection: Connection, signals: Signals, executor: Executor) -> None:
        self._run, self._kind, self._connection = run, kind, connection
        self._signals, self._executor = signals, executor
        self._decoders = _count_decoders(run, kind)

        self.all: list[PartWorker] = []
        self.unread: list[PartWorker] = []
        self.done: list[PartWorker] = []  # they wait for `conclude_done`
        self._latest: PartWorker | None = None
        self._next: Part | None = None
        self._orders = itertools.count()

    def has_room(self) -> bool:
        return len(self.all) < self._run.max_open and len(self.unread) < max(self._decoders, 1)

    def open(self, lease: Lease) -> None:
        self._connection.start_more([lease])
        owner, previous = PartWorker(self._run, self._kind, self._connection, lease), self._latest
        self.all.append(owner)
        if not owner.load(self._signals):
            self._close(owner)
            return

        if previous and previous.is_read and previous.has_given_last:
            owner.has_given_last = self._kind.continues(previous.item, owner.item)
        self._latest = owner
        self.unread.append(owner)

    def peek(self, wait: bool = False) -> Part | None:
        """Return the next part that needs a call. Unless `wait` is true, it waits for no decoder's thread."""
        while self._next is None and self.unread:
            owner = self._ready_object(wait) if self._decoders else self.unread[0]
            if owner is None:
                break

            self._next = None if owner.is_lost() else owner.read()
            if self._next is None and not self._pass_over(owner):
                break
        return self._next

    def take(self) -> Part:
        """Remove the part that `peek` has returned."""
        assert self._next
        part, self._next = self._next, None
        part.order = next(self._orders)
        return part

    def rest(self) -> Iterator[Part]:
        while self.peek(wait=True):
            yield self.take()

    def _ready_object(self, wait: bool) -> PartWorker | None:
        ready = [owner for owner in self.unread[: self._decoders] if owner.is_ready(self._read_ahead)]
        queue = self._executor.queue
        if queue and queue[-1].owner in self.unread and not self._run.batches_span_objects:
            ready = [owner for owner in ready if owner is queue[-1].owner]  # any other would cut the batch short

        if ready:
            return ready[0]
        return self.unread[0] if wait else None

    def _read_ahead(self, parts: Generator[Part]) -> ReadAhead:
        def capacity() -> int:
            sharing = max(len(self.unread), 1) if self._run.batches_span_objects else 1
            return max(self._run.batch.size // sharing, _MIN_DECODED)

        return ReadAhead(parts, capacity, self._executor.wake)

    def _pass_over(self, owner: PartWorker) -> bool:
        """Follow a read that has given no part, and report whether to read on. A million may have their answers."""
        if owner.is_read or owner.is_lost():
            self.unread.remove(owner)
            self._note_if_done(owner)

        self._signals.check()
        self._executor.settle_ended()
        return not self._run.stopping.is_set() or self._run.is_at_limit()

    def finish(self, part: Part) -> None:
        """Follow a part that gets no further call."""
        owner: PartWorker = part.owner
        if part.crashes:
            owner.saver.save()
        if owner.marks:
            owner.marks.end(part)

        owner.pending -= 1
        owner.counter.computed += 1
        if owner.counter.wants_estimate:  # the next read may be many calls away
            owner.counter.estimate(self._kind, owner.item)
        self._note_if_done(owner)

    def _note_if_done(self, owner: PartWorker) -> None:
        if not owner.pending and owner not in self.unread:
            self.done.append(owner)

    def forgive_and_rewind(self) -> None:
        """Follow an outage: take back the failures that it may have caused, and read each object again."""
        self.unread, self.done, self._next = list(self.all), [], None
        for owner in self.all:
            for index in owner.failures.forgive():
                owner.answers.reopen(index)
            owner.rewind()

    def save(self, older_than: float = 0) -> None:
        for owner in list(self.all):
            owner.saver.save(older_than)

    def report(self) -> None:
        for owner in list(self.all):
            owner.counter.tick()

    def conclude_done(self) -> None:
        while self.done:
            owner = self.done.pop(0)
            owner.conclude()
            self._close(owner)

        if self.all:  # otherwise the answers go with the next start, which saves two changes of the thread
            self._connection.flush()

    def conclude_all(self) -> None:
        """Answer each object as it is now. The executor must be idle."""
        if self._run.is_at_limit():
            self.peek(wait=True)  # the last call may have been for an object's last part

        self.unread, self.done, self._next = [], list(self.all), None
        self.conclude_done()

    def close(self) -> None:
        with contextlib.ExitStack() as stack:
            for owner in self.all:
                stack.callback(self._close, owner)

    def _close(self, owner: PartWorker) -> None:
        self.all.remove(owner)
        owner.close()


def _count_decoders(run: Run, kind: PartKind) -> int:
    """Return how many objects are read at once in threads. With 0, the executor's thread reads one after the other."""
    if not kind.is_decoded:
        return 0
    if kind.is_ordered:
        return 1 if run.preparer else 0
    if run.preparer:
        return run.preparer.threads
    return min(run.workers, usable_cores()) if run.slots else 0
