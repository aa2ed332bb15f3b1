"""Writers that put frames into the agent's shared memory."""

from __future__ import annotations

import itertools
import os
import re
import urllib.request
from collections.abc import Mapping
from operator import methodcaller
from pathlib import Path

import numpy as np
import pytest
from agents import Agent, eventually

import framedb
from framedb._frames.memory import Master
from framedb._frames.share import FOR_CONSUMERS, Offer, Sharer
from framedb._transport.redis import FileCopy


def counter(agent: Agent, name: str) -> float:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{agent.tcp}/metrics") as answer:
        return float(re.findall(rf"^framedb_shared_memory_{name}_total (\S+)", answer.read().decode(), re.M)[0])


@pytest.mark.slow
def test_shared_frames_are_not_read_from_redis(agent: Agent, db: framedb.FrameDB, source: str) -> None:
    numbers = itertools.count()

    def is_shared_by_writer() -> bool:
        n, written, filled = next(numbers) % 256, counter(agent, "written"), counter(agent, "filled")
        images = {"1x1": b"abc", "512x512": np.full((512, 512, 3), n, np.uint8)}
        db.put(source, images, format="bgr24", share=True)
        (frame,) = frames.take(timeout=60)
        assert frame.data == bytes([n]) * (512 * 512 * 3)
        return (counter(agent, "written"), counter(agent, "filled")) == (written + 2, filled)

    with framedb.consume(source) as frames:
        eventually(is_shared_by_writer, "the agent reads shared frames from Redis")


def test_default_shares_the_sizes_that_consumers_read(agent: Agent, db: framedb.FrameDB, source: str) -> None:
    def shared(share: bool | None) -> float:
        written = counter(agent, "written")
        db.put(source, {"1x1": b"abc", "2x2": b"abcdef"}, share=share)
        (frame,) = frames.take(timeout=60)
        assert frame.data == b"abcdef"
        return counter(agent, "written") - written

    with framedb.consume(source) as frames:
        eventually(lambda: shared(None) == 1, "the writer does not share exactly the size that is read")
        assert shared(False) == 0


@pytest.mark.parametrize("refused", [False, True])
def test_large_shared_sizes_reach_redis_from_the_outbox(
    db: framedb.FrameDB, source: str, monkeypatch: pytest.MonkeyPatch, refused: bool
) -> None:
    real, sent = os.sendfile, []

    def sendfile(*args: int) -> int:
        if refused and sent:
            raise PermissionError
        sent.append(real(*args))
        return sent[-1]

    monkeypatch.setattr(os, "sendfile", sendfile)
    cluster = db._data.route(source).cluster
    for length in (600 << 10, 5 << 20, 3 << 20):
        sizes = {"1x1": b"abc", "2x2": os.urandom(length + 1), "3x3": os.urandom(length)}
        key = db.put(source, sizes, share=True)
        for size, data in sizes.items():
            assert cluster.run(methodcaller("execute", "GET", f"{key}__{size}")) == data
    assert sum(sent) == (sent[0] if refused else 2 * ((600 << 10) + (8 << 20)) + 3)


def test_outbox_is_not_reused_after_a_failed_write(db: framedb.FrameDB, source: str) -> None:
    """Redis may still have the first frame's pages in its socket."""
    sharer, agent, offer = Sharer(), db._client.current(), Offer(FOR_CONSUMERS, Master("alpha", "", 0))
    key, files = f"{source}?0?0__1__1x1", []

    def time_out(_: bytes, copies: Mapping[str, FileCopy], on_stored: object) -> None:
        files.append(os.dup(copies[key].file))
        raise framedb.OutcomeUnknownError("no answer")

    with pytest.raises(framedb.OutcomeUnknownError):
        sharer.share(agent, offer, {key: b"a" * (1 << 20)}, time_out)
    sharer.share(agent, offer, {key: b"b" * (1 << 20)}, lambda _, copies, on_stored: on_stored(len(copies)))
    with os.fdopen(files[0], "rb") as file:
        assert set(file.read(1 << 20)) == {ord("a")}


@pytest.mark.parametrize("error", [framedb.OutcomeUnknownError, framedb.UnavailableError, KeyboardInterrupt])
def test_failed_writes_leave_no_outboxes_open(db: framedb.FrameDB, source: str, error: type[BaseException]) -> None:
    """A program may keep the exceptions, as futures do."""
    sharer, agent, offer = Sharer(), db._client.current(), Offer(FOR_CONSUMERS, Master("alpha", "", 0))
    key, failures, files = f"{source}?0?0__1__1x1", [], set()

    def fail(_: bytes, copies: Mapping[str, FileCopy], on_stored: object) -> None:
        files.update(os.fstat(copy.file).st_ino for copy in copies.values())
        raise error("failed")

    while not files or len(failures) < 5:
        with pytest.raises(error) as failure:
            sharer.share(agent, offer, {key: bytes(1 << 20)}, fail)
        failures.append(failure)
    mapped = {int(line.split()[4]) for line in Path("/proc/self/maps").read_text().splitlines() if "outbox" in line}
    assert len(files & mapped) <= (error is framedb.UnavailableError)


def test_put_with_share_works_without_shared_memory() -> None:
    agent = Agent(FRAMEDB_SHARED_MEMORY_BYTES="0")
    try:
        with framedb.connect(agent.start().addr) as db:
            db.create_cluster("alpha")
            key = db.put(db.map("camera").source, {"1x1": b"abc"}, share=True)
            assert db.get(key).data == b"abc"
    finally:
        agent.remove()


def test_local_source_keeps_its_pixels_in_shared_memory(agent: Agent, db: framedb.FrameDB) -> None:
    def is_local() -> bool:
        written = counter(agent, "written")
        key = db.put("near", {"2x2": b"abcdefghijkl"}, format="rgb24", share=False)
        got = db.get(key.rpartition("__")[0] if key.count("__") > 1 else key)
        (frame,) = frames.take(timeout=60)
        assert (got.data, got.format, frame.data) == (b"abcdefghijkl", "rgb24", b"abcdefghijkl")
        return counter(agent, "written") > written

    agent.run("source", "map", "near", "--groups", "--local")
    with framedb.consume("near") as frames:
        eventually(is_local, "the agent does not keep the pixels")
