"""The names of a NamedTuple or a pandas Series. Such a result is stored as a list, and its content type has them."""

from __future__ import annotations

import functools
import logging
import re
import sys
from collections.abc import Mapping
from typing import Any
from urllib.parse import quote, unquote

from .._errors import InvalidArgumentError

type Names = tuple[Any, ...]

_log = logging.getLogger("framedb")

_MAX_PARAMETER = 230  # a content type has up to 255 characters
_PARAMETER = re.compile(r"; (item-)?fields=([^;]*)")

_warned: set[str] = set()  # the types that have lost their names


def is_series(value: Any) -> bool:
    """Report whether a value is a Series of pandas. It does not import that."""
    return isinstance(value, getattr(sys.modules.get("pandas"), "Series", ()))


def names_of(value: Any) -> Names:
    """Return the names of a value's elements, or none."""
    if is_series(value):
        return () if isinstance(value.index, sys.modules["pandas"].RangeIndex) else tuple(value.index)
    return tuple(getattr(value, "_fields", ())) if isinstance(value, tuple) else ()


def are_fields(names: Names) -> bool:
    """Report whether names can be those of columns."""
    return all(isinstance(name, str) and name for name in names) and 0 < len(set(names)) == len(names)


def to_parameter(value: Any, named: Mapping[tuple[Any, ...], Any]) -> str:
    """Return what follows the content type of a value, and note the names that this lacks.

    `named` has the parts of the value that have names, by their places. Those of the value itself are kept, and those
    that all items of a list share.
    """
    items = [place for place in named if len(place) == 1]
    kept: list[tuple[Any, ...]]
    if () in named:
        kind, kept = "fields", [()]
    else:
        is_list_of_them = isinstance(value, (list, tuple)) and len(items) == len(value)
        kind, kept = "item-fields", items if is_list_of_them else []

    shared = {names_of(named[place]) for place in kept}
    parameter = _parameter(kind, shared.pop()) if len(shared) == 1 else ""

    for place in named.keys() - (kept if parameter else ()):
        note_lost_names(named[place])
    return parameter


def _parameter(kind: str, names: Names) -> str:
    if len(names) > _MAX_PARAMETER or not are_fields(names):
        return ""

    parameter = f"; {kind}=" + "+".join(quote(name, safe="") for name in names)
    return parameter if len(parameter) <= _MAX_PARAMETER else ""


def note_lost_names(part: Any) -> None:
    """Refuse a Series, whose labels are data. A NamedTuple has its names in the program, so its type gets a warning."""
    if is_series(part):
        remedy = "return its to_dict(), or its to_numpy() if the labels do not matter"
        raise InvalidArgumentError("result cannot be stored: it has a Series that would lose its labels", remedy=remedy)

    kind = type(part).__name__
    if kind not in _warned:
        _warned.add(kind)
        _log.warning("a %s in this result is stored without its names: to keep them, return its _asdict()", kind)


def with_names(content_type: str, value: Any) -> Any:
    """Return a decoded result with dicts for the lists whose names its content type has."""
    are_items, names = _from_parameter(content_type)
    if are_items and isinstance(value, list):
        return [_named(item, names) for item in value]
    return _named(value, names) if names else value


@functools.lru_cache(256)
def _from_parameter(content_type: str) -> tuple[bool, Names]:
    match = _PARAMETER.search(content_type)
    return (bool(match[1]), tuple(map(unquote, match[2].split("+")))) if match else (False, ())


def _named(value: Any, names: Names) -> Any:
    elements = value.tolist() if hasattr(value, "tolist") else value
    if isinstance(elements, list) and len(elements) == len(names):
        return dict(zip(names, elements, strict=True))
    return value
