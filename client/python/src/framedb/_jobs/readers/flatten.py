"""Gives each field of a nested dict a column of its own, such as `box.xmin`."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from ..._errors import InvalidArgumentError
from ..._optional import required
from .result_rows import Origin, ResultRows

_Fields = Iterable[tuple[str, Any]]


class FlatRows(ResultRows):
    """Rows without nested dicts. Lists stay whole, and so does a dict that `columns` names."""

    def read(self, explode: bool = False, text_times: bool = False) -> Iterator[tuple[Origin, Any, int]]:
        for origin, row, size in super().read(explode, text_times):
            if type(row) is dict:
                yield origin, self.flat_row(origin, row), size
            else:
                columns = self._flat(origin, zip(row.column_names, row.columns, strict=True), _of_struct)
                yield origin, required("pyarrow").table(columns), size

    def flat_row(self, origin: Origin, row: dict[str, Any]) -> dict[str, Any]:
        return self._flat(origin, row.items(), _of_dict)

    def _wanted_fields(self) -> frozenset[str] | None:
        return None if any("." in name for name in self.columns or ()) else super()._wanted_fields()

    def _flat(self, origin: Origin, fields: _Fields, parts_of: Callable[[Any], _Fields | None]) -> dict[str, Any]:
        flat: dict[str, Any] = {}

        def add(name: str, value: Any) -> None:
            parts = parts_of(value)
            if parts is None or name in (self.columns or ()):
                if name in flat:
                    message = f"two fields of the result for {origin['key']!r} would be the column {name!r:.100}"
                    raise InvalidArgumentError(message, field="flatten", remedy="rename one, or leave out flatten")
                flat[name] = value

            for field, part in parts or ():
                add(f"{name}.{field}", part)

        for name, value in fields:
            add(name, value)
        return flat


def _of_dict(value: Any) -> _Fields | None:
    return value.items() if type(value) is dict else None


def _of_struct(column: Any) -> _Fields | None:
    if not required("pyarrow").types.is_struct(column.type):
        return None
    return zip((field.name for field in column.type), column.flatten(), strict=True)
