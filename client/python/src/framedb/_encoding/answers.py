"""The lines of a result with `rows=True`. JSON holds an answer, except for its arrays and bytes, which are in Base64.

    {"row":0,"hash":"…","value":{"vector":null},"arrays":[[["vector"],"k05VTVBZ…"]]}

`hash` stands for all that the answer depends on. docs/job-protocol.md has the details.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from typing import Any

from .._errors import InvalidArgumentError
from .npz import from_npy, to_npy

MAX_ANSWER = 8 << 20  # bytes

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


def _to_text(data: bytes) -> str:
    return base64.b64encode(data).decode()


def decode_answer(line: bytes) -> dict[str, Any]:
    """Return the `row` and the `value` of a line. Raises ValueError."""
    fields = json.loads(line)
    try:
        answer = {"row": fields["row"], "value": fields["value"]}
        for place, text in fields.get("arrays", ()):
            _insert(answer, ["value", *place], from_npy(base64.b64decode(text)))
        for place, text in fields.get("bytes", ()):
            _insert(answer, ["value", *place], base64.b64decode(text))
    except (LookupError, TypeError) as e:
        raise ValueError(f"a line is not the answer for a row ({e!r})") from e
    return answer


def _insert(parent: Any, place: list[str | int], part: Any) -> None:
    for step in place[:-1]:
        parent = parent[step]
    parent[place[-1]] = part
