"""The labels, scores and boxes in what common models return."""

from __future__ import annotations

import base64
import json
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest
from agents import ROOT

import framedb
from framedb._encoding.boxes import scale_boxes
from framedb._encoding.forms import NPZ, as_meta, decode

CASES = json.loads((ROOT / "client" / "testdata" / "predictions.json").read_text(encoding="utf-8"))


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["name"])
def test_predictions_follow_the_shared_cases(case: dict[str, Any]) -> None:
    assert framedb.predictions(case["value"]) == case["want"]
    if "npz" in case:
        assert framedb.predictions(decode(NPZ, base64.b64decode(case["npz"]))) == case["want"]


def test_predictions_take_the_object_of_supervision() -> None:
    arrays = {"xyxy": np.float32([[1, 2, 3, 4]]), "confidence": np.float32([0.5]), "class_id": np.array([0])}
    detections = SimpleNamespace(**arrays, tracker_id=None, data={})
    assert framedb.predictions(detections) == [{"label": "0", "score": 0.5, "box": [1, 2, 3, 4]}]


@pytest.mark.parametrize("name", ["a detector of Hugging Face", "a classifier of Hugging Face", "no detection"])
def test_meta_of_a_frame_keeps_the_predictions_of_a_pipeline(name: str) -> None:
    (case,) = (case for case in CASES if case["name"] == name)
    assert framedb.predictions(as_meta(case["value"])) == case["want"]


def test_boxes_may_have_named_corners() -> None:
    meta = {"boxes_size": "50x50", "boxes": [{"label": "cat", "box": {"xmin": 1, "ymin": 2, "xmax": 3, "ymax": 4}}]}
    assert scale_boxes(meta, "", "100x100", (100, 100)) == [{"box": [2, 4, 6, 8], "label": "cat", "score": None}]
