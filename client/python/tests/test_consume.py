from __future__ import annotations

import datetime
import itertools
import pickle
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest
from agents import counts, eventually

import framedb

DATA = {"64x48": b"x"}


def put(db: framedb.FrameDB, source: str, n: int = 1) -> list[str]:
    return [db.put(source, {"64x48": str(i).encode()}) for i in range(n)]


def keys(frames: list[framedb.Frame]) -> list[str]:
    return [f.key for f in frames]


def test_frame_exposes_its_fields(db: framedb.FrameDB, source: str, group: str) -> None:
    with framedb.consume(source, group=group) as frames:
        taken = datetime.datetime(2026, 1, 2, 3, 4, 5, 678000, datetime.UTC)
        key = db.put(source, {"64x48": bytes(64 * 48 * 3)}, time=taken, format="bgr24", meta={"boxes": [[1, 2]]})
        (frame,) = frames.take(timeout=60)
        assert (frame.source, frame.key, frame.size, frame.format) == (source, key, "64x48", "bgr24")
        assert (frame.width, frame.height, frame.time) == (64, 48, taken.timestamp())
        assert (frame.meta, frame.dropped, frame.deliveries, frame.restarted) == ({"boxes": [[1, 2]]}, 0, 1, False)
        assert frame.id.startswith(source)
        assert frame.numpy().shape == (48, 64, 3)
        before = time.time()
        db.put(source, DATA)
        (frame,) = frames.take(timeout=60)
        assert frame.meta is None
        assert before - 0.1 < frame.time < time.time() + 0.1
        assert frame.age < time.time() - before + 0.1


def test_consumer_gets_newest_frame_by_default(db: framedb.FrameDB, source: str) -> None:
    newest, every = framedb.consume(source), framedb.consume(source, keep_last=100)
    with newest, every:
        written = put(db, source, 5)
        (frame,) = newest.take(timeout=60)
        assert (frame.key, frame.dropped) == (written[-1], 4)
        assert keys(every.take(10, timeout=60)) == written


def test_next_frame_acknowledges_previous(db: framedb.FrameDB, source: str, group: str) -> None:
    with framedb.consume(source, group=group, keep_last=100) as frames:
        written = put(db, source, 4)
        for frame in frames:
            if frame.key == written[1]:
                break  # releases the frame
        with framedb.consume(source, group=group, keep_last=100) as other:
            frames.close()
            again = other.take(10, timeout=60) + other.take(10, timeout=60)
            assert keys(again) == written[1:]
            assert [f.deliveries for f in again] == [2, 1, 1]
            assert other.take(timeout=0) == []  # that acknowledges them, too
    with framedb.consume(source, group=group, keep_last=100) as frames:
        assert frames.take(timeout=0) == []


def test_exception_in_loop_redelivers_frame(db: framedb.FrameDB, source: str, group: str) -> None:
    def work(frames: framedb.Consumer) -> None:
        for _ in frames:
            raise RuntimeError

    with framedb.consume(source, group=group) as frames:
        (written,) = put(db, source)
        with pytest.raises(RuntimeError):
            work(frames)
        (frame,) = frames.take(timeout=60)
        assert (frame.key, frame.deliveries) == (written, 2)


def test_batches_have_frames_of_several_sources(
    db: framedb.FrameDB, sources: Callable[[int], list[str]], group: str
) -> None:
    cameras = sources(3)
    with framedb.consume(cameras[0][:-1] + "*", group=group) as frames:
        for source in cameras:
            put(db, source, 3)
        batch = next(iter(frames.batches(8, linger=0.2)))
        assert sorted(f.source for f in batch) == cameras
        assert [f.dropped for f in batch] == [2, 2, 2]


def test_lingering_batch_has_one_frame_of_each_source(
    db: framedb.FrameDB, sources: Callable[[int], list[str]], group: str
) -> None:
    busy, late = sources(2)
    with db.consume(busy, late, group=group) as frames, ThreadPoolExecutor() as pool:
        batches = frames.batches(2, linger=25)
        lingering = pool.submit(next, batches)
        written = put(db, busy)
        eventually(lambda: counts(db, group)["pending"], "nothing is taken")
        written += put(db, busy, 3)
        put(db, late)
        got = lingering.result()
        assert sorted(f.source for f in got) == [busy, late]
        written += put(db, busy)
        got = [f for f in got + frames.take(2, timeout=60) if f.source == busy]
    assert got[-1].key == written[-1]
    assert len(got) + sum(f.dropped for f in got) == len(written)


@pytest.mark.parametrize("length", [10, 300 << 10])
@pytest.mark.parametrize("shared", [True, False])
def test_batch_may_hold_one_key_twice(
    db: framedb.FrameDB, source: str, group: str, length: int, shared: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A writer restarts its numbering while the batch lingers."""
    if not shared:
        monkeypatch.delattr("socket.SOCK_SEQPACKET")

    def batch_with_first_frame() -> list[bytes]:
        """The first frame is lost if it is overwritten before the agent has read it.

        Each attempt has its own group, because a failed one leaves frames that would fill the next batch.
        """
        name = f"{group}-{next(attempts)}"
        with db.consume(source, group=name, keep_last=10) as consumer, ThreadPoolExecutor() as pool:
            db._data._numbers.clear()
            db.put(source, {"1x1": b"a" * length})
            batches = consumer.batches(2, linger=25)
            batch = pool.submit(next, batches)
            eventually(lambda: counts(db, name)["pending"], "nothing is taken")
            db._data._numbers.clear()
            db.put(source, {"1x1": b"b" * length})
            eventually(lambda: counts(db, name)["waiting"] == 0 or batch.done(), "the second frame is not taken")
            while counts(db, name)["pending"] < 2 and not batch.done():
                db.put(source, {"1x1": b"c"})
            frames = batch.result()
            return [bytes(f.data) for f in frames] if len({f.key for f in frames}) < len(frames) else []

    attempts = itertools.count()
    assert eventually(batch_with_first_frame, "no batch has a key twice") == [b"a" * length, b"b" * length]


def test_consumers_of_a_group_share_sources(
    db: framedb.FrameDB, sources: Callable[[int], list[str]], group: str
) -> None:
    cameras = sources(4)
    with (
        framedb.consume(*cameras, group=group, keep_last=50) as one,
        framedb.consume(*cameras, group=group, keep_last=50) as two,
    ):

        def owners() -> set[str]:
            return {
                s["consumer"]
                for g in db.groups()
                if g["group"] == group
                for s in g["sources"]
                if s["source"] in cameras
            }

        eventually(lambda: len(owners()) == 2, "the sources are not shared")
        written = {key for source in cameras for key in put(db, source, 5)}
        got = [{f.key for f in c.take(50, timeout=60)} for c in (one, two)]
        got = [g | {f.key for f in c.take(50, timeout=0.2)} for g, c in zip(got, (one, two), strict=True)]
        assert [len(g) for g in got] == [10, 10]
        assert got[0] | got[1] == written


def test_wait_times_out(source: str) -> None:
    with framedb.consume(source) as frames:
        begin = time.monotonic()
        assert frames.take(timeout=0.2) == []
        assert time.monotonic() - begin >= 0.2


def test_workers_acknowledge_in_any_order(db: framedb.FrameDB, source: str, group: str) -> None:
    with framedb.consume(source, group=group, keep_last=100, auto_ack=False) as frames:
        written = put(db, source, 6)
        got = frames.take(6, timeout=60)
        waiting = threading.Thread(target=lambda: got.extend(frames.take(timeout=60)))
        waiting.start()  # acknowledging goes on while a request for frames waits
        workers = [threading.Thread(target=f.ack) for f in reversed(got[:6]) if f.key not in written[2:4]]
        for worker in workers:
            worker.start()
        for worker in workers:
            worker.join()
        got[2].nack()
        waiting.join()
        assert (got[6].key, got[6].deliveries) == (written[2], 2)
    with framedb.consume(source, group=group, keep_last=100) as frames:
        left = frames.take(9, timeout=60)
        left += frames.take(9, timeout=60)
        assert keys(left) == written[2:4]


def test_overdue_frames_are_redelivered(db: framedb.FrameDB, source: str, group: str) -> None:
    stalled = framedb.consume(source, group=group, ack_within=0.2)
    (written,) = put(db, source)
    assert keys(stalled.take(timeout=60)) == [written]
    with stalled, framedb.consume(source, group=group) as other:
        (again,) = other.take(timeout=60)
        assert (again.key, again.deliveries) == (written, 2)
        assert stalled.take(timeout=0) == []  # it may come back


def test_new_group_can_start_with_last_frame(db: framedb.FrameDB, source: str) -> None:
    written = put(db, source, 2)
    with framedb.consume(source, last=1) as frames:
        assert keys(frames.take(timeout=60)) == written[-1:]


def test_error_messages_name_a_remedy(db: framedb.FrameDB, source: str, group: str) -> None:
    with pytest.raises(framedb.NotFoundError, match="source map no-camera --groups"):
        framedb.consume("no-camera")
    with pytest.raises(framedb.NotFoundError, match=r"connect\(\).map"):
        framedb.consume("no-camera")
    db.map("without-groups", groups=False)
    with pytest.raises(framedb.ConflictError, match="--groups"):
        framedb.consume("without-groups")
    for field, call in {
        "sources": lambda: framedb.consume(),
        "keep_last": lambda: framedb.consume(source, keep_last=-1),
        "ack_within": lambda: framedb.consume(source, ack_within=0),
    }.items():
        with pytest.raises(framedb.InvalidArgumentError) as e:
            call()
        assert e.value.field == field
    for field, value in (("keep_last", 0), ("keep_last", 10**9), ("keep_last", 2.5), ("group", "two words")):
        with pytest.raises(framedb.InvalidArgumentError) as e:
            framedb.consume(source, **{field: value})
        assert e.value.field == field
    with pytest.raises(framedb.InvalidArgumentError, match=r"\*names"):
        framedb.consume([source])
    with pytest.raises(framedb.InvalidArgumentError, match="history"):
        db.map("no-history", history=0)
    with framedb.consume(source, group=group, keep_last=7) as frames, pytest.raises(framedb.InvalidArgumentError):
        frames.take(0)
    with pytest.raises(framedb.UnavailableError, match="closed"):
        frames.take()


def test_pattern_may_match_nothing_yet(db: framedb.FrameDB, caplog: pytest.LogCaptureFixture) -> None:
    with framedb.consume("later-*") as frames:
        assert frames.notes == caplog.messages == ["no source matches later-* yet"]
        db.map("later-1")
        written = put(db, "later-1")
        assert keys(frames.take(timeout=60)) == written


def test_frames_can_be_sent_to_other_processes(db: framedb.FrameDB, source: str) -> None:
    with framedb.consume(source) as frames:
        db.put(source, {"640x480": bytes(640 * 480 * 3)}, format="bgr24", meta=[1])
        (frame,) = frames.take(timeout=60)
        copy = pickle.loads(pickle.dumps(frame))
        assert (copy.id, copy.meta, copy.data, copy.numpy().shape) == (frame.id, [1], frame.data, (480, 640, 3))
        with pytest.raises(framedb.UnavailableError, match="consumed it"):
            copy.ack()
        frame.ack()


def test_errors_can_be_sent_to_other_processes() -> None:
    with pytest.raises(framedb.InvalidArgumentError) as e:
        framedb.connect("nonsense://")
    copy = pickle.loads(pickle.dumps(e.value))
    assert (type(copy), str(copy), copy.code, copy.field) == (type(e.value), str(e.value), "invalid_argument", "addr")
