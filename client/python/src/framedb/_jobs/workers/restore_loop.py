"""A reader's worker. The agent offers it each object without a result once, and it answers only from checkpoints."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from functools import partial

from ..answers.file_checkpoints import FileCheckpoints
from ..answers.part_checkpoints import PartCheckpoints
from ..executor.parts import PartKind
from ..executor.signals import Signals
from ..executor.trial import Trial
from ..run import Run
from .connection import Bell, Connection, Lease
from .file_loop import FileLoop
from .file_worker import FileWorker
from .part_worker import PartWorker
from .turns import Turns
from .worker import Runner


def work_without_calls(run: Run, open_checkpoints: Callable[[], FileCheckpoints | PartCheckpoints]) -> int:
    """Return the number of restored answers. The checkpoints are opened only if an object lacks its result."""
    run.trial = Trial(0, run.stopping.set)  # at its limit, an unfinished object gets a partial result, and no failure

    with contextlib.closing(Bell()) as bell, contextlib.ExitStack() as stack:

        def prepare() -> FileCheckpoints | PartCheckpoints:
            if not run.checkpoints:
                run.checkpoints = open_checkpoints()
                run.checkpoints.writer.is_optional = True
                stack.enter_context(run.checkpoints.writer)
            return run.checkpoints

        Runner(run, None, partial(_RestoreLoop, run, prepare)).serve(bell, Signals(bell.writer, can_time_out=False))
    return run.checkpoints.restored if run.checkpoints else 0


class _RestoreLoop(FileLoop):
    """It takes whole objects, and gives its executor nothing."""

    def __init__(
        self,
        run: Run,
        prepare: Callable[[], FileCheckpoints | PartCheckpoints],
        connection: Connection,
        signals: Signals,
    ) -> None:
        super().__init__(run, Turns(), connection, signals)
        self._prepare = prepare

    def _process(self, leases: list[Lease]) -> None:
        self._connection.on_stored = self._prepare().confirm
        self._await_checkpoints()

        for lease in leases:
            if self._run.kind:
                self._restore_parts(self._run.kind, lease)
            elif not (file := FileWorker(self._run, self._connection, self._signals, lease)).restore():
                file.give_back()

    def _restore_parts(self, kind: PartKind, lease: Lease) -> None:
        with contextlib.closing(PartWorker(self._run, kind, self._connection, lease)) as worker:
            if not worker.load(self._signals):
                return

            is_worth_reading = not kind.is_decoded or worker.answers.has_earlier()
            while is_worth_reading and not worker.is_read and not worker.is_lost():
                worker.read()

            if worker.error:
                raise worker.error
            worker.conclude()
        self._connection.flush()
