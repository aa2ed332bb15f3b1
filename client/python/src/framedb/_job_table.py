"""Joins a job's results into one table of pyarrow."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from ._errors import InvalidArgumentError
from ._job_forms import PARQUET, arrow_table, decode_result, form_of
from ._optional import required

_ROWS = 4096  # that are Python's objects at the same time
_REMEDY = "read them with results(), or let the function return the same types for each object"


def join(results: Iterable[tuple[str, str, bytes]]) -> Any:
    """Return the table of results, each of which is its input's key, its content type and its bytes."""
    pa = required("pyarrow")
    empty = pa.table({"key": pa.array([], pa.string())})
    pieces = list(_pieces(results))

    try:
        return pa.concat_tables([empty, *pieces], promote_options="permissive")
    except pa.ArrowException as e:
        raise InvalidArgumentError(f"the results do not fit into one table: {e}", remedy=_REMEDY) from e


def _pieces(results: Iterable[tuple[str, str, bytes]]) -> Iterator[Any]:
    rows: list[dict[str, Any]] = []
    for key, content_type, data in results:
        is_table = form_of(content_type) == PARQUET
        if rows and (is_table or len(rows) == _ROWS):
            yield _from_rows(rows)
            rows = []

        if is_table:
            yield _with_key(key, arrow_table(data))
        else:
            rows.append(_row(key, decode_result(key, content_type, data)))

    if rows:
        yield _from_rows(rows)


def _column_name(field: str, fields: Any) -> str:
    """Keep a result's own field `key` apart from the input's key."""
    if field != "key":
        return field
    while field in fields:
        field = f"result_{field}"
    return field


def _with_key(key: str, table: Any) -> Any:
    names = [_column_name(name, table.column_names) for name in table.column_names]
    keys = required("pyarrow").repeat(key, table.num_rows)
    return table.rename_columns(names).replace_schema_metadata().add_column(0, "key", keys)


def _row(key: str, value: Any) -> dict[str, Any]:
    if not isinstance(value, dict):
        value = {} if value is None else {"value": value}
    return {"key": key, **{_column_name(name, value): _cell(part) for name, part in value.items()}}


def _cell(value: Any) -> Any:
    """Return a value whose arrays have one dimension, because pyarrow takes no others."""
    if isinstance(value, dict):
        return {name: _cell(part) for name, part in value.items()}
    if isinstance(value, list) or getattr(value, "ndim", 0) > 1:
        return [_cell(part) for part in value]
    if getattr(value, "shape", None) == ():
        return value[()]
    return value


def _from_rows(rows: list[dict[str, Any]]) -> Any:
    pa, columns = required("pyarrow"), {}
    for name in dict.fromkeys(name for row in rows for name in row):
        try:
            columns[name] = pa.array([row.get(name) for row in rows])
        except (pa.ArrowException, OverflowError) as e:
            raise InvalidArgumentError(f"the field {name!r} does not fit into one column: {e}", remedy=_REMEDY) from e
    return pa.table(columns)
