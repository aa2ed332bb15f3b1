"""One call of a job's function, and the feed that supplies its inputs and takes its outcome."""

from __future__ import annotations

import math
import time
from types import GeneratorType
from typing import Any, Protocol

from ..._encoding.forms import batch_values, check_batch
from ..run import Run
from .batches import check_order
from .parts import Part
from .pool import CallTimeoutError, Task
from .signals import Signals, TimedOut
from .values import resolve


class Feed(Protocol):
    """What differs between files, and rows or frames. The executor's thread calls it, unless a method says otherwise.

    Each part that an executor gets ends in `take_answer`, `take_failure`, `drop`, or a `keeps` that returns False.
    """

    noun: str

    def renew(self, parts: list[Part]) -> None:
        """Begin an attempt: set each part's `given` to a value that no earlier attempt has changed."""

    def admit(self, call: Call) -> bool:
        """Report whether a call may be made now. Then `end` follows, before any outcome."""

    def pause(self) -> None:
        """Follow a call that must wait for the limiter. It runs in the call's thread."""

    def begin(self, call: Call) -> bool:
        """Report whether the function gets its inputs now. It runs in the call's thread."""

    def collect(self, value: Any) -> Any:
        """Finish one value that still runs the user's code, such as a generator. It runs in the call's thread."""

    def encode(self, call: Call, values: list[Any]) -> list[Any]:
        """Return the answers. It runs in the call's thread, because the next call may reuse an array."""

    def end(self, call: Call) -> None: ...

    def take_answer(self, call: Call, part: Part, answer: Any) -> None: ...

    def take_failure(self, part: Part, error: BaseException) -> None:
        """Follow a part that has failed alone, in `prepare` or in the function."""

    def keeps(self, part: Part, error: BaseException | None) -> bool:
        """Report whether a part stays queued after its batch has failed, or, without an error, was refused."""

    def drop(self, part: Part) -> None:
        """Follow a part whose object is lost."""


class Call(Task):
    """It ends with answers or an error. It has neither if it was refused, or if the run has stopped before it."""

    def __init__(self, run: Run, feed: Feed, signals: Signals, parts: list[Part]) -> None:
        super().__init__()
        self._run, self._feed, self._signals, self.parts = run, feed, signals, parts
        self.answers: list[Any] | None = None
        self.has_wrong_count = False
        self.began = 0.0  # when the function got its inputs
        self.began_at = 0  # by `Health.clock`

    def is_revoked(self) -> bool:
        """Report whether nobody waits for the answers any more."""
        return self.is_late() or all(part.owner.is_lost() for part in self.parts)

    def is_unwanted(self) -> bool:
        return self._run.stopping.is_set() or self.is_revoked()

    def run(self) -> None:
        """Only a stop signal or an exit is raised."""
        limiter, names = self._run.limiter, [(part.owner.name, part.index) for part in self.parts]
        permit = limiter.try_acquire(names, self.is_unwanted)
        if not permit:
            self._feed.pause()
            permit = self._signals.call(limiter.acquire, names, self.is_unwanted)
        if not permit:
            return

        with permit:
            if self._run.stopping.is_set() or not self._feed.begin(self):
                return

            try:
                values = self._signals.call_user(self._apply, self.is_revoked if self._run.has_timeout else None)
            except TimedOut:
                self.error = CallTimeoutError()
            except BaseException as e:
                self._signals.raise_if_deliberate(e)
                self.error = None if permit.fail(e) else e
            else:
                permit.succeed()
                self.answers = self._feed.encode(self, values)

    def _apply(self) -> list[Any]:
        """Return the function's value for each part."""
        run, feed = self._run, self._feed
        arguments = [part.preparation.value if part.preparation else part.given for part in self.parts]

        self.began = time.monotonic()
        self.deadline = self.began + run.timeout * len(arguments)
        try:
            if not run.has_batches:
                return [feed.collect(resolve(run.function(arguments[0]), self.is_revoked))]

            given = list(arguments)
            returned = resolve(run.function(given), self.is_revoked)
            if type(returned) is GeneratorType:  # each value may use the generator's variables
                returned = list(map(feed.collect, returned))

            if run.batch.may_be_columns(returned, len(arguments)):
                self.has_wrong_count = True
                raise ValueError("the function's tuple may hold a column for each field, or a result for each item")

            returned = batch_values(returned, feed.noun)
            if len(returned) != len(arguments):
                self.has_wrong_count = True
                run.batch.wrong_counts.add(len(returned))
            elif run.batch.may_fit_by_chance(len(returned)):  # another call has shown that meanwhile
                self.has_wrong_count = True
                raise ValueError(f"the function returns {len(returned)} results for other batch sizes too")
            values = list(map(feed.collect, check_batch(returned, len(arguments), feed.noun)))
        finally:
            self.deadline = math.inf

        check_order(given, arguments)
        run.batch.right_counts.add(len(arguments))
        return values
