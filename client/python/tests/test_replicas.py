"""Writes that wait for a replica."""

from __future__ import annotations

import pytest
from agents import Agent
from test_detour import scripted

import framedb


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


def test_replicas_are_not_confirmed_by_an_older_agent() -> None:
    with scripted("older") as older, framedb.connect(older.addr) as db:
        for write in (
            lambda n: db.objects("pair").put("order", b"paid", replicas=n),
            lambda n: db.objects("pair").delete("order", replicas=n),
            lambda n: db.ack("camera?0?0__1", replicas=n),
        ):
            with pytest.raises(framedb.UnavailableError, match=r"the master has the write.*upgrade") as e:
                write(1)
            assert e.value.field == "replicas"
            with pytest.raises(framedb.InvalidArgumentError, match="replicas"):
                write(-1)
