"""The byte-order marks of texts."""

from __future__ import annotations

import codecs

from .._errors import InvalidArgumentError

# Each mark, with its encoding and the codec that drops it. The mark of UTF-32 begins with that of UTF-16.
_MARKS = (
    (codecs.BOM_UTF8, "utf-8", "utf-8-sig"),
    (codecs.BOM_UTF32_LE, "utf-32-le", "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32-be", "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16-le", "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16-be", "utf-16"),
)


def encoding_of_mark(head: bytes, given: str | None) -> str:
    """Return the codec for a text that begins with a mark, or "".

    Raises InvalidArgumentError if the mark contradicts the given encoding, because either may be the wrong one.
    """
    for mark, encoding, codec in _MARKS:
        if not head.startswith(mark):
            continue
        if given is None or codecs.lookup(given).name in (encoding, codec):
            return codec

        message = f"it begins with the byte-order mark of {encoding}, but the encoding {given!r} is given"
        raise InvalidArgumentError(message, remedy="give no encoding, or give the files of each encoding their own job")
    return ""
