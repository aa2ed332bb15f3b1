"""The byte-order marks of texts."""

from __future__ import annotations

import codecs
import json

from .._errors import InvalidArgumentError


def encoding_of_mark(head: bytes, given: str | None) -> str:
    """Return the codec for a text that begins with a mark, or "".

    Raises InvalidArgumentError if the mark contradicts the given encoding, because either may be the wrong one.
    """
    codec = json.detect_encoding(head)
    if codec == "utf-8-sig":
        encoding = "utf-8"
    elif codec in ("utf-16", "utf-32"):  # without a mark, the codec has a byte order in its name
        encoding = codec + ("-le" if head[0] == 0xFF else "-be")
    else:
        return ""

    if given is None or codecs.lookup(given).name in (encoding, codec):
        return codec

    message = f"it begins with the byte-order mark of {encoding}, but the encoding {given!r} is given"
    raise InvalidArgumentError(message, remedy="give no encoding, or give the files of each encoding their own job")
