"""The programs in examples/, as users start them."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import cv2
import numpy as np
import pytest
from agents import ROOT, Agent, eventually, program

import framedb

EXAMPLES = ROOT / "client" / "python" / "examples"


@contextmanager
def running(name: str, *args: str) -> Iterator[None]:
    with subprocess.Popen([sys.executable, str(EXAMPLES / name), *args], stdout=subprocess.DEVNULL) as child:
        try:
            yield
        finally:
            assert child.poll() is None, f"{name} ended"
            child.kill()


def has_joined(db: framedb.FrameDB, group: str) -> bool:
    """Report whether the group collects frames. It is listed a moment before it has its source."""
    return any(g["group"] == group and g["sources"] for g in db.groups())


def scene(person_at: int | None) -> np.ndarray:
    """Draw a hall, and a person in it."""
    picture = np.full((480, 640, 3), 200, np.uint8)
    cv2.rectangle(picture, (0, 360), (640, 480), (150, 150, 150), -1)
    if person_at is None:
        return picture
    x, coat, trousers = person_at, (60, 50, 40), (40, 30, 30)
    cv2.ellipse(picture, (x, 112), (17, 22), 0, 0, 360, (120, 140, 190), -1)
    cv2.fillPoly(picture, [np.array([(x - 38, 140), (x + 38, 140), (x + 30, 240), (x - 30, 240)])], coat)
    for side in (-1, 1):
        cv2.line(picture, (x + side * 36, 150), (x + side * 44, 240), coat, 16)
        cv2.line(picture, (x + side * 14, 235), (x + side * 20, 370), trousers, 24)
    return cv2.GaussianBlur(picture, (5, 5), 0)


@pytest.mark.slow
def test_motion_example_stores_its_result(db: framedb.FrameDB, sources: Callable[[int], list[str]]) -> None:
    camera, motion = sources(2)
    with running("find_motion.py", camera, motion), framedb.consume(motion, keep_last=10) as found:
        eventually(lambda: has_joined(db, "motion"), "the program does not consume")
        for person_at, n in ((None, 0), (300, 1), (None, 0)):
            db.put(camera, scene(person_at), time=1e9)
            (frame,) = found.take(timeout=60)
            assert frame.time == 1e9
            assert len(frame.meta["boxes"]) == n
            if n:
                x1, y1, x2, y2 = frame.boxes[0]["box"]
                assert x1 < 300 < x2
                assert y1 < 240 < y2
                blue, green, red = frame.numpy()[(y1 + y2) // 2, x1]
                assert green > blue + 50
                assert green > red + 50


def remove_groups(agent: Agent, *names: str) -> None:
    """Free the names of an example's groups, as soon as their consumers have left."""
    for name in names:
        command = [program(), "--addr", agent.addr, "group", "remove", name, "--yes"]
        eventually(lambda c=command: subprocess.run(c, capture_output=True).returncode == 0, f"{name} stays")


@pytest.mark.slow
def test_video_is_annotated(agent: Agent, sources: Callable[[int], list[str]], group: str, tmp_path: Path) -> None:
    clip, boxes = sources(2)
    for n in range(80):
        cv2.imwrite(str(tmp_path / f"{n}.bmp"), scene(300 if n == 70 else None)[::2, ::2])
    video = str(tmp_path / "hall.mkv")
    subprocess.run(["ffmpeg", "-v", "error", "-i", str(tmp_path / "%d.bmp"), "-c:v", "ffv1", video], check=True)
    detector = [sys.executable, str(EXAMPLES / "annotate_video.py"), clip, boxes]
    with (
        framedb.consume(boxes, group=group, until_end=True) as found,
        subprocess.Popen(detector, stdout=subprocess.DEVNULL) as detecting,
        subprocess.Popen([program(), "--addr", agent.addr, "ingest", "--source", clip, video]) as writing,
    ):
        got = [(frame.meta["index"], len(frame.meta["boxes"])) for frame in found]
    assert (detecting.returncode, writing.returncode) == (0, 0)
    assert got == [(n, int(n == 70)) for n in range(80)]
    remove_groups(agent, "annotator")


def test_classifier_crops_right_behind_a_small_size(agent: Agent, db: framedb.FrameDB, source: str, group: str) -> None:
    picture = np.full((108, 192, 3), (255, 0, 0), np.uint8)
    picture[60:90, 120:150] = (0, 0, 255)
    with (
        db.consume(source, group=group, size="64x36", forward=True) as detector,
        db.consume("classifier.*", group=f"{group}-next", size="64x36") as behind,
        running("classify.py", f"{group}.*"),
    ):
        eventually(lambda: has_joined(db, "classifier"), "the program does not consume")
        db.put(source, {"192x108": picture, "64x36": picture[::3, ::3]})
        detector.take()[0].forward({"boxes": [[40, 20, 50, 30]]})
        assert behind.take(timeout=60)[0].boxes == [{"box": [40, 20, 50, 30], "label": "red", "score": None}]
    remove_groups(agent, f"{group}-next", "classifier")


def test_recorder_records_every_frame(db: framedb.FrameDB, source: str, tmp_path: Path) -> None:
    with running("recorder.py", source, str(tmp_path)):
        eventually(lambda: has_joined(db, "recorder"), "the program does not consume")
        for n in range(20):
            db.put(source, {"1x1": f"frame {n}".encode()})
        eventually(lambda: len(list(tmp_path.iterdir())) == 20, "frames are missing")
        eventually(lambda: all(p.stat().st_size for p in tmp_path.iterdir()), "a file is empty")
    written = [p.read_text() for p in sorted(tmp_path.iterdir())]
    assert written == [f"frame {n}" for n in range(20)]


def test_example_recorder_and_opencv_get_jpegs_of_raw_pixels(
    agent: Agent, db: framedb.FrameDB, source: str, tmp_path: Path
) -> None:
    picture = np.full((36, 64, 3), 80, np.uint8)

    def is_saved() -> bool:
        db.put(source, picture, format="bgr24")
        return len(list(tmp_path.iterdir())) > 1  # so the first file is whole

    with running("recorder.py", source, str(tmp_path)):
        eventually(is_saved, "no frame is saved")
    assert np.array_equal(cv2.imread(str(min(tmp_path.iterdir()))), picture)

    found, shown = cv2.VideoCapture(f"http://{agent.tcp}/v1/consume?source={source}&last=1&count=1").read()
    assert found
    assert shown.shape == picture.shape


def test_example_gets_newest_frame_per_camera(
    db: framedb.FrameDB, sources: Callable[[int], list[str]], tmp_path: Path
) -> None:
    cameras = sources(3)
    for n, source in enumerate(cameras):
        db.put(source, np.zeros((90, 160, 3), np.uint8))
        db.put(source, np.full((90, 160, 3), 50 * n, np.uint8))
    env = {**os.environ, "CAMERAS": cameras[0][:-1] + "*"}
    command = [sys.executable, str(EXAMPLES / "newest.py")]
    done = subprocess.run(command, env=env, cwd=tmp_path, capture_output=True, text=True)
    assert [line.split(":")[0] for line in done.stdout.splitlines()] == cameras, done.stderr
    sheet = cv2.imread(str(tmp_path / "newest.jpg"))
    assert [round(int(sheet[90, x, 0]), -1) for x in (100, 420, 740)] == [0, 50, 100]
