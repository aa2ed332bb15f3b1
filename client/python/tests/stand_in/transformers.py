"""A stand-in for the package that the manual's programs import. `make test-models` uses the real one."""

from collections.abc import Callable
from pathlib import Path
from typing import Any


def pipeline(task: str, model: str) -> Callable[..., list[Any]]:
    """Return one of the two models. The file `calls` gets a line for each call."""
    return {
        ("object-detection", "facebook/detr-resnet-50"): detect,
        ("text-classification", "distilbert/distilbert-base-uncased-finetuned-sst-2-english"): classify,
    }[task, model]


def note_call() -> None:
    with Path("calls").open("a") as calls:
        calls.write("called\n")


def detect(image: Any) -> list[Any]:
    """Take all that is not black for a cat."""
    note_call()
    box = image.convert("L").point(lambda value: value > 128).getbbox()
    corners = dict(zip(("xmin", "ymin", "xmax", "ymax"), box or (), strict=False))
    return [{"score": 0.99, "label": "cat", "box": corners}] if box else []


def classify(text: str, **options: Any) -> list[Any]:
    note_call()
    return [{"label": "POSITIVE" if "great" in text else "NEGATIVE", "score": 0.99}]
