"""Boxes are in the pixels that a program holds."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path
from types import SimpleNamespace

import numpy as np
from agents import ROOT, program

import framedb


def test_boxes_follow_the_shared_cases() -> None:
    for case in json.loads((ROOT / "client" / "testdata" / "boxes.json").read_text()):
        description = {**case, "id": "cam-1", "key": f"cam?0?0__1__{case['size']}", "time": "2026-01-01T00:00:00Z"}
        frame = framedb.Frame(description, memoryview(b"x"), print)
        assert frame.boxes == [{"label": None, "score": None, **box} for box in case["want"]], case["name"]


def test_boxes_stay_right_through_stages(db: framedb.FrameDB, source: str, group: str) -> None:
    with (
        db.consume(source, group=group, size="10x10", forward=True) as stage,
        db.consume(f"{group}.*", size="20x20") as behind,
    ):
        for written in ({"boxes": [[4, 8, 12, 16]]}, {"boxes": [[10, 20, 30, 40]], "boxes_size": "100x100"}):
            for meta_of in (
                lambda f: None,
                lambda f: f.meta,
                lambda f: {**f.meta, "boxes": f.boxes},
                lambda f: {**f.meta, "boxes": [{**box, "color": "red"} for box in f.boxes]},
            ):
                db.put(source, {"10x10": b"x", "20x20": b"x", "40x40": b"x"}, meta=written)
                (frame,) = stage.take()
                assert frame.boxes[0]["box"] == [1, 2, 3, 4]
                frame.forward(meta_of(frame))
                assert behind.take()[0].boxes[0]["box"] == [2, 4, 6, 8]


def test_detections_become_boxes(db: framedb.FrameDB, source: str, group: str) -> None:
    detections = SimpleNamespace(
        xyxy=np.float32([[1, 2, 3, 4]]),
        confidence=np.float32([0.9]),
        class_id=np.array([1]),
        tracker_id=np.array([7]),
        data={"class_name": np.array(["person"])},
    )
    with db.consume(source, group=group, size="small", forward=True) as stage, db.consume(f"{group}.*") as behind:
        db.put(source, {"small": b"P5 10 10 255 " + bytes(100), "20x20": b"x"})  # only the header has its sides
        stage.take()[0].forward({"boxes": detections})
        assert behind.take()[0].boxes == [{"box": [2, 4, 6, 8], "label": "person", "score": 0.9, "track": 7}]


def bright_area(frame: framedb.Frame) -> list[int]:
    rows, columns = np.nonzero(frame.numpy()[:, :, 0] > 128)
    return [columns.min(), rows.min(), columns.max() + 1, rows.max() + 1]


def test_boxes_allow_for_padding(db: framedb.FrameDB, source: str, group: str, tmp_path: Path) -> None:
    video, scene = str(tmp_path / "square.mkv"), "color=black:128x64,drawbox=32:8:32:16:white:fill"
    subprocess.run(["ffmpeg", "-v", "error", "-f", "lavfi", "-i", scene, "-frames", "1", video], check=True)

    ingest = [program(), "ingest", "--source", source, "--sizes", "64x64,200x64", "--fit", "pad", "--wait-for", group]
    with (
        db.consume(source, group=group, size="64x64", forward=True) as stage,
        db.consume(f"{group}.*") as behind,
        subprocess.Popen([*ingest, video]),
    ):
        (small,) = stage.take(timeout=60)
        small.forward({"boxes": [bright_area(small)]})
        (large,) = behind.take()
        assert large.boxes[0]["box"] == bright_area(large) == [68, 8, 100, 24]
