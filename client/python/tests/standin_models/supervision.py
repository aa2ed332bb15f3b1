"""Stands in for the part of supervision that examples/cameras uses."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any


@dataclass
class Detections:
    xyxy: Any
    confidence: Any
    data: dict[str, Any]
    tracker_id: Any = None
    class_id: Any = None

    def __len__(self) -> int:
        return len(self.xyxy)

    def __getitem__(self, rows: Any) -> Detections:
        data = {name: values[rows] for name, values in self.data.items()}
        return Detections(self.xyxy[rows], self.confidence[rows], data, self.tracker_id[rows])
