"""Writes answers to a checkpoint directory in a thread, so that no call waits for a sync."""

from __future__ import annotations

import itertools
import logging
import threading
from pathlib import Path

from ..rows import Rows
from ..wire import Message
from .merger import Merger
from .segments import ANSWERS, PIECE, NewRecord, write_segment
from .version_folder import unusable

_log = logging.getLogger("framedb")

type Entry = tuple[Message, Rows | bytes]  # the head and the data of a record

INTERVAL = 4.0  # seconds between two segments; the answer for a row has waited for up to 5 before

_MAX_WAITING = 32 << 20  # bytes
_OVERHEAD = 1024  # bytes of memory for an answer, beside its data


class Writer:
    """Each segment begins with the description of `function`, and each answer names the folder `inputs`.

    Any thread may use it.
    """

    def __init__(self, folder: Path, function: Message | None, inputs: str = "") -> None:
        self._folder, self._function, self._inputs = folder, function, inputs
        self._thread = threading.Thread(target=self._serve, name="framedb-checkpoints", daemon=True)
        self.is_optional = False
        """If true, it drops in silence what it cannot write."""
        self._merger, self._writing = Merger(), threading.Lock()

        self._changed = threading.Condition()  # guards all below
        self._waiting: list[Entry] = []  # they stay until they are synced
        self._size = 0
        self._is_closing = False
        self.error: OSError | None = None
        """Why the latest segment was not written."""

    def __enter__(self) -> Writer:
        self._thread.start()
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        """Return when all answers are synced. The agent has those that cannot be, so the next run saves them."""
        with self._changed:
            self._is_closing = True
            self._changed.notify_all()
        self._thread.join()

        self.flush()
        self._merger.finish()
        if self.error and kind is None:
            raise unusable(self.error)

    def add(self, *records: Entry) -> None:
        """Queue records, which stay together. It does not wait; `await_room` does."""
        with self._changed:
            self._waiting += records
            for _, data in records:
                self._size += _OVERHEAD + (len(data) if isinstance(data, bytes) else data.size())
            if self._size >= _MAX_WAITING:
                self._changed.notify_all()

    def add_or_fail(self, *records: Entry) -> None:
        """Queue records, and wait for room. Raises Error if the directory cannot be written."""
        self.add(*records)
        self.catch_up()
        if error := self.error:
            raise unusable(error)

    def catch_up(self) -> None:
        """Wait while a directory that works is behind."""
        if not self.has_room() and not self.error:
            self.flush()

    def has_room(self) -> bool:
        return self.error is None and self._size < 2 * _MAX_WAITING

    def await_room(self, seconds: float) -> None:
        with self._changed:
            self._changed.wait_for(self.has_room, seconds)

    def _is_due(self) -> bool:
        return self._is_closing or (self._size >= _MAX_WAITING and not self.error)

    def _serve(self) -> None:
        while not self._is_closing:
            with self._changed:
                self._changed.wait_for(self._is_due, INTERVAL)
            self.flush()

    def flush(self) -> None:
        """Try to write all that waits."""
        with self._writing:
            self._write()

    def _write(self) -> None:
        with self._changed:
            answers, size = self._waiting.copy(), self._size
        if not answers:
            return

        records = [NewRecord(self._function)] if self._function else []
        try:
            self._merger.add(write_segment(self._folder, ANSWERS, itertools.chain(records, map(self._record, answers))))
        except OSError as e:
            if not self.is_optional:
                self._pause(e)
                return

        with self._changed:
            del self._waiting[: len(answers)]
            self._size, self.error = self._size - size, None
            self._changed.notify_all()

    def _pause(self, error: OSError) -> None:
        is_news, self.error = self.error is None, error
        if is_news:
            _log.warning("the job pauses until checkpoint_dir can be written: check its mount and its room (%s)", error)

    def _record(self, entry: Entry) -> NewRecord:
        head, data = entry
        if self._inputs and "key" in head:
            head = {**head, "folder": self._inputs}

        if isinstance(data, bytes):
            return NewRecord(head, len(data), [data])
        return NewRecord(head, data.size(), data.pieces(PIECE))
