"""Processes an item that has parts, and tells the agent the outcome: a result, a partial one, or a failure."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable, Iterable, Iterator
from hashlib import blake2b

from ..._encoding.forms import SKIPPED
from ..._errors import Error
from ..._video.losses import DamagedVideoError
from ..bar import Bar
from ..causes import cause_of
from ..checkpoints import part_answers
from ..checkpoints.part_answers import Answers, Saver
from ..executor.signals import Signals
from ..inputs.parts import PartKind
from ..item import JobItem
from ..wire import MAX_DATA, Message
from .connection import Connection, Lease
from .part_loop import PartLoop, PartWork
from .run import Run

# Answers that have taken this many seconds are saved before their result. That is dropped if its file has changed.
WORTH_SAVING = 0.25

_LONGEST_SEGMENT = 600.0  # seconds
_MAX_GAPS = 200  # the agent keeps no more


@contextlib.contextmanager
def processing_parts(run: Run, kind: PartKind, bar: Bar) -> Iterator[None]:
    """Make a run call its function for parts."""
    work = PartWork(run, kind)
    run.process_parts = lambda *arguments: PartWorker(run, work, *arguments).process()
    bar.note = lambda: f", {work.answered:,} {kind.noun}s" if work.answered else ""
    try:
        yield
    finally:
        work.pool.close()


class PartWorker:
    """For one lease. `answer_unread` is that of the worker."""

    def __init__(
        self,
        run: Run,
        work: PartWork,
        connection: Connection,
        signals: Signals,
        lease: Lease,
        answer_unread: Callable[[Lease, JobItem], bool],
    ) -> None:
        self._run, self._kind, self._connection, self._signals = run, work.kind, connection, signals
        self._lease, self._answer_unread = lease, answer_unread
        self._item = JobItem(run.client, lease.fields, lease.data, run.prefix)
        self._may_save = "parts" in lease.fields  # not before all agents know saved parts

        self._saver = Saver(self._send_saved)
        self._answers = Answers(work.kind, self._identify_source, self._saver)
        self._loop = PartLoop(run, work, self._item, self._answers, signals, connection, self._is_lost)

    def process(self) -> None:
        """Answer the item. Whatever ends that early, such as a signal, the finished parts are saved."""
        self._connection.on_tick = self._on_tick
        try:
            with contextlib.closing(self._answers):
                self._process()
        finally:
            self._connection.on_tick = None
            self._saver.save()
            self._item._release()

    def _identify_source(self) -> str:
        """Return a checksum of the chain's first input. A linked file's stamp would also fit other bytes."""
        fields = self._lease.fields
        if source := fields.get("source"):  # it has `content` if the first step has recorded that
            return str(source.get("content") or source["checksum"])
        if not fields.get("linked"):
            return self._item.checksum

        digest = blake2b()  # the agent knows the `content` of a large file in some runs only
        with self._item._open_file() as file:
            while piece := file.read(1 << 20):
                digest.update(piece)
        return digest.hexdigest()

    def _is_lost(self) -> bool:
        return self._connection.has_ended or self._connection.has_left or self._lease.is_revoked

    def _on_tick(self) -> None:
        """Run in the connection's thread, also while the worker's own is in a long call."""
        is_ending = self._run.stopping.is_set() or self._connection.has_heard_stop
        self._saver.save(0 if is_ending else part_answers.SAVE_INTERVAL)
        self._loop.interrupt_if_late()

    def _send_saved(self, lines: bytes) -> None:
        if self._may_save:
            self._connection.save(self._lease.id, lines)

    def _process(self) -> None:
        item = self._item
        try:
            if self._signals.call(self._kind.is_skipped, item):
                self._send({"content_type": SKIPPED}, ())
                return
            with item._reading():
                self._signals.call(self._answers.load, item, self._lease.fields.get("parts", {}), self._run.version)
            self._loop.run()
        except Exception as e:  # such as a full disk for the answers
            self._saver.save()
            self._fail(cause_of(e))
            return

        self._conclude()

    def _conclude(self) -> None:
        loop, trial = self._loop, self._run.trial
        failure = self._failure()
        if loop.is_finished and not failure and not self._item._read_error():
            self._saver.end(WORTH_SAVING)
            self._send({"content_type": self._kind.content_type}, self._answers.result())
            return

        self._saver.save()
        if loop.is_unread:
            self._fail(failure)
            return

        if trial and self._run.is_at_limit():
            trial.note_failure(self._item.key, failure)
            failure = None
        elif not loop.is_finished and not loop.doubt:
            self._connection.answer({"op": "return", "id": self._lease.id})
            return

        if self._may_save and self._answers.count and not self._item._read_error(verify=bool(failure)):
            self._send_partial(failure)
        else:
            self._fail(failure)

    def _failure(self) -> Message | None:
        """Return the fields of the object's failure, as far as it has one by now."""
        loop, error = self._loop, self._loop.read_error
        causes = [cause_of(error)] if error else []
        if count := self._answers.failed():
            causes.append(loop.failures.cause(count))
        if loop.doubt:
            causes.append(loop.doubt)
        if not causes:
            return None

        is_input_at_fault = error is None or (isinstance(error, Error) and error.code == "invalid_argument")
        has_failed_calls = bool(loop.doubt) or loop.failures.has_failed_calls
        return {
            "message": "; ".join(cause["message"] for cause in causes),
            "traceback": causes[-1].get("traceback", ""),
            "final": is_input_at_fault and (not loop.doubt or bool(self._run.broken)),
            "bad_input": is_input_at_fault and not has_failed_calls,
            "lasting": isinstance(error, DamagedVideoError) and not has_failed_calls,
        }

    def _fail(self, failure: Message | None) -> None:
        self._item._read_error(verify=True)
        if self._answer_unread(self._lease, self._item):
            return

        self._connection.answer({"op": "fail" if failure else "return", **self._about_item(), **(failure or {})})
        if failure:
            self._run.log_failure(self._item.key, failure)

    def _send_partial(self, failure: Message | None) -> None:
        fields = {"content_type": self._kind.content_type, "partial": {"gaps": self._gaps()}, **(failure or {})}
        self._send(fields, self._answers.result())
        if failure:
            self._run.log_failure(self._item.key, failure)

    def _gaps(self) -> list[list[float]]:
        """Return the periods of a recording's segment that have no answers."""
        if not self._run.is_on_recordings:
            return []

        error = self._loop.read_error
        losses = error.losses if isinstance(error, DamagedVideoError) else ()
        is_read = self._loop.is_read and (error is None or bool(losses))

        periods = [(loss.start, math.inf if loss.end is None else loss.end) for loss in losses]
        periods += [
            (start / 1000, math.inf if end is None else end / 1000) for start, end in self._answers.gaps(is_read)
        ]

        gaps: list[list[float]] = []
        for start, end in sorted(periods):
            if not gaps or (start > gaps[-1][1] and len(gaps) < _MAX_GAPS):
                gaps.append([start, start])
            gaps[-1][1] = max(gaps[-1][1], min(end, _LONGEST_SEGMENT))
        return gaps

    def _about_item(self) -> Message:
        return {"id": self._lease.id, "read_source": self._answers.has_read_source}

    def _send(self, fields: Message, lines: Iterable[bytes]) -> None:
        """Send a result in pieces, of which the first has the fields."""
        head, data = {"op": "result", **self._about_item()}, bytearray()

        for line in lines:
            data += line
            while len(data) > MAX_DATA:
                self._connection.answer({**head, **fields, "more": True}, bytes(data[:MAX_DATA]))
                fields = {}
                del data[:MAX_DATA]
        self._connection.answer({**head, **fields}, bytes(data))
