"""The rows of a job's results in CSV, JSON lines and Parquet, and the names that tuples give them."""

from __future__ import annotations

import base64
import csv
import datetime
import json
import random
import sys
import tracemalloc
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from agents import ROOT
from jobs import Folder

import framedb
from framedb._encoding import names
from framedb._encoding.forms import ANSWERS, decode, encode, with_lists
from framedb._jobs.readers import export as job_export
from framedb._jobs.readers import export_parquet
from framedb._jobs.readers import table as job_table
from framedb._jobs.readers.result_rows import Result, ResultRows

CASES = json.loads((ROOT / "client" / "testdata" / "csv.json").read_text(encoding="utf-8"))
BOX = {"score": 0.75, "label": "cat", "box": {"xmin": 1, "ymin": 2, "xmax": 3, "ymax": 4}}
FORMATS = ["csv", "jsonl", "parquet"]


class Found(NamedTuple):
    label: str
    score: float


def results_of(values: Iterable[Any]) -> Iterable[Result]:
    return (("b", f"k{i}", *encode(value)) for i, value in enumerate(values))


def export(values: Iterable[Any], path: Path, columns: list[str] | None = None) -> Path:
    job_export.export(ResultRows(results_of(values), "b", columns), path)
    return path


def read(path: Path) -> list[dict[str, Any]]:
    if path.suffix == ".parquet":
        return pq.read_table(path).to_pylist()
    with path.open(encoding="utf-8-sig", newline="") as file:
        return list(csv.DictReader(file) if path.suffix == ".csv" else map(json.loads, file))


@pytest.fixture(params=[1, 4096], ids=["apart", "together"])
def pieces(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(job_table, "_ROWS", request.param)


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["name"])
def test_csv_follows_the_shared_cases(case: dict[str, Any], tmp_path: Path) -> None:
    results = [
        (r.get("bucket", "b"), r["key"], r["type"], r.get("text", "").encode() + base64.b64decode(r.get("base64", "")))
        for r in case["results"]
    ]
    job_export.export(ResultRows(results, "b"), tmp_path / "out.csv")
    assert (tmp_path / "out.csv").read_bytes().decode() == "".join(f"{line}\r\n" for line in case["want"])


def test_export_of_a_job_has_a_row_for_each_box(folder: Folder, tmp_path: Path) -> None:
    folder.fill(3)
    folder.job.run(lambda item: [BOX] * int(item.text()))

    keys = [f"{folder.name}/00{n}" for n in (1, 2, 2)]
    as_text = {"score": "0.75", "label": "cat", "box": '{"xmin":1,"ymin":2,"xmax":3,"ymax":4}'}
    for format, fields in zip(FORMATS, (as_text, BOX, BOX), strict=True):
        assert folder.job.export(tmp_path / f"boxes.{format}") == 3
        assert read(tmp_path / f"boxes.{format}") == [{"key": key, **fields} for key in keys]
    assert folder.job.table()["value"].to_pylist() == [[], [BOX], [BOX, BOX]]


@pytest.mark.parametrize("format", FORMATS)
def test_export_takes_only_the_given_columns(format: str, tmp_path: Path) -> None:
    values = [{"a": "x", "b": "y", "vector": np.ones(2)}, pa.table({"odd": [1], "b": ["z"], "a": ["w"]})]
    rows = read(export(values, tmp_path / f"out.{format}", ["b", "a"]))
    assert [list(row.items()) for row in rows] == [
        [("key", "k0"), ("b", "y"), ("a", "x")],
        [("key", "k1"), ("b", "z"), ("a", "w")],
    ]
    assert read(export([], tmp_path / f"none.{format}", ["a"])) == []


@pytest.mark.parametrize("format", FORMATS)
def test_export_that_fails_leaves_the_former_file(format: str, tmp_path: Path) -> None:
    path = tmp_path / f"out.{format}"
    path.write_text("former")
    with pytest.raises(framedb.InvalidArgumentError, match=r"columns.*'c'.*'a'"):
        export([{"a": 1}], path, ["c"])
    assert (list(tmp_path.iterdir()), path.read_text()) == ([path], "former")


def test_export_refuses_a_bad_path(tmp_path: Path) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match=r"path.*\.csv, \.parquet or \.jsonl"):
        export([1], tmp_path / "out.xlsx")
    assert not list(tmp_path.iterdir())

    file = export([1], tmp_path / "missing" / "parents" / "out.csv")
    with pytest.raises(framedb.InvalidArgumentError, match="csv' is not a directory"):
        export([1], file / "out.csv")


def test_exports_of_one_process_id_may_overlap(tmp_path: Path) -> None:
    def values() -> Iterable[str]:
        export(["inner"], tmp_path / "out.jsonl")
        yield "outer"

    assert read(export(values(), tmp_path / "out.jsonl")) == [{"key": "k0", "value": "outer"}]


def test_export_needs_pyarrow_only_for_parquet(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for module in ("pyarrow", "pyarrow.parquet"):
        monkeypatch.setitem(sys.modules, module, None)

    assert read(export([{"a": "x"}], tmp_path / "out.CSV").rename(tmp_path / "out.csv")) == [{"key": "k0", "a": "x"}]
    assert read(export([{"a": np.float32([1, np.nan])}], tmp_path / "out.jsonl")) == [{"key": "k0", "a": [1, None]}]
    with pytest.raises(framedb.Error, match="pip install pyarrow"):
        export([1], tmp_path / "out.parquet")


def test_csv_has_the_rows_of_tables(tmp_path: Path) -> None:
    table = pl.DataFrame({"key": ["=own"], "day": [datetime.date(2026, 1, 2)], "list": [[1, 2]]})
    assert read(export([table], tmp_path / "out.csv")) == [
        {"key": "k0", "result_key": "'=own", "day": "2026-01-02", "list": "[1,2]"}
    ]


def test_csv_has_all_rows_of_a_long_table(tmp_path: Path) -> None:
    rows = read(export([pa.table({"n": range(2500)})], tmp_path / "out.csv"))
    assert [int(row["n"]) for row in rows] == list(range(2500))


def test_csv_has_a_byte_order_mark_for_an_early_row(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(job_export, "_BATCH", 1)
    path = export([{"label": "café"}, {"label": "cat"}], tmp_path / "out.csv")
    assert path.read_bytes().decode() == "\ufeffkey,label\r\nk0,café\r\nk1,cat\r\n"


@pytest.mark.usefixtures("pieces")
def test_parquet_has_fixed_size_lists_for_vectors_of_one_length(tmp_path: Path) -> None:
    values = [
        {"vector": np.float32([1, 2]), "list": [1, 2], "uneven": [1], "sometimes": [1], "texts": ["a"], "n": 1},
        {"vector": np.float32([3, 4]), "list": [0.5, 2], "uneven": [1, 2], "texts": ["b"], "n": 0.5, "late": "x"},
    ]
    path = export(values, tmp_path / "out.parquet")

    table = pq.read_table(path)
    sizes = {field.name: field.type.list_size for field in table.schema if pa.types.is_fixed_size_list(field.type)}
    assert sizes == {"vector": 2, "list": 2}
    assert table.to_pydict() == job_table.join(results_of(values), "b").to_pydict()
    assert pl.read_parquet(path).schema["vector"] == pl.Array(pl.Float32, 2)


@pytest.mark.usefixtures("pieces")
def test_parquet_takes_empty_dicts_for_null(tmp_path: Path) -> None:
    values = [{"data": {}, "deep": [{"a": {}, "b": 1}]}, {"data": {}, "deep": []}]
    assert read(export(values, tmp_path / "out.parquet")) == [
        {"key": "k0", "data": None, "deep": [{"a": None, "b": 1}]},
        {"key": "k1", "data": None, "deep": []},
    ]


@pytest.mark.parametrize("format", FORMATS)
def test_export_needs_no_more_memory_for_more_results(
    format: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(export_parquet, "_GROUP_BYTES", 1 << 20)
    stored, peaks = encode({"text": "x" * 20_000}), []

    def results(count: int) -> Iterable[Result]:
        for i in range(count):
            peaks.append(pa.total_allocated_bytes())
            yield "b", str(i), *stored

    export([1], tmp_path / f"out.{format}")  # for the imports
    tracemalloc.start()
    job_export.export(ResultRows(results(1000), "b"), tmp_path / f"out.{format}")
    peak = tracemalloc.get_traced_memory()[1] + max(peaks) - peaks[0]
    tracemalloc.stop()

    assert len(read(tmp_path / f"out.{format}")) == 1000
    assert peak < 1000 * 20_000 / 4


@pytest.mark.parametrize(
    ("value", "stored", "columns"),
    [
        (("cat", 0.5), ["cat", 0.5], {"value_0": ["cat"], "value_1": [0.5]}),
        ((640, 480), [640, 480], {"value": [[640, 480]]}),
        ((np.int8([1]), "a"), [np.int8([1]), "a"], {"value_0": [[1]], "value_1": ["a"]}),
        (Found("cat", 0.5), ["cat", 0.5], {"label": ["cat"], "score": [0.5]}),
        ([Found("cat", 0.5)], [["cat", 0.5]], {"value": [[{"label": "cat", "score": 0.5}]]}),
        (pd.Series({"a b": 1.0, "ü;+": 2.0}), np.array([1.0, 2.0]), {"a b": [1], "ü;+": [2]}),
        (pd.Series({"label": "cat", "n": 2}), {"label": "cat", "n": 2}, {"label": ["cat"], "n": [2]}),
        (pd.Series([1.0, 2.0]), np.array([1.0, 2.0]), {"value": [[1, 2]]}),
    ],
)
def test_table_names_the_parts_of_tuples(value: Any, stored: Any, columns: dict[str, Any]) -> None:
    assert repr(decode(*encode(value))) == repr(stored)
    assert job_table.join(results_of([value]), "b").to_pydict() == {"key": ["k0"], **columns}


@pytest.mark.parametrize(
    ("value", "want"),
    [
        (Found(640, 480), [640, 480]),
        (pd.Series({"a": 1.0}), [1]),
        (Found("cat", 0.5), {"label": "cat", "score": 0.5}),
        (("cat", 0.5), {"value_0": "cat", "value_1": 0.5}),
        (pd.Series({"value": 1.0, "other": 2.0}), 1),
    ],
)
def test_table_has_the_value_of_a_tuple_on_request(value: Any, want: Any, tmp_path: Path) -> None:
    assert job_table.join(results_of([value]), "b", ["value"])["value"].to_pylist() == [want]
    assert read(export([value], tmp_path / "out.jsonl", ["value"])) == [{"key": "k0", "value": want}]


@pytest.mark.parametrize("odd", [0, 3])
def test_table_names_the_row_that_does_not_fit(odd: int) -> None:
    lines = "".join(json.dumps({"row": n, "value": {"n": "N/A" if n == odd else n}}) + "\n" for n in range(5))
    with pytest.raises(framedb.InvalidArgumentError, match=f"'n' of the result for row {odd} of 'a.csv'"):
        job_table.join([("b", "a.csv", ANSWERS, lines.encode())], "b", ["n"])


def test_names_reach_the_table_through_the_agent(folder: Folder) -> None:
    folder.fill(1)
    folder.job.run(lambda item: Found("cat", 0.5))
    assert folder.results() == {"000": ["cat", 0.5]}
    assert folder.job.table().column_names == ["key", "label", "score"]


def test_lost_names_get_one_warning(caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(names, "_warned", set())
    assert [encode({"best": Found("cat", 0.5)})[0].count(";") for _ in range(2)] == [0, 0]
    assert ["without its names" in record.message for record in caplog.records] == [True]


@pytest.mark.parametrize(
    "value",
    [
        {"counts": pd.Series(["cat", "dog", "dog"]).value_counts()},
        pd.Series({7: 0.5}),
        pd.Series({f"name {i}": i for i in range(50)}),
    ],
)
def test_series_is_refused_if_it_would_lose_its_labels(value: Any) -> None:
    for store in encode, with_lists:
        with pytest.raises(framedb.InvalidArgumentError, match="to_dict"):
            store(value)


def test_table_reads_each_npz_as_results_does() -> None:
    """A table has quick ways to the index and to the first arrays."""
    for rng in map(random.Random, range(100)):
        choices = [np.float32([rng.random()] * 3), np.zeros((2, 0)), np.eye(2, 3).T, np.array(["a"]), b"PK\1\2", "text"]
        value = {rng.choice(["a", "ü", "b/"]) + str(i): rng.choice(choices) for i in range(rng.randrange(12))}
        stored = encode(value | {"last": np.int8([1])})
        wanted = frozenset(name for name in value if rng.random() < 0.5)

        whole, quick, some = decode(*stored), decode(*stored, True), decode(*stored, True, wanted)
        assert repr(quick) == repr(whole) == repr(value | {"last": np.int8([1])})
        assert repr([some[name] for name in wanted]) == repr([value[name] for name in wanted])
        assert some["last"] is None
