"""Decides when a function that keeps state gets a video again from its start.

The state is lost by a failed call, and by an interruption, after which a video resumes in its middle.
A replay waits until the frames of a failed call have succeeded. Otherwise an outage or a bad frame would waste it.
"""

from __future__ import annotations

from ..executor.parts import Part


class Replay:
    """For one object."""

    def __init__(self, is_allowed: bool) -> None:
        self.is_allowed = is_allowed
        self._last_failed = -1  # the index of a frame
        self._has_lost_state = self.is_due = False

    def note_error(self, part: Part) -> None:
        self._last_failed = max(self._last_failed, part.index)

    def note_answer(self, part: Part) -> None:
        if self.is_allowed:
            self._has_lost_state |= part.index > 0 and not part.follows and part.given._has_read_restarted
            self.is_due = self._has_lost_state and part.index >= self._last_failed

    def end(self) -> None:
        self.is_allowed = self.is_due = False
