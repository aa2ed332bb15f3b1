"""The fields of a mapping's metadata that writers use, by the rules of the Go package internal/memory/metadata."""

from __future__ import annotations

import re
from dataclasses import dataclass, field

_MAX_SIZES = 64
_MAX_COUNT = 2**53
_SIZE = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
_NUMBER = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?")


@dataclass
class Metadata:
    """A field that is missing, null or unusable has its default. `sizes` keeps its usable entries."""

    sizes: list[str] = field(default_factory=list)
    ref_count: int = 1
    groups: bool = False
    local: bool = False
    unusable: dict[str, str] = field(default_factory=dict)  # what to give instead, by field


def parse(metadata: object) -> Metadata:
    """Read decoded JSON. An unusable field does not affect the others."""
    result = Metadata()
    if not isinstance(metadata, dict):
        return result
    fields = {name.casefold(): value for name, value in metadata.items()}  # as Go's encoding/json matches names
    sizes, count, groups = fields.get("sizes"), fields.get("ref_count"), fields.get("groups")
    if isinstance(sizes, list):
        result.sizes = [s for s in sizes if isinstance(s, str) and _SIZE.fullmatch(s) and "__" not in s][:_MAX_SIZES]
    if sizes is not None and sizes != result.sizes:
        result.unusable["sizes"] = f"a list of at most {_MAX_SIZES} sizes, each <W>x<H>"
    number = _count(count)
    if number is not None:
        result.ref_count = number
    elif count is not None:
        result.unusable["ref_count"] = "a whole number from 0 to 2^53"
    result.groups = groups is True and "groups" in metadata
    if groups is not None and not isinstance(groups, bool):
        result.unusable["groups"] = "true or false"
    result.local = result.groups and fields.get("local_source") is True
    return result


def _count(value: object) -> int | None:
    """Return 2 for 2, 2.0 and "2", and None for what is no count."""
    if isinstance(value, str) and _NUMBER.fullmatch(value):
        value = float(value)
    if isinstance(value, bool) or not isinstance(value, (int, float)) or not 0 <= value <= _MAX_COUNT or value % 1:
        return None
    return int(value)
