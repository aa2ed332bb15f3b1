"""Runs lose no frame, and their ends reach consumers."""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest

import framedb


def test_run_delivers_every_frame_despite_keep_last_1(
    db: framedb.FrameDB, remote: framedb.FrameDB, source: str, group: str
) -> None:
    def write() -> None:
        with remote.run(source, wait_for=[group]) as run:
            for n in range(150):
                run.put(b"%d" % n, time=n + 1, meta={"n": n})

    with ThreadPoolExecutor() as pool, db.consume(source, group=group, until_end=True) as frames:
        writing = pool.submit(write)
        got = [(bytes(f.data), f.meta, f.time, f.dropped) for f in frames]
        writing.result()
        assert got == [(b"%d" % n, {"n": n}, n + 1, 0) for n in range(150)]
        assert (frames.ended, frames.take()) == (True, [])


def test_exception_fails_the_run(db: framedb.FrameDB, source: str, group: str) -> None:
    def write() -> None:
        with run:
            assert run.awaited == [group]
            with pytest.raises(framedb.ConflictError, match="another run"):
                db.run(source).start()
            run.put(b"%d" % (1 // 0))

    run = db.run(source)
    with db.consume(source, group=group, until_end=True) as frames:
        with pytest.raises(ZeroDivisionError):
            write()
        with pytest.raises(framedb.RunFailedError, match="ZeroDivisionError"):
            list(frames)
        with pytest.raises(framedb.RunFailedError):
            run.put(b"late")
    with pytest.raises(framedb.NotFoundError, match="--groups"):
        db.run("unmapped").start()


def test_failed_run_and_its_repetition_end_apart(db: framedb.FrameDB, source: str, group: str) -> None:
    with db.consume(source, group=group, until_end=True):
        failed = db.run(source, wait_for=group)
        for n in range(5):
            failed.put(b"%d" % n)
    failed.abort()
    got: list[int] = []
    with db.consume(source, group=group, until_end=True) as frames:
        second = db.run(source, wait_for=group)
        for n in range(5, 10):
            second.put(b"%d" % n)
        with pytest.raises(framedb.RunFailedError, match="was stopped"):
            got.extend(int(bytes(f.data)) for f in frames)
    assert got == list(range(5))
    with ThreadPoolExecutor() as pool, db.consume(source, group=group, until_end=True) as frames:
        finishing = pool.submit(second.finish)
        assert [int(bytes(f.data)) for f in frames] == list(range(5, 10))
        finishing.result()


def test_run_awaits_a_transient_group_by_name(db: framedb.FrameDB, source: str, group: str) -> None:
    with ThreadPoolExecutor() as pool, db.consume(source, group=group, transient=True, until_end=True) as frames:
        run = db.run(source, wait_for=group)
        for n in range(3):
            run.put(b"%d" % n)
        finishing = pool.submit(run.finish)
        assert [int(bytes(f.data)) for f in frames] == [0, 1, 2]
        finishing.result()


def test_run_works_with_asyncio(db: framedb.FrameDB, source: str, group: str) -> None:
    async def write() -> None:
        async with db.run(source, wait_for=group) as run:
            for n in range(70):
                await run.put(b"%d" % n)

    async def read() -> list[int]:
        async with db.consume(source, group=group, until_end=True) as frames:
            return [int(bytes(f.data)) async for f in frames]

    async def both() -> list[int]:
        return (await asyncio.gather(read(), write()))[0]

    assert asyncio.run(both()) == list(range(70))


def test_run_covers_the_stages_behind_its_source(db: framedb.FrameDB, source: str, group: str) -> None:
    def write() -> None:
        with db.run(source, wait_for=f"{group}-last") as run:
            for n in range(100):
                run.put(b"%d" % n)

    def detect() -> None:
        with db.consume(source, group=group, forward=True, until_end=True) as frames:
            for frame in frames:
                if int(bytes(frame.data)) % 3 == 0:
                    frame.forward()

    with ThreadPoolExecutor() as pool, db.consume(f"{group}.*", group=f"{group}-last", until_end=True) as last:
        others = [pool.submit(write), pool.submit(detect)]
        assert [int(bytes(f.data)) for f in last] == list(range(0, 100, 3))
        for other in others:
            other.result()


def test_run_window_fits_a_large_batch(db: framedb.FrameDB, source: str, group: str) -> None:
    def write() -> None:
        with db.run(source, wait_for=[group]) as run:
            for n in range(100):
                run.put(b"%d" % n)

    options = {"group": group, "keep_last": 100, "until_end": True, "auto_ack": False}
    with ThreadPoolExecutor() as pool, db.consume(source, **options) as frames:
        writing, batch = pool.submit(write), []
        while len(batch) < 100:
            batch += frames.take(100)
        for frame in batch:
            frame.ack()
        writing.result()


def test_run_delivers_empty_data(db: framedb.FrameDB, remote: framedb.FrameDB, source: str, group: str) -> None:
    files = [b"", b"text", b"P6\nnot a picture", b""]
    for client in (db, remote):
        with client.consume(source, group=group, keep_last=10) as frames, client.run(source) as run:
            for data in files:
                key = run.put({"data": data})
                (frame,) = frames.take()
                assert (bytes(frame.data), frame.size) == (data, "data")
                assert bytes(client.get(key, size="data").data) == data
                frame.ack()

    for client in (db, remote):
        assert bytes(client.get(client.put(source, {"data": b""}), size="data").data) == b""
