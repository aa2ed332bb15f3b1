from __future__ import annotations

import subprocess
import threading
import time
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from pathlib import Path

import av
import cv2
import numpy as np
import pytest
from agents import Agent, eventually, program
from test_examples import EXAMPLES, has_joined, running

import framedb
from framedb._video.period import period_query


@pytest.fixture(scope="module")
def recorder() -> Iterator[Agent]:
    """An agent of its own, which records the sources "gate" and "door" in the persistent instance "archive"."""
    agent = Agent().start()
    try:
        with framedb.connect(agent.addr, retry_for=120) as db:
            db.create_cluster("alpha")
            agent.run("storage", "create", "archive", "--node-tag", "node-1")
            for source in ("gate", "door"):
                db.map(source)
                agent.run("ingestion", "set", source, "--record", "archive")
            eventually(lambda: has_joined(db, "recording-gate") and has_joined(db, "recording-door"), "nothing records")
        yield agent
    finally:
        agent.remove()


@pytest.fixture
def recorded(recorder: Agent) -> Iterator[framedb.FrameDB]:
    with framedb.connect(recorder.addr, retry_for=120) as db:
        yield db


@pytest.mark.slow
def test_example_keeps_one_picture_and_clip_of_a_visit(
    recorder: Agent, recorded: framedb.FrameDB, monkeypatch: pytest.MonkeyPatch
) -> None:
    db, archive = recorded, recorded.objects("archive")
    assert len((EXAMPLES / "keep_events.py").read_text().splitlines()) <= 15
    monkeypatch.setenv("FRAMEDB_ADDR", recorder.addr)

    def write(start: int, numbers: Iterable[int]) -> None:
        for n in numbers:
            db.put("door", np.full((32, 32, 3), n % 36 * 7, np.uint8), time=start + n / 2, format="bgr24")

    with db.consume("door", group="alarm", forward=True) as alarm, running("keep_events.py", "alarm.*", "archive"):
        eventually(lambda: has_joined(db, "clips"), "the program does not consume")
        start = int(time.time()) - 10
        write(start, range(21))
        (event,) = alarm.take(timeout=60)
        picture = event.numpy()
        event.forward()
        eventually(lambda: list(archive.list("events/alarm")), "the picture is not kept")
        write(start, [*range(21, 35), 60])  # the rest of the clip comes later
        eventually(lambda: len(list(archive.list("events/alarm"))) == 2, "the clip is not kept")
        still, clip = sorted(o.key for o in archive.list("events/alarm"))

        (same_visit,) = alarm.take(timeout=60)  # at 30 s, the newest frame
        same_visit.forward()
        write(start, [130])
        (next_visit,) = alarm.take(timeout=60)
        later = next_visit.numpy()
        next_visit.forward()
        eventually(lambda: len(list(archive.list("events/alarm"))) > 2, "the next visit is not kept")
        (third,) = {o.key for o in archive.list("events/alarm") if o.key.endswith(".jpeg")} - {still}
        assert np.array_equal(cv2.imdecode(np.frombuffer(archive.get(third), np.uint8), cv2.IMREAD_COLOR), later)

    assert (still[-5:], archive.stat(still).content_type) == (".jpeg", "image/jpeg")
    assert archive.stat(still).expires
    assert archive.stat(clip).expires
    assert np.array_equal(cv2.imdecode(np.frombuffer(archive.get(still), np.uint8), cv2.IMREAD_COLOR), picture)
    assert archive.stat(clip).content_type == "video/mp4"
    with archive.open(clip) as file, av.open(file) as video:
        shown = [round(frame.to_ndarray(format="bgr24").mean() / 7) for frame in video.decode(video=0)]
    assert shown == list(range(10, 30))


def test_recording_waits_and_says_what_it_covers(recorded: framedb.FrameDB, tmp_path: Path) -> None:
    db, gate, start = recorded, recorded.recording("gate"), int(time.time())

    def write() -> None:
        for n in [*range(10), *range(150, 160), 300]:  # the last one closes the segment before it
            db.put("gate", np.full((32, 32, 3), n % 50 * 20, np.uint8), time=start + n / 10, meta={"n": n})

    writer = threading.Timer(0.5, write)  # the call below comes first, and is right in any order
    writer.start()
    frames = gate.frames(start - 5, start + 15.5)
    writer.join()
    got = list(frames)
    assert [f.meta["n"] for f in got] == [*range(10), *range(150, 155)]
    assert (got[3].time, got[3].format, round(got[3].numpy().mean())) == (
        pytest.approx(start + 0.3, abs=1e-3),
        "jpeg",
        60,
    )
    assert (frames.start, frames.end) == (start, start + 15.5)
    assert frames.gaps == [(start - 5, start), (pytest.approx(start + 1, abs=1e-3), start + 15)]
    assert gate.ranges(start - 5, start + 15.5).gaps == frames.gaps

    small = list(gate.frames(datetime.fromtimestamp(start), start + 1, fps=2, size="16x16"))
    assert [(f.meta["n"], f.numpy().shape) for f in small] == [(0, (16, 16, 3)), (5, (16, 16, 3))]

    archive, clip = db.objects("archive"), gate.mp4(start, start + 15.5)
    archive.put("events/1.mp4", clip)
    archive.download("events/1.mp4", tmp_path / "1.mp4")
    video = cv2.VideoCapture(str(tmp_path / "1.mp4"))
    assert (sum(1 for _ in iter(video.grab, False)), len(clip.gaps)) == (15, 1)
    video.release()

    with gate.mp4(start, start + 1) as unread:
        pass
    with pytest.raises(ValueError, match="closed"):
        next(unread)
    with pytest.raises(framedb.NotFoundError, match="nearest"):
        gate.mp4("2020-01-01", "2020-01-02")
    with pytest.raises(framedb.InvalidArgumentError, match="ten minutes"):
        gate.mp4(start, start + 3600)
    with pytest.raises(framedb.InvalidArgumentError, match="640x360"):
        gate.frames(start, start + 1, size="large")


@pytest.fixture
def berlin() -> Iterator[None]:
    """It is ten o'clock there, on the day on which the clocks were set back."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
        patch.setattr(time, "time", datetime(2026, 10, 25, 9, tzinfo=UTC).timestamp)
        time.tzset()
        yield
    time.tzset()


@pytest.mark.usefixtures("berlin")
def test_period_reads_local_times() -> None:
    for start, end, want in [
        ("9:55", "10:05", ["2026-10-25T08:55:00+00:00", "2026-10-25T09:05:00+00:00"]),
        ("23:55", "0:05:07.5", ["2026-10-24T21:55:00+00:00", "2026-10-24T22:05:07.500000+00:00"]),
        ("2026-07-01", "2026-07-01 10:00", ["2026-06-30T22:00:00+00:00", "2026-07-01T08:00:00+00:00"]),
        ("-5m", "2026-10-25T02:30:00+01:00", ["-5m", "2026-10-25T02:30:00+01:00"]),
        (1.5, None, ["1970-01-01T00:00:01.500000+00:00"]),
    ]:
        assert list(period_query(start, end).values()) == want
    for wrong, reason in [
        ("02:30", r"2026-10-25T02:30:00\+02:00 or 2026-10-25T02:30:00\+01:00"),
        ("2026-03-29 02:30", "does not exist"),
        ("25:00", "is no time"),
        ("", "is no time"),
        (float("nan"), "is no time"),
    ]:
        with pytest.raises(framedb.InvalidArgumentError, match=reason):
            period_query(wrong, None)


def test_recording_says_why_a_clip_is_cut_off(recorder: Agent, recorded: framedb.FrameDB) -> None:
    db, archive, start = recorded, recorded.objects("archive"), int(time.time()) - 31
    db.map("yard")
    recorder.run("ingestion", "set", "yard", "--record", "archive")
    eventually(lambda: has_joined(db, "recording-yard"), "nothing records")
    for second in (0, 1, 30, 31, 60):
        db.put("yard", np.zeros((32, 32, 3), np.uint8), time=start + second)

    db.recording("yard").mp4(start, start + 31).close()  # waits for the second segment
    key = sorted(o.key for o in archive.list("") if "/yard/" in o.key)[1]
    archive.put(key, b"damaged", meta=archive.stat(key).meta)

    with pytest.raises(framedb.UnavailableError, match="stopped sending it: segment"):
        b"".join(db.recording("yard").mp4(start, start + 31))


def test_clip_blames_its_period_for_a_change_within_a_middle_segment(
    recorder: Agent, recorded: framedb.FrameDB, tmp_path: Path
) -> None:
    db, start = recorded, int(time.time()) - 61
    db.map("lane")
    recorder.run("ingestion", "set", "lane", "--record", "archive")
    eventually(lambda: has_joined(db, "recording-lane"), "nothing records")

    for second in (0, 1, 30, 31, 32, 60, 61, 90):
        db.put("lane", np.zeros((32, 32, 3), np.uint8), time=start + second, format="png" if second == 31 else "jpeg")
    change = f'to frames "png" at {datetime.fromtimestamp(start + 31, UTC):%Y-%m-%dT%H:%M:%S}'

    with pytest.raises(framedb.ConflictError, match=change):
        b"".join(db.recording("lane").mp4(start, start + 61))

    period = [f"--{flag}={text}" for flag, text in period_query(start, start + 61).items()]
    command = [program(), "--addr", recorder.addr, "recording", "get", "lane", tmp_path / "clip.mp4", *period]
    done = subprocess.run(command, capture_output=True, text=True)
    assert (done.returncode, change in done.stderr, list(tmp_path.iterdir())) == (4, True, []), done.stderr


def test_job_names_the_remedies_for_a_recording_that_is_not_in_a_bucket(recorded: framedb.FrameDB) -> None:
    with pytest.raises(framedb.ConflictError, match=r"archive, which is not a bucket.*object cp.*recording replay"):
        recorded.recording("gate").job("people", fps=1).run(print)


@pytest.mark.slow
def test_readers_fail_if_a_silent_instance_may_hold_more(recorder: Agent, recorded: framedb.FrameDB) -> None:
    recorded.map("ramp")
    recorder.run("ingestion", "set", "ramp", "--record", "archive")
    eventually(lambda: has_joined(recorded, "recording-ramp"), "nothing records")

    recording, start = recorded.recording("ramp"), int(time.time()) - 10
    for n in range(4):
        recorded.put("ramp", np.zeros((32, 32, 3), np.uint8), time=start + n, format="bgr24")
    whole = len(list(recording.frames(start, start + 2)))

    silent = {"framedb_id": "silent", "node_tag": "node-1", "external": {"address": "127.0.0.1:1"}}
    recorded._client.request("POST", "/v1/storage", query={"wait": "0s"}, json_body=silent)
    try:
        assert len(list(recording.frames(start, start + 2))) == whole
        for read in (recording.mp4, recording.frames):
            with pytest.raises(framedb.UnavailableError, match="silent did not answer"):
                list(read(start - 60, start + 2))
        with pytest.raises(framedb.UnavailableError, match="silent did not answer"):
            recording.job("count", fps=1).table()

        for route in ("/v1/recordings/ramp", "/v1/recordings/ramp/frames"):
            with pytest.raises(framedb.UnavailableError, match="silent did not answer"):
                recorded._client.current().open("GET", f"{route}?from=-10m", None, {}, 120)
    finally:
        recorder.run("storage", "remove", "silent")


def test_job_leaves_out_no_part_that_is_not_in_a_bucket(recorded: framedb.FrameDB) -> None:
    job = recorded.recording("gate").job("people", fps=1)
    with pytest.raises(framedb.ConflictError, match=r"archive, which is not a bucket.*bucket="):
        job._buckets({"buckets": ["corpus"], "others": ["archive"]}, follows=False)
