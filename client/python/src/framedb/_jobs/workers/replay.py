"""Decides when a function that keeps state gets a video again from its start.

The state is lost by a failed call, and by an interruption, after which a video resumes in its middle.
A replay waits until the frames of a failed call have succeeded. Otherwise an outage or a bad frame would waste it.

A replay may be interrupted too, when each frame has an answer. So the answer for the first frame after the break is
not saved until the video is right. A later worker must call the function for that frame, and so finds the break.
"""

from __future__ import annotations

from ..executor.parts import Part

MAX_REPLAYS = 2  # of one video in one run
TOO_MANY_BREAKS = (
    f"the function reads `restarted`, and has lost its state {MAX_REPLAYS + 1} times in the middle of the video, "
    "by errors or interruptions: run the job again, and let the function retry what may fail"
)


def is_break(part: Part, is_suspect: bool) -> bool:
    """Report whether a call has begun anew where it should not have.

    The first frame counts if it has failed for an earlier worker, who has then begun anew with the second.
    """
    return (part.index > 0 or is_suspect) and not part.follows and part.given._has_read_restarted


class Replay:
    """For one object. `left` is how often it may still begin again."""

    def __init__(self, left: int) -> None:
        self.left = left
        self._last_failed = -1  # the index of a frame
        self.has_lost_state = self.is_due = False

    def note_error(self, part: Part) -> None:
        self._last_failed = max(self._last_failed, part.index)

    def note_answer(self, part: Part) -> None:
        self.is_due = self.has_lost_state and part.index >= self._last_failed

    def begin(self) -> None:
        self.left -= 1
        self._last_failed = -1
        self.has_lost_state = self.is_due = False
