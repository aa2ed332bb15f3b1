"""A table comes back with its new columns, also while rows are left or have failed."""

from __future__ import annotations

import datetime
import gzip
import io
import json
import random
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path
from typing import Any
from unittest import mock

import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pydantic
import pytest
from agents import eventually
from jobs import Folder
from numbered import Numbered, answer, number
from test_kept_answers import Table, pruned, table  # noqa: F401
from test_row_jobs import short_pauses  # noqa: F401

import framedb
from framedb._encoding import forms
from framedb._jobs import bar
from framedb._jobs.answers import part_answers
from framedb._jobs.inputs import records, row_parts, table_shape
from framedb._jobs.inputs.row_options import NO_OPTIONS
from framedb._jobs.readers import input_rows, unfinished
from framedb._jobs.workers import part_counter
from framedb._jobs.workers.part_loop import PartLoop

# ruff: noqa: F811

with_fields = pytest.mark.parametrize("fields", [None, "text"])


def upper(row: framedb.JobRow) -> dict[str, str]:
    if row["text"].startswith("bad"):
        raise ValueError(row["text"])
    return {"upper": row["text"].upper()}


def column(job: framedb.RowJob, name: str) -> list[Any]:
    return job.table(inputs=True)[name].to_pylist()


def test_inputs_give_every_row_in_its_order(table: Table, folder: Folder) -> None:
    job = table.job()
    folder.put({"a.csv": b"id,text\n007,a\n,\n2,bad\n3,x,y\n4,b\n", "b.md": b"# About"})
    job.run(upper, errors="warn")
    folder.put({"c.csv": b"text,more\nnew,1\n"})

    got = job.table(inputs=True).to_pydict()
    assert list(got) == ["id", "text", "more", "upper", "error", "key", "row"]
    assert got["id"] == ["007", None, "2", None, "4", None, None]
    assert got["upper"] == ["A", None, None, None, "B", None, None]
    assert got["row"] == [0, 1, 2, 3, 4, None, 0]

    errors = [(error or "")[:14] for error in got["error"]]
    assert errors == ["", "", "ValueError: ba", "it has 3 cells", "", "it is not JSON", ""]
    assert [(f.key[-5:], f.row) for f in job.failures()] == [("a.csv", 2), ("a.csv", 3), ("/b.md", None)]
    assert job.table(["upper", "id"], inputs=True).column_names == ["key", "upper", "id"]


@with_fields
def test_inputs_keep_the_records_that_get_no_call(table: Table, folder: Folder, fields: str | None) -> None:
    job = table.job(fields=fields)
    folder.put({"a.csv": b"id,text\n1,a\nid,text\n2,b\n,\n", "b.csv": b"id,text\n3,c\n,\n"})
    job.run(upper)

    assert column(job, "text") == ["a", "text", "b", None, "c", None]
    assert column(job, "upper") == ["A", None, "B", None, "C", None]


@pytest.mark.parametrize("last", [b"d", b"bad"])
def test_numbers_of_format_9_name_no_other_row(table: Table, folder: Folder, last: bytes) -> None:
    def read_without_gaps(*arguments: Any) -> Any:
        return enumerate(record for _, record in records.read_records(*arguments))

    def judged() -> list[str]:
        step.run(lambda row: row["upper"] + row.input["text"], errors="warn")
        return step.table(partial=True)["value"].to_pylist()

    job, key, text = table.job(), f"{folder.name}/a.csv", b"id,text\n1,a\n,\n2,b\n3,c\n4,%s\n" % last
    step = table.db.job(job, f"{job.name}-judge", rows=True)
    folder.put({"a.csv": text})
    with pytest.MonkeyPatch.context() as older:
        older.setattr(row_parts, "read_records", read_without_gaps)
        job.run(upper, errors="warn")

    assert judged() == ["Aa"]
    with pytest.raises(framedb.ConflictError, match="append a blank line"):
        job.redo([(key, 2)])

    folder.put({"a.csv": text + b"\n"})
    job.run(lambda row: 1 / 0, errors="warn", keep_results=True)
    assert (judged()[:3], job.redo([(key, 2)])) == (["Aa", "Bb", "Cc"], 1)


def test_inputs_keep_their_names_and_get_the_guard(table: Table, folder: Folder, tmp_path: Path) -> None:
    folder.put({"a.jsonl": b'{"key":"=1","row":"r","=h":{"x":1}}\n{"late":"l","result_late":"m"}\n'})
    table.job().run(lambda row: {"key": "@k", "late": "a", "error": "e", "box": {"x": 2}})

    assert table.job().export(tmp_path / "out.csv", inputs=True, flatten=True) == 2
    assert (tmp_path / "out.csv").read_text().splitlines() == [
        "key,row,'=h.x,late,result_late,result_key,result_result_late,result_error,box.x,job_key,job_row",
        f"'=1,r,1,,,'@k,a,e,2,{folder.name}/a.jsonl,0",
        f",,,l,m,'@k,a,e,2,{folder.name}/a.jsonl,1",
    ]


def test_inputs_keep_their_types(table: Table, folder: Folder, tmp_path: Path) -> None:
    columns = {
        "price": pa.array([Decimal("-1.50"), None], pa.decimal128(12, 2)),
        "id": pa.array([uuid.UUID(int=1).bytes] * 2, pa.uuid()),
        "took": pa.array([90_500, -1], pa.duration("ms")),
        "at": pa.array([1, 2], pa.timestamp("ns", "UTC")),
        "small": pa.array([None, None], pa.int8()),
        "vector": pa.array([[0.1], [0.2]], pa.list_(pa.float32())),
        "class": pa.array(["a", None]).dictionary_encode(),
        "map": pa.array([[("k", 1)], []], pa.map_(pa.string(), pa.int32())),
    }
    pq.write_table(pa.table(columns), tmp_path / "in.parquet")
    folder.put({"a.parquet": (tmp_path / "in.parquet").read_bytes()})

    job = table.job()
    job.run(lambda row: {**row, "map": None})
    for ending in "parquet", "csv", "jsonl":
        assert job.export(tmp_path / f"out.{ending}", inputs=True) == 2

    for got in job.table(inputs=True), pq.read_table(tmp_path / "out.parquet"):
        assert got.select(list(columns)) == pq.read_table(tmp_path / "in.parquet")
    assert f"\n-1.50,{uuid.UUID(int=1)}," in (tmp_path / "out.csv").read_text()

    returned = job.table().to_pydict()
    assert (returned["price"][0], returned["id"][0]) == ("-1.50", str(uuid.UUID(int=1)))
    assert list(map(pd.Timedelta, returned["took"])) == columns["took"].to_pylist()


def test_inputs_of_two_types_get_the_wider_one(table: Table, folder: Folder) -> None:
    folder.put({f"{n}.parquet": pd.DataFrame({"n": [n]}).to_parquet() for n in (1, 2.5)})
    table.job().run(lambda row: None)
    assert column(table.job(), "n") == [1, 2.5]


def test_rows_come_once_across_the_pieces_of_a_spool(table: Table, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(input_rows, "_BATCH", 1)
    monkeypatch.setattr(unfinished, "_PIECE", 50)
    table.put("abcd")
    table.job().run(table.ask, limit=3)

    assert column(table.job(), "call") == [1, 2, 3, None]
    assert table.job().table(partial=True)["call"].to_pylist() == [1, 2, 3]


def test_inputs_refuse_other_options_than_those_of_the_result(table: Table, folder: Folder) -> None:
    def job(rows: Any) -> Any:
        return table.db.job(folder.path, folder.name, rows=rows)

    folder.put({"a.txt": b"id:text\n1:a\n"})
    job({"delimiter": ":"}).run(upper)

    for rows in {"delimiter": ""}, {"delimiter": ":", "header": 1}:
        with pytest.raises(framedb.ConflictError, match="fields= of the run"):
            job(rows).table(inputs=True)
    with pytest.raises(framedb.InvalidArgumentError, match=r"a\.txt"):
        job(True).table(inputs=True)


def test_cut_table_has_failures_and_answers_before_its_damage(table: Table, folder: Folder) -> None:
    job = table.job()
    folder.put({"a.json": b'[{"text": "a"}, {"text": "bad"}, {"te'})
    job.run(upper, errors="warn")

    assert [failure.row for failure in job.failures()] == [1, None]
    assert job.redo([(f"{folder.name}/a.json", 0)]) == 1


@pytest.mark.parametrize("inputs", ["frames"], indirect=True)
def test_saved_frames_of_a_replaced_video_are_not_read(inputs: Numbered) -> None:
    inputs.fill(5)
    inputs.run(answer, limit=2)
    inputs.fill(6)
    assert inputs.answers() == []


def test_duration_in_a_model_keeps_the_text_of_pydantic() -> None:
    day, model = datetime.timedelta(1, 3610), pydantic.create_model("Model", took=(datetime.timedelta, ...))
    assert forms.encode([model(took=day), day])[1] == b'[{"took":"P1DT1H10S"},"P1DT1H0M10S"]'


def test_inputs_with_texts_among_numbers_become_texts(table: Table) -> None:
    table.put([1, "N/A", None], n=[1, None, 3], content=["hi", [{"text": "hi"}], {"a": None}])
    table.job().run(lambda row: None)
    assert column(table.job(), "content") == ["hi", '[{"text":"hi"}]', '{"a":null}']
    assert (column(table.job(), "text"), column(table.job(), "n")) == (["1", "N/A", None], [1, None, 3])


@with_fields
def test_inputs_find_their_answers_after_an_edit(table: Table, fields: str | None) -> None:
    job = table.job(fields=fields)
    table.put("abaa", id="1211")
    assert table.run(fields=fields) == column(job, "call") == [1, 2, 3, 4]

    table.put("cbaa", id="0211")
    assert column(job, "call") == [None, 2, 1, 3]
    assert job.table(partial=True).select(["row", "call"]).to_pydict() == {"row": [1, 2, 3], "call": [2, 1, 3]}
    assert table.run(fields=fields) == column(job, "call") == [5, 2, 1, 3]


def test_inputs_follow_rows_that_are_equal_only_in_their_fields(table: Table) -> None:
    table.put("baa", id="012")
    table.run(fields="text")
    table.put("baa", id="021")
    assert table.run(fields="text") == column(table.job(fields="text"), "call") == [1, 3, 2]
    table.put("ba", id="02")
    assert table.run(fields="text") == column(table.job(fields="text"), "call") == [1, 3]

    with pytest.raises(framedb.ConflictError, match="fields= of the run"):
        table.job().table(inputs=True)


def test_inputs_follow_answers_from_before_the_fields(table: Table) -> None:
    table.put("a", id="1")
    table.run()
    table.put("ba", id="01")
    assert table.run(fields="text") == column(table.job(fields="text"), "call") == [2, 1]


def test_partial_result_stays_readable_without_the_fields_of_its_run(table: Table) -> None:
    table.put("ab", id="01")
    table.job(fields="text").run(table.ask, limit=1)
    assert table.job().table(partial=True)["call"].to_pylist() == [1]


def test_inputs_and_redo_follow_generators_and_later_steps(table: Table) -> None:
    def words(row: framedb.JobRow) -> Any:
        yield from ({"text": word} for word in row["text"].split())

    def judge(row: framedb.JobRow) -> Any:
        return {**table.ask(row), "of": row.input["text"], "n": row.number, "size": row.source.size}

    first = table.job()
    second = table.db.job(first, f"{first.name}-judge", rows=True)
    table.put(["a a", "", "c"])
    first.run(words)
    second.run(judge)
    assert (column(first, "text"), column(first, "part")) == (["a a", "a a", "", "c"], [0, 1, None, 0])

    assert second.redo([(column(second, "key")[0], 0)]) == 2
    assert (column(second, "call"), column(second, "part")) == ([None, None, 3], [0, 1, 0])
    assert second.table(partial=True)["part"].to_pylist() == [0]
    second.run(judge)
    assert column(second, "call") == [4, 5, 3]


def test_inputs_are_refused_where_there_are_no_columns(table: Table, folder: Folder, tmp_path: Path) -> None:
    for call, remedy in (
        (lambda: folder.job.table(inputs=True), "rows=True"),
        (lambda: folder.job.redo([("a", 1)]), "rows=True"),
        (lambda: table.job().table(inputs=True, missing_inputs=True), "is gone"),
        (lambda: table.job().export(f"{tmp_path}/", inputs=True), "results.csv"),
        (lambda: table.job().redo([("a", 1.0)]), "pairs"),
        (lambda: table.job().redo([("a", True)]), "pairs"),
    ):
        with pytest.raises(framedb.InvalidArgumentError, match=remedy):
            call()


def test_export_replaces_no_linked_input(table: Table, folder: Folder, tmp_path: Path) -> None:
    for name in "a.csv", "b.csv":
        (tmp_path / name).write_text("key,text\n1,a\n")
    table.db.create_link(folder.path, tmp_path.resolve())
    job = table.job(exclude="b.csv")
    job.run(upper)

    assert job.export(tmp_path / "b.csv") == 1
    with pytest.raises(framedb.InvalidArgumentError, match="would be lost"):
        job.export(tmp_path / "a.csv")

    failures = [framedb.PermissionDeniedError("a narrow token", code="forbidden"), framedb.ConflictError("broken")]
    with mock.patch.object(job, "_list_inputs", side_effect=failures):
        assert job.export(tmp_path / "b.csv") == 1
        with pytest.raises(framedb.ConflictError, match="broken"):
            job.export(tmp_path / "a.csv")


def test_export_of_files_changes_no_linked_input(table: Table, folder: Folder, tmp_path: Path) -> None:
    for name, text in ("a", "one"), ("a.txt", "two"):
        (tmp_path / name).write_text(text)
    table.db.create_link(folder.path, tmp_path.resolve())

    job = table.db.job(folder.path, table.job().name)
    job.run(lambda item: item.text().upper())
    with pytest.raises(framedb.InvalidArgumentError, match="an input of the job"):
        job.export(tmp_path)
    assert (tmp_path / "a.txt").read_text() == "two"

    assert table.db.job(folder.path, job.name, exclude="*.txt").export(tmp_path) == 1
    assert (tmp_path / "a.txt").read_text() == "ONE"


def test_missing_values_of_pandas_are_stored_as_null(table: Table, folder: Folder, tmp_path: Path) -> None:
    (tmp_path / "a.csv").write_text("text\na\n")
    table.db.create_link(folder.path, tmp_path.resolve())

    job = table.job()
    job.run(lambda row: {"when": pd.NaT, "count": pd.NA})
    assert [(row["when"], row["count"]) for row in job.table().to_pylist()] == [(None, None)]


@pytest.mark.parametrize("name", ["out.csv", "out.jsonl", "sub/out.parquet", "files/"])
def test_export_adds_no_input_to_a_link(table: Table, folder: Folder, tmp_path: Path, name: str) -> None:
    (tmp_path / "a.csv").write_text("text\na\n")
    table.db.create_link(folder.path, tmp_path.resolve())
    table.job().run(lambda row: {"n": 1})
    step = table.db.job(table.job(), f"{folder.name}-next", rows=True)
    step.run(lambda row: {"n": 2})

    for job in table.job(), step:
        with pytest.raises(framedb.InvalidArgumentError, match=r"would be an input.*exclude="):
            job.export(f"{tmp_path}/{name}")
        assert job.export(f"{tmp_path}/.hidden/{name}") == 1

    assert table.job().run(lambda row: {"n": 1}).done == 1


def test_export_may_go_below_a_link_and_beside_the_folder_of_its_job(
    table: Table, folder: Folder, tmp_path: Path
) -> None:
    (tmp_path / "in").mkdir()
    (tmp_path / "in/a.csv").write_text("text\na\n")
    table.db.create_link(folder.path, tmp_path.resolve())
    job = table.db.job(f"{folder.path}in/", folder.name, rows=True)
    job.run(upper)

    assert job.export(tmp_path / "out.csv") == 1
    with pytest.raises(framedb.InvalidArgumentError, match="would be an input"):
        job.export(tmp_path / "in/out.csv")


@pytest.mark.parametrize("inputs", ["rows", "frames"], indirect=True)
def test_saved_parts_are_read_and_counted_during_a_run(inputs: Numbered, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(part_answers, "SAVE_INTERVAL", 0)
    monkeypatch.setattr(part_counter, "_INTERVAL", 0)
    turns, job, has_begun = threading.Semaphore(0), inputs.job, threading.Event()

    def step(given: Any) -> Any:
        has_begun.set()
        turns.acquire()
        return answer(given)

    inputs.fill(10)
    with ThreadPoolExecutor() as pool:
        run = pool.submit(inputs.run, step)
        try:
            has_begun.wait()
            eventually(lambda: job.status().parts, "nothing is counted")
            turns.release(4)
            eventually(lambda: inputs.answers() == [0, 1, 2, 3], "the saved answers are missing")
            eventually(lambda: (job.status().parts.done, job.status().parts.left) == (4, 6), "the count is wrong")

            if inputs.kind == "frames":  # so few rows are read ahead to their end
                assert job.status().parts.estimated
            else:
                with pytest.raises(framedb.ConflictError, match="stop the run"):
                    job.redo([(f"{job.name}/000.jsonl", 0)])
        finally:
            turns.release(10)
        run.result()
    assert job.status().parts == framedb.JobParts(inputs.kind, 10)


@pytest.mark.parametrize("inputs", ["rows", "frames"], indirect=True)
def test_saved_parts_are_read_and_counted_after_ctrl_c(inputs: Numbered) -> None:
    def interrupt(given: Any) -> Any:
        if number(given) == 8:
            raise KeyboardInterrupt
        return answer(given)

    inputs.fill(15, objects=3)
    inputs.run(answer, limit=6)
    assert 7 <= inputs.job.status().parts.left <= 10

    with pytest.raises(KeyboardInterrupt):
        inputs.run(interrupt)
    assert (inputs.answers(), inputs.job.status().parts.done) == (list(range(8)), 8)
    assert [len(lines) for _, lines in inputs.job.results(partial=True)] == [5, 3]


@pytest.mark.parametrize("inputs", ["rows", "frames"], indirect=True)
def test_trial_keeps_its_estimate_despite_a_late_tick(inputs: Numbered, monkeypatch: pytest.MonkeyPatch) -> None:
    def step_and_tick(loop: PartLoop) -> None:
        step(loop)
        loop._on_tick()

    step = PartLoop._step
    monkeypatch.setattr(PartLoop, "_step", step_and_tick)

    inputs.fill(15, objects=3)
    inputs.run(answer, limit=6)
    assert 7 <= inputs.job.status().parts.left <= 10


def test_bar_counts_rows_with_the_time_left() -> None:
    parts = {"unit": "rows", "done": 25_000, "left": 75_000, "failed": 0, "estimated": True, "per_second": 500}
    line = bar.describe("ask", {"left": 1, "failed": 1, "parts": parts}, 0)
    assert line == "ask [#####---------------] 25,000 of ~100,000 rows, 1 file failed, 500.0/s, 2m30s left"


@pytest.mark.parametrize("ending", ["csv", "jsonl.gz", "json", "parquet", "arrow", "stream"])
def test_estimate_of_rows_is_near(ending: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(table_shape, "_SAMPLE_BYTES", 1 << 20)
    rows, file = [{"text": random.Random(n).randbytes(400).hex()} for n in range(4100)], io.BytesIO()
    arrow = pa.Table.from_pylist(rows)

    if ending == "parquet":
        pq.write_table(arrow, file)
    elif ending in ("arrow", "stream"):
        with (pa.ipc.new_file if ending == "arrow" else pa.ipc.new_stream)(file, arrow.schema) as writer:
            writer.write_table(arrow, 1000)
    elif ending == "jsonl.gz":
        file.write(gzip.compress("\n".join(map(json.dumps, rows)).encode(), 1))
    else:
        file.write((json.dumps(rows) if ending == "json" else pd.DataFrame(rows).to_csv()).encode())

    fields = {"key": f"a.{ending}", "size": file.tell(), "bucket": "", "checksum": "", "inline": True}
    item = framedb.JobItem(None, fields, file.getvalue())
    assert table_shape.estimate_rows(item, NO_OPTIONS) == pytest.approx(4100, rel=0.15)
    item._release()


@with_fields
def test_failures_have_every_row_with_its_latest_cause(table: Table, fields: str | None) -> None:
    job = table.job(fields=fields)
    table.put([f"bad {n}" if n % 2 else "good" for n in range(101)])
    job.run(upper, errors="warn")

    failures = list(job.failures())
    assert [(f.row, f.message) for f in failures] == [(n, f"ValueError: bad {n}") for n in range(1, 101, 2)]
    assert all("in upper" in failure.traceback for failure in failures)
    assert job.status().parts == framedb.JobParts("rows", 51, 0, 50)

    job.run(lambda row: 1 / (row["text"] != "bad 3"), errors="warn", keep_results=True)
    assert [(f.row, f.message) for f in job.failures()] == [(3, "ZeroDivisionError: division by zero")]
    job.run(lambda row: 1, keep_results=True)
    assert not list(job.failures())


def test_failures_have_every_file(folder: Folder) -> None:
    folder.put({f"{n:03}": b"\xff" if n else b"good" for n in range(103)})
    folder.job.run(framedb.JobItem.text, errors="warn")

    got = [(f.key[-3:], f.row, f.message[:7]) for f in folder.job.failures()]
    assert (got, folder.job.status().parts) == ([(f"{n:03}", None, "Unicode") for n in range(1, 103)], None)


@pruned
@with_fields
def test_redo_of_rows_repeats_only_those(table: Table, fields: str | None, is_pruned: bool) -> None:
    job, key = table.job(fields=fields), f"{table.folder.name}/a.jsonl"
    table.put("abaca", id="12131")
    table.run(fields=fields)
    if is_pruned:
        table.folder.delete_saved_answers()

    for unknown in (key, 5), (key[:-1], 0), key[:-1]:
        with pytest.raises(framedb.NotFoundError, match="nothing was changed"):
            job.redo([(key, 1), unknown])

    bad = job.table().take([0, 3])
    assert job.redo(zip(bad["key"], bad["row"], strict=True)) == 2
    assert (job.redo((key, 0)), job.status().parts) == (0, framedb.JobParts("rows", 3, 2))
    assert table.run(fields=fields) == [6, 2, 3, 7, 5]

    assert job.redo([(key, 1), key]) == 1
    assert table.run(fields=fields) == [8, 9, 10, 11, 12]


def test_redo_of_a_row_brings_back_no_older_answer(table: Table) -> None:
    table.put("aab", id="123")
    table.run(fields="text")
    table.put("ab", id="13")
    assert table.run(fields="text") == [1, 3]

    table.job(fields="text").redo([(f"{table.folder.name}/a.jsonl", 0)])
    assert table.run(fields="text") == [4, 3]


def test_redo_of_a_row_in_a_failed_file(table: Table, folder: Folder) -> None:
    job = table.job()
    folder.put({"a.csv": b"id,text\n1,a\n2,b\n3,c,d\n"})
    job.run(table.ask, errors="warn")

    assert job.redo([(f"{folder.name}/a.csv", 0)]) == 1
    assert (job.table(partial=True)["call"].to_pylist(), job.status().left) == ([2], 1)
    job.run(table.ask, errors="warn")
    assert column(job, "call") == [3, 2, None]
