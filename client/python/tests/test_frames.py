from __future__ import annotations

import io
import os
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from agents import Agent, eventually, is_gone
from PIL import Image

import framedb
from framedb._transport.client import Client

PICTURE = np.zeros((48, 64, 3), np.uint8)
PICTURE[:, 32:] = (255, 0, 0)  # blue, in BGR


def is_similar(a: np.ndarray, b: np.ndarray) -> bool:
    """JPEG is not exact."""
    return a.shape == b.shape and float(np.abs(a.astype(int) - b).mean()) < 12


def test_frame_round_trips(db: framedb.FrameDB, source: str) -> None:
    key = db.put(source, {"64x48": PICTURE, "32x24": PICTURE[::2, ::2]})
    largest, small = db.get(key), db.get(key, "32x24")
    assert (largest.source, largest.key, largest.size, largest.format) == (source, key, "64x48", "jpeg")
    assert (largest.width, largest.height, small.width) == (64, 48, 32)
    assert is_similar(largest.numpy(), PICTURE)
    assert is_similar(small.numpy(), PICTURE[::2, ::2])
    assert [(f.key, set(f.sizes)) for f in db.frames(source)] == [(key, {"64x48", "32x24"})]


def test_bytes_are_stored_unchanged(db: framedb.FrameDB, source: str) -> None:
    out = io.BytesIO()
    Image.fromarray(PICTURE[:, :, ::-1]).save(out, "PNG")
    frame = db.get(db.put(source, out.getvalue()))  # the size is in the picture
    assert (bytes(frame.data), frame.size, frame.format) == (out.getvalue(), "64x48", "png")
    assert (frame.numpy() == PICTURE).all()
    large = bytes(range(256)) * 4096
    assert db.get(db.put(source, {"1024x1024": large})).data == large


def test_pictures_of_all_kinds_become_frames(db: framedb.FrameDB, source: str) -> None:
    pillow = Image.fromarray(PICTURE[:, :, ::-1])
    gray = PICTURE[:, :, 0]
    for given, format, want in (
        (PICTURE, "png", PICTURE),
        (PICTURE, "bgr24", PICTURE),
        (PICTURE[:, ::-1], "bgr24", PICTURE[:, ::-1]),  # not contiguous
        (pillow, "png", PICTURE),
        (gray, "png", np.repeat(gray[:, :, None], 3, axis=2)),
        (gray, "bgr24", np.repeat(gray[:, :, None], 3, axis=2)),
    ):
        frame = db.get(db.put(source, given, format=format))
        assert (frame.numpy() == want).all(), (type(given), format)


def test_raw_pixels_are_viewed_without_copy(db: framedb.FrameDB, source: str) -> None:
    frame = db.get(db.put(source, PICTURE, format="bgr24"))
    copied, view = frame.numpy(), frame.numpy(copy=False)
    copied[:] = 0
    assert (view == PICTURE).all()
    with pytest.raises(ValueError):
        view[:] = 0


def test_readers_by_key_decrement_frames(db: framedb.FrameDB) -> None:
    source = db.map("counted", groups=False, ref_count=2).source
    key = db.put(source, {"64x48": b"data", "32x24": b"less"})
    assert db.ack(key) == 1
    assert bytes(db.get(key).data) == b"data"
    assert db.ack(key) == 0
    eventually(lambda: is_gone(db, key), "the frame is still there")
    with pytest.raises(framedb.NotFoundError) as e:
        db.get(key)
    assert e.value.field == "key"
    assert list(db.frames(source)) == []


@pytest.mark.parametrize("groups", [False, True])
def test_frame_sizes_are_recorded_for_source_with_many_sizes(db: framedb.FrameDB, groups: bool) -> None:
    source = db.map(f"crops-{groups:d}", groups=groups, ref_count=1).source

    def record(command: str, key: str) -> Any:
        return db._data.route(source).cluster.run(lambda c: c.execute(command, f"framedb:framesizes:{key}"))

    few = [db.put(source, {f"{n}x1": b"x"}) for n in range(1, 9)]
    assert not any(record("EXISTS", key) for key in few)
    new, known = db.put(source, {"1x1": b"x", "9x1": b"x"}), db.put(source, {"2x1": b"x"})
    assert sorted(record("SMEMBERS", new)) == [b"1x1", b"9x1"]
    assert record("SMEMBERS", known) == [b"2x1"]
    assert 0 < record("TTL", new) <= 600

    assert db.ack(new) == 0
    assert not record("EXISTS", new)  # the agent used it
    assert new not in [frame.key for frame in db.frames(source)]


def test_bad_arguments_name_the_field(db: framedb.FrameDB, source: str) -> None:
    for field, call in {
        "images": lambda: db.put(source, {}),
        "images['64x48']": lambda: db.put(source, {"64x48": b""}),
        "images['10x10']": lambda: db.put(source, {"10x10": PICTURE}),
        "format": lambda: db.put(source, PICTURE, format="gif"),
        "time": lambda: db.put(source, PICTURE, time=-1),
        "meta": lambda: db.put(source, PICTURE, meta=object()),
        "key": lambda: db.get("camera"),
        "addr": lambda: framedb.connect("localhost/x"),
        "timeout": lambda: framedb.connect(timeout=0),
    }.items():
        with pytest.raises(framedb.InvalidArgumentError) as e:
            call()
        assert e.value.field == field, e.value
    with pytest.raises(framedb.InvalidArgumentError, match="give the format npy"):
        db.put(source, np.zeros((4, 4), np.float32), format="jpeg")
    with pytest.raises(framedb.InvalidArgumentError, match="at most 4096"):
        db.put(source, PICTURE, meta="x" * 5000)


def test_source_must_be_mapped(db: framedb.FrameDB) -> None:
    with pytest.raises(framedb.NotFoundError, match="no-camera") as e:
        db.put("no-camera", PICTURE)
    assert (e.value.code, "map" in e.value.remedy) == ("not_found", True)
    db.map("no-groups", groups=False)
    with pytest.raises(framedb.ConflictError) as e2:
        db.put("no-groups", PICTURE, meta={"a": 1})
    assert e2.value.field == "meta"


def test_frames_go_through_agent_without_password(agent: Agent, source: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Client, "_discover", lambda *_: None)  # as on another machine
    with framedb.connect(agent.tcp) as db:
        key = db.put(source, {"64x48": PICTURE, "32x24": b"small"})
        assert not db._data.is_direct
        assert is_similar(db.get(key).numpy(), PICTURE)
        assert bytes(db.get(key, "32x24").data) == b"small"
        with pytest.raises(framedb.NotFoundError):
            db.get(key, "1x1")
        with db.consume(source, last=1) as frames:
            assert [f.key for f in frames.take(timeout=60)] == [key]  # an ingested frame is announced a moment later
            sizes = {"64x48": PICTURE, "32x24": PICTURE[::2, ::2]}
            key = db.put(source, sizes, format="bgr24", time=1e9 + 0.5, meta={"street": "Straße"})
            (frame,) = frames.take(timeout=60)
            assert (frame.key, frame.time, frame.format, frame.meta) == (key, 1e9 + 0.5, "bgr24", {"street": "Straße"})
        large = {"1x1": b"abc", "2x2": os.urandom(2 << 20), "3x3": memoryview(os.urandom(1 << 20))}
        key = db.put(source, large)
        assert all(db.get(key, size).data == data for size, data in large.items())


def test_wrong_password_fails_immediately(agent: Agent, source: str) -> None:
    with framedb.connect(agent.addr, password="wrong") as db, pytest.raises(framedb.PermissionDeniedError) as e:
        db.put(source, PICTURE)
    assert "password" in str(e.value)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_password_file_may_be_utf8_or_utf16(
    agent: Agent, source: str, encoding: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    password = (agent.dir / "d" / "password").read_text().strip()
    (tmp_path / "password").write_bytes(f"{password} \r\n".encode(encoding))
    monkeypatch.setenv("FRAMEDB_PASSWORD_FILE", str(tmp_path / "password"))
    with framedb.connect() as db:
        assert db.get(db.put(source, {"1x1": b"abc"})).data == b"abc"


def test_application_user_can_log_in(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    login = tmp_path / "app-password"
    login.write_text("framedb-app new\nframedb-app old\n")
    monkeypatch.setenv("FRAMEDB_PASSWORD_FILE", str(login))
    agent = Agent(FRAMEDB_APP_PASSWORD_FILE=str(login))
    try:
        with framedb.connect(agent.start().addr) as db:
            db.create_cluster("alpha")
            db.map("camera")
            with db.consume("camera") as frames:
                key = db.put("camera", PICTURE)
                assert [frame.key for frame in frames.take(timeout=60)] == [key]
                assert is_similar(db.get(key).numpy(), PICTURE)
            assert db._data.is_direct
    finally:
        agent.remove()


def test_put_accepts_non_contiguous_buffers(db: framedb.FrameDB, source: str) -> None:
    assert db.get(db.put(source, {"1x1": memoryview(b"abcdef")[::2]})).data == b"ace"
