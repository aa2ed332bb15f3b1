"""Makes rows of a job's results. `table` and each format of `export` get theirs here.

Go's package internal/jobs/resultcsv follows the same rules for CSV. client/testdata/csv.json has their cases.
"""

from __future__ import annotations

import io
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any

from ..._encoding.forms import FRAMES, JSON, OF_ROWS, PARQUET, ROWS, SKIPPED, arrow_table, decode_result, form_of
from ..._encoding.names import with_names
from ..._errors import invalid

type Result = tuple[str, str, str, bytes]
"""A result's bucket, its input's key, its content type and its bytes."""
type Origin = dict[str, str]
"""The columns that name a result's input."""
type Row = dict[str, Any]

FIRST_KEY = "first_key"
ORIGIN_COLUMNS = frozenset(("bucket", "key", FIRST_KEY))

_EARLIER_JOBS = re.compile(r"(?:results/[^/]+/)+")
_KINDS = {type(None): "", bool: "b", int: "n", float: "n", str: "s", bytes: "s", dict: "d"}
_ARRAY_KINDS = {"b": "b", "i": "n", "u": "n", "f": "n", "U": "s"}


class ResultRows:
    """The rows of results, for one pass.

    If `job_bucket` names a set, and so not the results' own buckets, those get a column. With `files`, the keys are
    paths below a directory, so none is the result of an earlier job. A field that `columns` lacks may have None in
    place of its arrays.
    """

    def __init__(
        self, results: Iterable[Result], job_bucket: str, columns: Sequence[str] | None = None, files: bool = False
    ) -> None:
        columns = [columns] if isinstance(columns, str) else columns
        is_list = isinstance(columns, (list, tuple)) and all(isinstance(name, str) for name in columns)
        if columns is not None and not is_list:
            raise invalid("columns", f'{columns!r:.100} is not a list of fields: give one such as ["vector"]')

        self.columns = columns
        self._results, self._job_bucket, self._files = results, job_bucket, files
        self.has_results = False
        self._wants_value = "value" in (columns or ())
        self._tuples: set[int] = set()  # the lengths of the lists that have had values of several kinds

    def read(self, explode: bool = False, text_times: bool = False) -> Iterator[tuple[Origin, Any, int]]:
        """Yield the origin, a row or a table of pyarrow, and about how many bytes that has.

        A row begins with its origin's columns, and a table lacks them. With `explode`, a list of dicts gives a row for
        each. With `text_times`, a frame's `time` is in RFC 3339 rather than in seconds.
        """
        fields = self._wanted_fields()

        for bucket, key, content_type, data in self._results:
            self.has_results = True
            origin = {"key": key} if bucket == self._job_bucket else {"bucket": bucket, "key": key}
            if not self._files and key.startswith("results/") and (earlier := _EARLIER_JOBS.match(key)):
                origin[FIRST_KEY] = key[earlier.end() :]

            form = form_of(content_type)
            if form == PARQUET:
                yield origin, arrow_table(data), len(data)
            elif form in (ROWS, FRAMES):
                for line in io.BytesIO(data):
                    yield origin, _joined(origin, self._row_of_line(key, form, line, text_times)), len(line)
            elif form in OF_ROWS:
                for line in io.BytesIO(data):
                    answers = decode_result(key, form, line)
                    for answer in answers:
                        if (value := answer.pop("value")) is not None:
                            row = _joined(answer, self._row_of(value))
                            yield origin, _joined(origin, row), len(line) // len(answers)
            elif form != SKIPPED:
                value = decode_result(key, content_type, data, True, fields)
                if type(value) is dict:
                    yield origin, _joined(origin, value), len(data)
                    continue

                named = with_names(content_type, value)
                rows = self._rows_of(named, explode)
                if named is not value and self._wants_value:
                    rows = self._with_values(rows, value if rows is named else [value])
                for row in rows:
                    yield origin, _joined(origin, row), len(data) // len(rows)

    def typed_column(self, name: str, cells: list[Any]) -> Any:
        """Return an array of pyarrow if the column's type does not follow from its cells, and otherwise None."""
        return None

    def metadata(self, columns: Collection[str]) -> dict[bytes, bytes] | None:
        """Return the metadata for a schema with these columns."""
        return None

    def check_columns(self, found: Collection[str]) -> None:
        """Refuse a chosen column that is not among those of the rows. Without any field, all of them are empty."""
        unknown = [name for name in self.columns or () if name not in found]
        if unknown and not ORIGIN_COLUMNS.issuperset(found):
            raise invalid("columns", f"no result has the field {unknown[0]!r}: choose among {list(found)!r:.400}")

    def _wanted_fields(self) -> frozenset[str] | None:
        return None if self.columns is None else frozenset(map(_own_name, self.columns)) | frozenset(self.columns)

    def _row_of_line(self, key: str, form: str, line: bytes, text_times: bool) -> Row:
        if form == ROWS:
            return self._row_of(decode_result(key, JSON, line))

        fields = decode_result(key, JSON, line) if text_times else decode_result(key, FRAMES, line)[0]
        place = {name: fields[name] for name in ("origin", "time", "version", "position") if name in fields}
        return _joined(place, fields.get("meta") or {})

    def _rows_of(self, value: Any, explode: bool) -> list[Row]:
        if explode and type(value) is list and all(type(element) is dict for element in value):
            return value
        return [self._row_of(value)]

    def _with_values(self, rows: list[Row], stored: list[Any]) -> list[Row]:
        """Give NamedTuples and Series the column `value`. It has their list, unless no column could hold that."""
        return [
            {"value": row if type(value) is list and self._is_tuple(value) else value, **row}
            for row, value in zip(rows, stored, strict=True)
        ]

    def _row_of(self, value: Any) -> Row:
        if isinstance(value, dict):
            return value
        if type(value) is list and self._is_tuple(value):
            row = {f"value_{i}": element for i, element in enumerate(value)}
            return {"value": row, **row} if self._wants_value else row
        return {} if value is None else {"value": value}

    def _is_tuple(self, elements: list[Any]) -> bool:
        """Report whether a list's values cannot share a column. A None may hide that, so earlier lists count too."""
        types = set(map(type, elements))
        kinds = {_KINDS[t] for t in types} if types <= _KINDS.keys() else set(map(_kind_of, elements))

        longest = max(kinds, key=len, default="")
        if not all(map(longest.startswith, kinds)):
            self._tuples.add(len(elements))
        return len(elements) in self._tuples


def _kind_of(value: Any) -> str:
    """Return "[" for each list with which a value begins, and a letter for the first value in them, unless it is None.

    Two values can share a column if one's kind is a prefix of the other's.
    """
    lists = ""
    while type(value) is list:
        lists, value = lists + "[", value[0] if value else None

    if type(value) in _KINDS:
        return lists + _KINDS[type(value)]
    if not value.size:
        return lists + "[" * (list(value.shape).index(0) + 1)
    return lists + "[" * int(value.ndim) + _ARRAY_KINDS.get(value.dtype.kind, "?")


def _joined(origin: Row, row: Row) -> Row:
    joined = origin | row
    if len(joined) == len(origin) + len(row):
        return joined
    return origin | {column_name(name, row, origin): cell for name, cell in row.items()}


def column_name(field: str, fields: Collection[str], origin: Collection[str]) -> str:
    """Keep a result's own fields apart from the columns that name its input."""
    if field not in origin:
        return field
    while field in fields:
        field = f"result_{field}"
    return field


def _own_name(column: str) -> str:
    """Return the field that `column_name` may have renamed to a column."""
    return re.sub("^(?:result_)+", "", column)
