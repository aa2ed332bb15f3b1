"""The calls on objects for asyncio."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import io
import random
import threading
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from agents import Agent
from jobs import BUCKET

import framedb
from framedb._storage.aio import AsyncObjects
from framedb._storage.upload import StreamedPut

pytestmark = pytest.mark.usefixtures("way")

DATA = random.Random(1).randbytes(3 << 20)


async def pieces(data: bytes) -> AsyncIterator[bytes]:
    for start in range(0, len(data), 200_000):
        yield data[start : start + 200_000]
    yield b""  # as FastAPI's request.stream() does


def test_async_objects_have_each_call() -> None:
    def calls(kind: type) -> set[str]:
        return {name for name, _ in inspect.getmembers(kind, inspect.isfunction) if not name.startswith("_")}

    assert calls(AsyncObjects) == calls(framedb.Objects)


def test_async_calls_write_and_read(db: framedb.FrameDB, instance: str, prefix: str, tmp_path: Path) -> None:
    a, b, c = (prefix + name for name in "abc")

    async def main() -> None:
        async with db.objects(instance) as store:
            moved = []
            info = await store.put(a, pieces(DATA), meta={"by": "x"}, progress=lambda done, _: moved.append(done))
            assert (info.size, moved[-1], (await store.stat(a)).meta) == (len(DATA), len(DATA), {"by": "x"})
            assert await store.get(a) == DATA
            assert b"".join([piece async for piece in store.stream(a, 5)]) == DATA[5:]

            await store.download(a, tmp_path / "a")
            async with store.local(a) as path, store.open(a) as file:
                assert Path(path).read_bytes() == (tmp_path / "a").read_bytes() == DATA
                assert (await file.seek(7), await file.read(3), await file.tell()) == (7, DATA[7:10], 10)
            assert not Path(path).exists()

            await store.put(a, b"small")
            await store.copy(a, b)
            await store.move(b, c)
            assert sorted([info.key async for info in store.list(prefix, recursive=False)]) == [a, c]
            assert [(info.key, data) async for info, data in store.items(prefix)] == [(a, b"small"), (c, b"small")]

            await store.delete(a)
            assert (await store.exists(a), await store.get_many([c])) == (False, [b"small"])
            with pytest.raises(framedb.NotFoundError):
                await anext(store.stream(a))
            with pytest.raises(framedb.ConflictError):
                await store.put(c, pieces(DATA), if_absent=True)

    asyncio.run(main())


@pytest.mark.parametrize("size", [10, len(DATA)])
def test_async_put_stores_nothing_if_it_is_cancelled_or_its_iterator_fails(
    db: framedb.FrameDB, instance: str, prefix: str, size: int
) -> None:
    async def main() -> None:
        waits = asyncio.Event()

        async def stalls() -> AsyncIterator[bytes]:
            yield DATA[:size]
            waits.set()
            await asyncio.Event().wait()

        async def fails() -> AsyncIterator[bytes]:
            yield DATA[:size]
            raise ConnectionResetError

        async with db.objects(instance) as store:
            put = asyncio.create_task(store.put(prefix + "a", stalls()))
            await waits.wait()
            put.cancel()
            with pytest.raises(asyncio.CancelledError):
                await put
            with pytest.raises(ConnectionResetError):
                await store.put(prefix + "a", fails())
        store._threads.shutdown()

    asyncio.run(main())
    assert not db.objects(instance).exists(prefix + "a")


@pytest.mark.parametrize("kind", ["file", "iterator"])
def test_async_put_in_a_thread_stores_nothing_if_it_is_cancelled(db: framedb.FrameDB, prefix: str, kind: str) -> None:
    reads, go_on = threading.Event(), threading.Event()

    def stall() -> None:
        reads.set()
        go_on.wait()

    class SlowFile(io.BytesIO):
        def read(self, size: int = -1) -> bytes:
            stall()
            return super().read(size)

    async def main() -> None:
        async with db.objects("alpha") as store:
            content = SlowFile(b"data") if kind == "file" else iter(stall, None)
            put = asyncio.create_task(store.put(prefix + "a", content))
            await asyncio.to_thread(reads.wait)
            put.cancel()
            await asyncio.wait([put])
            go_on.set()
        store._threads.shutdown()

    asyncio.run(main())
    assert not db.objects("alpha").exists(prefix + "a")


def test_async_put_stores_nothing_if_it_is_cancelled_during_its_last_piece(
    db: framedb.FrameDB, prefix: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    sends, go_on = threading.Event(), threading.Event()
    send = StreamedPut.send

    def send_last_slowly(put: StreamedPut, data: bytearray | memoryview) -> None:
        if data == b"last":
            sends.set()
            go_on.wait()
        send(put, data)

    async def content() -> AsyncIterator[bytes]:
        yield DATA
        yield b"last"

    async def main() -> None:
        async with db.objects("alpha") as store:
            put = asyncio.create_task(store.put(prefix + "a", content()))
            await asyncio.to_thread(sends.wait)
            put.cancel()
            await asyncio.wait([put])
            go_on.set()
        store._threads.shutdown()

    monkeypatch.setattr(StreamedPut, "send", send_last_slowly)
    asyncio.run(main())
    assert not db.objects("alpha").exists(prefix + "a")


def test_async_calls_leave_the_loop_free_while_the_agent_is_frozen(
    db: framedb.FrameDB, agent: Agent, prefix: str
) -> None:
    async def main() -> None:
        async with db.objects("alpha") as store:
            await store.put(prefix + "a", b"a")

            with contextlib.ExitStack() as stack:
                stack.enter_context(agent.frozen())

                get = asyncio.create_task(store.get(prefix + "a"))
                async with store.open(prefix + "b", "wb") as file:
                    with pytest.raises(asyncio.TimeoutError):
                        await asyncio.wait_for(file.write(DATA), 0.05)
                    with pytest.raises(framedb.Error, match="cancelled"):
                        await file.close()
                    stack.close()
                    assert await get == b"a"
                    raise LookupError

    with pytest.raises(LookupError):
        asyncio.run(main())
    assert not db.objects("alpha").exists(prefix + "b")


def test_async_puts_do_not_wait_for_each_other(db: framedb.FrameDB, job_bucket: None, prefix: str) -> None:
    count = 12

    async def main() -> None:
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
        barrier = threading.Barrier(count)

        def content() -> object:
            barrier.wait(120)
            yield b"data"

        async with db.objects(BUCKET) as store:
            await asyncio.gather(*(store.put(f"{prefix}{n}", content()) for n in range(count)))

    asyncio.run(main())
    assert len(list(db.objects(BUCKET).list(prefix))) == count
