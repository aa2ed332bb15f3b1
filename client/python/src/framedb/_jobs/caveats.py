"""Warnings about a kind of file. A run gives each of them once, for the first such file."""

from __future__ import annotations

import logging

_log = logging.getLogger("framedb")

_given: dict[tuple[str, str], object] = {}  # items know their bucket, but not their run


def warn_once(bucket: str, key: str, caveat: str) -> None:
    """Log a sentence that begins with a file's key. Any thread may call it."""
    claim = object()
    if _given.setdefault((bucket, caveat), claim) is claim:
        _log.warning("%r %s", key, caveat)


def forget_caveats() -> None:
    """Let a new run warn again."""
    _given.clear()
