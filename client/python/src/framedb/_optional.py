"""numpy, OpenCV, Pillow, pyarrow and PyAV, which are imported when they are needed."""

from __future__ import annotations

import importlib
import sys
from typing import Any

from ._errors import Error

_PACKAGES = {"cv2": "opencv-python-headless", "PIL.Image": "pillow", "pyarrow.parquet": "pyarrow"}
# import_module is slow for each frame, and sys.modules also has the modules that another thread is still importing.
_imported: dict[str, Any] = {}


def installed(name: str) -> Any:
    """Import a module, or return None."""
    module = _imported.get(name)
    if module is not None and sys.modules.get(name) is module:
        return module

    try:
        _imported[name] = importlib.import_module(name)
    except ImportError:
        return None
    return _imported[name]


def required(*names: str) -> Any:
    """Import the first installed module, or raise an Error that says what to install."""
    for name in names:
        if module := installed(name):
            return module
    if names == ("av",):
        remedy = "pip install 'framedb[video]', or from a checkout: pip install './client/python[video]'"
        raise Error("a job with fps needs PyAV, which is not installed", code="unavailable", remedy=remedy)
    raise Error(
        f"this needs {' or '.join(names)}, which is not installed",
        code="unavailable",
        remedy=f"pip install {_PACKAGES.get(names[0], names[0])}",
    )
