"""Words the cause of a failure for the agent."""

from __future__ import annotations

import traceback

from .._errors import Error
from .executor.pool import CallTimeoutError
from .wire import Message

TIMED_OUT = {"message": "it took longer than the timeout"}

_AS_DICT = "convert the row first, as in json.dumps(dict(row))"
_MAX_TEXT = 16 << 10  # characters of a message or a traceback; the agent keeps no more


def cause_of(error: BaseException) -> Message:
    """Return the message of an exception, and its traceback from the user's function on."""
    if isinstance(error, CallTimeoutError):
        return dict(TIMED_OUT)

    frames = error.__traceback__
    while frames and str(frames.tb_frame.f_globals.get("__name__")).startswith("framedb."):
        frames = frames.tb_next

    try:
        text = str(error)
    except Exception:
        text = ""
    is_ours = isinstance(error, Error) and frames is None
    message = text if is_ours else f"{type(error).__name__}: {text}".removesuffix(": ")
    lines = traceback.format_exception(type(error), error, frames)
    if isinstance(error, TypeError) and "JobRow" in text and "serializ" in text:  # the encoders of JSON have no hook
        message += f": {_AS_DICT}"
        lines.append(f"{_AS_DICT}\n")
    return {"message": clip(message), "traceback": clip("".join(lines))}


def clip(text: str, limit: int = _MAX_TEXT) -> str:
    """Shorten a text in its middle."""
    if len(text) <= limit:
        return text
    return f"{text[: limit // 2]} … {text[-limit // 2 :]}"
