"""The lines of a result with `rows=True`. JSON holds an answer, except for its arrays and bytes, which are in Base64.

    {"row":0,"hash":"…","value":{"vector":null},"arrays":[[["vector"],"k05VTVBZ…"]]}

`hash` stands for all that the answer depends on. What a generator has yielded for a row shares one line, and the
answers of a next step name their `part` of that row.

    {"row":0,"hash":"…","value":[{"value":"first"},{"value":"second"}],"yielded":true}
    {"row":0,"part":1,"hash":"…","value":"SECOND"}

Arrays and bytes are null in `value`. The lists `arrays` and `bytes` have a pair for each: the keys and indexes that
lead to it, and its Base64, which for an array is that of an .npy file. The elements of a yielded list count up from
the line's `part`, or from 0, and each has its own `value`, `arrays` and `bytes`.
"""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from .._errors import InvalidArgumentError
from .npz import from_npy, to_npy

MAX_ANSWER = 8 << 20  # bytes
YIELDED = b',"yielded":true}\n'  # ends a generator's line

_PLACE = re.compile(rb'\{"row":(\d+),"part":(\d+),')

_to_json = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False).encode


def encode_answer(plain: Any, arrays: Mapping[Any, Any], blobs: Mapping[Any, bytes]) -> bytes:
    """Return the fields of a line for what `split_result` has made of a value. Raises InvalidArgumentError."""
    text = f'"value":{"null" if plain is None else _to_json(plain)}'
    if arrays:
        text += f',"arrays":{_to_json([[place, _to_text(to_npy(array))] for place, array in arrays.items()])}'
    if blobs:
        text += f',"bytes":{_to_json([[place, _to_text(blob)] for place, blob in blobs.items()])}'

    data = text.encode(errors="backslashreplace")  # which is JSON's own escape for a lone surrogate
    if len(data) > MAX_ANSWER:
        message = f"result cannot be stored: it has {len(data)} bytes, and that of a row may have {MAX_ANSWER}"
        raise InvalidArgumentError(message, remedy="return less, or use a job without rows=True")
    return data


class Yielded:
    """Collects the values of a generator for one row."""

    def __init__(self) -> None:
        self._values = bytearray()
        self.error: Exception | None = None
        """Why a value cannot be stored."""

    def add(self, answer: bytes) -> None:
        """Take what `encode_answer` has returned. Raises InvalidArgumentError."""
        self._values += b"{%s}," % answer
        if len(self._values) > MAX_ANSWER:
            message = f"result cannot be stored: what is yielded for a row may have {MAX_ANSWER} bytes together"
            raise InvalidArgumentError(message, remedy="yield less, or use a job without rows=True")

    def fields(self) -> bytes:
        """Return the fields of the line, or raise `error`. Call it only once."""
        if self.error:
            try:
                raise self.error
            finally:
                del self.error  # its traceback has this object, and that cycle would keep the refused value

        return b'"value":[%s]%s' % (self._values[:-1], YIELDED.removesuffix(b"}\n"))


def renumber(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Count the parts of each row anew where a second generator has split them, so that no two have one number."""
    row, free = b"", 0
    for line in lines:
        place = _PLACE.match(line)
        if not place:
            yield line
            continue

        if place[1] != row:
            row, free = place[1], 0
        if line.endswith(YIELDED):
            part, count = free, len(json.loads(line)["value"])
        else:
            part, count = max(int(place[2]), free), 1

        free = part + count
        yield b'{"row":%s,"part":%d,%s' % (row, part, line[place.end() :])


def _to_text(data: bytes) -> str:
    return base64.b64encode(data).decode()


def decode_answers(line: bytes) -> list[dict[str, Any]]:
    """Return the `row`, any `part` and the `value` of each answer in a line. Raises ValueError."""
    fields = json.loads(line)
    try:
        row = fields["row"]
        if "yielded" in fields:
            parts = enumerate(fields["value"], fields.get("part", 0))
            return [_with_value({"row": row, "part": part}, yielded) for part, yielded in parts]
        return [_with_value({"row": row, "part": fields["part"]} if "part" in fields else {"row": row}, fields)]
    except (LookupError, TypeError) as e:
        raise ValueError(f"a line is not the answer for a row ({e!r})") from e


def _with_value(answer: dict[str, Any], fields: dict[str, Any]) -> dict[str, Any]:
    answer["value"] = fields["value"]
    for place, text in fields.get("arrays", ()):
        _insert(answer, ["value", *place], from_npy(base64.b64decode(text)))
    for place, text in fields.get("bytes", ()):
        _insert(answer, ["value", *place], base64.b64decode(text))
    return answer


def _insert(parent: Any, place: list[str | int], part: Any) -> None:
    for step in place[:-1]:
        parent = parent[step]
    parent[place[-1]] = part
