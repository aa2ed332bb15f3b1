"""What the saved answers of one call of `run` have in common."""

from __future__ import annotations

import functools
import logging
import mmap
from typing import Any

from ..bar import printable

_log = logging.getLogger("framedb")

KEY, META, NUMBER, SOURCE = range(4)
_LETTERS = b"kmns"


class Usage:
    """Says what the calls of a run have used so far beside their content, also in a child that they have forked.

    It counts for all later calls, because a function may keep what it has seen.
    """

    def __init__(self) -> None:
        self._letters = mmap.mmap(-1, len(_LETTERS))

    def note(self, what: int) -> None:
        self._letters[what] = _LETTERS[what]

    def letters(self) -> bytes:
        return self._letters[:].replace(b"\0", b"")

    def note_all(self) -> None:
        """Follow a pickle, because nobody learns what another process does with its copy."""
        self._letters[:] = _LETTERS


class _Watched:
    def __init__(self, what: int) -> None:
        self._what = what

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, holder: Any, owner: type | None = None) -> Any:
        if holder is None:
            return self
        if holder._usage:
            holder._usage.note(self._what)
        return holder.__dict__[self._name]

    def __set__(self, holder: Any, value: Any) -> None:
        holder.__dict__[self._name] = value


def watched(what: int) -> Any:
    """Return an attribute whose reads are noted in its object's `_usage`, unless that is None."""
    return _Watched(what)


@functools.lru_cache
def _describe(function: bytes, letters: bytes) -> bytes:
    return b'"function":"%s","used":"%s",' % (function, letters.replace(b"\0", b""))


class Calls:
    """`fields` is the job's option of that name. Any thread may use it."""

    def __init__(self, job: str, fields: tuple[str, ...] | None = None) -> None:
        self._job, self.fields = job, fields
        self.function = b"unknown"
        """Its fingerprint."""
        self.usage = Usage()
        self._warned: dict[str, object] = {}

    def describe(self) -> bytes:
        """Return the fields of a saved line that say what has computed it."""
        return _describe(self.function, self.usage._letters[:])

    def warn_once(self, subject: str, text: str) -> None:
        mine = object()
        if self._warned.setdefault(subject, mine) is mine:
            _log.warning("job %s: %s", printable(self._job), printable(text))
