"""Tells the errors of this package's own decoders from those of a job's function.

A file that a decoder refuses is at fault itself. Another attempt would fail alike, and the failure says nothing about
the worker.
"""

from __future__ import annotations

from types import TracebackType
from typing import Protocol

from .._errors import Error
from .._video.packets import LEAVE_OUT

_MARK = "_framedb_bad_input"

# What each `kind` selects, as in the agent. That kind would not leave out a broken file with such an extension.
EXTENSIONS = {
    "image": "avif bmp gif heic heif hif jfif jp2 jpe jpeg jpg jxl pbm pgm png pnm ppm tif tiff webp",
    "video": "264 265 3g2 3gp asf avi dav dv flv h264 h265 hevc ivf m2ts m2v m4v mjpeg mjpg mkv mov mp4 mpeg mpg mts "
    "mxf ogv ts vob webm wmv y4m",
}


class _Item(Protocol):
    bucket: str
    key: str


class Decoding:
    """The context in which an item's own bytes are decoded. `is_image` lets a file of another kind suggest `kind`."""

    def __init__(self, item: _Item, is_image: bool = False) -> None:
        self._item, self._is_image = item, is_image

    def __enter__(self) -> None:
        return None

    def __exit__(self, _: type[BaseException] | None, error: BaseException | None, __: TracebackType | None) -> None:
        is_ours = isinstance(error, Error) and error.code == "invalid_argument"
        if is_ours or isinstance(error, UnicodeDecodeError):
            setattr(error, _MARK, (self._item.bucket, self._item.key))

        if isinstance(error, Error) and is_ours:
            self._advise(error)

    def _advise(self, error: Error) -> None:
        extension = self._item.key.rpartition(".")[2].lower()
        if self._is_image and not error.remedy and extension not in EXTENSIONS["image"].split():
            error.remedy = 'to leave out such files, give the job kind="image"'
        elif error.remedy == LEAVE_OUT and extension in EXTENSIONS["video"].split():
            error.remedy = "copy it again, or leave it out with exclude"


def is_bad_input(item: _Item, error: BaseException) -> bool:
    """Report whether an error is a decoder's refusal of this item, or was raised `from` one."""
    return any(getattr(e, _MARK, None) == (item.bucket, item.key) for e in (error, error.__cause__))
