"""An unfinished linked video keeps its saved frames while its bytes stay, and no other video gets them."""

from __future__ import annotations

import os
import shutil
import struct
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from agents import Agent, eventually
from jobs import Folder
from videos import make, number

import framedb
from framedb._jobs.workers import part_worker

TIME = 1e9
SIZE = 1_100_000  # too large to go with its item


def write(path: Path, data: bytes) -> None:
    """Write a video that has the size and the time of all others. A box of the type `free` fills it up."""
    path.write_bytes(data + struct.pack(">I4s", SIZE - len(data), b"free").ljust(SIZE - len(data), b"\0"))
    os.utime(path, (TIME, TIME))


@pytest.fixture
def video(agent: Agent, folder: Folder, tmp_path: Path) -> Iterator[Path]:
    path = tmp_path / "videos" / "v.mp4"
    path.parent.mkdir()
    write(path, make(path).read_bytes())

    agent.run("bucket", "link", folder.path, str(path.parent))
    yield path
    agent.run("bucket", "unlink", folder.path)


def change_ctime(path: Path, change: Callable[[Path], Any]) -> None:
    before = path.stat().st_ctime_ns

    def has_changed() -> bool:
        change(path)
        return path.stat().st_ctime_ns != before

    eventually(has_changed, "the ctime stays the same")


def touch(path: Path) -> None:
    os.utime(path, (TIME + 1, TIME + 1))


def replace_with_copy(path: Path) -> None:
    Path(shutil.copy(path, path.with_name(".copy"))).replace(path)
    touch(path)


class Reader:
    """Returns the number in each frame, and remembers it."""

    def __init__(self) -> None:
        self.calls: list[int] = []

    def read(self, frame: framedb.JobFrame) -> dict[str, Any]:
        self.calls.append(number(frame.numpy()))
        return {"n": self.calls[-1]}


@pytest.mark.parametrize("change", [touch, lambda path: path.chmod(0o664), replace_with_copy])
def test_saved_frames_outlast_a_change_that_keeps_the_bytes(
    db: framedb.FrameDB, folder: Folder, video: Path, change: Callable[[Path], None]
) -> None:
    job, reader = db.job(folder.path, folder.name, fps=2), Reader()
    job.run(reader.read, limit=2)

    change_ctime(video, change)
    job.run(reader.read, limit=1)
    job.run(reader.read)

    assert reader.calls == job.table()["n"].to_pylist() == [0, 13, 25, 38]


def test_saved_frames_outlast_a_touch_during_their_calls(
    db: framedb.FrameDB, folder: Folder, video: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(part_worker, "WORTH_SAVING", 0)
    job, reader = db.job(folder.path, folder.name, fps=2), Reader()

    def function(frame: framedb.JobFrame) -> dict[str, Any]:
        if len(reader.calls) == 1:
            touch(video)
        return reader.read(frame)

    job.run(function)
    assert reader.calls == job.table()["n"].to_pylist() == [0, 13, 25, 38]


@pytest.mark.parametrize("is_touched", [False, True])
def test_saved_frames_are_not_those_of_another_video(
    db: framedb.FrameDB, folder: Folder, video: Path, tmp_path: Path, is_touched: bool
) -> None:
    job, reader = db.job(folder.path, folder.name, fps=2), Reader()
    job.run(reader.read, limit=2)

    other = make(tmp_path / "other.mp4", first=100).read_bytes()
    change_ctime(video, lambda path: write(path, other))
    if is_touched:
        touch(video)

    job.run(reader.read)
    assert job.table()["n"].to_pylist() == [100, 113, 125, 138]


def test_saved_frames_are_not_those_of_a_video_that_was_turned(
    db: framedb.FrameDB, folder: Folder, video: Path
) -> None:
    job = db.job(folder.path, folder.name, fps=2)

    def width(frame: framedb.JobFrame) -> dict[str, Any]:
        return {"width": frame.width}

    job.run(width, limit=2)

    # Only the matrix in the track's header changes, as when a gallery turns a video.
    one, data = 1 << 16, bytearray(video.read_bytes())
    struct.pack_into(">5i", data, data.index(b"tkhd") + 44, 0, one, 0, -one, 0)
    video.write_bytes(data)
    touch(video)

    job.run(width)
    assert job.table()["width"].to_pylist() == [72] * 4
