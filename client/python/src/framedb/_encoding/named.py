"""The named data that stages add to a frame: bytes, and arrays in NumPy's file format.

The agent checks the names. The limits are those of the Go package client/wire.
"""

from __future__ import annotations

import io
from collections.abc import Mapping
from functools import lru_cache
from typing import Any

from .._errors import TooLargeError, invalid
from .._optional import required
from .decode import decode
from .formats import NPY_START

_MAX_NAMES = 64
_MAX_NAME = 64  # characters
_MAX_BYTES = 64 << 20  # of one call
_VERSION_1 = NPY_START + b"\1\0"  # two bytes with the header's length follow


def encode_named(data: Any) -> tuple[list[dict[str, Any]], list[memoryview]]:
    """Return the descriptions for a request, and the bytes that follow its line."""
    if not isinstance(data, Mapping):
        raise invalid("data", f'it is a {type(data).__name__}: give names with their values, as in {{"mask": array}}')
    if len(data) > _MAX_NAMES:
        raise TooLargeError(f"data: it has {len(data)} names: at most {_MAX_NAMES}", field="data")

    descriptions: list[dict[str, Any]] = []
    payload = []
    for name, value in data.items():
        if not isinstance(name, str) or len(name) > _MAX_NAME:
            raise invalid("data", f"{name!r:.100} is not a name: give a text of up to {_MAX_NAME} characters")
        if value is None:
            descriptions.append({"name": name, "remove": True})
        else:
            format, parts = _encode_value(f"data[{name!r}]", value)
            descriptions.append({"name": name, "format": format, "length": sum(map(len, parts))})
            payload += parts

    total = sum(map(len, payload))
    if total > _MAX_BYTES:
        raise TooLargeError(
            f"data: it has {total} bytes: at most {_MAX_BYTES}", field="data", remedy="store larger results as objects"
        )
    return descriptions, payload


def _encode_value(field: str, value: Any) -> tuple[str, list[memoryview]]:
    if isinstance(value, (bytes, bytearray, memoryview)):
        return "", [memoryview(bytes(value))]
    if isinstance(value, str):
        raise invalid(field, "it is a text: encode it, or put it into the meta")

    np = required("numpy")
    try:
        array = np.asarray(value, order="C")
    except (TypeError, ValueError, RuntimeError) as e:
        raise invalid(field, f"it cannot be converted to an array: {e}") from e
    if array.dtype.hasobject:
        raise invalid(field, f"{type(value).__name__} holds Python objects: give bytes or an array of numbers")

    if array.dtype.kind in "biufc":  # numbers are sent from where they are
        return "npy", [memoryview(_header(array.dtype.str, array.shape)), memoryview(array.ravel().view(np.uint8))]
    out = io.BytesIO()
    np.save(out, array, allow_pickle=False)
    return "npy", [memoryview(out.getvalue())]


@lru_cache
def _header(dtype: str, shape: tuple[int, ...]) -> bytes:
    out = io.BytesIO()
    required("numpy").lib.format.write_array_header_1_0(out, {"descr": dtype, "fortran_order": False, "shape": shape})
    return out.getvalue()


@lru_cache
def _parse_header(header: bytes) -> Any:
    return required("numpy").lib.format.read_array_header_1_0(io.BytesIO(header))


def decode_named(format: str, data: memoryview) -> Any:
    """Return the bytes or the array of an answer. An array takes over the bytearray behind `data`."""
    if format != "npy":
        return bytes(data)

    if data[:8] == _VERSION_1:
        start = 10 + int.from_bytes(data[8:10], "little")
        try:
            shape, is_fortran, dtype = _parse_header(bytes(data[8:start]))
            values = required("numpy").frombuffer(data.obj, dtype, offset=start)
            return values.reshape(shape, order="F" if is_fortran else "C")
        except ValueError:
            pass  # `decode` says what is wrong
    return decode(data, format, 0, 0, copy=True, native=True)
