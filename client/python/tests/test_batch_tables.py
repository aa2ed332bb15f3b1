"""A function on batches may return a table with a row for each input."""

from __future__ import annotations

import io
from collections.abc import Iterator
from typing import Any

import pandas as pd
import polars as pl
import pyarrow as pa
import pytest
from jobs import Folder

import framedb
from framedb._encoding.forms import check_batch


class OtherTable:
    columns = ("label",)

    def __iter__(self) -> Iterator[str]:
        return iter(self.columns)


@pytest.mark.parametrize("make", [pd.DataFrame, pl.DataFrame, pa.table, pa.record_batch])
def test_batch_takes_the_rows_of_a_table(make: Any) -> None:
    rows = check_batch(make({"label": ["cat", None], "n": [1, 2]}), 2)
    assert repr(rows) == repr([{"label": "cat", "n": 1}, {"label": None, "n": 2}])


@pytest.mark.parametrize(
    "returned",
    [pd.DataFrame({"a": [1, 2]}), pd.DataFrame([[1, 2]], columns=["a", "a"]), OtherTable(), io.StringIO("line")],
)
def test_batch_refuses_what_has_no_row_for_each_input(returned: Any) -> None:
    with pytest.raises(framedb.InvalidArgumentError):
        check_batch(returned, 1)


@pytest.mark.parametrize("returned", ["a", b"a", bytearray(1), {"a": 1}, {"a"}, 1])
def test_batch_refuses_a_single_value(returned: Any) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match="of the type"):
        check_batch(returned, 1)


@pytest.mark.parametrize("rows", [False, True])
def test_batch_of_a_job_may_return_a_data_frame(rows: bool, db: framedb.FrameDB, folder: Folder) -> None:
    folder.put({"a.csv": b"text\none\n", "b.csv": b"text\ntwo\n"})
    job = db.job(folder.path, folder.name, rows=rows)
    job.run(lambda batch: pd.DataFrame({"label": [one.key[-5] for one in batch]}), batch=2)
    assert job.table()["label"].to_pylist() == ["a", "b"]


def test_batch_refuses_a_data_frame_that_was_sorted() -> None:
    table = pd.DataFrame({"n": [3, 1, 2]})
    with pytest.raises(framedb.InvalidArgumentError, match="sort_index"):
        check_batch(table.sort_values("n"), 3)

    for index in [0, 0, 0], [9, 5, 7], ["b", "a", "c"]:
        assert check_batch(table.set_axis(index), 3) == [{"n": 3}, {"n": 1}, {"n": 2}]
