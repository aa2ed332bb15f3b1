"""Calls the function for parts: in the worker's own thread, or in a pool that all objects of a run share."""

from __future__ import annotations

import contextvars
import math
import queue
import threading
import time
from collections.abc import Callable, Coroutine
from typing import Any

from ..._encoding.forms import check_batch
from ..._errors import InvalidArgumentError
from ..inputs.parts import Part, PartKind
from ..workers.run import Run, check_order
from .signals import Terminated, TimedOut

MAX_HANGING = 1000  # threads whose calls have timed out


class CallTimeoutError(Exception):
    """A call has taken longer than the timeout."""


class Call:
    """One call of the function, which is repeated while it is refused. It ends with answers, an error or neither."""

    __slots__ = ("answers", "before", "began", "began_at", "deadline", "error", "has_ended", "is_abandoned", "parts")

    def __init__(self, parts: list[Part], began_at: int, before: int) -> None:
        self.parts, self.began_at = parts, began_at  # by `Health.clock`
        self.before = before  # the index of the part that the function has had before
        self.began, self.deadline = 0.0, math.inf
        self.has_ended = self.is_abandoned = False  # in a pool
        self.answers: list[tuple[str, bytes] | InvalidArgumentError] | None = None
        self.error: BaseException | None = None

    def is_late(self) -> bool:
        return self.deadline < math.inf and time.monotonic() >= self.deadline


class Caller:
    """Makes the calls for one object. `is_lost` says that nobody wants their answers."""

    def __init__(self, run: Run, kind: PartKind, name: tuple[str, str], is_lost: Callable[[], bool]) -> None:
        self._run, self._kind, self._name, self._is_lost = run, kind, name, is_lost

    def make(self, call: Call) -> None:
        """Give a call its outcome, unless the run stops before it. Only a signal or an exit is raised."""
        run = self._run
        names = [(self._name, part.index) for part in call.parts]

        def is_unwanted() -> bool:
            return run.stopping.is_set() or self._is_lost() or call.is_late()

        while not is_unwanted() and (permit := run.limiter.acquire(names, is_unwanted)):
            with permit:
                try:
                    values = self._apply(call)
                except (KeyboardInterrupt, SystemExit, Terminated):
                    raise
                except TimedOut:
                    call.error = None if self._is_lost() else CallTimeoutError()
                except BaseException as e:
                    if permit.fail(e):
                        continue
                    call.error = e
                else:
                    permit.succeed()
                    call.answers = list(map(self._encode, call.parts, values))  # the function may reuse its arrays
                return

    def _apply(self, call: Call) -> list[Any]:
        run, arguments = self._run, [part.argument for part in call.parts]
        given = list(arguments) if run.has_batches else arguments[0]

        call.began = time.monotonic()
        call.deadline = call.began + run.timeout * len(arguments)
        try:
            returned = run.function(given)
            if isinstance(returned, Coroutine):
                from .tasks import wait_for

                returned = wait_for(returned, lambda: self._is_lost() or call.is_late())
            if not run.has_batches:
                return [returned]
            values = check_batch(returned, len(arguments), self._kind.noun)
        finally:
            call.deadline = math.inf

        check_order(given, arguments)
        return values

    def _encode(self, part: Part, value: Any) -> tuple[str, bytes] | InvalidArgumentError:
        try:
            return self._kind.encode(part, value)
        except InvalidArgumentError as e:
            return e
        except Exception as e:  # a value may run the user's code
            return InvalidArgumentError(f"result cannot be stored: {type(e).__name__}: {e}")


class Pool:
    """Has a place for each call that may be in progress. It starts threads as it needs them. Any thread may use it."""

    def __init__(self, workers: int) -> None:
        self._places = threading.Semaphore(workers)
        self._tasks: queue.SimpleQueue[tuple[Caller, Call, Callable[[Call], None]] | None] = queue.SimpleQueue()
        self._lock = threading.Lock()  # guards all below, and the end of each call
        self._threads = self._idle = 0
        self.hanging = 0

    def reserve(self, seconds: float) -> bool:
        """Wait for a place. Submit a call for it, or release it."""
        return self._places.acquire(timeout=seconds)

    def release(self) -> None:
        self._places.release()

    def submit(self, caller: Caller, call: Call, on_end: Callable[[Call], None]) -> None:
        with self._lock:
            if self._idle:
                self._idle -= 1
            else:
                context = contextvars.copy_context()
                threading.Thread(target=context.run, args=[self._serve], name="framedb-part", daemon=True).start()
                self._threads += 1
        self._tasks.put((caller, call, on_end))

    def abandon(self, call: Call) -> bool:
        """Give a call's place to another, because no signal can interrupt a thread. False means that it has ended."""
        with self._lock:
            if not call.has_ended:
                call.is_abandoned = True
                self.hanging += 1
                self._places.release()
            return call.is_abandoned

    def close(self) -> None:
        """Let each thread end after its call."""
        with self._lock:
            for _ in range(self._threads):
                self._tasks.put(None)

    def _serve(self) -> None:
        while task := self._tasks.get():
            self._make(*task)
            del task  # its frames may be large

    def _make(self, caller: Caller, call: Call, on_end: Callable[[Call], None]) -> None:
        try:
            caller.make(call)
        except BaseException as e:  # the object's thread raises it again
            call.error = e

        with self._lock:
            self._idle += 1
            if call.is_abandoned:
                self.hanging -= 1
                return
            call.has_ended = True

        on_end(call)
        self._places.release()
