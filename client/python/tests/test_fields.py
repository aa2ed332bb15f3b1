"""No field of one frame stops a consumer, whatever its writer has put into Redis."""

from __future__ import annotations

import json
import random
from typing import Any

import pytest
from agents import counts

import framedb
from framedb._frames.response import _quote_meta, decode_response
from framedb._transport.redis import Connection

DEEP = b"[" * 2000 + b"]" * 2000
FIELDS = [
    {"size": "_small"},
    {"size": "größe?"},
    {"size": "a__b"},
    {"size": "x" * 70_000, "length": 300 << 10},
    {"size": b"\xff", "length": 300 << 10},
    {"size": "99999x99999"},
    {"meta": b'"\xff\xfe"'},
    {"meta": DEEP},
    {"meta": b"9" * 5000},
    {"meta": b'"\\ud800"'},
    {"time": 1},
    {"time": 253402300799999},
]


def put_raw(db: framedb.FrameDB, source: str, size: str | bytes = "1x1", length: int = 1, **fields: Any) -> None:
    """Store and announce a frame as a program with its own Redis client can."""
    frame, name = db._data.next_frame(source), size.encode() if isinstance(size, str) else size
    cluster = db._data.route(source).cluster
    db.put(source, {"1x1": b"x"})  # finds the function's name
    store = ["MSET", f"ref__{frame}", 1, f"{frame}__".encode() + name, bytes(length)]
    announce = ["FCALL", cluster.functions[cluster.run_id], 0, frame, fields.get("time", 0), name]
    commands = [["MULTI"], store, [*announce, b" " + fields.get("meta", b"")], ["EXEC"]]
    assert cluster.run(lambda connection: connection.pipeline(commands))[-1] == ["OK", [1]]


def test_malformed_fields_do_not_stop_consumer(db: framedb.FrameDB, source: str, group: str) -> None:
    with db.consume(source, group=group, keep_last=100) as consumer:
        for fields in FIELDS:
            put_raw(db, source, **fields)
        frames: list[framedb.Frame] = []
        for _ in range(2):  # the second frame reports those that the agent could not read
            last = db.put(source, {"1x1": b"x"})
            while not frames or frames[-1].key != last:
                frames += consumer.take(100, timeout=60) or pytest.fail("the source has stopped")
        assert len(frames) + sum(frame.dropped for frame in frames) == 2 * len(FIELDS) + 2
        assert {"_small", "größe?", "a__b"} <= {frame.size for frame in frames}
        assert counts(db, group)["redelivered"] == 0


def test_undecodable_meta_stays_json_text() -> None:
    deep = b"[" * 100_000 + b"]" * 100_000
    metas = [b'{"meta":[1,"]},"]}', deep, b"9" * 5000, b'"\xff"']
    line = b'{"frames":[%s]}\n' % b",".join(b'{"id":"meta","meta":%s,"length":1}' % meta for meta in metas)
    got = [frame["meta"] for frame in decode_response(line)["frames"]]
    assert got == [{"meta": [1, "]},"]}, deep.decode(), "9" * 5000, "\ufffd"]


def test_quoted_meta_is_the_same_json() -> None:
    rng = random.Random(1)

    def text() -> str:
        return "".join(rng.choices(['"meta":', "meta", *'"\\[]{},: é'], k=rng.randrange(4)))

    def value(depth: int) -> Any:
        kinds = [text, rng.random, lambda: None]
        if depth:
            kinds += [lambda: [value(depth - 1) for _ in range(2)], lambda: {text(): value(depth - 1), "meta": 1}]
        return rng.choice(kinds)()

    for _ in range(1000):
        fields = [("key", text()), ("meta", value(3)), ("memory", {"offset": 1})]
        frames = [dict(rng.sample(fields, rng.randint(1, 3))) for _ in range(3)]
        line = json.dumps({"frames": frames}, separators=(",", ":"))
        quoted = json.loads(_quote_meta(line))["frames"]
        assert [{k: json.loads(v) if k == "meta" else v for k, v in frame.items()} for frame in quoted] == frames
        with pytest.raises(ValueError):
            decode_response(line[: rng.randrange(len(line))].encode())


def test_first_frame_on_a_new_cluster_keeps_its_fields(
    db: framedb.FrameDB, source: str, group: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A new cluster has no function that announces frames until the writer asks an agent for it."""
    execute, first_listing = Connection.execute, [[]]

    def execute_on_new_cluster(connection: Connection, *command: Any) -> Any:
        return first_listing.pop() if command[0] == "FUNCTION" and first_listing else execute(connection, *command)

    monkeypatch.setattr(Connection, "execute", execute_on_new_cluster)
    with db.consume(source, group=group) as consumer:
        key = db.put(source, {"1x1": b"rgb"}, format="rgb24", meta={"door": 7})
        assert [(f.key, f.format, f.meta) for f in consumer.take(timeout=60)] == [(key, "rgb24", {"door": 7})]
    assert not first_listing
