"""Gives a job the version of a run, before that run takes any object."""

from __future__ import annotations

import contextlib
from functools import partial

from ..executor.signals import Signals
from ..run import Run
from .connection import Bell, Lease
from .file_loop import FileLoop
from .turns import Turns
from .worker import Runner


def take_over(run: Run) -> None:
    """Join the job and leave it. Raises the errors with which the agent would refuse the run."""
    hello = {name: value for name, value in run.hello().items() if name not in ("function", "fingerprint")}
    visit = Run(run.client, run.target, run.name, hello, run.function)

    with contextlib.closing(Bell()) as bell:
        Runner(visit, None, partial(_Visit, visit, Turns())).serve(bell, Signals(bell.writer, can_time_out=False))


class _Visit(FileLoop):
    def _process(self, leases: list[Lease]) -> None:
        self._run.stopping.set()  # the goodbye returns them

    def _has_other_business(self) -> bool:
        if self._connection.has_worked:
            self._run.stopping.set()
        return super()._has_other_business()
