"""Feeds whole files to the executor. Each is an object with one part."""

from __future__ import annotations

import time
from typing import Any

from ..answers.watched_item import WatchedItem
from ..bad_input import is_bad_input
from ..causes import TIMED_OUT
from ..executor.calls import Call
from ..executor.executor import TICK
from ..executor.parts import Part
from ..item import JobItem
from ..rows import collect
from .connection import Lease
from .file_worker import FileWorker
from .loop import Loop


class FileLoop(Loop):
    """The agent judges failures and outages, so a file that fails or is refused goes back at once."""

    noun = "item"

    def _objects_per_call(self) -> int:
        return self._run.batch.size

    def _process(self, leases: list[Lease]) -> None:
        executor = self._executor
        self._add(leases)
        try:
            while executor.queue and not self._must_end():
                if room := executor.room():
                    self._add(self._take_more(room))
                if not executor.step(room > 0 and self._expects_more()):
                    self._wait()
        finally:
            executor.clear()

    def _add(self, leases: list[Lease]) -> None:
        self._await_checkpoints()
        for lease in leases:
            part = Part(None, 0)
            part.owner = FileWorker(self._run, self._connection, self._signals, lease)
            if not part.owner.restore():
                self._executor.add(part)

    def _await_checkpoints(self) -> None:
        """Take no further files while answers cannot be written to the checkpoint directory."""
        checkpoints = self._run.checkpoints
        while checkpoints and not checkpoints.writer.has_room() and not self._must_end():
            self._connection.blame_nothing()
            checkpoints.writer.await_room(TICK)

    def _wait(self) -> None:
        self._turns.note_call(self._connection, [self._executor.queue[0].owner.lease])  # the last one does not hang
        if not self._run.preparer:
            self._connection.blame_nothing()
        elif self._run.has_timeout:
            self._connection.start_more([])  # the agent's timeout begins again, because the executor times `prepare`
        else:
            self._connection.flush()
        self._executor.wait()

    def renew(self, parts: list[Part]) -> None:
        for part in parts:
            file: FileWorker = part.owner
            part.given = file.item = JobItem(self._run.client, file.lease.fields, file.lease.data, self._run.prefix)
            part.release, file.has_started = file.item._release, True
            if file.checkpoints:
                part.given = WatchedItem(file.item, file.checkpoints.usage)

        if self._run.preparer:
            self._connection.start_more(_leases(parts))

    def admit(self, call: Call) -> bool:
        self._turns.note_call(self._connection, _leases(call.parts))
        return True

    def pause(self) -> None:
        self._connection.blame_nothing()

    def begin(self, call: Call) -> bool:
        return self._start(call) and (not self._run.has_timeout or self._outwait_earlier_call(call))

    def _start(self, call: Call) -> bool:
        prepared = self._executor.queue if self._run.preparer else ()
        return self._connection.start(_leases([*call.parts, *prepared]))

    def _outwait_earlier_call(self, call: Call) -> bool:
        """Let an attempt time out without a call, rather than lose a scarce thread to an object that hangs already."""
        if not self._turns.must_spare(self._connection, self._run.workers):
            return True

        while not call.is_unwanted():
            if not self._turns.must_spare(self._connection, self._run.workers):
                return self._start(call)
            time.sleep(TICK)
        return False

    def collect(self, value: Any) -> Any:
        return collect(value)

    def encode(self, call: Call, values: list[Any]) -> list[Any]:
        return values  # `take_answer` sends them before this thread's next call

    def end(self, call: Call) -> None:
        file: FileWorker = call.parts[0].owner
        if self._run.has_timeout and call.began and len(call.parts) == 1 and file.lease.is_revoked:
            file.note_outcome(TIMED_OUT)

    def take_answer(self, call: Call, part: Part, answer: Any) -> None:
        part.owner.send_result(answer)

    def take_failure(self, part: Part, error: BaseException) -> None:
        part.owner.fail(error)

    def keeps(self, part: Part, error: BaseException | None) -> bool:
        file: FileWorker = part.owner
        if file.answer_unread():
            return False

        if file.lease.has_changed():  # the function may have written to it, and would do so again
            self._connection.answer({"op": "return", "id": file.lease.id, "changed": True})
            return False
        if error is None or file.is_lost():
            file.give_back()
            return False
        if is_bad_input(file.item, error):
            file.fail(error)
            return False

        file.has_started = False  # so the agent can recall it during an outage
        return True

    def drop(self, part: Part) -> None:
        part.owner.give_back()


def _leases(parts: list[Part]) -> list[Lease]:
    return [part.owner.lease for part in parts]
