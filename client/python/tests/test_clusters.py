"""Several clusters, node tags, and what happens when a master changes."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator

import pytest
from agents import Agent, eventually

import framedb
from framedb_api.aios_logger import AIOSLogger
from framedb_api.env import Env
from framedb_api.framedb import FrameDB


@pytest.fixture
def beta(db: framedb.FrameDB) -> Iterator[framedb.Cluster]:
    """A cluster of two servers on the other node tag."""
    yield db.create_cluster("beta", node_tag="node-a", replicas=2)
    db.remove_cluster("beta")
    assert [c.name for c in db.clusters()] == ["alpha"]


def test_mapping_is_placed_on_request(db: framedb.FrameDB, source: str, beta: framedb.Cluster) -> None:
    assert db.map(source, node_tag="node-a", placed=True).placed
    assert {m.cluster: m.placed for m in db.sources(source) if m.source == source} == {"alpha": False, "beta": True}
    db.unmap(source, "node-a")


def test_source_writes_to_each_node_tag(db: framedb.FrameDB, source: str, beta: framedb.Cluster) -> None:
    assert (beta.node_tag, beta.replicas, beta.phase) == ("node-a", 2, "ready")
    assert db.map(source, node_tag="node-a", sizes=["1x1"]).cluster == "beta"
    assert {m.cluster for m in db.sources(source) if m.source == source} == {"alpha", "beta"}
    on_default_tag, on_node_a = db.consume(source), db.consume(source, tag="node-a")
    with on_default_tag, on_node_a:
        key = db.put(source, {"1x1": b"small", "2x2": b"large"})
        (one,), (other,) = on_default_tag.take(timeout=60), on_node_a.take(timeout=60)
        assert (one.key, one.size, other.key, other.size) == (key, "2x2", key, "1x1")
    with pytest.raises(framedb.InvalidArgumentError, match="1x1"):
        db.put(source, {"2x2": b"large"})
    db.unmap(source, "node-a")
    assert [m.node_tag for m in db.sources(source) if m.source == source] == ["node-1"]


@pytest.mark.slow
def test_writers_and_consumers_follow_a_failover(
    agent: Agent, db: framedb.FrameDB, beta: framedb.Cluster, group: str
) -> None:
    source = db.map("follows", cluster="beta").source
    with db.consume(source, group=group, keep_last=1_000_000) as frames:
        written = [db.put(source, {"1x1": b"x"})]
        failover = threading.Thread(target=agent.run, args=("cluster", "failover", "beta"))
        failover.start()
        while failover.is_alive():
            with contextlib.suppress(framedb.OutcomeUnknownError):  # the failover closed the connection during the call
                written.append(db.put(source, {"1x1": b"x"}))
        failover.join()
        written.append(db.put(source, {"1x1": b"x"}))
        got: list[str] = []
        while written[-1] not in got:
            batch = frames.take(1000, timeout=60)
            assert batch
            got += [f.key for f in batch]
    assert set(written) <= set(got)
    db.unmap(source)


def test_framedb_api_follows_failover_over_tcp(
    agent: Agent, db: framedb.FrameDB, beta: framedb.Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    source = db.map("old-follows", cluster="beta", groups=False).source
    monkeypatch.setattr("framedb._transport.cluster.is_local_socket", lambda _: False)
    compat = FrameDB(svc_params={}, env=Env(), logger=AIOSLogger())
    _, connection = compat._FrameDB__handle_new_connection(source)
    keys = [f"{source}?0?0__{n}" for n in (1, 2)]
    assert compat.push_sync(connection, {f"{keys[0]}__1x1": b"before", f"ref__{keys[0]}": 1})[0]

    agent.run("cluster", "failover", "beta")
    assert compat.push_sync(connection, {f"{keys[1]}__1x1": b"after", f"ref__{keys[1]}": 1})[0]
    assert compat.get_frames_from(source, [f"{key}__1x1" for key in keys]) == (True, [b"before", b"after"])
    assert compat.decr_batch_keys(source, {f"ref__{key}": (1, ["1x1"]) for key in keys})[0]
    eventually(lambda: not list(db.frames(source)), "the frames were not counted down")
    db.unmap(source)


def test_group_moves_with_its_source(agent: Agent, db: framedb.FrameDB, source: str, group: str) -> None:
    db.consume(source, group=group, keep_last=100).close()
    written = [db.put(source, {"1x1": b"x"}) for _ in range(5)]
    db.create_cluster("gamma")
    try:
        agent.run("source", "reassign", source, "gamma")
        with framedb.connect() as moved:
            written += [moved.put(source, {"1x1": b"x"}) for _ in range(5)]
        with db.consume(source, group=group, keep_last=100) as frames:
            assert [frames.take(timeout=60)[0].key for _ in written] == written
    finally:
        db.unmap(source)
        db.remove_cluster("gamma")
