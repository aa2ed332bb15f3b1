"""The checkpoints of one call of `run` on whole files."""

from __future__ import annotations

import os
import threading
import time
from typing import NamedTuple

from ..function.function_change import describe_change, other_functions
from ..lines.calls import Usage
from ..rows import Rows
from ..segments.checkpoint import Checkpoint, FileCalls
from ..segments.version_folder import Index, explaining
from ..segments.writer import Entry, Writer
from ..wire import Message


class _Unconfirmed(NamedTuple):
    label: str
    record: Entry | None
    is_restored: bool


class FileCheckpoints:
    """An answer becomes a checkpoint once the agent has confirmed that its file is unchanged. Any thread may use it."""

    def __init__(self, index: Index, calls: FileCalls, function: Message | None) -> None:
        self.index, self.calls = index, calls
        self._function = function or {"fingerprint": "unknown", "parts": {}}
        self.writer, self.usage = Writer(index.folder.path, function, index.folder.inputs.path), Usage()

        self._lock = threading.Lock()  # guards all below
        self._unconfirmed: dict[tuple[str, str], _Unconfirmed] = {}  # by the bucket and the key
        self._has_skipped = self._has_restored = False
        self._rejected: set[str] = set()
        self.restored = 0

    def change(self) -> Message | None:
        """Return what the agent's message `changed` would say of the directory's answers."""
        others = other_functions(self._function, self.index.functions, self.index.parts)
        return describe_change(others, self.index.functions)

    def restore(self, item: Message) -> tuple[Checkpoint, Rows] | None:
        """Return the answer for an item, if it has one. Raises Error if the directory cannot be read."""
        calls = {self.calls.call(item, used) for used in self.index.uses} - {""}
        if not calls:
            return None

        key = self.calls.relative(item["key"])
        with explaining():
            if not (found := self.index.find(calls, key)):
                return None
            checkpoint, data = found
            is_newest = checkpoint.key == key and self.index.is_newest(checkpoint)

        # A copy says which answer the file has had last, for the time when it is gone.
        copy = None if is_newest else (checkpoint.taken_by(key), data)
        self._expect(item, _Unconfirmed(checkpoint.label(), copy, is_restored=True))
        return found

    def add(self, item: Message, data: Rows) -> str:
        """Take the answer of a call, and return the label for its result."""
        used = self.usage.letters().decode()
        if not (call := self.calls.call(item, used)):
            self._has_skipped = True
            return ""

        key, function, now = self.calls.relative(item["key"]), self._function["fingerprint"], time.time_ns() // 10**6
        checkpoint = Checkpoint(os.urandom(16).hex(), call, used, now, key, function, data.content_type)
        label = checkpoint.label()
        self._expect(item, _Unconfirmed(label, (checkpoint._asdict(), data), is_restored=False))
        return label

    def _expect(self, item: Message, answer: _Unconfirmed) -> None:
        with self._lock:
            self._unconfirmed[item["bucket"], item["key"]] = answer
            self._has_restored |= answer.is_restored

    def note_failure(self, item: Message, has_worked: bool) -> bool:
        """Report whether the file has failed before, which an agent that needs restored results does not know.

        A function that has never worked leaves no record.
        """
        call = self.calls.call(item, "k")
        if call in self.index.rejected:
            return self._has_restored and call not in self._rejected

        if call and call not in self._rejected and (has_worked or self._has_restored):
            self._rejected.add(call)
            self.writer.add(({"rejected": call}, b""))
        return False

    def confirm(self, stored: Message) -> None:
        """Follow the agent's message `stored`. It does not wait."""
        name = stored["item"]["bucket"], stored["item"]["key"]
        with self._lock:
            if name not in self._unconfirmed or self._unconfirmed[name].label != stored["answer"]:
                return
            answer = self._unconfirmed.pop(name)
            self.restored += answer.is_restored

        if answer.record:
            self.writer.add(answer.record)

    def may_lack_results(self) -> bool:
        """Report whether the agent may have stored a result that was not confirmed, as after a lost connection."""
        return self._has_skipped or bool(self._unconfirmed)
