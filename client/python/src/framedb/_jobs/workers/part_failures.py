"""Collects the parts of an object that have failed for good, and words the object's failure."""

from __future__ import annotations

from ..executor.parts import Part
from ..wire import Message
from .part_crashes import KILLER

_MAX_CAUSES, _MAX_NAMED = 3, 30
_MAX_CAUSE = 400  # characters, if there are several; the agent keeps 2 KiB of a message


class Failures:
    """Its memory is bounded by the longest streak of failed calls."""

    def __init__(self, noun: str) -> None:
        self._noun = noun
        self._first: dict[int, tuple[str, Message]] = {}  # the name and the cause, by the index
        self._unconfirmed: list[int] = []  # their calls have failed, and none has succeeded since
        self._good_start = -1
        self.has_failed_calls = self.has_killer = False

    def add(self, part: Part, name: str, cause: Message, good_start: int) -> None:
        """`good_start` is that of `Health`."""
        if len(self._first) < _MAX_NAMED:
            self._first[part.index] = name, cause

        if part.fault:
            self.has_killer |= part.fault == KILLER
            return

        self.has_failed_calls = True
        if good_start != self._good_start:
            self._unconfirmed, self._good_start = [], good_start
        if part.failed_at > max(good_start, 0):
            self._unconfirmed.append(part.index)

    def forgive(self) -> list[int]:
        """Take back the latest failures in a row, which an outage may have caused. Return their indexes."""
        indexes, self._unconfirmed = self._unconfirmed, []
        for index in indexes:
            self._first.pop(index, None)
        return indexes

    def cause(self, count: int) -> Message:
        """Return the message and the first traceback for this many failed parts."""
        named = [self._first[index] for index in sorted(self._first)]
        limit = _MAX_CAUSE if count > 1 else None
        texts = [f"{name}: {cause['message'][:limit]}" for name, cause in named[:_MAX_CAUSES]]

        if others := [name for name, _ in named[_MAX_CAUSES:]]:
            texts.append("also " + ", ".join(others))
        if named and count > len(named):
            texts.append(f"and {count - len(named)} more")

        message = "; ".join(texts)
        if count > 1 or not named:
            message = f"{count} {self._noun}s have failed: {message}".removesuffix(": ")
        return {"message": message, "traceback": next((c["traceback"] for _, c in named if "traceback" in c), "")}
