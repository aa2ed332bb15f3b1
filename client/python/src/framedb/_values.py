"""The values that programs write with frames and objects: each is converted to a plain one, or refused.

The limits are those of the Go packages client/frames and client/objects.
"""

from __future__ import annotations

import json
import math
import operator
import re
from collections.abc import Mapping, Sequence
from datetime import datetime
from functools import lru_cache
from typing import Any

from ._errors import invalid

_MAX_META = 4096  # bytes of JSON
_MAX_DEPTH = 100
_MAX_SIZES = 64
_SIZE_NAME = r"(?!.*__)[A-Za-z0-9][-A-Za-z0-9._]{0,63}"
_SCALARS = frozenset((str, int, float, bool, type(None)))

_to_json = json.JSONEncoder(separators=(",", ":"), allow_nan=False, ensure_ascii=False).encode


class Announcement:
    """What consumers learn about a frame besides its data: the time in milliseconds or None, format and JSON."""

    def __init__(self, when: Any, format: str, meta: Any) -> None:
        self.time, self.format, self.meta = _milliseconds(when), format, meta_text(meta)


def whole_number(field: str, value: Any, minimum: int, maximum: int) -> int:
    """Return an integer of any type as an int."""
    fault = "is out of range"
    try:
        if minimum <= (number := operator.index(value)) <= maximum:
            return number
    except TypeError:
        fault = f"is a {type(value).__name__}, not an int"
    raise invalid(field, f"{value!r:.100} {fault}: give a whole number from {minimum} to {maximum}")


def _milliseconds(when: Any) -> int | None:
    """Return a frame's time in milliseconds since 1970."""
    if when is None:
        return None
    try:
        result = round(_seconds(when) * 1000)
    except TypeError, ValueError, OverflowError, OSError:
        result = -1
    if not 0 <= result < 10**14:
        raise invalid("time", f"{when!r:.100} is no time from 1970 to 5138: give seconds since 1970, or a datetime")
    return result


def _seconds(when: Any) -> float:
    kind = getattr(getattr(when, "dtype", None), "kind", "")
    if kind == "M":  # numpy's datetime64, which is in UTC
        return float(when.astype("datetime64[us]").astype("int64").item() / 1e6)
    if hasattr(when, "item") and kind != "m":
        when = when.item()  # computing in a narrow type would overflow or round
    if isinstance(when, datetime):
        return when.timestamp()
    if isinstance(when, (bool, str, bytes)) or kind == "m":
        raise TypeError("no number")
    return float(when)


@lru_cache
def _matches(pattern: str, text: str) -> bool:
    """Report whether a text has a form. A writer repeats its few formats and sizes with each frame."""
    return re.fullmatch(pattern, text) is not None


def check_format(format: Any) -> None:
    """Refuse a format that an announcement cannot hold."""
    if not isinstance(format, str) or not _matches("[!-~]{0,64}", format):
        raise invalid("format", f"{format!r:.100} is not a format: give one of ffmpeg's names, such as bgr24")


def check_sizes(names: Sequence[Any]) -> None:
    """Refuse names of sizes with which a frame could not be announced or released."""
    if len(names) > _MAX_SIZES:
        raise invalid("images", f"{len(names)} sizes are too many: give at most {_MAX_SIZES}")
    for name in names:
        if not isinstance(name, str) or not _matches(_SIZE_NAME, name):
            raise invalid(
                "images",
                f'{name!r:.100} is not the name of a size: give "<width>x<height>", or up to 64 ASCII letters, digits, '
                '".", "-" and single "_" that begin with a letter or digit',
            )


def meta_text(meta: Any, limit: int = _MAX_META, advice: str = "") -> str:
    """Return a writer's own data as JSON, which also fits into an HTTP header. `advice` ends an error."""
    if meta is None:
        return ""
    try:
        text = _to_json(_PlainConverter(limit).convert(meta, 0)).replace("\x7f", "\\u007f")
        length = len(text.encode())
    except (TypeError, ValueError) as e:
        raise invalid("meta", f"it cannot be written as JSON: {e}{advice}") from e
    if length > limit:
        raise invalid("meta", f"it has {length} bytes of JSON: at most {limit}{advice}")
    return text


class _PlainConverter:
    """Converts arrays and their scalars to lists and numbers. It gives up early on what cannot fit."""

    def __init__(self, limit: int) -> None:
        self._limit = self._budget = limit  # each value takes at least a byte

    def convert(self, value: Any, depth: int) -> Any:
        self._budget -= 1
        shape = getattr(value, "shape", None)
        if self._budget < (0 if shape is None else math.prod(n or 1 for n in shape) - 1):
            raise ValueError(f"it has too many values for at most {self._limit} bytes")
        if type(value) in _SCALARS:
            return value
        if getattr(getattr(value, "dtype", None), "kind", "") in ("M", "m"):  # tolist would drop the unit
            value = value.astype(str)
        if hasattr(value, "tolist"):
            value = value.tolist()
        if not isinstance(value, (dict, list, tuple)):
            return value
        if depth == _MAX_DEPTH:
            raise ValueError(f"it is nested more than {_MAX_DEPTH} deep")
        if isinstance(value, dict):
            return {k.item() if hasattr(k, "item") else k: self.convert(v, depth + 1) for k, v in value.items()}
        return [self.convert(v, depth + 1) for v in value]


def json_default(value: Any) -> Any:
    """Convert numpy's values for `json.dumps`."""
    if not hasattr(value, "tolist"):
        raise TypeError(f"{type(value).__name__} cannot be written as JSON")
    return value.tolist()


def header_value(field: str, value: Any) -> str:
    """Return a text or number as an HTTP header in UTF-8. http.client sends each character as one byte."""
    if hasattr(value, "item") and not getattr(value, "ndim", 0):
        value = value.item()
    if not isinstance(value, (str, bytes, int, float)):
        raise invalid(field, f"it is a {type(value).__name__}: give a text or a number")
    try:
        text = value.decode() if isinstance(value, bytes) else str(value)
        data = text.encode()
    except UnicodeError as e:
        raise invalid(field, f"it is not valid Unicode: {e}") from e
    if re.search("[\0-\x1f\x7f-\x9f]", text) or text != text.strip(" "):
        raise invalid(field, f"{text!r:.100} has control characters, or spaces at an end: remove or escape them")
    return data.decode("latin-1")


def header_text(value: str) -> str:
    """Return the text of a header that http.client has read."""
    return value.encode("latin-1").decode(errors="replace")


def meta_headers(meta: Mapping[str, Any]) -> dict[str, str]:
    """Return the headers for an object's metadata."""
    headers = {}
    for name, value in meta.items():
        if not re.fullmatch("[-A-Za-z0-9._]{1,64}", str(name)):
            raise invalid("meta", f'{name!r:.100} is not a name: give 1 to 64 ASCII letters, digits, "-", "_" and "."')
        header = f"X-Framedb-Meta-{str(name).lower()}"
        if header in headers:
            raise invalid("meta", f"{name!r} comes twice: names are stored in lower case")
        headers[header] = header_value(f"meta[{name!r}]", value)
    return headers


def parse_time(text: str) -> float:
    """Parse an RFC 3339 time."""
    return datetime.fromisoformat(text).timestamp()
