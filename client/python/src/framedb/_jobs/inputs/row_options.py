"""The options with which a job reads its tables."""

from __future__ import annotations

import codecs
import json
from collections.abc import Mapping
from typing import Any, NamedTuple

from ..._encoding.dialect import Dialect, Header
from ..._errors import invalid

_REMEDIES = {
    "format": 'is not a format: give "lines", or none for any other table',
    "sheet": 'is not a sheet: give its name, such as "Sheet1"',
    "delimiter": 'is not a delimiter: give one character, such as ";" or "\\t", or "" for a single column',
    "header": "is not a header: give True, the number of lines above it, or False or distinct names if there is none",
    "quoting": "is not a value of quoting: give True, or False if quotes are ordinary characters",
    "encoding": 'is not an encoding: give one such as "utf-8", "cp1252" or "shift_jis"',
}


class RowOptions(NamedTuple):
    """The dict that a program has given as `rows`."""

    format: str = ""
    sheet: str = ""
    delimiter: str | None = None
    header: Header = None
    quoting: bool | None = None
    encoding: str | None = None

    @classmethod
    def of(cls, given: Any) -> RowOptions:
        """Anything but a mapping has no options. Raises InvalidArgumentError."""
        options = dict(given) if isinstance(given, Mapping) else {}
        for name, value in options.items():
            if name not in cls._fields:
                raise invalid("rows", f"{name!r:.100} is not an option: give one of {', '.join(cls._fields)}")
            if not _is_valid(name, value):
                raise invalid("rows", f"{value!r:.100} {_REMEDIES[name]}")
            if "format" in options and name in ("delimiter", "header", "quoting"):
                raise invalid("rows", f'the format "lines" has no {name}: leave out one of the two')

        if isinstance(options.get("header"), list):
            options["header"] = tuple(options["header"])
        if "encoding" in options:
            options["encoding"] = codecs.lookup(options["encoding"]).name
        return cls(**options)

    def dialect(self) -> Dialect:
        return Dialect(self.delimiter, self.header, self.quoting, self.encoding)

    def text(self) -> str:
        """Return what results record of the options, so it must never change. It is empty without any."""
        given = {name: value for name, value in self._asdict().items() if value != self._field_defaults[name]}
        return json.dumps(given, sort_keys=True) if given else ""


NO_OPTIONS = RowOptions()


def _is_valid(name: str, value: Any) -> bool:
    if name == "header":
        return _are_names(value) or (type(value) in (bool, int) and value >= 0)
    if name == "quoting":
        return isinstance(value, bool)
    if not isinstance(value, str):
        return False

    if name == "delimiter":
        return len(value) <= 1 and value not in ('"', "\r", "\n")
    if name == "encoding":
        return _is_encoding(value)
    return value == "lines" if name == "format" else bool(value)


def _are_names(value: Any) -> bool:
    is_list = isinstance(value, (list, tuple)) and all(isinstance(name, str) and name for name in value)
    return is_list and 0 < len(value) == len(set(value))


def _is_encoding(name: str) -> bool:
    try:
        bytes(4).decode(name, "surrogateescape")
    except LookupError, ValueError:
        return False
    return True
