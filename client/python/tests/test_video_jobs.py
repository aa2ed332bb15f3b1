"""One function for stored videos, for a camera's recording, and for the camera itself."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
import io
import itertools
import json
import threading
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import av
import numpy as np
import pytest
from agents import Agent, eventually, reserve_port
from jobs import BUCKET, Folder
from PIL import Image
from test_examples import has_joined, remove_groups
from videos import B_FRAMES, NOISE, OPEN_GOP, ffmpeg, make, number

import framedb
from framedb._jobs.run import Run
from framedb._jobs.workers import part_health

WRAP = 1 << 33


@pytest.fixture(autouse=True)
def no_rests(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(part_health, "RESTS", (0.0, 0.0))


def numbers(frame: Any) -> dict[str, Any]:
    return {"n": number(frame.numpy())}


@dataclasses.dataclass
class Found:
    n: int
    boxes: Any


def test_video_job_has_a_row_for_each_result(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    large = make(tmp_path / "v.mp4", "-crf 10", NOISE).read_bytes()
    Image.new("RGB", (8, 4), "red").save(photo := io.BytesIO(), "png")
    folder.put({"a.mp4": large, "b.png": photo.getvalue()})
    job = db.job(folder.path, folder.name, fps=2, size="64x36")
    assert sorted(frame.position for frame in job.sample(3))[:2] == [0, 0]

    def find(frames: list[framedb.JobFrame]) -> list[Any]:
        batches.append([frame.restarted for frame in frames])
        return [None if frame.position == 1 else Found(number(frame.numpy()), np.eye(1, 4)) for frame in frames]

    batches: list[list[bool]] = []
    assert job.run(find, batch=3).done == 2
    assert batches == [[True, False, False], [False], [True]]

    boxes = {"boxes": [[1, 0, 0, 0]], "boxes_size": "64x36"}
    assert job.table().to_pylist() == [
        {"key": f"{folder.name}/{name}", "position": position, "n": n, **boxes}
        for name, position, n in [("a.mp4", 0, 0), ("a.mp4", 0.52, 13), ("a.mp4", 1.52, 38), ("b.png", 0, -1)]
    ]
    assert folder.results()["b.png"] == [{"position": 0, "meta": {"n": -1, **boxes}}]


def test_video_job_names_what_fails(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    video = make(tmp_path / "v.mkv").read_bytes()
    folder.put({"cut": video[: len(video) // 2], **dict.fromkeys(["good", "large", "raises", "set"], video)})
    ways = {"large": lambda: {"v": "x" * (8 << 20)}, "raises": lambda: 1 / 0, "set": set}

    job = db.job(folder.path, folder.name, fps=1)
    with pytest.raises(framedb.JobFailedError) as failed:
        job.run(lambda frame: ways.get(Path(frame.key).name, dict)() if frame.position else None)

    causes = {Path(failure.key).name: failure.message for failure in failed.value.failures}
    assert "the video is cut off" in causes.pop("cut")
    assert causes.pop("raises") == "the frame at 1.000 s: ZeroDivisionError: division by zero"
    assert "at most 8388608" in causes.pop("large")
    assert "the frame at 1.000 s: result cannot be stored: it has the type set" in causes.pop("set")
    assert folder.results() == {"good": [{"position": 1, "meta": {}}]}


def test_frame_that_fails_fails_alone(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    folder.put({"v.mp4": make(tmp_path / "v.mp4").read_bytes()})
    job, calls = db.job(folder.path, folder.name, fps=2), []

    def function(frame: framedb.JobFrame) -> dict[str, Any]:
        calls.append((frame.number, frame.restarted))
        return {"n": 1 // (frame.number != bad) * frame.number}

    bad = 1
    with pytest.raises(framedb.JobFailedError, match=r"v\.mp4: the frame at 0\.520 s: ZeroDivisionError"):
        job.run(function)
    assert calls == [(0, True), (1, False), (1, True), (1, True), (2, True), (3, False)]
    assert job.table(partial=True)["n"].to_pylist() == [0, 2, 3]

    bad, calls = -1, []
    job.run(function, keep_results=True)
    assert calls == [(1, True), (0, True), (1, False), (2, False), (3, False)]  # the function reads `restarted`
    assert job.table()["n"].to_pylist() == [0, 1, 2, 3]


@pytest.mark.parametrize("done", [1, 3])
def test_counter_gets_an_interrupted_video_from_its_start(
    db: framedb.FrameDB, folder: Folder, tmp_path: Path, done: int
) -> None:
    folder.put({"v.mp4": make(tmp_path / "v.mp4").read_bytes()})
    job, seen = db.job(folder.path, folder.name, fps=2), []

    def count(frame: framedb.JobFrame) -> dict[str, Any]:
        if frame.restarted:
            seen.clear()
        seen.append(frame.number)
        return {"count": len(seen)}

    job.run(count, limit=done)
    job.run(count, keep_results=True)
    assert job.table()["count"].to_pylist() == [1, 2, 3, 4]


def test_replaced_video_begins_again(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    job = db.job(folder.path, folder.name, fps=1)
    folder.put({"v.mp4": make(tmp_path / "short.mp4", frames=30).read_bytes()})
    job.run(lambda _: {"video": "short"}, limit=1)

    folder.put({"v.mp4": make(tmp_path / "long.mp4").read_bytes()})
    job.run(lambda _: {"video": "long"}, keep_results=True)
    assert job.table()["video"].to_pylist() == ["long", "long"]


def test_frames_of_one_video_run_together_if_they_need_no_order(
    db: framedb.FrameDB, folder: Folder, tmp_path: Path
) -> None:
    folder.put({"v.mp4": make(tmp_path / "v.mp4", frames=12).read_bytes()})
    job, together = db.job(folder.path, folder.name, fps=0), threading.Barrier(4, timeout=120)

    job.run(lambda frame: {"place": together.wait(), **numbers(frame)}, workers=4, ordered=False)
    assert job.table()["n"].to_pylist() == list(range(12))


def test_video_job_saves_nothing_for_an_agent_that_knows_no_parts(
    db: framedb.FrameDB, folder: Folder, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    hello = Run.hello
    monkeypatch.setattr(Run, "hello", lambda run: {**hello(run), "parts": False})
    folder.put(dict.fromkeys(["bad", "good"], make(tmp_path / "v.mp4").read_bytes()))

    job = db.job(folder.path, folder.name, fps=1)
    with pytest.raises(framedb.JobFailedError, match=r"bad: the frame at 1\.000 s"):
        job.run(lambda frame: {"n": 1 // (frame.key.endswith("good") or not frame.position)})
    assert [Path(key).name for key, _ in job.results(partial=True)] == ["good"]


def test_video_job_keeps_its_rate_with_its_version(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    folder.put({"v.mp4": make(tmp_path / "v.mp4").read_bytes()})

    def run(**options: Any) -> int:
        job = db.job(folder.path, folder.name, **options)
        job.run(numbers)
        return len(job.table())

    assert run(fps=1) == 2
    for options in {"fps": 2}, {"fps": 1, "size": "64x36"}, {}, {"version": 2}:
        with pytest.raises(framedb.ConflictError, match="has fps=1"):
            run(**options)
    assert run(fps=0, version=2) == 50
    folder.job.retry(version=1)
    assert run(fps=1) == 2

    for options in {"fps": -1}, {"fps": "1"}, {"fps": 1, "size": "large"}, {"size": "64x36"}:
        with pytest.raises(framedb.InvalidArgumentError, match=list(options)[-1]):
            run(**options)


def test_video_job_says_how_to_get_pyav(folder: Folder) -> None:
    worker = folder.start("""
        sys.modules.update(av=None)
        framedb.job(job.bucket, job.name, fps=1).run(print)
    """)
    assert "pip install 'framedb[video]'" in worker.communicate(timeout=120)[1]


def iso(when: float) -> str:
    return datetime.fromtimestamp(when, UTC).isoformat().replace("+00:00", "Z")


def record(folder: Folder, camera: str, video: Path, start: int, rotate: int | None = 0) -> list[str]:
    """Store a video as the recorder does, cut at each keyframe, and return the keys. Its stamps wrap after 2 s."""
    cut = f"-c copy -f segment -segment_time 0.1 -output_ts_offset {WRAP / 90_000 - 2}"
    ffmpeg("-i", video, *cut.split(), video.with_name("%03d.ts"))

    keys, frames = [], 0
    for sequence, path in enumerate(sorted(video.parent.glob("[0-9]*.ts"))):
        with av.open(str(path)) as file:
            stamps = [packet.pts for packet in file.demux(video=0) if packet.size]
        begin, frames = start + frames / 25, frames + len(stamps)

        meta = {"start": iso(begin), "end": iso(start + frames / 25), "frames": len(stamps), "pts": min(stamps) % WRAP}
        meta |= {"node": "n1", "connection": "c", "sequence": sequence}
        meta |= {} if rotate is None else {"rotate": rotate}
        name = datetime.fromtimestamp(begin, UTC).strftime("%Y-%m-%d/%H/%M-%S.%f")[:-3]
        keys.append(f"recordings/{camera}/{name}.ts")
        folder.objects.put(keys[-1], path.read_bytes(), meta=meta, ttl=3600)
    return keys


def test_recording_job_counts_its_intervals_from_1970(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    start = int(time.time()) // 3 * 3 - 599
    record(folder, folder.name, make(tmp_path / "v.mp4", frames=150), start)

    job = db.recording(folder.name).job(folder.name, fps=1 / 3)
    assert job.run(numbers).done == 6
    assert job.table()["n"].to_pylist() == [50, 125]


def test_recording_job_fills_all_but_the_damaged_images(db: framedb.FrameDB, folder: Folder) -> None:
    start, name, damaged = int(time.time()) - 600, folder.name, (37, 137)
    Image.new("RGB", (16, 8), "red").save(photo := io.BytesIO(), "jpeg")

    for first in 0, 100:
        data = b""
        for n in range(first, first + 100):
            image = photo.getvalue()[: -300 if n in damaged else None]
            head = {"id": str(n), "time": iso(start + n / 10), "sizes": [{"size": "16x8", "bytes": len(image)}]}
            text = json.dumps({**head, "format": "jpeg"}).encode()
            data += len(text).to_bytes(4, "big") + len(image).to_bytes(4, "big") + text + image

        begin = start + first // 10
        key = f"recordings/{name}/{datetime.fromtimestamp(begin, UTC):%Y-%m-%d/%H/%M-%S}.000.frames"
        folder.objects.put(key, data, meta={"start": iso(begin), "end": iso(begin + 10), "frames": 100})

    job, calls = db.recording(name).job(name, fps=0), []
    for _ in range(2):
        with pytest.raises(framedb.JobFailedError, match=r"damaged near 3\.7 s .* up to 3\.8 s"):
            job.run(lambda frame: calls.append(frame.time) or {"label": "seen"}, fill=True)

    with db.recording(f"{name}.{name}").results(start, start + 20) as found:
        assert [round(10 * (result.time - start)) for result in found] == [n for n in range(200) if n not in damaged]
    assert [round(10 * (end - start)) for _, end in found.gaps] == [38, 138]
    assert (len(calls), len(job.table()), len(job.table(partial=True))) == (198, 0, 198)


def test_recording_job_gives_each_frame_once_and_upright(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    start, camera = int(time.time()) - 600, f"{folder.name}-a"
    video = make(tmp_path / "v.mp4", OPEN_GOP + ":repeat-headers=1 -g 30", "transpose=cclock", frames=120)
    keys = record(folder, camera, video, start, rotate=90)
    record(folder, f"other-{camera}", video, start)

    job = db.recording(f"{folder.name}-*").job(folder.name, fps=0)
    assert job.run(lambda frame: {**numbers(frame), "restarted": frame.restarted}).done == len(keys) > 2

    table = job.table().to_pydict()
    assert table["n"] == list(range(120))
    assert table["time"] == pytest.approx([start + n / 25 for n in range(120)], abs=0.002, rel=0)
    assert (table["restarted"], set(table["origin"])) == ([True] + [False] * 119, {camera})


@pytest.mark.parametrize("fps", [25, 5, 1])
def test_recording_job_selects_among_the_first_frames_of_an_open_gop(
    db: framedb.FrameDB, folder: Folder, tmp_path: Path, fps: int
) -> None:
    video = make(tmp_path / "v.mp4", OPEN_GOP + ":repeat-headers=1 -g 27", frames=120)
    record(folder, folder.name, video, int(time.time()) - 600)

    job = db.recording(folder.name).job(folder.name, fps=fps)
    job.run(numbers)
    assert job.table()["n"].to_pylist() == list(range(0, 120, 25 // fps))


@pytest.mark.slow
def test_recording_job_turns_an_older_segment_by_the_present_setting(
    db: framedb.FrameDB, folder: Folder, tmp_path: Path
) -> None:
    start, camera = int(time.time()) - 600, f"{folder.name}-turned"
    record(folder, camera, make(tmp_path / "v.mp4", filters="transpose=cclock"), start, rotate=None)

    with reserve_port() as silent, contextlib.ExitStack() as cameras:
        db.add_camera(camera, f"http://127.0.0.1:{silent.getsockname()[1]}/", rotate=90, wait=0)
        cameras.callback(db.remove_camera, camera)

        job = db.recording(camera).job(folder.name, fps=1)
        job.run(numbers)
        assert job.table()["n"].to_pylist() == [0, 25]

        frames = db.recording(camera).frames(start, start + 2, fps=1, upright=True)
        assert {frame.size for frame in frames} == {"128x72"}


@pytest.mark.slow
def test_recording_job_goes_through_each_bucket(
    agent: Agent, db: framedb.FrameDB, folder: Folder, tmp_path: Path
) -> None:
    start, name, video = int(time.time()) - 600, folder.name, make(tmp_path / "v.mp4")
    db.create_bucket(name)
    other = copy.copy(folder)
    other.objects = db.objects(name)
    record(folder, name, video, start)
    record(other, name, video, start + 1)  # both have this second

    job = db.recording(name).job(name, fps=1, keep=2 * 86400)
    assert job.run(numbers, start=start + 2).stored == 1
    assert job.run(numbers) == framedb.JobCounts(done=4, stored=3)
    assert [result.time - start for result in db.recording(f"{name}.{name}").results(start, start + 3)] == [0, 1, 2]

    expiries = [info.expires for info in other.objects.list(f"results/{name}/")]
    assert iso(start + 2 * 86400) < min(expiries) <= max(expiries) < iso(start + 3 * 86400)
    eventually(lambda: not job.status().workers, "the workers do not leave")
    assert job.remove() == 4
    agent.run("bucket", "remove", name, "--yes")


@pytest.mark.slow
def test_recording_job_is_found_by_time_and_outlives_its_video(
    agent: Agent, db: framedb.FrameDB, folder: Folder, tmp_path: Path
) -> None:
    start, camera, name = int(time.time()) // 2 * 2 - 600, f"{folder.name}-gate", folder.name
    keys = record(folder, camera, make(tmp_path / "v.mp4", B_FRAMES + " -g 50", frames=150), start)

    def people(frame: framedb.JobFrame) -> Any:
        return {"boxes": [{"box": [1, 2, 3, 4], "label": "person" if number(frame.numpy()) % 50 else "car"}]}

    def found(label: str | None = None) -> list[tuple[float, str]]:
        results = db.recording(f"{name}.{camera}").results(start, start + 6, label)
        return [(result.time - start, result.version) for result in results]

    job = db.recording(camera).job(name, fps=1)
    assert [frame.time - start for frame in job.sample(1, start=start + 2, end=start + 3)] == [2]
    assert job.run(people, start=start + 2.5, end=start + 3).stored == 1
    assert job.run(people, start="-1h") == framedb.JobCounts(done=3, stored=2)
    assert found("person") == [(1, "1"), (3, "1"), (5, "1")]
    assert len(job.table(start=start + 4)) == 2
    assert min(info.expires for info in folder.objects.list(f"results/{name}/")) > iso(start + 29 * 86400)

    # The first segment is deleted, and a new version reaches only the second.
    agent.run("recording", "delete", camera, "--from", iso(start), "--to", iso(start + 1), "--yes")
    newer = db.recording(camera).job(name, fps=0.5, version=2)
    assert (newer.run(people, end=start + 4).stored, newer.prune()) == (1, 0)
    assert found() == [(0, "1"), (1, "1"), (2, "2")]
    assert [key for key, _ in newer.results()] == keys[:2]
    assert "(job, version 2)" in agent.run("recording", "results", f"{name}.{camera}", "--from", "-1h")
    assert db.job(f"{BUCKET}/results/{name}/", f"{name}-next").run(lambda item: None).done == 1

    agent.run("recording", "delete", f"{name}.{camera}", "--from", "-1h", "--to", "now", "--yes")
    assert not list(folder.objects.list(f"results/{name}/"))
    with pytest.raises(framedb.NotFoundError, match="no segment in that period"):
        newer.run(people, start="-1m")
    with pytest.raises(framedb.NotFoundError, match="nowhere has no recording"):
        db.recording("nowhere").job(name, fps=1).run(people)


@pytest.mark.slow
def test_recording_job_fills_what_a_killed_stage_has_missed(
    agent: Agent, db: framedb.FrameDB, folder: Folder, source: str, tmp_path: Path
) -> None:
    start, name = int(time.time()) - 600, folder.name
    record(folder, source, make(tmp_path / "v.mp4", "-g 250", frames=120 * 25), start)
    agent.run("recording", "start", "--stage", name, "--to", BUCKET)
    function = """
        def function(frame):
            return {"by": type(frame).__name__}
    """

    def run_stage(seconds: Any) -> None:
        stage = folder.start(
            f"{function}\n        framedb.consume({source!r}, group={name!r}, forward=True).run(function)"
        )
        eventually(lambda: has_joined(db, name), "the stage does not consume")
        for second in seconds:
            db.put(source, b"frame", time=start + second)
            assert forwarded.take(timeout=60)[0].meta["by"] == "Frame"
        stage.kill()
        stage.wait()

    with db.consume(f"{name}.*", group=f"after-{name}") as forwarded:
        run_stage(range(25))
        run_stage([*range(85, 120), 500])  # the last one closes the stage's segment
    results = db.recording(f"{name}.{source}")

    def is_stored() -> bool:
        with contextlib.suppress(framedb.NotFoundError):
            return len(list(results.results(start, start + 120))) >= 60
        return False

    eventually(is_stored, "the stage's results are not stored")

    worker = folder.start(f"""
        def function(frame):
            if frame.time > {start + 55}:
                os.kill(os.getpid(), signal.SIGKILL)
            return {{"by": type(frame).__name__}}
        framedb.connect().recording({source!r}).job({name!r}, fps=1).run(function, fill=True)
    """)
    assert worker.wait(120) == -9, worker.communicate()
    job = db.recording(source).job(name, fps=1)
    assert job.run(lambda frame: {"by": type(frame).__name__}, fill=True, keep_results=True).done == 12

    with results.results(start, start + 120) as found:
        got = [(round(result.time - start, 3), result.meta["by"]) for result in found]
    assert (got, found.gaps) == ([(n, "JobFrame" if 20 <= n < 90 else "Frame") for n in range(120)], [])
    assert len(list(job.results())) == 7

    assert job.run(lambda frame: None, keep_results=True).stored == 5  # without fill, the skipped segments are work
    agent.run("recording", "stop", "--stage", name)
    remove_groups(agent, f"after-{name}", name)


def test_recording_job_reads_recorded_frames(db: framedb.FrameDB, folder: Folder) -> None:
    start, data = int(time.time()) - 600, b""
    for n in 0, 0, 1, 2, 3:  # the first was recorded twice
        head = {"id": str(n), "time": iso(start + n / 2), "meta": n, "sizes": [{"size": "2x1", "bytes": 6}]}
        text = json.dumps(head).encode()
        data += len(text).to_bytes(4, "big") + (6).to_bytes(4, "big") + text + bytes([n] * 6)

    key = f"recordings/{folder.name}/{datetime.fromtimestamp(start, UTC):%Y-%m-%d/%H/%M-%S}.000"
    meta = {"start": iso(start), "end": iso(start + 2), "frames": 5}
    folder.objects.put(key + ".frames", data, meta=meta)
    folder.objects.put(key + ".jsonl", b"a stage's", meta=meta)

    for fps, wanted in (0, [0, 1, 2, 3]), (1, [0, 2]):
        job = db.recording(folder.name).job(folder.name, fps=fps, size="4x2", version=fps)
        job.run(lambda frame: {"got": [frame.meta, frame.numpy()[1, 3, 0], round(2 * (frame.time - start))]})
        assert job.table()["got"].to_pylist() == [[n] * 3 for n in wanted]


class Camera(BaseHTTPRequestHandler):
    """Sends each frame of an MPEG-TS at its time, and `lag` seconds later."""

    frames: list[bytes]
    lag = 0.0

    def log_message(self, *_: Any) -> None:
        pass

    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "video/mp2t")
        self.end_headers()

        start = time.monotonic()
        with contextlib.suppress(ConnectionError):
            for n, frame in enumerate(self.frames):
                time.sleep(max(start + n / 25 + self.lag - time.monotonic(), 0))
                self.wfile.write(frame)


@pytest.fixture
def camera_url(tmp_path: Path) -> Iterator[str]:
    video = make(tmp_path / "camera.ts", frames=25 * 120)
    with av.open(str(video)) as file:
        starts = [packet.pos for packet in file.demux(video=0) if packet.size]
    data = video.read_bytes()
    Camera.frames = [data[start:end] for start, end in itertools.pairwise([0, *starts[1:]])]

    with ThreadingHTTPServer(("127.0.0.1", 0), Camera) as server:
        serving = threading.Thread(target=server.serve_forever)
        serving.start()
        yield f"http://127.0.0.1:{server.server_port}/camera.ts"
        server.shutdown()
        serving.join()


@pytest.mark.slow
def test_recording_job_gives_a_picture_its_live_time(db: framedb.FrameDB, folder: Folder, camera_url: str) -> None:
    """The agent corrects its times while it meets quicker frames. The camera's lag ends that after 20 frames."""
    camera, live = f"{folder.name}-live", []

    def note(frame: framedb.Frame) -> None:
        live.append((number(frame.numpy()), frame.time))
        Camera.lag = 0.25 if len(live) >= 20 else 0
        if len(live) == 70:
            raise EOFError

    db.add_camera(camera, camera_url, record=BUCKET, wait=120)
    try:
        with pytest.raises(EOFError):
            db.consume(camera, group=folder.name).run(note)
    finally:
        db.remove_camera(camera)

    job, wanted = db.recording(camera).job(folder.name, fps=0), dict(live[40:60])

    def times() -> dict[int, float] | None:
        job.run(numbers)
        found = {row["n"]: row["time"] for row in job.table().to_pylist() if row["n"] in wanted}
        return found if len(found) == len(wanted) else None

    eventually(lambda: list(folder.objects.list(f"recordings/{camera}/")), "nothing is recorded")
    assert eventually(times, "the last segment is not stored") == pytest.approx(wanted, abs=0.002, rel=0)


def test_video_job_reads_linked_files(agent: Agent, db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    agent.run("bucket", "link", folder.path, str(tmp_path))
    make(tmp_path / "small.mp4")
    make(tmp_path / "large.mp4", "-crf 10", NOISE)

    job = db.job(folder.path, folder.name, fps=1)
    assert number(job.sample(1)[0].numpy()) == 0
    job.run(numbers)
    assert job.table()["n"].to_pylist() == [0, 25, 0, 25]
    agent.run("bucket", "unlink", folder.path)


def test_reordered_frames_keep_their_own_results(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    folder.put({"a.mp4": make(tmp_path / "v.mp4", "-crf 10", NOISE).read_bytes()})

    def function(frames: list[framedb.JobFrame]) -> list[Any]:
        frames.reverse()
        return [{"seen": frame.position} for frame in frames]

    db.job(folder.path, folder.name, fps=2).run(function, batch=3)
    assert [row["meta"]["seen"] for row in folder.results()["a.mp4"]] == [0, 0.52, 1, 1.52]


@pytest.mark.slow
def test_recording_job_follows_with_an_async_function(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    start, video = int(time.time()) - 600, make(tmp_path / "v.mp4")
    record(folder, folder.name, video, start)
    worker = folder.start("""
        async def function(frame):
            return {"at": frame.time}
        framedb.connect().recording(job.name).job(job.name, fps=1).run(function, follow=True, workers=2)
    """)

    def count() -> int:
        assert worker.poll() is None, worker.communicate()
        return len(list(folder.objects.list(f"results/{folder.name}/")))

    eventually(lambda: count() == 2, "the first segments are not processed")
    record(folder, folder.name, video, start + 60)
    eventually(lambda: count() == 4, "the later segments are not processed")
    table = db.recording(folder.name).job(folder.name, fps=1).table(["at"])
    assert table["at"].to_pylist() == [start, start + 1, start + 60, start + 61]
