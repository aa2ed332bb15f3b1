"""Waits for the value of an `async def`. Only then does it import asyncio, which is slow."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable, Coroutine
from typing import Any

_PLAIN = frozenset((dict, list, str, int, float, type(None)))  # a test for abstract classes is slow


def resolve(value: Any, is_unwanted: Callable[[], bool]) -> Any:
    """Return what a coroutine returns, a plain generator for an asynchronous one, and any other value as it is."""
    if type(value) in _PLAIN or not isinstance(value, (Coroutine, AsyncGenerator)):
        return value

    from .tasks import iterate, wait_for

    return wait_for(value, is_unwanted) if isinstance(value, Coroutine) else iterate(value, is_unwanted)
