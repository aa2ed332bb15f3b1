"""Consumers that change their agent."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

import pytest
from agents import Agent, counts, eventually

import framedb
from framedb._transport.client import Client

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def pair() -> Iterator[tuple[Agent, Agent]]:
    """The agent of the programs' machine, which tests may stop, and one that stands for another machine's."""
    remote = Agent("--node-name", "remote")
    try:
        with framedb.connect(remote.start().addr) as db:
            db.create_cluster("alpha")
            gossip = db.status()["members"][0]["gossip"]
        joining = ("--node-name", "local", "--node-tag", "other", "--join", gossip)
        local = Agent(*joining, FRAMEDB_SECRET_FILE=str(remote.dir / "d" / "secret"))
        try:
            yield local.start(), remote
        finally:
            local.remove()
    finally:
        remote.remove()


@pytest.fixture
def db(pair: tuple[Agent, Agent], monkeypatch: pytest.MonkeyPatch) -> Iterator[framedb.FrameDB]:
    monkeypatch.setattr(Client, "_discover", lambda *_: None)  # the remote agent's socket would be out of reach
    with framedb.connect(pair[1].addr, retry_for=120) as db:
        yield db


def nodes(db: framedb.FrameDB, group: str) -> list[str]:
    """Return the agents of a group's consumers."""
    return [consumer["node"] for g in db.groups() if g["group"] == group for consumer in g["consumers"]]


def join(first: str, remote: Agent, source: str, group: str, **options: bool) -> framedb.Consumer:
    with framedb.connect(first) as local_db:
        eventually(lambda: source in [m.source for m in local_db.sources()], "the agent does not know the source")
    return framedb.connect([first, remote.tcp]).consume(source, group=group, keep_last=100, **options)


def test_consumer_returns_to_local_agent(
    pair: tuple[Agent, Agent], db: framedb.FrameDB, source: str, group: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    local, remote = pair
    monkeypatch.setattr("framedb._transport.client._REFRESH_INTERVAL", 600.0)  # the consumer must not wait for it

    async def main() -> None:
        async with join(local.addr, remote, source, group, auto_ack=False) as frames:
            written = [db.put(source, {"1x1": b"x"})]
            got = await frames.take(timeout=60)  # held through both changes
            local.end()
            eventually(lambda: nodes(db, group) == ["remote"], "the consumer does not leave")
            waiting = asyncio.create_task(frames.take())
            await asyncio.to_thread(local.start)
            await asyncio.to_thread(eventually, lambda: nodes(db, group) == ["local"], "the consumer stays away")
            written.append(db.put(source, {"1x1": bytes(300 << 10)}))
            got += await waiting
            while isinstance(got[-1].data.obj, (bytes, bytearray)):  # until the agent has allocated its memory
                assert len(got) < 60
                written.append(db.put(source, {"1x1": bytes(300 << 10)}))
                got += await frames.take(timeout=60) + await frames.take(timeout=0.1)
            for frame in got:
                await frames.ack(frame)
            assert [(f.key, f.deliveries, f.restarted) for f in got] == [(key, 1, False) for key in written]
            assert counts(db, group)["acknowledged"] == len(written)

    asyncio.run(main())


@pytest.mark.usefixtures("real_limits")
def test_consumer_leaves_silent_agent(
    pair: tuple[Agent, Agent], db: framedb.FrameDB, source: str, group: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A stopped process is as silent as a dead machine. One consumer waits for a frame, and one works on its own."""
    local, remote = pair
    monkeypatch.setattr("framedb._frames.connection._TIMEOUT_MARGIN", 600.0)  # so that no request times out
    monkeypatch.setattr("framedb._transport.client._REFRESH_INTERVAL", 600.0)
    with join(local.tcp, remote, source, group) as waiting, join(local.tcp, remote, source, f"{group}b") as busy:
        first = db.put(source, {"1x1": b"x"})
        assert [f.key for f in waiting.take(timeout=60) + busy.take(timeout=60)] == [first, first]
        with local.frozen():
            second = db.put(source, {"1x1": b"x"})
            got = waiting.take(9, timeout=60)
            eventually(lambda: nodes(db, f"{group}b") == ["remote"], "the busy consumer stays")
        for consumer, frames in ((waiting, got), (busy, [])):
            while second not in [f.key for f in frames]:
                frames = consumer.take(9, timeout=60) or pytest.fail("the frame is lost")
        assert nodes(db, group) == ["remote"]
