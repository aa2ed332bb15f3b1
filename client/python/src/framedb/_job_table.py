"""Joins a job's results into one table of pyarrow."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from ._errors import InvalidArgumentError
from ._job_forms import PARQUET, arrow_table, decode_result, form_of
from ._optional import required

_ROWS = 4096  # that are Python's objects at the same time
_REMEDY = "read them with results(), or let the function return the same types for each object"


def join(results: Iterable[tuple[str, str, str, bytes]], job_bucket: str) -> Any:
    """Return the table of results, each of which is its bucket, its input's key, its content type and its bytes.

    If `job_bucket` names a set, and so not the results' own buckets, those get a column.
    """
    pa = required("pyarrow")
    pieces = list(_pieces(results, job_bucket)) or [pa.table({"key": pa.array([], pa.string())})]

    try:
        return pa.concat_tables(pieces, promote_options="permissive")
    except pa.ArrowException as e:
        raise InvalidArgumentError(f"the results do not fit into one table: {e}", remedy=_REMEDY) from e


def _pieces(results: Iterable[tuple[str, str, str, bytes]], job_bucket: str) -> Iterator[Any]:
    rows: list[dict[str, Any]] = []
    for bucket, key, content_type, data in results:
        origin = {"key": key} if bucket == job_bucket else {"bucket": bucket, "key": key}
        is_table = form_of(content_type) == PARQUET
        if rows and (is_table or len(rows) == _ROWS):
            yield _from_rows(rows)
            rows = []

        if is_table:
            yield _with_origin(origin, arrow_table(data))
        else:
            rows.append(_row(origin, decode_result(key, content_type, data)))

    if rows:
        yield _from_rows(rows)


def _column_name(field: str, fields: Any, origin: dict[str, str]) -> str:
    """Keep a result's own fields apart from the columns that name its input."""
    if field not in origin:
        return field
    while field in fields:
        field = f"result_{field}"
    return field


def _with_origin(origin: dict[str, str], table: Any) -> Any:
    names = [_column_name(name, table.column_names, origin) for name in table.column_names]
    table = table.rename_columns(names).replace_schema_metadata()

    for place, (name, text) in enumerate(origin.items()):
        table = table.add_column(place, name, required("pyarrow").repeat(text, table.num_rows))
    return table


def _row(origin: dict[str, str], value: Any) -> dict[str, Any]:
    if not isinstance(value, dict):
        value = {} if value is None else {"value": value}
    return {**origin, **{_column_name(name, value, origin): _cell(part) for name, part in value.items()}}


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
