"""A row's place is its number. After a generator has split the row, the bits above that have the part plus 1."""

from __future__ import annotations

_NUMBER_BITS = 40
MAX_NUMBER = (1 << _NUMBER_BITS) - 1


def place_of(number: int, part: int | None) -> int:
    return number if part is None else number | ((part + 1) << _NUMBER_BITS)


def split_place(place: int) -> tuple[int, int | None]:
    """Return a row's number, and the part if a generator has split that row."""
    return (place, None) if place <= MAX_NUMBER else (place & MAX_NUMBER, (place >> _NUMBER_BITS) - 1)
