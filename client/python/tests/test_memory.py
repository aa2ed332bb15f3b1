"""Frames in the shared memory of the agent."""

from __future__ import annotations

import gc
import os
import sys
import threading
from collections.abc import Iterator

import numpy as np
import pytest
from agents import Agent, eventually, is_gone

import framedb

WIDTH, HEIGHT = 1024, 512  # 1.5 MiB of raw pixels: enough to be pinned, not copied
SIZE = f"{WIDTH}x{HEIGHT}"


def picture(n: int) -> np.ndarray:
    return np.full((HEIGHT, WIDTH, 3), n, np.uint8)


@pytest.fixture
def frames(db: framedb.FrameDB, source: str) -> Iterator[framedb.Consumer]:
    """A consumer that reads from shared memory, which the agent allocates on the first frame."""
    with framedb.consume(source, keep_last=100) as frames:
        take_shared(db, frames, source, 0)
        yield frames


def take(db: framedb.FrameDB, frames: framedb.Consumer, source: str, n: int) -> framedb.Frame:
    db.put(source, {SIZE: picture(n)}, format="bgr24")
    (frame,) = frames.take(timeout=60)
    return frame


def take_shared(db: framedb.FrameDB, frames: framedb.Consumer, source: str, n: int) -> framedb.Frame:
    """Any frame may be copied if the agent is still allocating memory or Redis responds slowly."""
    return eventually(lambda: is_shared(frame := take(db, frames, source, n)) and frame, "the agent shares no memory")


def is_shared(frame: framedb.FrameData) -> bool:
    return not isinstance(frame.data.obj, (bytes, bytearray))


def test_large_frames_are_not_copied(db: framedb.FrameDB, frames: framedb.Consumer, source: str) -> None:
    frame = take_shared(db, frames, source, 7)
    assert frame.data.readonly
    assert (frame.data[0], len(frame.data)) == (7, WIDTH * HEIGHT * 3)
    copied, view = frame.numpy(), frame.numpy(copy=False)
    copied[:] = 0
    assert (view == 7).all()
    with pytest.raises(ValueError):
        view[0, 0, 0] = 1
    small = db.put(source, {"1x1": b"small"})
    (frame,) = frames.take(timeout=60)
    assert (frame.key, bytes(frame.data)) == (small, b"small")


@pytest.mark.slow
def test_slices_of_view_stay_valid(db: framedb.FrameDB, frames: framedb.Consumer, source: str) -> None:
    """Slices refer to the underlying buffer, so they can outlive the view."""
    kept = []
    for n in range(40):
        view = take(db, frames, source, n).numpy(copy=False)
        kept.append([view[5:7], view.reshape(-1)[::3], memoryview(view)[9:], np.asarray(memoryview(view[3]))][n % 4])
        del view
        gc.collect()
    for n in range(40, 100):  # memory is reused many times
        take(db, frames, source, n)
    for n, part in enumerate(kept):
        assert (np.asarray(part) == n).all(), n


def test_consumer_that_keeps_frames_gets_copies(
    agent: Agent, db: framedb.FrameDB, frames: framedb.Consumer, source: str
) -> None:
    kept: list[framedb.Frame] = []

    def shared_bytes() -> int:
        kept.extend(take(db, frames, source, n % 256) for n in range(len(kept), len(kept) + 20))
        return sum(len(frame) for frame in kept if is_shared(frame))

    quota = int(agent.env["FRAMEDB_SHARED_MEMORY_BYTES"]) // 4
    eventually(lambda: shared_bytes() > 0.9 * quota, "the agent shares too little")
    assert shared_bytes() <= quota
    eventually(lambda: f"pid {os.getpid()} keeps" in agent.run("group", "list"), "the culprit is not named")
    with framedb.consume(source) as other:
        take_shared(db, other, source, 1)
    assert all((frame.numpy(copy=False) == n % 256).all() for n, frame in enumerate(kept))
    kept.clear()
    take_shared(db, frames, source, 1)


def test_consumer_memory_does_not_grow(db: framedb.FrameDB, source: str) -> None:
    def blocks_after(n: int) -> int:
        for i in range(n):
            db.put(source, {"1x1": bytes(300 << 10 if i % 2 else 100)}, meta=i)
            assert frames.take(timeout=60)
        gc.collect()
        return sys.getallocatedblocks()

    with db.consume(source) as frames:
        # Caches fill now and then. A leak of one object a frame would show in every round.
        assert any(-blocks_after(0) + blocks_after(200) < 50 for _ in range(10))


def test_views_outlive_their_consumer(db: framedb.FrameDB, source: str) -> None:
    threads = threading.active_count()
    with framedb.consume(source) as frames:
        view = take(db, frames, source, 3).numpy(copy=False)
    with framedb.consume(source, keep_last=100) as frames:
        for n in range(100, 130):
            take(db, frames, source, n)
    assert (view == 3).all()
    eventually(lambda: threading.active_count() <= threads + 2, "threads are left")


def test_get_reads_from_shared_memory(db: framedb.FrameDB, source: str) -> None:
    key = db.put(source, picture(5), format="bgr24")
    eventually(lambda: is_shared(db.get(key)), "the agent shares no memory")
    view = db.get(key).numpy(copy=False)
    again = db.get(key)  # all readers share the same memory
    assert (view == 5).all()
    assert again.data == memoryview(view).cast("B")
    db.ack(key)
    eventually(lambda: is_gone(db, key), "the frame is still there")
    db.close()
    assert (view == 5).all()
