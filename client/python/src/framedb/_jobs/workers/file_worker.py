"""One object whose function gets it whole: its item, and its answer to the agent."""

from __future__ import annotations

import contextlib
import os
from typing import Any

from ..._encoding.forms import BYTES, encode, is_file
from ..._errors import InvalidArgumentError
from ..answers.file_checkpoints import FileCheckpoints
from ..bad_input import is_bad_input
from ..causes import cause_of
from ..executor.signals import Signals, TimedOut
from ..item import JobItem
from ..rows import Rows
from ..run import Run
from ..wire import MAX_DATA, Message
from .connection import Connection, Lease
from .loop import answer_unread


class FileWorker:
    """For one lease. The agent decides about further attempts."""

    item: JobItem
    """That of the latest attempt."""
    has_started = False
    _answer: Rows | None = None  # a copy of what has been sent, for its checkpoint

    def __init__(self, run: Run, connection: Connection, signals: Signals, lease: Lease) -> None:
        self._run, self._connection, self._signals = run, connection, signals
        self.lease, self.name = lease, lease.name
        self.checkpoints = run.checkpoints if isinstance(run.checkpoints, FileCheckpoints) else None

    def is_lost(self) -> bool:
        return self.lease.is_revoked or self._connection.has_ended or (self.lease.is_recalled and not self.has_started)

    def give_back(self) -> None:
        self._connection.answer({"op": "return", "id": self.lease.id})

    def answer_unread(self) -> bool:
        return answer_unread(self._connection, self.lease, self.item)

    def restore(self) -> bool:
        """Answer from a checkpoint, and report whether there is one."""
        found = self.checkpoints.restore(self.lease.fields) if self.checkpoints else None
        if not found:
            return False

        # By its starts the agent finds a worker quick, and then lets its results share their commits.
        self._connection.start_more([self.lease])

        checkpoint, data = found
        message = {"op": "result", "id": self.lease.id, "content_type": checkpoint.content_type}
        message |= {
            "answer": checkpoint.label(),
            "functions": [checkpoint.function],
            "read_source": "s" in checkpoint.used,
        }

        left = data.size()
        for piece in data.pieces(MAX_DATA) if left else [b""]:
            left -= len(piece)
            self._connection.answer({**message, "more": left > 0}, piece)
        return True

    def send_result(self, value: Any) -> None:
        if self.answer_unread():
            return

        try:
            if is_file(value):
                self._send_file(value)
            else:
                self._send_bytes(*encode(value))
            self._run.has_succeeded = True
            if not self.lease.is_revoked:
                self.note_outcome(None)
        except TimedOut:
            self.give_back()
        except BaseException as e:
            self._signals.raise_if_deliberate(e)
            self.fail(e, is_final=isinstance(e, InvalidArgumentError))

    def fail(self, error: BaseException, is_final: bool = False) -> None:
        """`is_final` means that the call has succeeded, and another one would be wasted."""
        if self.is_lost():
            self.give_back()
            return

        self._signals.call(self.item._read_error, True)
        if not self.answer_unread():
            cause = cause_of(error)
            is_known = self.checkpoints and self.checkpoints.note_failure(self.lease.fields, self._run.has_succeeded)
            if is_known or is_bad_input(self.item, error):
                cause["bad_input"] = is_final = True
            answer = {"op": "fail", "id": self.lease.id, "final": is_final, "read_source": self.item._has_read_source}
            self._connection.answer({**answer, **cause, "outage_ms": round(1000 * self._run.limiter.outage())})
            self.note_outcome(cause)

    def note_outcome(self, cause: Message | None) -> None:
        if cause:
            self._run.log_failure(self.item.key, cause)
        if self._run.trial:
            self._run.trial.spend(self.item.key, cause)

    def _send_bytes(self, content_type: str, data: bytes) -> None:
        rest = memoryview(data)
        while len(rest) > MAX_DATA:
            self._send_part(content_type, rest[:MAX_DATA], more=True)
            rest = rest[MAX_DATA:]
        self._send_part(content_type, rest, more=False)

    def _send_file(self, value: Any) -> None:
        """Read a file to its end before the next call, which may write to it again, and close it."""
        file = open(value, "rb") if isinstance(value, os.PathLike) else value  # noqa: PTH123, SIM115
        with contextlib.closing(file) if hasattr(file, "close") else contextlib.nullcontext():
            if getattr(file, "closed", False):
                remedy = "return it outside a `with` statement, or return its Path"
                raise InvalidArgumentError("result cannot be stored: the file is closed", remedy=remedy)
            if getattr(file, "seekable", bool)():
                file.seek(0)  # a file that has just been written stands at its end

            content_type = file.content_type if isinstance(file, Rows) else BYTES
            part = self._read_part(file)
            while part and (following := self._read_part(file)) and not self._connection.has_ended:
                self._send_part(content_type, part, more=True)
                part = following
            self._send_part(content_type, part, more=False)

    def _read_part(self, file: Any) -> bytes:
        part = self._signals.call_user(lambda: file.read(MAX_DATA), self.is_lost)
        if not isinstance(part, bytes):
            raise InvalidArgumentError("result cannot be stored: the file gives no bytes", remedy="open it with 'rb'")
        return part

    def _send_part(self, content_type: str, data: bytes | memoryview, more: bool) -> None:
        message: Message = {"op": "result", "id": self.lease.id, "content_type": content_type, "more": more}
        if self.item._has_read_source:
            message["read_source"] = True

        if checkpoints := self.checkpoints:
            self._answer = self._answer or Rows(content_type)
            self._answer.add(bytes(data))
            if not more:
                message["answer"] = checkpoints.add(self.lease.fields, self._answer)
        self._connection.answer(message, data)
