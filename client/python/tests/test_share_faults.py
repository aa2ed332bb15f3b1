"""Writers that use shared memory while the agent ends, the memory is full, or they die themselves."""

from __future__ import annotations

import itertools
import signal
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import pytest
from agents import Agent, counts, eventually

import framedb
from framedb._frames.share import _Outbox

pytestmark = pytest.mark.slow

_numbers = itertools.count()


@pytest.fixture(scope="module")
def own() -> Iterator[Agent]:
    agent = Agent(FRAMEDB_SHARED_MEMORY_BYTES=str(64 << 20))
    try:
        with framedb.connect(agent.start().addr) as db:
            db.create_cluster("alpha")
        yield agent
    finally:
        agent.remove()


class Camera:
    """A source with a group of the same name, and the frames that this must get."""

    def __init__(self, agent: Agent, db: framedb.FrameDB, local: bool) -> None:
        self.db, self.source, self.local = db, f"faulty-{next(_numbers)}", local
        agent.run("source", "map", self.source, "--groups", *(["--local"] if local else []))
        self.frames = db.consume(self.source, group=self.source, keep_last=100, auto_ack=False)
        self.waiting: list[bytes] = []
        self.acknowledged = 0

    def write(self, length: int = 300 << 10) -> bool:
        """Write a frame, and report whether Redis has its pixels."""
        self.waiting.append(next(_numbers).to_bytes(4, "big") * (length // 4))
        key = self.db.put(self.source, {"1x1": self.waiting[-1]})
        key = key if key.endswith("__1x1") else key + "__1x1"
        return bool(self.db._data.route(self.source).cluster.run(lambda c: c.execute("EXISTS", key)))

    def drain(self, lost: int = 0) -> None:
        for i, data in enumerate(self.waiting):
            (frame,) = self.frames.take(timeout=120)
            assert (frame.data == data, frame.dropped) == (True, 0 if i else lost)
            frame.ack()
        self.acknowledged, self.waiting = self.acknowledged + len(self.waiting), []

    def balance(self, lost: int = 0) -> None:
        def adds_up() -> bool:
            n = counts(self.db, self.source)
            return (n["acknowledged"], n["lost"], n["waiting"] + n["pending"]) == (self.acknowledged, lost, 0)

        eventually(adds_up, "the counts do not add up")


@pytest.fixture(params=[True, False], ids=["local", "shared"])
def camera(own: Agent, request: pytest.FixtureRequest) -> Iterator[Camera]:
    with framedb.connect(own.addr, retry_for=120) as db:
        camera = Camera(own, db, request.param)
        with camera.frames:
            yield camera


def test_put_survives_agent_restart_before_redis_write(
    own: Agent, camera: Camera, monkeypatch: pytest.MonkeyPatch
) -> None:
    offer, restarted = _Outbox.offer, []

    def offer_and_restart(*args: Any) -> bytes:
        descriptor = offer(*args)
        if bool(descriptor) == camera.local and not restarted:
            own.end(signal.SIGKILL)
            restarted.append(own.start())
        return descriptor

    def meets_restart() -> bool:
        camera.drain()
        camera.write()
        return bool(restarted)

    monkeypatch.setattr(_Outbox, "offer", offer_and_restart)
    eventually(meets_restart, "the writer makes no offer")
    lost = int(camera.local)
    del camera.waiting[:lost]
    camera.write()
    camera.drain(lost)
    eventually(lambda: (camera.write() != camera.local, camera.drain())[0], "the writer does not use the new agent")
    camera.balance(lost)


_DYING_WRITER = """
import os, sys, framedb
from framedb._frames.data import Data

write = Data._put
def die(*args):
    if sys.argv[3] == "after":
        write(*args)
    os._exit(7)
Data._put = die
framedb.connect(sys.argv[1]).put(sys.argv[2], {"1x1": b"last" * 100_000})
"""


@pytest.mark.parametrize("when", ["before", "after"])
def test_writer_crash_before_or_after_write_loses_no_stored_frame(own: Agent, camera: Camera, when: str) -> None:
    camera.write()
    camera.drain()  # the size is in demand now
    assert subprocess.run([sys.executable, "-c", _DYING_WRITER, own.addr, camera.source, when]).returncode == 7
    if when == "after":
        camera.waiting.append(b"last" * 100_000)
    camera.write()
    camera.drain()
    camera.balance()


def test_frames_go_to_redis_when_shared_memory_is_full(camera: Camera) -> None:
    camera.write()
    camera.drain()
    in_redis = [camera.write(8 << 20) for _ in range(9)]
    assert sum(in_redis) >= 3
    camera.drain()
    camera.balance()
