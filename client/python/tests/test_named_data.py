"""Results of any size travel with the frame."""

from __future__ import annotations

import asyncio
import io

import numpy as np
import pytest

import framedb

ARRAYS = {
    "vectors": np.random.default_rng(1).random((700, 384), np.float32),
    "mask": np.random.default_rng(2).integers(0, 255, (64, 64), np.uint8),
    "none": np.zeros((0, 384), np.float16),
    "scalar": np.array(True),
    "strided": np.arange(24, dtype=">i2").reshape(4, 6).T[::2],
    "records": np.array([(1, "é")], [("n", "i4"), ("text", "U2")]),
    "times": np.array(["2026-01-01"], "datetime64[s]"),
}


def test_data_passes_through_stages_unchanged(db: framedb.FrameDB, source: str, group: str) -> None:
    file = io.BytesIO()
    np.save(file, np.ones(3))
    with (
        db.consume(source, group=group, forward=True) as first,
        db.consume(f"{group}.*", group=f"{group}-b", forward=True) as second,
        db.consume(f"{group}-b.*") as last,
    ):
        db.put(source, {"data": b"pixels"})
        first.take()[0].forward(data={**ARRAYS, "file": file.getvalue(), "replaced": np.ones(2), "removed": b"x"})
        second.take()[0].forward(data={"replaced": b"", "removed": None, "absent": None})

        (frame,) = last.take()
        assert frame.names == tuple(sorted([*ARRAYS, "file", "replaced"]))
        assert bytes(frame.data) == bytes(db.get(frame.key).data) == b"pixels"
        assert (frame.get("file"), frame.get("replaced")) == (file.getvalue(), b"")
        for name, want in ARRAYS.items():
            got = frame.get(name)
            np.testing.assert_array_equal(got, want, strict=True)
            assert got.flags.writeable

        with pytest.raises(framedb.NotFoundError, match="its names are"):
            frame.get("removed")
        frame.ack()
        with pytest.raises(framedb.ConflictError, match="finished"):
            frame.get("mask")


def test_bad_data_is_refused_and_the_frame_is_kept(db: framedb.FrameDB, source: str, group: str) -> None:
    with db.consume(source, group=group, forward=True) as stage, db.consume(f"{group}.*") as behind:
        db.put(source, {"1x1": b"x", "emb": b"x"})
        (frame,) = stage.take()
        for name in ("", "64x64", "emb", "a,b", "a b", "a__b", "é", "x" * 65, 7):
            with pytest.raises(framedb.InvalidArgumentError, match="data"):
                frame.forward(data={name: b'{"nack":["*"]}\n'})
        for data in (np.ones(3), {"a": "text"}, {"a": {"b": 1}}, {"a": [[1], [1, 2]]}):
            with pytest.raises(framedb.InvalidArgumentError, match="data"):
                frame.forward(data=data)
        for data in ({f"n{n}": b"" for n in range(65)}, {"a": bytes(64 << 20), "b": b"x"}):
            with pytest.raises(framedb.TooLargeError, match="data"):
                frame.forward(data=data)
        for rows in (3, 700):
            with pytest.raises(framedb.InvalidArgumentError, match="data="):
                frame.forward({"vectors": ARRAYS["vectors"][:rows]})

        frame.forward(data={"a": b"x"})
        assert behind.take()[0].names == ("a",)


def test_data_works_with_asyncio_on_another_machine(remote: framedb.FrameDB, source: str, group: str) -> None:
    async def run() -> bytes:
        async with remote.consume(source, group=group, forward=True) as first, remote.consume(f"{group}.*") as second:
            remote.put(source, {"1x1": b"x"})
            await first.forward((await first.take())[0], data={"text": b"hello"})
            return await second.get((await second.take())[0], "text")

    assert asyncio.run(run()) == b"hello"
