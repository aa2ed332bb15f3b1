"""Reads the records of JSON Lines."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from typing import Any

from .._errors import InvalidArgumentError
from .dialect import is_table_of_pandas, looks_like_table
from .lines import FENCE, UNDECODED, Lines, MalformedError, Record, has_undecoded_bytes

_BLANK = " \t\n\ufeff\x1a"  # files that were joined have marks in the middle, and DOS ends a file with Ctrl-Z
_AS_LINES = (
    "write one object on each line, as `jq -c '.[]'` does with a list, "
    'and pandas with to_json(orient="records", lines=True)'
)

_decode = json.JSONDecoder().raw_decode


def read_jsonl(lines: Lines, warn: Callable[[str], None]) -> Iterator[Record]:
    """Yield a record for each line that is not blank. Raises InvalidArgumentError for any other kind of JSON."""
    is_first = True
    while True:
        try:
            line = lines.read()
            if not line:
                return
            if not (text := line.strip(_BLANK)) or (text[0] == "`" and FENCE.fullmatch(text)):
                continue

            if is_first and (text == "{" or text.startswith("[")):
                raise InvalidArgumentError("it is JSON, but not JSON Lines", remedy=_AS_LINES)
            record = _record(text, lines.number)
        except MalformedError as e:
            record = Record(None, lines.number, str(e))

        if is_first and record.fields and looks_like_table(record.fields) and _is_at_end(lines):
            if is_table_of_pandas(record.fields):
                raise InvalidArgumentError("it has a whole table in one line", remedy=_AS_LINES)
            warn(f"it is read as one row, but looks like a whole table: {_AS_LINES}")
        yield record
        is_first = False


def _is_at_end(lines: Lines) -> bool:
    return not "".join(lines.peek(10, 100)).strip(_BLANK)


def _record(text: str, line: int) -> Record:
    fields = parse_row(text)
    if type(fields) is not dict:
        raise MalformedError('it is not an object, such as {"prompt": "Hello"}')
    return Record(fields, line)


def parse_row(text: str) -> Any:
    """Return the one value of a text without white space around it. Raises MalformedError."""
    if not text.isascii() and has_undecoded_bytes(text):
        raise MalformedError(UNDECODED)

    try:
        fields, end = _decode(text)
    except json.JSONDecodeError as e:
        raise MalformedError(f"it is not JSON ({e.msg.removesuffix(' at')} at character {e.pos + 1})") from None
    except ValueError, RecursionError:
        raise MalformedError("it is nested too deeply, or has a number that is too long") from None

    if end < len(text):
        raise MalformedError(f"it is not JSON (it goes on after character {end})")
    return fields
