"""Programs that start again with other settings, or in another order."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest
from agents import eventually

import framedb


def test_restart_changes_only_what_it_names(db: framedb.FrameDB, source: str, group: str) -> None:
    db.consume(source, group=group, keep_last=9, spread=True).close()
    written = [db.put(source, {"1x1": b"x"}) for _ in range(4)]

    with db.consume(source, group=group) as casual:
        assert "keeps its keep_last 9" in casual.notes[0]
        assert "keeps its spread true" in casual.notes[1]
        assert casual.take(timeout=60)[0].key == written[0]

    with db.consume(source, group=group, keep_last=1, spread=False) as frames:
        (frame,) = frames.take(timeout=60)
        assert (frames.notes, frame.key, frame.dropped) == ([], written[3], 3)


def test_rolling_update_waits_and_says_why(
    db: framedb.FrameDB, source: str, group: str, caplog: pytest.LogCaptureFixture
) -> None:
    with ThreadPoolExecutor() as pool, db.consume(f"{group}.{source}", group=f"{group}-next") as behind:
        assert f"waiting for the stage {group}" in behind.notes[0]

        with db.consume(source, group=group, keep_last=7):
            starting = pool.submit(db.consume, source, group=group, keep_last=3, forward=True)
            eventually(lambda: "keep_last 7, not 3, until its consumers have stopped" in caplog.text, "the reason")
            db.put(source, {"1x1": b"x"})

        with starting.result(60) as stage:
            stage.take(timeout=60)[0].forward()
            assert behind.take(timeout=60)[0].origin == source


def test_create_group_keeps_a_running_stage(db: framedb.FrameDB, source: str, group: str) -> None:
    with db.consume(source, group=group, keep_last=7, spread=True, forward=True) as stage:
        assert db.create_group(group, source, spread=False) == framedb.Group(group, (source,), 7, forward=True)
        db.put(source, {"1x1": b"x"})
        stage.take(timeout=60)[0].forward()


def test_stage_outlives_a_wrong_update(
    db: framedb.FrameDB, source: str, group: str, caplog: pytest.LogCaptureFixture
) -> None:
    db.create_group(group, source, forward=True)
    with db.consume(source, group=group, forward=True) as stage:
        db.update_group(group, forward=False)
        eventually(lambda: not stage.take(timeout=0.1) and f"{group} --forward=true" in caplog.text, "the remedy")

        db.update_group(group, forward=True)
        db.put(source, {"1x1": b"x"})
        stage.take(timeout=60)[0].forward()


def test_missing_size_is_logged_once(db: framedb.FrameDB, source: str, caplog: pytest.LogCaptureFixture) -> None:
    with db.consume(source, size="2x2", keep_last=9) as frames:
        for size in ("1x1", "1x1", "2x2"):
            db.put(source, {size: b"x"})
        assert frames.take(timeout=60)[0].dropped == 2

    assert caplog.messages == [f'frames of {source} are skipped, because they lack the size "2x2": they have "1x1"']
