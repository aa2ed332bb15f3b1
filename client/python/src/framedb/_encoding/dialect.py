"""How a program says that its tables are written, and what makes a reader doubt its own guess.

A doubt changes no field, because saved answers are found by their fields. A job refuses a table that raises one.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, NamedTuple

type Header = bool | int | tuple[str, ...] | None
"""True for the first row, the number of lines above it, False or the names if there is none, and None to guess."""

_OPTIONS = 'rows={"delimiter": …, "header": …, "quoting": …, "encoding": …}'
_LONGEST_NAME = 60  # characters
_VALUE = re.compile(r"[-+$€£]?\d[-\d.,:/% ]*|https?://.*|\S+ \S+ .*[.!;]")  # a number or date, a URL, a sentence
_DIGITS = re.compile(r"\d+")


class Dialect(NamedTuple):
    """None lets the reader guess. An empty delimiter means one column."""

    delimiter: str | None = None
    header: Header = None
    quoting: bool | None = None
    encoding: str | None = None


def doubt(guess: str, advice: str) -> str:
    """Word a guess, with the option that settles it."""
    return f"{guess}. The job's {_OPTIONS} settles that: {advice}"


def doubt_of_titles(line: int, further_advice: str = "") -> str:
    guess = f"line {line} is taken for the header, and what is above it for a title"
    return doubt(guess, f'"header": {line - 1} confirms it, and True takes the first row{further_advice}')


def doubt_of_header(line: int) -> str:
    guess = f"line {line} is taken for the header, but looks like data"
    return doubt(guess, '"header": False or a list of names makes it a row, and True confirms it')


def is_headless(header: Header) -> bool:
    return header is False or isinstance(header, tuple)


def lines_above(header: Header) -> int:
    return header if type(header) is int else 0


def looks_like_data(header: Sequence[str], rows: Sequence[Sequence[str]]) -> bool:
    """Report whether a header has a value, or a cell that recurs in its column, perhaps with other digits."""
    if any(len(cell) > _LONGEST_NAME or _VALUE.fullmatch(cell.strip()) for cell in header):
        return True

    shapes = [without_digits(cell) for cell in header]
    others = (row for row in rows if "".join(row).lstrip("\ufeff") != "".join(header))  # joined files repeat it
    pairs = (pair for row in others for pair in zip(shapes, row, strict=False))
    return any(shape.strip() and shape == without_digits(cell) for shape, cell in pairs)


def without_digits(text: str) -> str:
    return _DIGITS.sub("0", text)


def is_table_of_pandas(fields: dict[str, Any]) -> bool:
    """Report whether a JSON object has the row numbers or the keys that `DataFrame.to_json` writes."""
    if not looks_like_table(fields):
        return False
    if isinstance(fields.get("data"), list):
        return "columns" in fields or "schema" in fields

    first = next(iter(fields.values()))
    return all(map(str.isdigit, fields)) or all(map(str.isdigit, first))


def looks_like_table(fields: dict[str, Any]) -> bool:
    """Report whether a JSON object has columns, as pandas writes by default, or has its rows in `data`."""
    if isinstance(rows := fields.get("data"), list):
        return all(isinstance(row, (dict, list)) for row in rows)

    shapes = {tuple(value) if isinstance(value, dict) else () for value in fields.values()}
    return len(shapes) == 1 and shapes != {()}
