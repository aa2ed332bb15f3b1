"""Writes that wait for a replica."""

from __future__ import annotations

import pytest
from agents import Agent
from test_detour import scripted

import framedb
from framedb._transport.redis import Connection
from framedb_api.framedb import RedisConn


@pytest.mark.slow
def test_replicas_confirm_puts_deletes_and_decrements() -> None:
    agent = Agent()
    try:
        with framedb.connect(agent.start().addr, retry_for=120) as db:
            db.create_cluster("pair", replicas=2)
            orders = db.objects("pair")
            assert orders.put("order", b"paid", replicas=1).size == 4
            with pytest.raises(framedb.InvalidArgumentError, match="needs 3 members"):
                orders.delete("order", replicas=2)
            orders.delete("order", replicas=1)

            key = db.put(db.map("camera", groups=False, ref_count=5).source, {"1x1": b"xyz"})
            assert [db.ack(key, replicas=1, request_id=name) for name in ("first", "first", "second")] == [4, 4, 3]
    finally:
        agent.remove()


@pytest.mark.slow
def test_default_writes_wait_for_half_of_the_members(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("framedb._transport.replicas._LIMIT", 0.01, raising=False)
    agent = Agent()
    try:
        with framedb.connect(agent.start().addr, retry_for=120) as db:
            db.create_cluster("three", replicas=3)
            source = db.map("camera", groups=False).source
            orders = db.objects("three")
            cluster = db._data.route(source).cluster
            replicas = [
                Connection((m["host"], m["port"]), db._data._find_password())
                for m in cluster.members
                if m["role"] == "replica"
            ]
            for replica in replicas:
                replica.execute("CLIENT", "PAUSE", 600_000, "WRITE")

            orders.put("fast", b"x", replicas=0)
            db.put(source, {"1x1": b"xyz"}, replicas=0)
            for write in (
                lambda: db.put(source, {"1x1": b"xyz"}),
                lambda: RedisConn(source, db._data).store({"output": b"x"}),
                lambda: orders.put("order", b"paid", if_absent=True),  # a repeat would fail its own condition
            ):
                with pytest.raises(framedb.UnavailableError, match="the master has the write") as e:
                    write()
                assert e.value.field == "replicas"

            for replica in replicas:
                replica.execute("CLIENT", "UNPAUSE")
                replica.close()
            orders.delete("order")
    finally:
        agent.remove()


def test_negative_replicas_are_refused() -> None:
    with scripted("n1") as agent, framedb.connect(agent.addr) as db:
        for write in (
            lambda n: db.objects("pair").put("order", b"paid", replicas=n),
            lambda n: db.objects("pair").delete("order", replicas=n),
            lambda n: db.ack("camera?0?0__1", replicas=n),
        ):
            with pytest.raises(framedb.InvalidArgumentError, match="replicas"):
                write(-1)
