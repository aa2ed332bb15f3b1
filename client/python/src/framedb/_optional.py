"""numpy, OpenCV and Pillow, which are imported when they are needed."""

from __future__ import annotations

import importlib
from typing import Any

from ._errors import Error

_PACKAGES = {"numpy": "numpy", "cv2": "opencv-python-headless", "PIL.Image": "pillow"}


def installed(name: str) -> Any:
    """Import a module, or return None."""
    try:
        return importlib.import_module(name)
    except ImportError:
        return None


def required(*names: str) -> Any:
    """Import the first installed module, or raise an Error that says what to install."""
    for name in names:
        if module := installed(name):
            return module
    raise Error(
        f"this needs {' or '.join(names)}, which is not installed",
        code="unavailable",
        remedy=f"pip install {_PACKAGES[names[0]]}",
    )
