"""One saved line for the whole result of a video. Its value lists the result's lines.

It serves where frames have no lines of their own: with `resume=False`, and for a result from before the option, which
does not say for which frames the function has returned None.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from .saved_lines import hash_field, hash_of

WHOLE_VIDEO = hash_of(b"whole video")

_START, _END = b'"value":[', b"]}\n"
_SEPARATOR = b",\t"  # JSON escapes the tabs within a line


def join_video(call: bytes, result: Iterable[bytes]) -> bytes:
    lines = b"".join(result).removesuffix(b"\n").replace(b"\n", _SEPARATOR)
    return b"".join((b"{", hash_field(b"hash", WHOLE_VIDEO), call, _START, lines, _END))


def split_video(head: re.Match[bytes]) -> list[bytes]:
    lines = head.string[head.end() + len(_START) : -len(_END)]
    return [line + b"\n" for line in lines.split(_SEPARATOR) if line]
