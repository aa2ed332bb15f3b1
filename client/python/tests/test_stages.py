"""Stages hand frames on, once and in all sizes."""

from __future__ import annotations

import asyncio
import json
import subprocess

import numpy as np
import pytest
from agents import program

import framedb


def test_forward_hands_on_all_sizes_with_the_meta(db: framedb.FrameDB, source: str, group: str) -> None:
    with (
        db.consume(f"{group}.*", group=f"{group}-next", keep_last=9) as second,
        db.consume(source, group=group, size="2x2", keep_last=9, forward=True) as first,
    ):
        for n in range(3):
            db.put(source, {"2x2": b"small", "4x4": b"large %d" % n}, time=n + 1, format="gray", meta={"n": n})
        ids = []
        while len(ids) < 3:
            for frame in first.take(3):
                ids.append(frame.id)
                assert frame.origin == source
                if frame.meta["n"] != 1:
                    frame.forward({"boxes": np.ones((1, 4), int), "note": "é" * 6000})
        for n in (0, 2):
            (got,) = second.take()
            assert (bytes(got.data), got.time, got.format, got.dropped) == (b"large %d" % n, n + 1, "gray", 0)
            assert (got.source, got.origin) == (f"{group}.{source}", source)
            assert got.meta == {
                "n": n,
                "boxes": [[1, 1, 1, 1]],
                "boxes_size": "2x2",
                "note": "é" * 6000,
                "origin": source,
                "origin_id": ids[n],
            }


def test_forward_passes_on_what_the_stage_has_dropped(db: framedb.FrameDB, source: str, group: str) -> None:
    with (
        db.consume(f"{group}.*", group=f"{group}-next") as second,
        db.consume(source, group=group, forward=True) as first,
    ):
        for _ in range(3):
            db.put(source, {"1x1": b"x"})
        (frame,) = first.take()
        frame.forward()
        (got,) = second.take()
        assert (frame.dropped, frame.dropped_before, got.dropped, got.dropped_before) == (2, 0, 0, 2)


def test_forward_refuses_bad_calls_and_keeps_the_frame(db: framedb.FrameDB, source: str, group: str) -> None:
    for options, words in (
        ({}, "named group"),
        ({"group": "a.b"}, "dot"),
        ({"group": "t", "transient": True}, "named"),
    ):
        with pytest.raises(framedb.InvalidArgumentError, match=words):
            db.consume(source, forward=True, **options)
    with db.consume(source) as plain, db.consume(source, group=group, forward=True) as stage:
        with pytest.raises(framedb.ConflictError, match="has forward true"):
            db.consume(source, group=group)
        with db.consume(f"{group}.{source}") as behind:
            db.put(source, {"1x1": b"x"}, meta={"old": "x" * 4000})
            with pytest.raises(framedb.InvalidArgumentError, match="forward=True"):
                plain.take()[0].forward()
            (frame,) = stage.take()
            for meta in ({"a": object()}, {"a": float("nan")}, "x" * 20_000):
                with pytest.raises(framedb.InvalidArgumentError, match="meta"):
                    frame.forward(meta)
            with pytest.raises(framedb.TooLargeError, match="16384"):
                frame.forward({"new": "x" * 13_000})
            frame.forward()
            with pytest.raises(framedb.ConflictError, match="finished"):
                frame.forward()
            assert behind.take()[0].meta["origin_id"] == frame.id
            db.put(source, {"1x1": b"y"})
            (frame,) = stage.take()
            frame.ack()
            with pytest.raises(framedb.ConflictError, match="finished"):
                frame.forward()


def test_forward_works_with_asyncio(db: framedb.FrameDB, source: str, group: str) -> None:
    async def run() -> bytes:
        async with db.consume(source, group=group, forward=True) as first, db.consume(f"{group}.*") as second:
            db.put(source, {"1x1": b"x"})
            await first.forward((await first.take())[0])
            return bytes((await second.take())[0].data)

    assert asyncio.run(run()) == b"x"


def test_shell_stage_forwards_what_its_command_prints(db: framedb.FrameDB, source: str, group: str) -> None:
    def framedb_command(*args: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([program(), *args], check=True, capture_output=True, text=True, timeout=120)

    framedb_command("group", "create", group, source, "--forward", "--keep-last", "9")
    with db.consume(f"{group}.*", keep_last=9) as behind:
        for printed in (b"", b'{\n "seen": true\n}\n', b"7"):
            db.put(source, {"1x1": printed or b" "})
        framedb_command("consume", source, "--group", group, "--forward", "--exec", "cat", "--count", "3")
        assert behind.take()[0].meta["seen"] is True
        assert behind.take()[0].meta["meta"] == 7
    groups = json.loads(framedb_command("group", "list", "-o", "json").stdout)["groups"]
    (counts,) = next(g["sources"] for g in groups if g["group"] == group)
    assert (counts["acknowledged"], counts["forwarded"]) == (3, 2)
    exported = framedb_command("export").stdout
    assert "forward: true" in exported
    assert f"{group}.{source}" not in exported
    framedb_command("group", "remove", group, "--yes")
    assert not list(db.sources(f"{group}."))
