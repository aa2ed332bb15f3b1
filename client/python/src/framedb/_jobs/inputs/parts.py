"""An object has parts if the function is called for each of its rows or frames. A `PartKind` says what they are.

part_loop      takes one object through its parts, and answers the agent
part_calls     makes the calls, in the worker's thread or in a pool
part_health    tells an outage from bad parts
part_answers   keeps the answers, saves them, and finds those of earlier workers
"""

from __future__ import annotations

from collections.abc import Generator
from dataclasses import dataclass
from typing import Any, Protocol

from ..item import JobItem
from ..wire import Message


@dataclass(slots=True, eq=False)
class Part:
    """A row or a frame."""

    argument: Any
    """What the function gets."""
    place: int
    """A row's number, or a frame's position in milliseconds."""
    fault: str = ""
    """Why the function cannot get it."""
    fingerprint: bytes = b""
    """Identifies it in any file, if its content does not. A saved answer with the same one holds for it."""

    index: int = 0
    """Counts the parts of its object."""
    digest: bytes = b""
    """Of its content."""
    attempts: int = 0
    failure: Message | None = None
    failed_at: int = 0  # by `Health.clock`
    failed_time: float = 0.0
    error: type | None = None


class PartKind(Protocol):
    """The rows or the frames of one call of `run`. Several threads use it at once."""

    noun: str
    content_type: str
    is_ordered: bool
    """An object's calls are made one after the other."""
    survives_changes: bool
    """An answer also holds for an equal part of other bytes."""

    def is_skipped(self, item: JobItem) -> bool:
        """Report whether an object needs no calls, and gets an empty result."""

    def read(self, item: JobItem) -> Generator[Part, None, None]:
        """Yield the same parts each time. Raises Error after the last one if others are unreadable."""

    def content(self, part: Part) -> bytes:
        """Return what makes two parts equal."""

    def begin(self, item: JobItem, part: Part, follows: bool) -> None:
        """Prepare a call. `follows` is true if the function has just had the part before, or this is the first."""

    def finish(self, item: JobItem, has_had_last: bool) -> None:
        """Follow the last call for an object, in the thread that has called `begin`."""

    def encode(self, part: Part, value: Any) -> tuple[str, bytes]:
        """Return what the call has read beside the content, and the JSON fields of its answer.

        The first has "n" for the part's number, and "s" for its source. Raises InvalidArgumentError.
        """

    def result_line(self, place: int, saved: bytes) -> bytes:
        """Return what a line of saved answers adds to the result."""

    def describe(self, part: Part) -> str:
        """Name a part in a message."""
