"""exists, conditions, copies, moves and the listing of one folder."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import agents
import pytest
from jobs import BUCKET

import framedb
from framedb._transport.http import Agent, NoResponseError

pytestmark = pytest.mark.usefixtures("way")

ODD_NAMES = ["a b", "100%", "%41", "what?", "#1", "a+b&c=d", "été"]


@pytest.fixture
def store(db: framedb.FrameDB, instance: str) -> framedb.Objects:
    return db.objects(instance)


def test_exists_is_false_only_for_a_missing_key(db: framedb.FrameDB, store: framedb.Objects, prefix: str) -> None:
    store.put(prefix + "a", b"")
    assert (store.exists(prefix + "a"), store.exists(prefix + "b")) == (True, False)
    with pytest.raises(framedb.NotFoundError, match="nowhere"):
        db.objects("nowhere").exists("a")


@pytest.mark.parametrize("key", [Path("a/b"), b"a", 7, "caf\udce9"], ids=["path", "bytes", "number", "latin-1"])
def test_key_that_is_not_text_is_refused(db: framedb.FrameDB, prefix: str, key: Any) -> None:
    store, valid = db.objects("alpha"), prefix + "a"
    store.put(valid, b"1")

    for call in (
        lambda: store.put(key, b""),
        lambda: store.put(key, Path(__file__)),
        lambda: store.get(key),
        lambda: store.exists(key),
        lambda: store.open(key, "wb"),
        lambda: store.copy(valid, key),
        lambda: store.move(key, valid),
        lambda: store.move(valid, key),
    ):
        with pytest.raises(framedb.InvalidArgumentError) as e:
            call()
        assert e.value.field == "key"


def test_prefix_that_is_not_utf8_is_refused(db: framedb.FrameDB) -> None:
    store, name = db.objects("alpha"), "caf\udce9"

    for listing, field in (
        (store.list(name), "prefix"),
        (store.list(name, recursive=False), "prefix"),
        (store.items(name), "prefix"),
        (store.items(after=name), "after"),
    ):
        with pytest.raises(framedb.InvalidArgumentError) as e:
            next(listing)
        assert e.value.field == field


def test_conditions_protect_the_stored_version(store: framedb.Objects, prefix: str) -> None:
    key = prefix + "a"
    first = store.put(key, b"1", if_absent=True)
    second = store.put(key, b"2", if_match=first.checksum)
    store.put(prefix + "other", b"other")

    for refused in (
        lambda: store.put(key, b"3", if_absent=True),
        lambda: store.put(key, bytes(3 << 20), if_match=first.checksum),
        lambda: store.copy(prefix + "other", key, if_absent=True),
        lambda: store.move(prefix + "other", key, if_match=first.checksum),
        lambda: store.delete(key, if_match=first.checksum),
    ):
        with pytest.raises(framedb.ConflictError):
            refused()
    assert store.get_many([key, prefix + "other"]) == [b"2", b"other"]

    store.delete(key, if_match=second.checksum)
    assert not store.exists(key)


@pytest.mark.parametrize("options", [{"if_match": ""}, {"if_match": "*"}, {"if_match": "0" * 32, "if_absent": True}])
def test_bad_condition_is_refused(db: framedb.FrameDB, options: dict[str, Any]) -> None:
    with pytest.raises(framedb.InvalidArgumentError) as e:
        db.objects("alpha").put("never", b"", **options)
    assert e.value.field == "if_match"


@pytest.mark.parametrize("way", ["http"], indirect=True)
def test_conditional_put_is_not_repeated_after_a_lost_answer(
    db: framedb.FrameDB, prefix: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    request = Agent.request

    def lose_answer(agent: Agent, method: str, *arguments: Any, **options: Any) -> Any:
        response = request(agent, method, *arguments, **options)
        if method in ("PUT", "POST"):
            raise NoResponseError(agent, TimeoutError(), sent=True)
        return response

    monkeypatch.setattr(Agent, "request", lose_answer)
    with pytest.raises(framedb.OutcomeUnknownError):
        db.objects("alpha").put(prefix + "a", b"1", if_absent=True)
    with pytest.raises(framedb.OutcomeUnknownError):
        db.objects("alpha").copy(prefix + "a", prefix + "b", if_absent=True)
    with pytest.raises(framedb.OutcomeUnknownError):
        db.objects("alpha").move(prefix + "a", prefix + "c")


def test_delete_many_has_a_result_for_each_key(db: framedb.FrameDB, store: framedb.Objects, prefix: str) -> None:
    a, b, kept = (prefix + name for name in ("a", "b", "kept"))
    for key in (a, b, kept):
        store.put(key, b"x")

    missing = [f"{prefix}{n}" for n in range(1000)]
    results = store.delete_many([a, "..", "caf\udce9", *missing, b, a])

    codes = [error and error.code for error in results]
    assert codes == [None, "invalid_argument", "invalid_argument", *["not_found"] * 1000, None, None]
    assert [info.key for info in store.list(prefix)] == [kept]
    with pytest.raises(framedb.InvalidArgumentError, match="not a list of keys"):
        store.delete_many(kept)
    with pytest.raises(framedb.NotFoundError):
        db.objects("nowhere").delete_many([kept])


def test_delete_many_is_not_repeated_after_a_lost_answer(
    store: framedb.Objects, prefix: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    request = Agent.request

    def put_and_lose_answer(agent: Agent, method: str, *arguments: Any, **options: Any) -> Any:
        response = request(agent, method, *arguments, **options)
        if method == "POST":
            monkeypatch.setattr(Agent, "request", request)
            store.put(prefix + "a", b"newer")
            raise NoResponseError(agent, TimeoutError(), sent=True)
        return response

    monkeypatch.setattr(Agent, "request", put_and_lose_answer)
    with pytest.raises(framedb.OutcomeUnknownError):
        store.delete_many([prefix + "a"])
    assert store.get(prefix + "a") == b"newer"


@pytest.mark.parametrize("name", ODD_NAMES)
def test_odd_key_names_the_same_object_in_each_call(store: framedb.Objects, prefix: str, name: str) -> None:
    key = f"{prefix}{name}/{name}"
    with store.open(key, "wb") as file:
        file.write(bytes(1 << 20) + b"streamed")
    store.copy(key, key + "2")
    store.move(key, key + "3")

    assert [info.key for info in store.list(prefix, recursive=False)] == [f"{prefix}{name}/"]
    assert sorted(info.key for info in store.list(f"{prefix}{name}/", recursive=False)) == [key + "2", key + "3"]
    assert (store.exists(key), store.exists(key + "2"), store.get(key + "3")[-8:]) == (False, True, b"streamed")
    store.delete(key + "2")
    store.delete(key + "3")


def test_move_between_instances_keeps_the_metadata(db: framedb.FrameDB, job_bucket: None, prefix: str) -> None:
    cluster, bucket, key = db.objects("alpha"), db.objects(BUCKET), prefix + "a"
    put = cluster.put(key, b"text", content_type="text/plain", meta={"camera": "1"}, ttl=3600)

    moved = cluster.move(key, key, into=BUCKET)
    assert (moved.checksum, moved.content_type, moved.meta) == (put.checksum, "text/plain", {"camera": "1"})
    assert moved.expires
    assert (cluster.exists(key), bucket.get(key)) == (False, b"text")

    with pytest.raises(framedb.NotFoundError) as e:
        bucket.move(key, key, into="nowhere")
    assert (e.value.field, bucket.exists(key)) == ("framedb_id", True)


@pytest.mark.parametrize("one", ["alpha", "alpha-redis-node-0"])
@pytest.mark.parametrize("other", ["", "alpha", "alpha-redis-node-0"])
def test_move_refuses_the_same_object(db: framedb.FrameDB, prefix: str, one: str, other: str) -> None:
    store, key = db.objects(one), prefix + "a"
    store.put(key, b"only copy")
    before = store.stat(key)
    with pytest.raises(framedb.InvalidArgumentError) as e:
        store.move(key, key, into=other)
    assert (e.value.field, store.stat(key)) == ("new_key", before)


def test_listing_of_one_folder_has_each_subfolder_once(
    db: framedb.FrameDB, store: framedb.Objects, prefix: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("a", "b/1", "b/2", "b/3/x", "c", "d/1", "d/2"):
        store.put(prefix + name, b"12")

    request, folders = db._client.request, []

    def small_page(method: str, target: str, query: dict[str, Any]) -> Any:
        response = request(method, target, query={**query, "limit": 1})
        folders.extend(response.json()["folders"])  # a large cluster repeats them
        response.body = json.dumps(response.json() | {"folders": folders}).encode()
        return response

    monkeypatch.setattr(db._client, "request", small_page)
    listed = sorted((i.key.removeprefix(prefix), i.is_folder, i.size) for i in store.list(prefix, recursive=False))
    assert listed == [("a", False, 2), ("b/", True, 0), ("c", False, 2), ("d/", True, 0)]


def test_create_bucket_sends_the_options_of_its_command(
    db: framedb.FrameDB, agent: agents.Agent, tmp_path: Path
) -> None:
    # The agent names the field at fault, so each has reached it under its own name.
    (tmp_path / "ca.pem").write_text("no certificate")
    for options, field in (
        ({"node": "nowhere"}, "node"),
        ({"engine": "other"}, "engine"),
        ({"size": "500"}, "size"),
        ({"identity": "!"}, "identity"),
        ({"backup": "@daily", "backup_target": "nowhere"}, "backup.target"),
        ({"backup": "never", "backup_target": "nowhere"}, "backup.schedule"),
        ({"external": agent.tcp, "external_database": "no name!"}, "external.database"),
        ({"external": agent.tcp, "external_ca": tmp_path / "ca.pem"}, "external.ca"),
        ({"external_user": "me"}, "external_user"),
    ):
        with pytest.raises(framedb.Error) as e:
            db.create_bucket("refused", wait=0, **options)
        assert (e.value.code != "unknown_field", e.value.field.removeprefix("bodies.")) == (True, field), e.value
