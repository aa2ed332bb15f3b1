"""The PyTorch data set. PyTorch is large, so tests/loader.py uses a stand-in if it is not installed."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from agents import counts, eventually

import framedb


def command(sources: list[str], group: str | None, **settings: Any) -> list[str]:
    arguments = json.dumps({"sources": sources, "group": group, "epochs": 1, **settings})
    return [sys.executable, str(Path(__file__).with_name("loader.py")), arguments]


def put(db: framedb.FrameDB, sources: list[str], n: int) -> None:
    """Write pictures that are filled with their numbers."""
    for i in range(n):
        db.put(sources[i % len(sources)], np.full((2, 2, 3), i, np.uint8), format="bgr24")


def remaining_frames(db: framedb.FrameDB, sources: list[str], group: str) -> list[framedb.Frame]:
    """Take all frames that wait for the group."""
    eventually(lambda: not counts(db, group)["pending"], "frames are held")
    frames: list[framedb.Frame] = []
    with db.consume(*sources, group=group, keep_last=1000) as consumer:
        while counts(db, group)["waiting"]:
            frames += consumer.take(1000, timeout=1)
    return frames


@pytest.mark.slow
def test_four_workers_share_the_frames(db: framedb.FrameDB, sources: Callable[[int], list[str]]) -> None:
    cameras = sources(4)

    def rows() -> list[dict[str, Any]]:
        return [s for g in db.groups() for s in g["sources"] if s["source"] in cameras]

    loader = command(cameras, None, batches=20, batch_size=1, num_workers=4, in_order=False)
    with subprocess.Popen(loader, stdout=subprocess.PIPE, text=True) as program:
        try:
            eventually(lambda: len({s.get("consumer") for s in rows()} - {None}) == 4, "the sources are not shared")
            put(db, cameras, 20)
            output, _ = program.communicate(timeout=120)
        finally:
            program.kill()
    assert sorted(map(int, output.split())) == list(range(20))
    eventually(lambda: not rows(), "the group is left")
    eventually(lambda: all(len(list(db.frames(source))) == 1 for source in cameras), "frames are left")


LOADERS = {
    "more workers than sources, in turn": {"batch_size": 4, "num_workers": 3, "batches": 3},
    "no worker": {"batch_size": 4},
    "without sources": {"batch_size": 4, "num_workers": 1, "kind": "collate"},
    "more than 64 frames ahead": {"batch_size": 40, "num_workers": 1, "batches": 1},
    "persistent, under a profiler": {"batch_size": 4, "num_workers": 1, "persistent_workers": True, "kind": "profiled"},
    "Python's default start": {"batch_size": 4, "num_workers": 2, "start": "forkserver"},
    "another loader": {"batch_size": 4, "num_workers": 1, "kind": "other"},
}


@pytest.mark.parametrize("loader", LOADERS)
@pytest.mark.slow
def test_data_loader_loses_no_frame_between_epochs(
    db: framedb.FrameDB, sources: Callable[[int], list[str]], group: str, loader: str
) -> None:
    cameras = sources(2)
    db.consume(*cameras, group=group, keep_last=1000).close()
    put(db, cameras, 200)
    settings = {"epochs": 4, "batches": 2, **LOADERS[loader]}
    done = subprocess.run(command(cameras, group, **settings), capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    assert "lose" not in done.stderr
    seen = [int(n) for n in done.stdout.split()]
    assert len(seen) == 4 * settings["batches"] * settings["batch_size"]
    assert sorted(seen + [frame.data[0] for frame in remaining_frames(db, cameras, group)]) == list(range(200))


@pytest.mark.parametrize("kind", ["wrapped", "late"])
@pytest.mark.slow
def test_loader_that_may_lose_frames_warns(
    db: framedb.FrameDB, sources: Callable[[int], list[str]], group: str, kind: str
) -> None:
    cameras = sources(2)
    db.consume(*cameras, group=group, keep_last=1000).close()
    put(db, cameras, 40)
    loader = command(cameras, group, batches=3, batch_size=2, num_workers=1, in_order=False, kind=kind)
    done = subprocess.run(loader, capture_output=True, text=True, timeout=120)
    assert (done.returncode, len(done.stdout.split())) == (0, 6), done.stderr
    assert done.stderr.count("an epoch that ends early can lose frames") == 1


@pytest.mark.slow
def test_old_pytorch_is_refused_several_workers(db: framedb.FrameDB, source: str, group: str) -> None:
    db.consume(source, group=group, keep_last=1000).close()
    put(db, [source], 8)
    loader = command([source], group, batches=1, batch_size=2, num_workers=2, in_order=False, kind="old")
    done = subprocess.run(loader, capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stdout, "install 2.6 or later" in done.stderr) == (1, "", True), done.stderr


@pytest.mark.slow
def test_unreadable_picture_fails_alone(db: framedb.FrameDB, source: str, group: str) -> None:
    db.consume(source, group=group, keep_last=1000).close()
    put(db, [source], 1)
    db.put(source, {"2x2": b"no picture"})
    for _ in range(3):
        loader = command([source], group, batches=1, batch_size=2)
        assert "decode" in subprocess.run(loader, capture_output=True, text=True, timeout=120).stderr
    assert [frame.data[0] for frame in remaining_frames(db, [source], group)] == [0]
    assert counts(db, group)["failed"] == 1


def test_frames_yield_the_meta(db: framedb.FrameDB, source: str) -> None:
    db.put(source, np.zeros((2, 2, 3), np.uint8), meta={"n": 7})
    script = f"""
import sys
sys.path.append({str(Path(__file__).with_name("standin"))!r})
import framedb.torch
print(next(iter(framedb.torch.Frames({source!r}, last=1, meta=True)))[3])
"""
    assert json.loads(subprocess.check_output([sys.executable, "-c", script], timeout=120)) == {"n": 7}


UNTIL_END = {
    "no worker": {"batch_size": 8},
    "idle workers": {"batch_size": 8, "num_workers": 3},
    "Python's default start": {"batch_size": 8, "num_workers": 2, "start": "forkserver"},
    "a batch above the default window": {"batch_size": 100, "num_workers": 1},
    "wrapped, with a worker that comes after the end": {"batch_size": 8, "num_workers": 2, "kind": "straggler"},
}


@pytest.mark.parametrize("loader", UNTIL_END)
@pytest.mark.slow
def test_data_loader_ends_with_the_run(db: framedb.FrameDB, source: str, group: str, loader: str) -> None:
    n = UNTIL_END[loader]["batch_size"] + 12
    line = command([source], group, batches=1000, consume={"until_end": True}, **UNTIL_END[loader])
    with subprocess.Popen(line, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as program:
        try:
            with db.run(source, wait_for=[group]) as run:
                for i in range(n):
                    run.put(np.full((2, 2, 3), i, np.uint8), format="bgr24")
                    if i == 2:  # a short batch must not end the epoch
                        eventually(lambda: counts(db, group)["acknowledged"] == 3, "the batch holds its frames")
            output, errors = program.communicate(timeout=120)
        finally:
            program.kill()

    assert (program.returncode, sorted(map(int, output.split()))) == (0, list(range(n))), errors
    assert ("acknowledged early" in errors) == ("kind" in UNTIL_END[loader])


def test_frames_yield_a_file_as_bytes(db: framedb.FrameDB, source: str) -> None:
    db.put(source, b"text")
    script = f"""
import sys
sys.path.append({str(Path(__file__).with_name("standin"))!r})
import framedb.torch
print(next(iter(framedb.torch.Frames({source!r}, last=1, size="data")))[2])
"""
    assert subprocess.check_output([sys.executable, "-c", script], text=True, timeout=120) == "b'text'\n"
