"""The options with which a job reads its tables."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, NamedTuple

from ..._errors import invalid


class RowOptions(NamedTuple):
    """The dict that a program has given as `rows`."""

    format: str = ""
    sheet: str = ""

    @classmethod
    def of(cls, given: Any) -> RowOptions:
        """Anything but a mapping has no options. Raises InvalidArgumentError."""
        options = given if isinstance(given, Mapping) else {}
        for name, value in options.items():
            if name not in cls._fields:
                raise invalid("rows", f'{name!r:.100} is not an option: give "format" or "sheet"')
            if name == "format" and value != "lines":
                raise invalid("rows", f'{value!r:.100} is not a format: give "lines", or none for any other table')
            if name == "sheet" and not (isinstance(value, str) and value):
                raise invalid("rows", f'{value!r:.100} is not a sheet: give its name, such as "Sheet1"')
        return cls(**options)

    def text(self) -> str:
        """Return what results record of the options, so it must never change. It is empty without any."""
        given = {name: value for name, value in self._asdict().items() if value}
        return json.dumps(given, sort_keys=True) if given else ""


NO_OPTIONS = RowOptions()
