"""Stands in for the examples' models: what is red is a person, a vector repeats a color, and speech is a tone."""

from typing import Any

import numpy as np


def detect(picture: Any, threshold: float) -> list[dict[str, Any]]:
    rows, columns = np.nonzero(np.asarray(picture)[:, :, 0] > 128)
    box = {"xmin": columns.min(), "ymin": rows.min(), "xmax": columns.max(), "ymax": rows.max()}
    return [{"score": 0.99, "label": "person", "box": box}]


def embed(crops: list[Any]) -> list[Any]:
    return [[np.tile(np.asarray(crop).mean(axis=(0, 1)), 128).tolist()] for crop in crops]


def listen(sound: Any, return_timestamps: bool) -> dict[str, Any]:
    seconds = len(sound) / 16000
    text = f"{np.abs(np.fft.rfft(sound)).argmax() / seconds:.0f} Hz for {seconds:.0f} s"
    return {"text": text, "chunks": [{"timestamp": (0.0, seconds), "text": text}]}


def pipeline(task: str, model: str, pool: bool = False) -> Any:
    return {"object-detection": detect, "image-feature-extraction": embed, "automatic-speech-recognition": listen}[task]
