"""A part is what a job's function gets: a row, a frame, or a whole file. A `PartKind` finds rows or frames."""

from __future__ import annotations

from collections.abc import Callable, Generator, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol

from ..item import JobItem
from ..lines.calls import Calls
from ..wire import Message
from .batches import Piece
from .preparation import Preparation


@dataclass(slots=True, eq=False)
class Part:
    """Python reads slots faster than the defaults of a class, and a job may have millions of parts."""

    argument: Any
    """The row or the frame. The user's code gets only copies."""
    place: int
    """A row's number with any part (see `split_place`), or a frame's position in milliseconds."""
    fault: str = ""
    """Why the function cannot get it."""
    fingerprint: bytes = b""
    """Identifies it in any file, if its content does not. A saved answer with the same one holds for it."""

    row: Mapping[str, Any] = field(default_factory=dict)
    """All fields of a row, also those that the function does not get."""
    owner: Any = None
    """The worker of its object, which has a `name` and `is_lost()`."""
    index: int = 0
    """Counts the parts of its object."""
    order: int = 0
    """Counts the parts that one connection has read for a call."""
    follows: bool = False
    """The function gets it right after the part before it."""
    digest: bytes = b""
    """Of its content."""

    # The present attempt.
    given: Any = None
    release: Callable[[], None] | None = None
    preparation: Preparation | None = None
    is_alone: bool = False
    piece: Piece | None = None

    # The attempts that have failed.
    attempts: int = 0
    crashes: int = 0
    failure: Message | None = None
    failed_at: int = 0  # by `Health.clock`
    failed_time: float = 0.0
    error: type | None = None

    def failure_of_prepare(self) -> BaseException | None:
        return self.preparation.failure() if self.preparation else None

    def end_attempt(self) -> None:
        """Free the files and the prepared value of the present attempt."""
        if self.preparation:
            self.preparation.cancel(self.release)
        elif self.release:
            self.release()
        self.preparation = self.release = None


class PartKind(Protocol):
    """The rows or the frames of one call of `run`. Several threads use it at once."""

    calls: Calls
    noun: str
    content_type: str
    is_ordered: bool
    """An object's calls are made one after the other."""
    is_decoded: bool
    """Reading takes long and frees the interpreter's lock, so it gains from a thread."""
    resumes: bool
    """Otherwise an object starts again after an error or an interruption."""
    survives_changes: bool
    """An answer also holds for an equal part of other bytes."""

    def is_skipped(self, item: JobItem) -> bool:
        """Report whether an object needs no calls, and gets an empty result."""

    def read(self, item: JobItem) -> Generator[Part]:
        """Yield the same parts each time. Raises Error after the last one if others are unreadable."""

    def estimate(self, item: JobItem) -> int:
        """Return about how many parts an object has, within a moment. It may raise any error."""

    def content(self, part: Part) -> bytes:
        """Return what makes two parts equal."""

    def continues(self, previous: JobItem, item: JobItem) -> bool:
        """Report whether an object's first part follows the last part of another."""

    def copy(self, part: Part) -> Any:
        """Return what one attempt gets."""

    def collect(self, generator: Generator[Any]) -> Any:
        """Return what `encode` gets for a generator. It runs as the user's code."""

    def share_reads(self, batch: list[Part]) -> None:
        """Let each answer of a call depend on what the call has read of any part."""

    def encode(self, part: Part, value: Any) -> tuple[str, bytes]:
        """Return what the call has read beside the content, and the JSON fields of its answer.

        The first has "n" for the part's number, "s" for its source, and "i" for its row of the first table.
        Raises InvalidArgumentError.
        """

    def result_line(self, place: int, saved: bytes) -> bytes:
        """Return what a line of saved answers adds to the result."""

    def describe(self, part: Part) -> str:
        """Name a part in a message."""
