"""The types, the columns and the memory of a job's table."""

from __future__ import annotations

import tracemalloc
from typing import Any

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

import framedb
from framedb._encoding.forms import encode
from framedb._jobs.readers import table as job_table


def table_of(values: list[Any], columns: list[str] | None = None, folder: str = "") -> Any:
    return job_table.join((("b", f"{folder}{i}", *encode(value)) for i, value in enumerate(values)), "b", columns)


@pytest.fixture(params=[1, 4096], ids=["apart", "together"])
def pieces(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(job_table, "_ROWS", request.param)


@pytest.mark.usefixtures("pieces")
@pytest.mark.parametrize(
    ("cells", "kind", "wanted"),
    [
        ([np.array([]), np.int8([[1, 2]]), None], "list<list<int8>>", [[], [[1, 2]], None]),
        ([np.float32([1]), np.array([]), []], "list<float>", [[1], [], []]),
        ([np.array([]), np.array(["a"])], "list<string>", [[], ["a"]]),
        ([np.zeros((2, 0)), np.int8([[1]])], "list<list<int8>>", [[[], []], [[1]]]),
        ([[], 3, {}, np.array([])], "int64", [None, 3, None, None]),
        ([1, 2.5, np.array(3, "i1")], "double", [1, 2.5, 3]),
        ([np.uint8([200]), np.int8([-1])], "list<int16>", [[200], [-1]]),
        ([np.int32([1]), [0.5]], "list<double>", [[1], [0.5]]),
        ([np.array([1], ">u2")], "list<uint16>", [[1]]),
        ([np.eye(1, 2, dtype=bool), np.eye(2, 1, dtype=bool)], "list<list<bool>>", [[[1, 0]], [[1], [0]]]),
        (
            [[{"box": np.array([])}], [{"box": np.int8([1]), "label": "a"}]],
            "list<struct<box: list<int8>, label: string>>",
            [[{"box": [], "label": None}], [{"box": [1], "label": "a"}]],
        ),
    ],
)
def test_table_widens_and_ignores_empty_results(cells: list[Any], kind: str, wanted: list[Any]) -> None:
    column = table_of([{"x": cell} for cell in cells])["x"]
    column.validate(full=True)
    assert (str(column.type).replace("item: ", ""), column.to_pylist()) == (kind, wanted)


def test_table_ignores_the_types_of_empty_tables() -> None:
    empty, missing = pd.DataFrame({"text": [], "other": []}), pd.DataFrame({"text": [float("nan")]})
    table = table_of([empty, missing, pd.DataFrame({"text": ["a"]})])
    assert table.to_pydict() == {"key": ["1", "2"], "text": [None, "a"], "other": [None, None]}


@pytest.mark.usefixtures("pieces")
@pytest.mark.parametrize("odd", ["a", [1], np.int8([1]), 2**70, 2**60 + 1, pa.table({"x": ["a"]})])
def test_table_names_the_key_and_the_field_that_do_not_fit(odd: Any) -> None:
    values = [{"x": 0.5}, {"x": None}, odd if isinstance(odd, pa.Table) else {"x": odd}, {"x": 1}]
    with pytest.raises(framedb.InvalidArgumentError, match="field 'x' of the result for '2'"):
        table_of(values)


def test_table_takes_only_the_given_columns() -> None:
    values = [{"a": 1, "b": 2, "odd": 1}, pa.table({"odd": ["x"], "b": [3]})]
    table = table_of(values, ["b", "a"], "results/second/results/first/docs/")
    assert table.drop_columns("key").to_pylist() == [
        {"b": 2, "a": 1, "first_key": "docs/0"},
        {"b": 3, "a": None, "first_key": "docs/1"},
    ]
    assert table.column_names == ["key", "b", "a", "first_key"]

    assert table_of([], ["a"]).to_pydict() == {"key": [], "a": []}
    with pytest.raises(framedb.InvalidArgumentError, match=r"columns.*'c'.*'a', 'b', 'odd'"):
        table_of(values, ["c"])


@pytest.mark.slow
def test_table_of_masks_needs_little_more_memory_than_they() -> None:
    mask, count = np.ones((64, 64, 4), np.uint8), 600
    table_of([{"mask": mask}])  # for the imports

    tracemalloc.start()
    before = pa.total_allocated_bytes()
    table = table_of([{"masks": [{"mask": mask}]}] * count)
    peak = tracemalloc.get_traced_memory()[1] + pa.total_allocated_bytes() - before
    tracemalloc.stop()

    assert table["masks"][-1].as_py() == [{"mask": mask.tolist()}]
    assert peak < 3 * count * mask.nbytes
