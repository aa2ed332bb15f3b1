"""Reads the elements of a JSON array one by one, so that a large file needs the memory of one row."""

from __future__ import annotations

import re
from collections.abc import Iterator

from .._errors import InvalidArgumentError
from .jsonl import parse_row
from .lines import MAX_ROW, TOO_LARGE, Lines, MalformedError, Record

_PIECE = 64 << 10  # characters
_BLANK = " \t\n"

# A string that the piece cuts off lacks its closing quote, and may end within an escape.
_TOKEN = re.compile(r'"[^"\\]*(?:\\.[^"\\]*)*(?:"|(?P<cut>\\?)\Z)|[][{},]', re.DOTALL)


def read_json_array(lines: Lines) -> Iterator[Record]:
    """Yield a record for each element. Raises InvalidArgumentError if the array is cut off, or if more follows it."""
    parts: list[str] = []
    size, line = 0, 1

    for part, is_last in _parts_of_elements(lines):
        if not size:
            blank, part = part, part.lstrip(_BLANK)
            line += blank.count("\n", 0, len(blank) - len(part))
            lines.number = line
        size, line = size + len(part), line + part.count("\n")

        if size > MAX_ROW:
            lines.count_skipped(len(part))
        elif part:
            parts.append(part)

        if is_last and size:
            yield _record("".join(parts), lines.number) if size <= MAX_ROW else Record(None, lines.number, TOO_LARGE)
            parts, size = [], 0


def _record(text: str, line: int) -> Record:
    try:
        value = parse_row(text.rstrip(_BLANK))
    except MalformedError as e:
        return Record(None, line, str(e))
    return Record(value if type(value) is dict else {"value": value}, line)


def _parts_of_elements(lines: Lines) -> Iterator[tuple[str, bool]]:
    """Yield the text between the array's own brackets and commas in parts, and whether a part ends an element."""
    depth = 0
    reopening = ""  # puts the next piece back into a string

    while piece := lines.read_text(_PIECE):
        text, start, reopening = reopening + piece, len(reopening), ""

        for token in _TOKEN.finditer(text):
            mark = text[token.start()]
            if mark == '"':
                reopening = "" if token["cut"] is None else mark + token["cut"]
                continue

            if depth == 0 or (depth == 1 and mark in ",]}"):
                yield text[start : token.start()], True
                start = token.end()

            depth += (mark in "[{") - (mark in "]}")
            if depth <= 0:
                _check_end(text[start:], lines)
                return
        yield text[start:], False

    raise InvalidArgumentError(f"the JSON array is cut off, or a quote or bracket is not closed in line {lines.number}")


def _check_end(rest: str, lines: Lines) -> None:
    while not rest.strip(_BLANK):
        rest = lines.read_text(_PIECE)
        if not rest:
            return
    raise InvalidArgumentError("the file goes on after its JSON array", remedy="give each array a file of its own")
