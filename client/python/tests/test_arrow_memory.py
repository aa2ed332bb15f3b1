"""Arrow's threads get nothing of Python's to free. Doing so while the interpreter ends aborts the process."""

from __future__ import annotations

import sys
import weakref
from typing import Any

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from framedb._encoding.forms import decode, encode
from framedb._jobs.readers import result_rows
from framedb._jobs.readers import table as job_table

COLUMNS = {"n": [1, 2], "text": ["a", "ü"]}
each_table = pytest.mark.parametrize("table", [pa.table(COLUMNS), pd.DataFrame(COLUMNS)], ids=["pyarrow", "pandas"])


def keep_files(monkeypatch: pytest.MonkeyPatch, *functions: str) -> list[Any]:
    """Keep the files that functions of pyarrow.parquet get, as a late thread of Arrow does."""
    files: list[Any] = []

    def keeping(name: str) -> Any:
        function, place = getattr(pq, name), 1 if name == "write_table" else 0

        def call(*arguments: Any, **options: Any) -> Any:
            files.append(arguments[place])
            return function(*arguments, **options)

        return call

    for name in functions:
        monkeypatch.setattr(pq, name, keeping(name))
    return files


@each_table
@pytest.mark.parametrize("joined", [False, True], ids=["result", "table"])
def test_arrow_reads_from_its_own_memory(monkeypatch: pytest.MonkeyPatch, table: Any, joined: bool) -> None:
    content_type, data = encode(table)
    files = keep_files(monkeypatch, "ParquetFile", "read_table")
    references = sys.getrefcount(data)

    read = job_table.join([("b", "key", content_type, data)], "b") if joined else decode(content_type, data)

    assert len(read) == len(table)
    assert [type(file) for file in files] == [pa.BufferReader]
    assert sys.getrefcount(data) == references


@each_table
def test_arrow_writes_to_its_own_memory(monkeypatch: pytest.MonkeyPatch, table: Any) -> None:
    files = keep_files(monkeypatch, "write_table")
    content_type, data = encode(table)

    assert [type(file) for file in files] == [pa.BufferOutputStream]
    assert decode(content_type, data).equals(table)


@pytest.mark.parametrize("shape", [(), (3,), (2, 3)])
def test_table_keeps_no_array_of_numpy(monkeypatch: pytest.MonkeyPatch, shape: tuple[int, ...]) -> None:
    arrays = [np.ones(shape, np.float32)]
    array = weakref.ref(arrays[0])
    monkeypatch.setattr(result_rows, "decode_result", lambda *_, **__: {"vector": arrays.pop()})

    table = job_table.join([("b", "key", "application/x-npz", b"")], "b")

    assert array() is None
    assert table["vector"].to_pylist() == [np.ones(shape).tolist()]
