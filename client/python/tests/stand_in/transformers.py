"""A stand-in for the package that the README's programs import. `make test-models` uses the real one."""

from collections.abc import Callable
from pathlib import Path
from typing import Any


def pipeline(task: str, model: str) -> Callable[[Any], list[Any]]:
    """Return a detector that takes all that is not black for a cat. The file `calls` gets a line for each call."""
    assert (task, model) == ("object-detection", "facebook/detr-resnet-50")

    def detect(image: Any) -> list[Any]:
        with Path("calls").open("a") as calls:
            calls.write("called\n")

        box = image.convert("L").point(lambda value: value > 128).getbbox()
        corners = dict(zip(("xmin", "ymin", "xmax", "ymax"), box or (), strict=False))
        return [{"score": 0.99, "label": "cat", "box": corners}] if box else []

    return detect
