"""The periods of a video whose frames cannot be decoded."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from .._errors import Error

_MAX_NAMED = 5


@dataclass
class Loss:
    """Its limits are positions in seconds. `end` is that of the next good frame, and None while there is none."""

    start: float
    end: float | None
    reason: str
    is_cut_off: bool = False

    def is_over_at(self, position: float) -> bool:
        """Report whether a frame lies after it."""
        return self.end is not None and round(self.end, 6) <= position

    def __str__(self) -> str:
        if self.is_cut_off:
            return f"the video is cut off: {self.reason}"

        rest = "all later frames" if self.end is None else f"the frames up to {self.end:.1f} s"
        return f"the video is damaged near {self.start:.1f} s ({self.reason}), which costs {rest}"


class DamagedVideoError(Error):
    """All frames of a video that can be decoded have been read, and others are lost."""

    code = "invalid_argument"

    def __init__(self, losses: Sequence[Loss]) -> None:
        more = f"; and {len(losses) - _MAX_NAMED} more" if len(losses) > _MAX_NAMED else ""
        super().__init__("; ".join(map(str, losses[:_MAX_NAMED])) + more)
        self.losses = losses
