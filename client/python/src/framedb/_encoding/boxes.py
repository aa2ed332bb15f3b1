"""The boxes in a frame's meta. Go and the page follow the same rule; client/testdata/boxes.json has its cases."""

from __future__ import annotations

import math
import re
from typing import Any, NamedTuple

_MAX_CORNER = 1e9


class _Axis(NamedTuple):
    """One side of a size. The camera's picture fills the middle of it."""

    length: int
    filled: int

    @property
    def margin(self) -> int:
        return (self.length - self.filled) // 2

    def place(self, value: float, given: _Axis) -> int:
        """Return the pixel for a coordinate on another axis. Data that is not a picture keeps the coordinate."""
        if self.length:
            value = (value - given.margin) * self.filled / given.filled + self.margin
            value = min(max(value, 0), self.length)
        return _nearest(value)


def _nearest(value: float) -> int:
    return math.floor(value + 0.5)  # `round` would take halves to the even number


def _sides(size: Any) -> tuple[int, int] | None:
    match = isinstance(size, str) and re.fullmatch("([1-9][0-9]{0,5})x([1-9][0-9]{0,5})", size)
    return (int(match[1]), int(match[2])) if match else None


def _axes(sides: tuple[int, int], unpadded: tuple[int, int] | None) -> tuple[_Axis, _Axis]:
    width, height = sides
    if unpadded is None:
        return _Axis(width, width), _Axis(height, height)

    aspect = unpadded[0] / unpadded[1]
    across = min(max(_nearest(height * aspect), 1), width)
    down = min(max(_nearest(width / aspect), 1), height)
    return _Axis(width, across), _Axis(height, down)


def is_box(corners: Any) -> bool:
    """Report whether a value is a list of four coordinates."""
    if not isinstance(corners, list) or len(corners) != 4:
        return False
    return all(type(value) in (int, float) and abs(value) <= _MAX_CORNER for value in corners)


def corners_of(entry: Any) -> Any:
    """Return the coordinates of an entry of `boxes`, which may also stand alone, or have Hugging Face's names."""
    if not isinstance(entry, dict):
        return entry

    box = entry.get("box")
    return [box.get(name) for name in ("xmin", "ymin", "xmax", "ymax")] if isinstance(box, dict) else box


def scale_boxes(meta: Any, largest: str, size: str, sides: tuple[int, int]) -> list[dict[str, Any]]:
    """Return a meta's boxes in the pixels of a size, whose picture has these sides."""
    if not isinstance(meta, dict) or not isinstance(meta.get("boxes"), list):
        return []

    given_size = meta.get("boxes_size")
    if not given_size or not isinstance(given_size, str):
        given_size = largest
    given_sides = None if given_size == size else _sides(given_size)

    unpadded = _sides(meta.get("unpadded_size"))
    given_x, given_y = _axes(given_sides or sides, unpadded)
    x, y = _axes(sides, unpadded)

    boxes = []
    for entry in meta["boxes"]:
        fields = entry if isinstance(entry, dict) else {"box": entry}
        if is_box(corners := corners_of(fields)):
            x1, x2 = sorted(x.place(value, given_x) for value in corners[0::2])
            y1, y2 = sorted(y.place(value, given_y) for value in corners[1::2])
            boxes.append({"box": None, "label": None, "score": None} | fields | {"box": [x1, y1, x2, y2]})
    return boxes


def is_detections(value: Any) -> bool:
    """Report whether a value has the attributes of `supervision.Detections`."""
    return all(hasattr(value, name) for name in ("xyxy", "confidence", "class_id", "tracker_id", "data"))


def from_detections(detections: Any) -> list[dict[str, Any]]:
    """Return the entries for `supervision.Detections`. All digits of their floats would fill the meta."""
    labels = detections.data.get("class_name", detections.class_id)
    boxes = []
    for i, corners in enumerate(detections.xyxy):
        entry: dict[str, Any] = {"box": [round(float(value), 2) for value in corners]}
        if labels is not None:
            entry["label"] = labels[i]
        if detections.confidence is not None:
            entry["score"] = round(float(detections.confidence[i]), 4)
        if detections.tracker_id is not None:
            entry["track"] = detections.tracker_id[i]
        boxes.append(entry)
    return boxes
