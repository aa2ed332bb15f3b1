"""Runs a job's workers: one in the caller's thread, or several in threads of their own."""

from __future__ import annotations

import contextlib
import contextvars
import logging
import math
import signal
import threading
import time
from collections.abc import Callable
from functools import partial

from ..bar import Bar
from ..causes import TIMED_OUT
from ..executor.signals import Signals
from ..run import Run
from ..wire import Message
from .connection import Bell, Connection
from .file_loop import FileLoop
from .loop import Loop
from .part_loop import PartLoop, PartWork
from .process import refusing_children, reserve_descriptors
from .turns import Turns
from .worker import Runner

_log = logging.getLogger("framedb")

STOP_GRACE = 5.0  # seconds for which calls may go on after a stop, since no signal can interrupt a thread
TERM_GRACE = 25.0  # the same after SIGTERM, since Kubernetes sends SIGKILL after 30 s

_TICK = 0.1  # seconds between two looks at the workers
_MAX_NAMED = 10  # objects in the error of a worker that hangs
_HANG_NOTICE = 5.0  # seconds for which all threads may hang before that is logged


def work(run: Run) -> Message:
    """Work until the agent ends the job, and return its `end`, whose `stored` counts for all workers.

    A run that has reached its limit, or whose threads all hang, ends by itself.
    """
    workers, turns, broken = run.workers, Turns(), {}
    reserve_descriptors(workers, run.connections, run.connections * run.max_open if run.preparer else 0)

    with (
        refusing_children(run.target.partition("?")[0]),
        contextlib.closing(Bell()) as bell,
        Signals(bell.writer, can_time_out=workers == 1 and run.has_timeout) as signals,
        run.checkpoints.writer if run.checkpoints else contextlib.nullcontext(),  # it syncs before SIGTERM takes effect
        contextlib.closing(Bar(run.name)) as bar,
        contextlib.closing(run.preparer.pool) if run.preparer else contextlib.nullcontext(),
    ):
        new_loop: Callable[[Connection, Signals], Loop] = partial(FileLoop, run, turns)
        if run.kind:
            new_loop = partial(PartLoop, PartWork(run, run.kind, bar), run, turns)

        runners = [Runner(run, bar if number == 0 else None, new_loop) for number in range(run.connections)]
        if workers == 1:
            runners[0].serve(bell, signals)
        else:
            broken = _Threads(run, turns, runners).serve(signals)

        end = next((end for runner in runners if (end := runner.end())), None) or _last_counts(runners) | broken
        if "progress" in end:
            bar.update(end["progress"])

            # A worker that connects after another has finished begins a new run, which has compared nothing.
            ends = (runner.end() or end for runner in runners)
            end["progress"]["reused"] = max(other.get("progress", {}).get("reused", 0) for other in ends)
        return {**end, **run.broken, "stored": sum(runner.stored() for runner in runners)}


def _last_counts(runners: list[Runner]) -> Message:
    """Return the agent's latest answer to a goodbye. Without one, the counts are unknown."""
    answers = [runner.connection.last or {} for runner in runners if runner.connection]
    counted = [answer for answer in answers if "progress" in answer]
    return max(counted, key=lambda answer: answer["progress"]["done"], default={})


class _Threads:
    """The caller's thread gets the signals. It waits for connections, because a call that hangs keeps its thread."""

    def __init__(self, run: Run, turns: Turns, runners: list[Runner]) -> None:
        self._run, self._turns, self._runners = run, turns, runners
        self._errors: list[BaseException] = []

    def serve(self, signals: Signals) -> Message:
        """Return the `message` and the `failures` of a broken worker if all threads hang, and otherwise nothing."""
        try:
            for runner in self._runners:
                arguments = (self._serve_one, runner)
                threading.Thread(target=contextvars.copy_context().run, args=arguments, daemon=True).start()
            broken = signals.call(self._await_outcome)
        finally:
            self._run.stopping.set()
            try:
                signals.call(self._leave, signals.stop_number)
            finally:
                for runner in self._runners:
                    runner.close()

        if self._errors:
            raise self._errors[0]
        for runner in self._runners:
            if refusal := runner.refusal():
                raise refusal
        return broken

    def _serve_one(self, runner: Runner) -> None:
        try:
            with contextlib.closing(Bell()) as bell:
                runner.serve(bell, Signals(bell.writer, can_time_out=False))
        except BaseException as e:
            self._errors.append(e)
        finally:
            self._run.stopping.set()  # what ends one worker applies to all

    def _await_outcome(self) -> Message:
        run, last_free, has_warned = self._run, time.monotonic(), False

        while not run.stopping.wait(_TICK) and not any(runner.end() or runner.refusal() for runner in self._runners):
            calls = self._turns.hanging()
            keys = [lease.fields["key"].removeprefix(run.prefix) for leases in calls.values() for lease in leases]
            if run.trial and len(keys) >= run.trial.left:
                for key in keys:
                    run.trial.spend(key, TIMED_OUT)

            if len(calls) < run.workers:
                last_free = time.monotonic()
                continue

            reason = f"all its {run.workers} threads hang in calls that have timed out"
            if time.monotonic() - last_free >= run.limiter.max_outage:
                failures = [{"key": run.prefix + key, **TIMED_OUT} for key in sorted(set(keys))]
                remedy = "give the calls a timeout of their own, or exclude these objects"
                return {"message": f"{reason}: {remedy}", "failures": failures[:_MAX_NAMED]}
            if time.monotonic() - last_free >= _HANG_NOTICE and not has_warned:
                has_warned = True
                _log.warning("job %s: %s, and it stops unless one returns: %.500s", run.name, reason, sorted(set(keys)))
        return {}

    def _grace(self, number: int) -> float:
        """Return the seconds that the calls in progress get after a stop, which may be this signal."""
        if not number:
            return STOP_GRACE

        if count := self._run.limiter.calls_in_progress():
            how = "Ctrl-C again aborts them" if number == signal.SIGINT else f"for at most {TERM_GRACE:.0f} s"
            _log.warning(
                "job %s starts no further call, and waits for the %d in progress (%s)", self._run.name, count, how
            )
        return min(math.inf if number == signal.SIGINT else TERM_GRACE, max(self._run.longest_call(), STOP_GRACE))

    def _leave(self, number: int) -> None:
        """Let the calls end and their results be stored. If the process is killed meanwhile, nothing is blamed."""
        connections = [runner.connection for runner in self._runners if runner.connection]
        for connection in connections:
            connection.blame_nothing()

        deadline = time.monotonic() + self._grace(number)
        for connection in connections:
            while not connection.has_ended and time.monotonic() < deadline and connection not in self._turns.hanging():
                connection.await_end(_TICK)

        for connection in connections:
            connection.say_bye()
        for connection in connections:
            connection.leave()
