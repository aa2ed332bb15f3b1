"""Stands in for the models of examples/cameras: what is red is a person, and a vector repeats a crop's color."""

from typing import Any

import numpy as np


def detect(picture: Any, threshold: float) -> list[dict[str, Any]]:
    rows, columns = np.nonzero(np.asarray(picture)[:, :, 0] > 128)
    box = {"xmin": columns.min(), "ymin": rows.min(), "xmax": columns.max(), "ymax": rows.max()}
    return [{"score": 0.99, "label": "person", "box": box}]


def embed(crops: list[Any]) -> list[Any]:
    return [[np.tile(np.asarray(crop).mean(axis=(0, 1)), 128).tolist()] for crop in crops]


def pipeline(task: str, model: str, pool: bool = False) -> Any:
    return {"object-detection": detect, "image-feature-extraction": embed}[task]
