"""Permanent groups."""

from __future__ import annotations

import pytest

import framedb


def test_permanent_group_keeps_frames_without_consumers(db: framedb.FrameDB, group: str) -> None:
    pattern = f"{group}-*"
    made = db.create_group(group, pattern, keep_last=50)
    assert made == framedb.Group(group, (pattern,), 50)
    assert made in db.permanent_groups()
    with pytest.raises(framedb.ConflictError):
        db.create_group(group, pattern)

    source = db.map(f"{group}-1").source  # while the group has no consumer
    written = [db.put(source, {"1x1": b"x"}) for _ in range(3)]
    with db.consume(pattern, group=group) as frames:
        assert [f.key for f in frames.take(9, timeout=60)] == written
        with pytest.raises(framedb.ConflictError):
            db.remove_group(group)

    assert db.update_group(group, keep_last=7) == framedb.Group(group, (pattern,), 7)
    assert db.update_group(group, source, tag="node-1") == framedb.Group(group, (source,), 7, tag="node-1")
    assert db.update_group(group, spread=True, tag="") == framedb.Group(group, (source,), 7, spread=True)


def test_remove_group_reports_discarded_frames(db: framedb.FrameDB, source: str, group: str) -> None:
    db.create_group(group, source, keep_last=9)
    for _ in range(2):
        db.put(source, {"1x1": b"x"})
    assert db.remove_group(group) == 2
    assert group not in [g.name for g in db.permanent_groups()]
    for call in (db.remove_group, lambda name: db.update_group(name, keep_last=2)):
        with pytest.raises(framedb.NotFoundError):
            call(group)


def test_create_group_names_wrong_field(db: framedb.FrameDB, group: str) -> None:
    for field, call in [
        ("sources", lambda: db.create_group(group)),
        ("sources", lambda: db.create_group(group, ["a", "b"])),
        ("keep_last", lambda: db.create_group(group, "a", keep_last=-1)),
        ("keep_last", lambda: db.create_group(group, "a", keep_last=0)),
        ("keep_last", lambda: db.create_group(group, "a", keep_last=2.5)),
        ("group", lambda: db.create_group("two words", "a")),
    ]:
        with pytest.raises(framedb.InvalidArgumentError) as e:
            call()
        assert e.value.field == field
