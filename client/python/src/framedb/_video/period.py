"""The limits of a period, as an agent reads them. It would take a local time for UTC."""

from __future__ import annotations

import re
import time
from datetime import UTC, date, datetime, timedelta

from .._errors import InvalidArgumentError, invalid
from .._values import _milliseconds

type When = float | datetime | str | None

_LOCAL = re.compile(r"(\d{4}-\d\d-\d\d)?(?:(?(1)[ T])(\d\d?):(\d\d)(?::(\d\d)(\.\d+)?)?)?", re.ASCII)


def period_query(start: When, end: When) -> dict[str, str]:
    """Return `from` and `to`. A time of day is the latest such time; as the end it may also lie ahead."""
    now, query = time.time(), {}
    first = None
    if start is not None:
        first = _only("start", start, _instants("start", start, now))
        query["from"] = _text(start, first)
    if end is not None:
        instants = _instants("end", end, now)
        if first is not None and instants:
            later = [t for t in instants if t > first] or [t for t in _instants("end", end, first + 43200) if t > first]
            instants = later or instants
        query["to"] = _text(end, _only("end", end, instants))
    return query


def _text(when: When, instant: float | None) -> str:
    return str(when) if instant is None else datetime.fromtimestamp(instant, UTC).isoformat()


def _only(name: str, when: When, instants: list[float]) -> float | None:
    if len(instants) > 1:
        first, second = (datetime.fromtimestamp(t, UTC).astimezone().isoformat() for t in instants)
        raise invalid(name, f"{when!r} is ambiguous, because the clocks were set back: give {first} or {second}")
    return instants[0] if instants else None


def _instants(name: str, when: When, now: float) -> list[float]:
    """Return what a time can mean, in seconds since 1970. A text that needs no zone is left to the agent."""
    if not isinstance(when, str):
        try:
            return [(_milliseconds(when) or 0) / 1000]
        except InvalidArgumentError:
            raise invalid(name, f"{when!r:.100} is no time: give seconds since 1970, a datetime or a text") from None
    if not (match := _LOCAL.fullmatch(_with_date(when))):
        return []
    day, hour, minute, second, fraction = match.groups()
    try:
        if not when:
            raise ValueError("it is empty")
        shown = datetime.combine(date.fromisoformat(day) if day else date.fromtimestamp(now), datetime.min.time())
        shown = shown.replace(hour=int(hour or 0), minute=int(minute or 0), second=int(second or 0))
        shown += timedelta(seconds=float(fraction or 0))
        if not day:
            while not (past := [t for t in _showing(shown) if t <= now]):
                shown -= timedelta(days=1)
            return past
        if instants := _showing(shown) if hour else [shown.timestamp()]:
            return instants
    except (ValueError, OverflowError, OSError) as e:
        raise invalid(name, f"{when!r:.100} is no time ({e}): give 2026-12-25T10:00:00Z, 10:00 or -5m") from None
    raise invalid(name, f"{when!r} does not exist, because the clocks were set forward: give another time")


def _with_date(text: str) -> str:
    """Replace a leading today or yesterday by the local date."""
    for ago, word in enumerate(("today", "yesterday")):
        if text.startswith(word):
            return (date.fromtimestamp(time.time()) - timedelta(days=ago)).isoformat() + text[len(word) :]
    return text


def _showing(shown: datetime) -> list[float]:
    """Return the instants at which the local clock shows a time: none, one or two."""
    first, second = shown.replace(fold=0).timestamp(), shown.replace(fold=1).timestamp()
    return [] if second < first else sorted({first, second})
