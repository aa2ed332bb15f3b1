"""With `inputs=True`, the columns of a table come back as they were."""

from __future__ import annotations

from pathlib import Path

import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from jobs import Folder

import framedb


@pytest.fixture
def job(db: framedb.FrameDB, folder: Folder) -> framedb.RowJob:
    return db.job(folder.path, folder.name, rows=True)


@pytest.mark.parametrize("index", [None, [5, 3, 4]])
def test_inputs_keep_their_metadata(folder: Folder, job: framedb.RowJob, tmp_path: Path, index: list[int]) -> None:
    large, file = 2**60 + 1, tmp_path / "table.parquet"
    frame = pd.DataFrame({"id": pd.array([large, None, 7], "Int64"), "text": list("abc")}, index)
    for name, rows in ("a", frame[:2]), ("b", frame[2:]):
        table = pa.Table.from_pandas(rows)
        more = {b"license": b"CC0", b"shard": name, b"org.apache.spark.sql.parquet.row.metadata": b"{}"}
        pq.write_table(table.replace_schema_metadata(table.schema.metadata | more), file)
        folder.put({f"{name}.parquet": file.read_bytes()})

    job.run(lambda row: {"answer": row["text"]})
    job.export(file, inputs=True)
    for table in pq.read_table(file), job.table(inputs=True):
        assert table.to_pandas()["id"].dropna().tolist() == [large, 7]
        assert list(table.to_pandas()) == table.column_names
        assert table.schema.metadata.keys() == {b"pandas", b"license"}
    assert job.table(["id"], inputs=True).to_pandas()["id"].dropna().tolist() == [large, 7]


def test_inputs_keep_their_negative_numbers(folder: Folder, job: framedb.RowJob, tmp_path: Path) -> None:
    folder.put({"a.csv": b"city,longitude\nLA,-118.27\n"})
    job.run(len)
    job.export(tmp_path / "out.csv", inputs=True)
    assert "LA,-118.27," in (tmp_path / "out.csv").read_text()


def test_inputs_that_name_columns_are_refused(folder: Folder, job: framedb.RowJob, tmp_path: Path) -> None:
    folder.put({"a.csv": b"id,text\n1,a\n"})
    job.run(len)
    with pytest.raises(framedb.InvalidArgumentError, match="choose some with columns="):
        job.table(inputs=["id"])
    with pytest.raises(framedb.InvalidArgumentError, match="choose some with columns="):
        job.export(tmp_path / "out.csv", inputs="id")


def test_inputs_call_no_failed_row_missing(
    folder: Folder, job: framedb.RowJob, caplog: pytest.LogCaptureFixture
) -> None:
    folder.put({"a.csv": b"id,text\n0,a\n1,b\n"})
    job.run(lambda row: 1 / int(row["id"]), errors="warn")
    assert job.table(inputs=True).num_rows == 2
    assert "has rows without an answer" in caplog.messages[-1]
