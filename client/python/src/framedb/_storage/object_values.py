"""What the calls on objects take and return."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import IO, Any

from .._errors import invalid
from .._values import header_value, meta_headers

type Progress = Callable[[int, int | None], None]
"""Called with the bytes that were moved so far, and the size of the object, None if it is not known."""

type Content = bytes | bytearray | memoryview | os.PathLike[str] | IO[bytes] | Iterable[bytes]

_LONGEST_TTL = 2**63 // 10**9  # seconds; the agent counts nanoseconds in 64 bits


@dataclass(frozen=True)
class ObjectInfo:
    """An object's metadata. Times are in RFC 3339; `checksum` is its xxh3-128.

    `damaged` is true in a listing if the object cannot be read. Restore, replace or delete it.

    `linked` is true for a file that a link shows. It is read-only, and its `checksum` is a stamp of its key, size and
    time, which says nothing about the bytes.

    `is_folder` is true for a subfolder in a listing of one folder. It has only a `key`, which ends with a slash.
    """

    key: str
    size: int
    checksum: str = ""
    content_type: str = ""
    created: str = ""
    modified: str = ""
    expires: str = ""
    meta: Mapping[str, str] = field(default_factory=dict)
    damaged: bool = False
    linked: bool = False
    is_folder: bool = False

    @classmethod
    def of(cls, told: Mapping[str, Any]) -> ObjectInfo:
        """Read an agent's answer."""
        info = cls.__new__(cls)  # a frozen class's __init__ makes a call for each field, which a small put would feel
        vars(info).update(
            key=told["key"],
            size=told["size"],
            checksum=told.get("checksum", ""),
            content_type=told.get("content_type", ""),
            created=told.get("created", ""),
            modified=told.get("modified", ""),
            expires=told.get("expires", ""),
            meta=told.get("user") or {},
            damaged=told.get("damaged", False),
            linked=told.get("linked", False),
            is_folder=False,
        )
        return info


def as_bytes(chunk: Any) -> memoryview:
    """Return the bytes of a buffer."""
    try:
        view = memoryview(chunk)
    except (TypeError, ValueError) as e:
        if hasattr(chunk, "__array_interface__") and _is_plain_array(chunk):  # numpy does not export dates
            return memoryview(chunk.tobytes())
        raise invalid("content", f"it gives a {type(chunk).__name__}: give bytes, and open files with 'rb'") from e

    if "O" in view.format and "O" in re.sub(":[^:]*:", "", view.format):  # colons enclose the name of a field
        raise invalid("content", "it holds Python objects, not their bytes: serialize them, or give a numeric array")
    return view.cast("B") if view.c_contiguous and view.nbytes else memoryview(view.tobytes())


def _is_plain_array(array: Any) -> bool:
    """Report whether a value is a numpy array without pointers to Python objects."""
    return hasattr(array, "dtype") and not getattr(array.dtype, "hasobject", True)


def writable_bytes(buffer: Any) -> memoryview:
    """Return the bytes of a buffer that a get is to fill."""
    dtype = getattr(buffer, "dtype", None)
    if getattr(dtype, "hasobject", False):
        raise invalid("buffer", "it holds Python objects, which bytes would destroy: give an array of numbers")
    if dtype is not None and getattr(dtype, "kind", "") in ("M", "m", "V"):  # numpy does not export all of these
        buffer = buffer.view(f"V{dtype.itemsize}")

    try:
        view = memoryview(buffer)
    except (TypeError, ValueError) as e:
        raise invalid("buffer", f"it is a {type(buffer).__name__}: give a bytearray or a numpy array") from e

    with view:
        if view.readonly:
            raise invalid("buffer", "it is read-only: give a bytearray or a writable array")
        if not view.c_contiguous:
            raise invalid("buffer", "it is not C-contiguous: give an array without gaps, in row-major order")
        if view.format.lstrip("@=<>!") == "O":
            raise invalid("buffer", "it holds Python objects, which bytes would destroy: give an array of numbers")
        return view.cast("B") if view.nbytes else memoryview(bytearray())


def check_room(buffer: memoryview, size: int) -> None:
    """Refuse a buffer that is too small for an object."""
    if size > len(buffer):
        raise invalid("buffer", f"it has {len(buffer)} bytes, and the object has {size}: give a larger one")


def check_key(key: str) -> None:
    """Refuse a key that is not a text, or that would lead to another route."""
    if not isinstance(key, str):
        raise invalid("key", f'{key!r:.100} is not a text: give a str, such as "clips/1.mp4"')
    if not key.isascii():
        check_utf8("key", key)

    parts = key.split("/")
    if not key or "." in parts or ".." in parts:
        raise invalid("key", f'{key!r} is not a valid key: give 1 to 255 bytes without a part "." or ".."')


def etag(name: str, checksum: str) -> str:
    """Return a checksum as the value of If-Match. `name` is the argument that has it."""
    if not isinstance(checksum, str) or not re.fullmatch("[0-9a-f]{32}", checksum):
        raise invalid(name, f"{checksum!r} is not a checksum: give the one from stat or list")
    return f'"{checksum}"'


def condition_headers(if_absent: bool, if_match: str | None) -> dict[str, str]:
    """Return the headers that make a write conditional."""
    if if_match is None:
        return {"If-None-Match": "*"} if if_absent else {}
    if if_absent:
        raise invalid("if_match", "an absent object has no checksum: give if_absent or if_match, not both")
    return {"If-Match": etag("if_match", if_match)}


def is_conditional(headers: Mapping[str, str]) -> bool:
    """Report whether a write has a condition. Its repetition would fail on its own result, so it is sent once."""
    return "If-Match" in headers or "If-None-Match" in headers


def check_utf8(name: str, text: object) -> None:
    """Refuse a text with surrogates, which is how Python gives a file's name in another encoding."""
    try:
        str(text).encode()
    except UnicodeEncodeError:
        raise invalid(name, f"{text!r:.100} is not valid UTF-8: if it is a file's name, rename the file") from None


def put_headers(
    content_type: str | None = None,
    ttl: float | None = None,
    meta: Mapping[str, Any] | None = None,
    if_absent: bool = False,
    if_match: str | None = None,
) -> dict[str, str]:
    """Return the headers for the options of a put."""
    headers = {"Content-Type": "application/octet-stream"}
    if content_type is not None:
        headers["Content-Type"] = header_value("content_type", content_type)
    if meta:
        headers |= meta_headers(meta)
    if ttl is not None:
        headers["X-Framedb-Ttl"] = _ttl_header(ttl)
    return headers | condition_headers(if_absent, if_match)


def _ttl_header(ttl: float) -> str:
    with contextlib.suppress(TypeError, ValueError, OverflowError):
        if 0.001 <= float(ttl) <= _LONGEST_TTL:
            return f"{float(ttl):f}s"

    remedy = f"give a number of seconds from 0.001 to {_LONGEST_TTL}, or None for no expiry"
    raise invalid("ttl", f"{ttl!r:.100} is not a valid TTL: {remedy}")
