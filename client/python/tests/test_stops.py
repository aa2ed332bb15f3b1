"""Only a frame that is at fault fails: orderly stops, rejections and abandoned loops."""

from __future__ import annotations

import asyncio
import contextlib
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from agents import counts, eventually

import framedb

Open = Callable[..., framedb.Consumer]
Work = Callable[[], None]


def bare(consume: Open, work: Work) -> None:
    for _ in consume():
        work()


def with_block(consume: Open, work: Work) -> None:
    with consume() as frames:
        for _ in frames.batches(8):
            work()


def kept(consume: Open, work: Work) -> None:
    frames = consume()
    for _ in enumerate(frames):
        work()


def manual(consume: Open, work: Work) -> None:
    for _ in consume(auto_ack=False):
        work()


def suppressed(consume: Open, work: Work) -> None:
    with contextlib.suppress(BaseException):
        for _ in consume():
            work()


def caught(consume: Open, work: Work) -> None:
    try:
        for _ in consume():
            work()
    except:  # noqa: E722 (its handler differs from that of a named exception)
        pass


def through_generator(consume: Open, work: Work) -> None:
    def pictures() -> Iterator[framedb.Frame]:
        with consume() as frames:
            yield from frames

    for _ in pictures():
        work()


def take_and_close(consume: Open, work: Work) -> None:
    frames = consume()
    try:
        frames.take()
        work()
    finally:
        frames.close()


def async_bare(consume: Open, work: Work) -> None:
    async def main() -> None:
        async for _ in consume():
            work()

    asyncio.run(main())


def async_with(consume: Open, work: Work) -> None:
    async def main() -> None:
        async with consume() as frames:
            async for _ in frames:
                work()

    asyncio.run(main())


LOOPS = [bare, with_block, kept, manual, suppressed, caught, through_generator, take_and_close, async_bare, async_with]


def outcome(db: framedb.FrameDB, group: str) -> str:
    """Return what has become of the group's only frame."""
    return eventually(lambda: next((n for n in ("waiting", "failed") if counts(db, group)[n]), ""), "the frame is held")


@pytest.mark.parametrize("loop", LOOPS)
def test_only_errors_count_as_deliveries(
    db: framedb.FrameDB, source: str, group: str, loop: Callable[[Open, Work], None]
) -> None:
    def consume(**options: bool) -> framedb.Consumer:
        return db.consume(source, group=group, last=1, **options)

    def end_with(error: type[BaseException]) -> str:
        def work() -> None:
            raise error

        with contextlib.suppress(error):
            loop(consume, work)
        assert sys.gettrace() is None
        return outcome(db, group)

    db.put(source, {"1x1": b"x"})
    for stop in (KeyboardInterrupt, SystemExit, asyncio.CancelledError):
        assert [end_with(stop) for _ in range(3)] == ["waiting"] * 3, stop
    assert [end_with(RuntimeError) for _ in range(3)] == ["waiting", "waiting", "failed"]


PROGRAM = """
import asyncio, os, signal, sys, time, framedb
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
consume = lambda: framedb.consume(sys.argv[1], group=sys.argv[2], last=1)
def stop(how): os.kill(os.getpid(), how); time.sleep(60)
async def wait(how):
    async for frame in consume():
        asyncio.get_running_loop().call_soon(os.kill, os.getpid(), how)
        await asyncio.sleep(60)
"""
ENDS = {
    "for frame in consume(): stop(signal.SIGTERM)": "waiting",
    "for frame in consume(): stop(signal.SIGINT)": "waiting",
    "frames = consume(); frames.take(); stop(signal.SIGINT)": "waiting",
    "asyncio.run(wait(signal.SIGTERM))": "waiting",
    "asyncio.run(wait(signal.SIGINT))": "waiting",
    "for frame in consume(): 1 / 0": "failed",
    "for frame in consume(): break": "failed",
    "frames = consume(); loop = iter(frames); next(loop)": "failed",
    "try:\n for frame in consume(): 1 / 0\nexcept Exception: sys.exit(1)": "failed",
}


@pytest.mark.slow
def test_program_exit_counts_delivery_only_after_error(
    db: framedb.FrameDB, sources: Callable[[int], list[str]]
) -> None:
    """Each program gets its frame's last delivery."""

    def run(code: str, source: str) -> str:
        db.put(source, {"1x1": b"x"})
        with db.consume(source, group=source, last=1) as frames:
            for _ in range(2):
                next(iter(frames))
        command = [sys.executable, "-c", PROGRAM + code, source, source]
        output = subprocess.run(command, capture_output=True, text=True, timeout=120).stderr
        assert "Exception ignored" not in output
        return outcome(db, source)

    with ThreadPoolExecutor(3) as pool:
        assert dict(zip(ENDS, pool.map(run, ENDS, sources(len(ENDS))), strict=True)) == ENDS


def test_break_from_loop_does_not_call_settrace(db: framedb.FrameDB, source: str, group: str) -> None:
    program = """
sys.addaudithook(lambda event, _: event == "sys.settrace" and print("traced"))
def first():
    for frame in consume(): return frame
for frame in consume(): break
print(first().deliveries)
"""
    db.put(source, {"1x1": b"x"})
    done = subprocess.run([sys.executable, "-c", PROGRAM + program, source, group], capture_output=True, text=True)
    assert (done.stdout, done.stderr) == ("2\n", "")


@pytest.mark.parametrize(
    "setup",
    [
        "sys.settrace(lambda *_: None)",  # as a debugger or a coverage tool does
        "sys.addaudithook(lambda event, _: event == 'sys.settrace' and 1 / 0)",
    ],
)
def test_loop_ends_where_tracing_is_unavailable(db: framedb.FrameDB, source: str, group: str, setup: str) -> None:
    program = f"""
{setup}
tracer, frames = sys.gettrace(), consume()
try:
    for frame in frames: raise ValueError
except ValueError:
    with consume() as other: print([frame.deliveries for frame in other.take(timeout=30)], sys.gettrace() is tracer)
"""
    db.put(source, {"1x1": b"x"})
    done = subprocess.run([sys.executable, "-c", PROGRAM + program, source, group], capture_output=True, text=True)
    assert (done.stdout, done.stderr) == ("[2] True\n", "")


def test_release_does_not_count_as_delivery(db: framedb.FrameDB, source: str, group: str) -> None:
    db.put(source, {"1x1": b"x"})
    with db.consume(source, group=group, last=1, auto_ack=False) as frames:
        for deliveries in range(1, 6):
            (frame,) = frames.take(timeout=60)
            assert frame.deliveries == deliveries
            frame.release()


@pytest.mark.slow
def test_nack_outlasts_short_outage(db: framedb.FrameDB, source: str, group: str) -> None:
    with db.consume(source, group=group, keep_last=1000, auto_ack=False) as frames:
        written, done = [db.put(source, {"1x1": b"x"}) for _ in range(100)], []
        outage_end = time.time() + 1.5
        while len(done) + counts(db, group)["failed"] < 100:
            for frame in frames.take(timeout=1):
                if time.time() < outage_end:
                    frame.nack()
                else:
                    frame.ack()
                    done.append(frame.key)
    assert done == written


def test_nack_delays_redelivery(db: framedb.FrameDB, sources: Callable[[int], list[str]], group: str) -> None:
    slow, quick = sources(2)

    async def main() -> None:
        async with db.consume(slow, quick, group=group, auto_ack=False) as frames:
            for source, delay in ((slow, 600), (quick, 0)):
                db.put(source, {"1x1": b"x"})
                (frame,) = await frames.take(timeout=60)
                assert frame.source == source
                for wrong in (-1, 601, float("nan")):
                    with pytest.raises(framedb.InvalidArgumentError, match="delay"):
                        await frames.nack(frame, wrong)
                await frames.nack(frame, delay)
            assert [(f.source, f.deliveries) for f in await frames.take(9, timeout=60)] == [(quick, 2)]
            assert await frames.take(timeout=0) == []

    asyncio.run(main())


def assert_gets_all_sources(db: framedb.FrameDB, cameras: list[str], group: str) -> None:
    seen: set[str] = set()
    with db.consume(*cameras, group=group) as frames:

        def has_all() -> bool:
            for camera in cameras:
                db.put(camera, {"1x1": b"x"})
            seen.update(frame.source for frame in frames.take(9, timeout=0.2))
            return seen == set(cameras)

        eventually(has_all, "the abandoned consumer keeps sources", timeout=30)


@pytest.mark.parametrize("auto_ack", [True, False])
def test_abandoned_loop_releases_sources(
    db: framedb.FrameDB, sources: Callable[[int], list[str]], group: str, auto_ack: bool
) -> None:
    cameras = sources(4)

    def cell() -> None:
        frames = db.consume(*cameras, group=group, auto_ack=auto_ack)
        db.put(cameras[0], {"1x1": b"x"})
        for _ in frames:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt) as traceback:
        cell()
    assert_gets_all_sources(db, cameras, group)
    assert traceback.value.__traceback__


@pytest.mark.parametrize("busy", [True, False])
def test_cancelled_loop_releases_sources(
    db: framedb.FrameDB, sources: Callable[[int], list[str]], group: str, busy: bool
) -> None:
    cameras = sources(4)

    async def main() -> None:
        async with db.consume(*cameras, group=group) as frames:
            got = asyncio.Event()

            async def cell() -> None:
                async for _ in frames:
                    got.set()
                    if busy:
                        await asyncio.Future()

            task = asyncio.create_task(cell())
            db.put(cameras[0], {"1x1": b"x"})
            await got.wait()
            task.cancel()
            await asyncio.wait([task])
            await asyncio.to_thread(assert_gets_all_sources, db, cameras, group)
            eventually(lambda: not counts(db, group)["pending"], "frames are held")
            key = db.put(cameras[1], {"1x1": b"x"})
            while key not in [frame.key for frame in await frames.take(9, timeout=60)]:
                pass  # the consumer gets its sources back

    asyncio.run(main())


def nack_in_handler(frames: framedb.Consumer) -> None:
    (frame,) = frames.take(timeout=60)
    try:
        raise ValueError("bad\nbyte")
    except ValueError:
        frame.nack(delay=0)


def nack_in_coroutine(frames: framedb.Consumer) -> None:
    async def work() -> None:
        async with frames as consumer:
            (frame,) = await consumer.take(timeout=60)
            try:
                raise ValueError("bad\nbyte")
            except ValueError:
                await consumer.nack(frame, delay=0)

    asyncio.run(work())


def raise_in_loop(frames: framedb.Consumer) -> None:
    try:
        for _ in frames:
            raise ValueError("bad\nbyte")
    except ValueError:
        pass


def raise_in_with_block(frames: framedb.Consumer) -> None:
    with contextlib.suppress(ValueError), frames:
        for _ in frames:
            raise ValueError("bad\nbyte")


def nack_with_long_text(frames: framedb.Consumer) -> None:
    frames.take(timeout=60)[0].nack(delay=0, reason="ValueError: bad byte \ud800" + "ü" * 1000)


@pytest.mark.parametrize(
    "fail", [nack_in_handler, nack_in_coroutine, raise_in_loop, raise_in_with_block, nack_with_long_text]
)
def test_failed_frame_has_its_reason(
    db: framedb.FrameDB, source: str, group: str, fail: Callable[[framedb.Consumer], None]
) -> None:
    db.put(source, {"1x1": b"x"})
    with db.consume(source, group=group, last=1) as frames:
        for _ in range(2):
            frames.take(timeout=60)[0].nack(delay=0)
        fail(frames)

    assert outcome(db, group) == "failed"
    events = db._client.request("GET", "/v1/groups").json()["events"]
    (event,) = (e for e in events if e["kind"] == "frame_failed" and e["group"] == group)
    assert event["reason"].startswith("ValueError: bad byte")


def test_default_delay_holds_back_one_frame_of_a_pool(db: framedb.FrameDB, source: str, group: str) -> None:
    with db.consume(source, group=group, keep_last=10, spread=True) as frames:
        written = [db.put(source, {"1x1": b"x"}) for _ in range(2)]
        while (frame := frames.take(timeout=60)[0]).key == written[0]:
            assert frame.deliveries < 3, "the second frame has waited until the first one fails"
            frame.nack()
