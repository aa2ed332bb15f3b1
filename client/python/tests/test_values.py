"""Values as numerical programs have them are converted, or refused at the call."""

from __future__ import annotations

import datetime
import decimal
import functools
import multiprocessing
import pickle
from concurrent.futures import ProcessPoolExecutor
from typing import Any

import numpy as np
import pytest
from agents import Agent

import framedb

DATA = {"1x1": b"x"}
WHEN = 1798201261


def nested(depth: int) -> Any:
    return functools.reduce(lambda inner, _: [inner], range(depth), 0)


@pytest.fixture(params=["db", "remote"])
def writer(request: pytest.FixtureRequest) -> Any:
    return request.getfixturevalue(request.param)


def test_frame_time_round_trips(db: framedb.FrameDB, writer: framedb.FrameDB, source: str) -> None:
    with db.consume(source) as frames:
        for given, want in (
            (np.int32(WHEN), WHEN),
            (np.uint32(WHEN), WHEN),
            (np.float16(1000), 1000),
            (np.float64(WHEN + 0.25), WHEN + 0.25),
            (np.array(WHEN), WHEN),
            (np.array([WHEN + 0.5]), WHEN + 0.5),
            (np.datetime64(WHEN * 10**9 + 250_000_000, "ns"), WHEN + 0.25),
            (np.datetime64("1970-01-02"), 86400),
            (decimal.Decimal("1.5"), 1.5),
            (datetime.datetime.fromtimestamp(WHEN, datetime.UTC), WHEN),
            (1e11 - 1, 1e11 - 1),
            (0, 0),
        ):
            writer.put(source, DATA, time=given)
            assert [frame.time for frame in frames.take(timeout=60)] == [want], repr(given)


def test_meta_arrives_as_plain_values(db: framedb.FrameDB, writer: framedb.FrameDB, source: str) -> None:
    text = "Straße 道路 طريق 🚗 \x7f\x85\n" + "語" * 1300
    with db.consume(source) as frames:
        for given, want in (
            ({"people": np.array([[1, 2, 3, 4]]), "score": np.float32(0.5)}, {"people": [[1, 2, 3, 4]], "score": 0.5}),
            ({np.int64(7): (np.bool_(True), np.str_("car"))}, {"7": [True, "car"]}),
            (np.zeros((0, 4)), []),
            (np.array([np.float16(2), None], object), [2, None]),
            (np.array(["2026-01-31T12:00"], "datetime64[s]"), ["2026-01-31T12:00:00"]),
            ({"名前": text}, {"名前": text}),
            (nested(100), nested(100)),
            (0, 0),
        ):
            writer.put(source, DATA, meta=given)
            assert [frame.meta for frame in frames.take(timeout=60)] == [want]


def test_bad_values_are_refused_and_store_nothing(db: framedb.FrameDB, source: str) -> None:
    cycle: list[Any] = []
    cycle.append(cycle)
    times = [-1, 1e11, 1e11 - 1e-4, np.nan, np.inf, "now", "5", True, np.array([1, 2]), np.datetime64("NaT", "s"), 1j]
    bad = {
        "time": [*times, np.timedelta64(1, "ns"), datetime.datetime.min, 10**400],
        "meta": [nested(101), nested(5000), cycle, "\ud800", b"\xff", np.float32("nan"), 1j, "語" * 1400, {(1,): 2}],
        "format": ["two words", "ü", "x" * 65, 24],
        "quality": [0, 101, 0.9, "90", np.array([1, 2])],
        "images": [
            *({name: b"x"} for name in ("a b", "a,b", "a__b", "_a", "?", "ü", "a\n", "x" * 65, (640, 480))),
            {str(n): b"x" for n in range(65)},
            *("photo.jpg", None, [[1], [1, 2]], np.array([{}])),
        ],
    }
    bad["meta"] += [np.broadcast_to(0, (1 << 40,)), np.zeros((1 << 30, 0)), np.clongdouble(1), np.longdouble("inf")]
    for field, values in bad.items():
        for value in values:
            with pytest.raises(framedb.InvalidArgumentError) as e:
                db.put(source, **{"images": DATA, field: value})
            assert e.value.field == field, e.value
    with pytest.raises(framedb.InvalidArgumentError, match="<width>x<height>"):
        db.put(source, bytes(12), format="rgb24")
    with pytest.raises(framedb.TooLargeError):
        db.put(source, bytes((64 << 20) + 1))
    assert list(db.frames(source)) == []


def test_numpy_numbers_are_accepted_as_arguments(db: framedb.FrameDB) -> None:
    source = db.map("numpy-counts", groups=False, ref_count=np.int64(3)).source
    assert db.ack(db.put(source, DATA), np.int32(2)) == 1
    assert db.objects("alpha").put("numpy/array", np.arange(6, dtype="<u2")[::2], ttl=np.float32(600)).expires
    assert db.objects("alpha").get("numpy/array") == b"\0\0\2\0\4\0"


def test_object_meta_accepts_unicode(db: framedb.FrameDB) -> None:
    objects = db.objects("alpha")
    texts = {"street": "Straße", "city": "東京 Å 🚗 à", "empty": ""}
    meta, kind = texts | {"Count": np.int64(3), "score": 0.5}, 'text/plain; name="é"'
    put = objects.put("script/1", b"x", meta=meta, content_type=kind)
    for info in (put, objects.stat("script/1"), *objects.list("script/")):
        assert (info.meta, info.content_type) == (texts | {"count": "3", "score": "0.5"}, kind)
    for meta in (
        {"名前": "x"},
        {"a b": "x"},
        {"a": "x\ny"},
        {"a": " x"},
        {"a": "\ud800"},
        {"a": [1]},
        {"a": 1, "A": 2},
    ):
        with pytest.raises(framedb.InvalidArgumentError, match="meta"):
            objects.put("script/2", b"x", meta=meta)
    assert [info.key for info in objects.list("script/")] == ["script/1"]


def test_objects_can_be_pickled_for_workers(agent: Agent) -> None:
    with framedb.connect(agent.addr, password="secret") as db:
        objects = db.objects("alpha")
        objects.put("pickled", b"weights")
        assert b"secret" not in pickle.dumps(objects)
        with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as workers:
            assert workers.submit(objects.get, "pickled").result() == b"weights"
