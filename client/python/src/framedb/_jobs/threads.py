"""Runs a job's workers: one in the caller's thread, or several in threads of their own."""

from __future__ import annotations

import contextlib
import contextvars
import threading
import time

from .bar import Bar
from .connection import Bell
from .run import Run
from .signals import Signals
from .wire import Message
from .worker import Runner

STOP_GRACE = 5.0  # seconds for which calls may go on after a stop, since no signal can interrupt a thread

_TICK = 0.1  # seconds between two looks at the workers


def work(run: Run, workers: int) -> Message:
    """Work until the agent ends the job, and return its `end`, whose `stored` counts for all workers."""
    with (
        contextlib.closing(Bell()) as bell,
        Signals(bell.writer, can_time_out=workers == 1 and run.has_timeout) as signals,
        contextlib.closing(Bar(run.name)) as bar,
    ):
        runners = [Runner(run, bar if number == 0 else None) for number in range(workers)]
        if workers == 1:
            runners[0].serve(bell, signals)
        else:
            _Threads(run, runners).serve(signals)

        end = next(end for runner in runners if (end := runner.end()))
        if "progress" in end:
            bar.update(end["progress"])
        return {**end, "stored": sum(runner.stored() for runner in runners)}


class _Threads:
    """The caller's thread gets the signals. It waits for connections, because a call that hangs keeps its thread."""

    def __init__(self, run: Run, runners: list[Runner]) -> None:
        self._run, self._runners = run, runners
        self._errors: list[BaseException] = []

    def serve(self, signals: Signals) -> None:
        try:
            for runner in self._runners:
                arguments = (self._serve_one, runner)
                threading.Thread(target=contextvars.copy_context().run, args=arguments, daemon=True).start()
            signals.call(self._await_outcome)
        finally:
            self._run.stopping.set()
            try:
                signals.call(self._leave)
            finally:
                for runner in self._runners:
                    runner.close()

        if self._errors:
            raise self._errors[0]
        for runner in self._runners:
            if refusal := runner.refusal():
                raise refusal

    def _serve_one(self, runner: Runner) -> None:
        try:
            with contextlib.closing(Bell()) as bell:
                runner.serve(bell, Signals(bell.writer, can_time_out=False))
        except BaseException as e:
            self._errors.append(e)
        finally:
            self._run.stopping.set()  # what ends one worker applies to all

    def _await_outcome(self) -> None:
        while not self._run.stopping.wait(_TICK):
            if any(runner.end() or runner.refusal() for runner in self._runners):
                return

    def _leave(self) -> None:
        """Let the calls end and their results be stored. If the process is killed meanwhile, nothing is blamed."""
        connections = [runner.connection for runner in self._runners if runner.connection]
        for connection in connections:
            connection.blame_nothing()

        deadline = time.monotonic() + STOP_GRACE
        for connection in connections:
            connection.await_end(deadline - time.monotonic())

        for connection in connections:
            connection.say_bye()
        for connection in connections:
            connection.leave()
