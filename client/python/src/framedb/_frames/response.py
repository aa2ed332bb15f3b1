"""Decodes an agent's answers to a consumer. No writer's metadata can make an answer unreadable."""

from __future__ import annotations

import json
import logging
import re
from typing import Any

_log = logging.getLogger("framedb")

_TOKEN = r'"(?:[^"\\]|\\.)*"|[][{},]'
_FRAME_DEPTH = 3  # the depth of a frame's fields: {"frames":[{


def decode_response(line: bytes) -> dict[str, Any]:
    """Return an answer. Raises ValueError if it is not JSON.

    Bytes that are not UTF-8 become U+FFFD. Metadata that Python cannot decode, because it is nested too deeply or
    has a huge number, stays JSON text. A writer can put such metadata into Redis.
    """
    text = line.decode(errors="replace")
    try:
        response: dict[str, Any] = json.loads(text)
    except RecursionError, ValueError:
        response = json.loads(_quote_meta(text))
        for frame in (f for f in response.get("frames") or () if "meta" in f):
            try:
                frame["meta"] = json.loads(frame["meta"])
            except (RecursionError, ValueError) as e:
                _log.warning("the meta of frame %s cannot be decoded, so it is JSON text: %s", frame["id"], e)
    return response


def _quote_meta(text: str) -> str:
    """Replace the metadata of each frame by a string with its text."""
    parts, copied, depth, start = [], 0, 0, 0
    for token in re.finditer(_TOKEN, text):
        if depth == _FRAME_DEPTH and start and token[0] in ",}":
            parts += [text[copied:start], json.dumps(text[start : token.start()])]
            copied, start = token.start(), 0
        elif depth == _FRAME_DEPTH and text.startswith('"meta":', token.start()):
            start = token.end() + 1
        depth += (token[0] in "[{") - (token[0] in "]}")
    return "".join([*parts, text[copied:]])
