"""A video begins again only after all frames of the failed call have succeeded."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

from framedb._jobs.workers.replay import Replay


def frame(index: int) -> Any:
    return SimpleNamespace(index=index)


def test_replay_waits_for_the_last_frame_of_a_failed_batch() -> None:
    replay = Replay(left=1)
    replay.has_lost_state = True
    replay.note_error(frame(4))
    replay.note_error(frame(5))

    replay.note_answer(frame(4))
    assert not replay.is_due
    replay.note_answer(frame(5))
    assert replay.is_due
