"""What makes two rows equal. Stored answers are found by it, so it must not change."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Mapping
from typing import Any

from ..._encoding.npz import to_npy
from .saved_lines import hash_of

_SCALARS = frozenset((str, int, float, bool, type(None)))


def _stand_in(value: Any) -> Any:
    """Return what represents a value that JSON lacks. Those of Parquet, such as dates, have an exact `repr`."""
    if hasattr(value, "dtype") and hasattr(value, "flags"):
        return {"\0array": hashlib.sha256(to_npy(value)).hexdigest()}
    if isinstance(value, bytes):
        return {"\0bytes": hashlib.sha256(value).hexdigest()}
    return {"\0other": repr(value)}


_canonical = json.JSONEncoder(separators=(",", ":"), sort_keys=True, default=_stand_in, check_circular=False).encode


def row_content(fields: Mapping[str, Any]) -> bytes:
    """Return the same bytes for equal fields. Raises RecursionError."""
    if _SCALARS.issuperset(map(type, fields.values())):  # as in most tables, and quicker
        return ascii(sorted(fields.items())).encode()
    return _canonical(fields).encode()


def select(fields: Mapping[str, Any], names: Iterable[str]) -> dict[str, Any]:
    return {name: fields[name] for name in names if name in fields}


def hash_of_selection(fields: Mapping[str, Any], names: Iterable[str]) -> bytes:
    """Return a hash that is equal for two rows if each of these fields is equal in both, or missing in both."""
    return hash_of(ascii(sorted(names, key=str)).encode() + row_content(select(fields, names)))
