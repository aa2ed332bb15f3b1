"""The calls that manage persistent instances, on three agents."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack

import pytest
from agents import Agent, eventually

import framedb

pytestmark = pytest.mark.slow

NODES = ["n1", "n2", "n3"]


@pytest.fixture(scope="module")
def site() -> Iterator[framedb.FrameDB]:
    with ExitStack() as stack:

        def start(node: str, *args: str, **env: str) -> Agent:
            agent = Agent("--node-name", node, "--node-tag", "site", *args, **env)
            stack.callback(agent.remove)
            return agent.start()

        first = start(NODES[0])
        db = stack.enter_context(framedb.connect(first.addr, retry_for=120))
        gossip = db.status()["members"][0]["gossip"]
        for node in NODES[1:]:
            start(node, "--join", gossip, FRAMEDB_SECRET_FILE=str(first.dir / "d" / "secret"))

        def have_joined() -> bool:
            members = db.status()["members"]
            return [bool(member.get("alive") and member.get("tags")) for member in members] == [True] * len(NODES)

        eventually(have_joined, "the agents do not join")
        yield db


def test_storage_grows_to_three_copies_and_replaces_one(site: framedb.FrameDB) -> None:
    single = site.create_storage("rows", node_tag="site", wait=300)
    assert (single.phase, single.copies, single.complete_copies, single.members) == ("ready", 1, None, ())
    site.objects("rows").put("first", b"kept")

    grown = site.update_storage("rows", copies=3, wait=300)
    assert (grown.phase, grown.copies, grown.complete_copies) == ("ready", 3, 3)
    assert sorted(member.node for member in grown.members if member.complete) == NODES

    standby, _ = (member.node for member in grown.members if not member.active)
    assert site.move_storage("rows", standby, standby, wait=300).complete_copies == 3
    assert site.objects("rows").get("first") == b"kept"
    assert site.persistent_instance("rows").url.startswith("mysql://")
    assert [instance.framedb_id for instance in site.persistent_instances()] == ["rows"]

    with pytest.raises(framedb.Error) as refusal:
        site.move_storage("rows", standby, "n9")
    assert refusal.value.field == "to"

    site.remove_storage("rows", wait=300)
    with pytest.raises(framedb.NotFoundError):
        site.persistent_instance("rows")


def test_bucket_moves_and_grows_to_three_copies(site: framedb.FrameDB) -> None:
    clip = bytes(range(256)) * 1024
    site.create_bucket("clips", node_tag="site", node="n1", wait=300)
    site.objects("clips").put("a", clip)

    moved = site.move_bucket("clips", "n2", wait=300)
    assert (moved.state, moved.node, moved.copies, moved.complete_copies) == ("ready", "n2", 1, None)

    site.update_storage("clips", copies=3, wait=300)
    assert [(bucket.node, bucket.copies, bucket.complete_copies) for bucket in site.buckets()] == [("", 3, 3)]
    assert sorted((report.node, report.objects) for report in site.check_bucket("clips")) == [(n, 1) for n in NODES]
    assert site.objects("clips").get("a") == clip
    site.remove_bucket("clips", wait=300)

    with pytest.raises(framedb.InvalidArgumentError) as refusal:
        site.create_bucket("pair", node_tag="site", copies=2)
    assert refusal.value.field == "copies"


def test_create_storage_refuses_two_copies(site: framedb.FrameDB) -> None:
    with pytest.raises(framedb.InvalidArgumentError) as refusal:
        site.create_storage("pair", node_tag="site", copies=2)

    assert refusal.value.field == "copies"
    assert site.persistent_instances() == []
