"""The labels, scores and boxes in what models return.

Go and the page follow the same rule. client/testdata/README.md describes it and its cases.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from itertools import zip_longest
from typing import Any

from .boxes import corners_of, is_box, is_detections

_DETECTIONS = ("xyxy", "confidence", "class_id", "data")


def predictions(result: Any) -> list[dict[str, Any]]:
    """Return a dict with `label`, `score` and `box` for each thing that a model has found.

    The result may be that of a pipeline of Hugging Face, a dict of torchvision, supervision's `Detections` or a frame's
    meta, as the model returns it or as a job has stored it. A label is a text, a box is [x1, y1, x2, y2], and what is
    missing is None. A function that returns this list gives a row for each box in `export`.
    """
    return [found for found in _within(result) if found["label"] is not None or found["box"] is not None]


def _within(value: Any) -> Iterator[dict[str, Any]]:
    if isinstance(value, (list, tuple)):
        for element in value:
            yield from _within(element)
    elif is_detections(value):
        yield from _of_dict({name: getattr(value, name) for name in _DETECTIONS})
    elif isinstance(value, Mapping):
        yield from _of_dict(value)


def _of_dict(fields: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    yield _prediction(fields.get("box"), fields.get("label"), fields.get("score"))

    data = fields.get("data")
    class_names = data.get("class_name") if isinstance(data, Mapping) else None
    boxes = _first_list(fields.get("boxes"), fields.get("xyxy"))
    labels = _first_list(fields.get("text_labels"), class_names, fields.get("labels"), fields.get("class_id"))
    scores = _first_list(fields.get("scores"), fields.get("confidence"))
    for box, label, score in zip_longest(boxes, labels, scores):
        if isinstance(box, Mapping):
            yield from _of_dict(box)
        else:
            yield _prediction(box, label, score)

    for inner in (fields.get("boxes"), fields.get("meta")):
        if not isinstance(inner, (list, tuple)):
            yield from _within(inner)


def _plain(value: Any) -> Any:
    """Return arrays, tensors and tuples as lists, and their scalars as Python's."""
    if hasattr(value, "tolist"):
        return value.tolist()
    return list(value) if isinstance(value, tuple) else value


def _first_list(*values: Any) -> list[Any]:
    return next((value for value in map(_plain, values) if isinstance(value, list)), [])


def _is_number(value: Any) -> bool:
    return type(value) is int or (type(value) is float and math.isfinite(value))


def _prediction(box: Any, label: Any, score: Any) -> dict[str, Any]:
    label, score, corners = _plain(label), _plain(score), _plain(corners_of({"box": box}))
    if isinstance(corners, list):
        corners = list(map(_plain, corners))

    return {
        "label": str(label) if _is_number(label) or (isinstance(label, str) and label) else None,
        "score": score if _is_number(score) else None,
        "box": corners if is_box(corners) else None,
    }
