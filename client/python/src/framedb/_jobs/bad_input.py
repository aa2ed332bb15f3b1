"""Tells the errors of this package's own decoders from those of a job's function.

A file that a decoder refuses is at fault itself. Another attempt would fail alike, and the failure says nothing about
the worker.
"""

from __future__ import annotations

from types import TracebackType
from typing import Protocol

from .._errors import Error

_MARK = "_framedb_bad_input"


class _Item(Protocol):
    bucket: str
    key: str
    content_type: str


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

        may_be_other_kind = is_ours and self._is_image and not self._item.content_type.startswith("image/")
        if isinstance(error, Error) and may_be_other_kind and not error.remedy:
            error.remedy = 'to leave out such files, give the job kind="image"'


def is_bad_input(item: _Item, error: BaseException) -> bool:
    """Report whether an error is a decoder's refusal of this item, or was raised `from` one."""
    return any(getattr(e, _MARK, None) == (item.bucket, item.key) for e in (error, error.__cause__))
