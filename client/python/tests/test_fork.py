"""Frames in shared memory that are handed to other processes."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import numpy as np
import pytest
from agents import eventually

import framedb

# How the frame is read, how it is handed over, and what the parent does next.
CASES = [
    ("consumer", "fork", "go on"),
    ("consumer", "fork", "close"),
    ("consumer", "os.fork", "exit"),
    ("consumer", "grandchild", "go on"),
    ("consumer", "thread", "close"),
    ("consumer", "pool", "go on"),
    ("consumer", "spawn", "close"),
    ("key", "fork", "go on"),
    ("key", "os.fork", "exit"),
]


@pytest.mark.slow
def test_forked_child_reads_correct_frame_bytes(db: framedb.FrameDB, sources: Callable[[int], list[str]]) -> None:
    program, pipe = [sys.executable, "-W", "ignore", str(Path(__file__).with_name("forks.py"))], subprocess.PIPE
    *cameras, other = sources(len(CASES) + 1)

    def used() -> float:
        metrics = db._client.request("GET", "/metrics").body.decode()
        return float(metrics.partition("\nframedb_shared_memory_used_bytes ")[2].split()[0])

    before = used()
    with ExitStack() as stack:
        parents = [
            stack.enter_context(subprocess.Popen([*program, camera, *case], stdin=pipe, stdout=pipe, text=True))
            for camera, case in zip(cameras, CASES, strict=True)
        ]
        for parent, camera in zip(parents, cameras, strict=True):
            assert parent.stdout.readline() == "done\n"
            db.put(camera, {"1x1": b"x"})  # takes the frame's place in the history
        eventually(lambda: used() < before + (4 << 20), "children keep memory pinned")  # a pool keeps its last task
        kept = []
        with db.consume(other) as frames:
            for _ in range(2 * len(CASES)):  # the agent fills the shortest free runs first
                db.put(other, np.full((1024, 1024, 3), 200, np.uint8), format="bgr24")
                kept += frames.take(timeout=60)
        seen = [parent.communicate(timeout=120)[0] for parent in parents]
    assert dict(zip(CASES, seen, strict=True)) == dict.fromkeys(CASES, "[7]\n")


def test_forked_child_sees_frames_that_share_a_page() -> None:
    """Frames lie 4 KiB apart, so that they share pages of 16 or 64 KiB. Here they lie closer."""
    program = """
import mmap, os
from framedb._frames.pin import Pin
memory = mmap.mmap(-1, mmap.PAGESIZE)
memory[:200] = b"a" * 100 + b"b" * 100
views = [Pin(id, None, memoryview(memory)[at : at + 100]).view() for at in (100, 0)]
if os.fork() == 0:
    print([set(bytes(view)) for view in views], flush=True)
    os._exit(0)
os.wait()
"""
    done = subprocess.run([sys.executable, "-W", "ignore", "-c", program], capture_output=True, text=True, check=True)
    assert done.stdout == "[{98}, {97}]\n"
