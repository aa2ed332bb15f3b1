"""Generators that split rows, and the later steps that read `row.input`."""

from __future__ import annotations

import itertools
import pickle
from collections.abc import AsyncIterator, Iterator
from typing import Any

import numpy as np
import pytest
from jobs import Folder
from test_row_jobs import calls_of, job, put, short_pauses  # noqa: F401

import framedb
from framedb._encoding import answers, forms

# ruff: noqa: F811


def words(row: framedb.JobRow) -> Iterator[dict[str, str]]:
    reused = {}
    for word in row["prompt"].split():
        reused["prompt"] = word
        yield reused


async def async_words(row: framedb.JobRow) -> AsyncIterator[dict[str, str]]:
    for word in words(row):
        yield word


def after(db: framedb.FrameDB, job: framedb.Job, **options: Any) -> framedb.RowJob:
    return db.job(job, f"{job.name}-next", rows=True, **options)


def cells(job: framedb.RowJob, column: str = "prompt", **options: Any) -> list[tuple[Any, ...]]:
    return [(row["row"], row.get("part"), row[column]) for row in job.table(**options).to_pylist()]


def judged(job: framedb.RowJob, **options: Any) -> list[str]:
    """Run a step that returns its row's first prompt, and return those of its calls."""
    calls = []
    job.run(lambda row: calls.append(row.input["prompt"]) or row.input, keep_results=True, **options)
    return sorted(calls)


@pytest.mark.parametrize(
    ("function", "options"),
    [(words, {}), (async_words, {"workers": 3}), (lambda rows: [words(row) for row in rows], {"batch": 2})],
)
def test_generator_splits_a_row(folder: Folder, job: framedb.RowJob, function: Any, options: Any) -> None:
    put(folder, ["a b", "", "c"])
    job.run(function, **options)
    assert cells(job) == [(0, 0, "a"), (0, 1, "b"), (2, 0, "c")]
    assert folder.results()["a.jsonl"][1] == {"row": 0, "part": 1, "value": {"prompt": "b"}}

    put(folder, ["c", "a b", ""])
    assert (calls_of(job), cells(job)) == ([], [(0, 0, "c"), (1, 0, "a"), (1, 1, "b")])
    assert [info.content_type for info in folder.objects.list(f"results/{job.name}/")] == [forms.PARTS]


def test_returned_list_stays_one_value(folder: Folder, job: framedb.RowJob) -> None:
    put(folder, [[{"value": 1}], {"value": [], "yielded": True}])
    job.run(lambda row: row["prompt"])
    assert [list(answer) for answer in folder.results()["a.jsonl"]] == [["row", "value"]] * 2
    assert [info.content_type for info in folder.objects.list(f"results/{job.name}/")] == [forms.ANSWERS]


def test_generator_fails_its_row_whole(folder: Folder, job: framedb.RowJob, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(answers, "MAX_ANSWER", 2000)
    put(folder, ["good", "raises", "endless", "odd"])
    calls = []

    def function(row: framedb.JobRow) -> Iterator[Any]:
        calls.append(row["prompt"])
        yield {"vector": np.ones(2, "f2")}
        yield from {"good": [], "endless": itertools.count(), "odd": [object()]}[row["prompt"]]

    with pytest.raises(framedb.JobFailedError, match=r"row 1 .*KeyError.*row 2 .*yield less.*row 3 .*type object"):
        job.run(function)
    ((_, (answer,)),) = job.results(partial=True)
    assert (answer["row"], answer["value"]["vector"].dtype) == (0, "f2")
    assert [calls.count(prompt) for prompt in ("raises", "endless", "odd")] == [3, 1, 1]


def test_next_step_takes_parts_one_by_one(db: framedb.FrameDB, folder: Folder, job: framedb.RowJob) -> None:
    put(folder, ["a bad a", "c"])
    job.run(words)

    step = after(db, job)
    with pytest.raises(framedb.JobFailedError, match=r"row 0 \(part 1\): ZeroDivisionError"):
        step.run(lambda row: 1 / 0 if row["prompt"] == "bad" else {"answer": f"{row.number}.{row.part}"})
    assert cells(step, "answer", partial=True) == [(0, 0, "0.0"), (0, 2, "0.2"), (1, 0, "1.0")]
    assert calls_of(step) == ["bad"]
    assert cells(step, "answer") == [(0, 0, "0.0"), (0, 1, "bad"), (0, 2, "0.2"), (1, 0, "1.0")]
    assert [info.content_type for info in folder.objects.list(f"results/{step.name}/")] == [forms.PARTS]


def test_second_generator_counts_the_parts_anew(db: framedb.FrameDB, folder: Folder, job: framedb.RowJob) -> None:
    put(folder, ["ab c de", "fg"])
    job.run(words)

    step = after(db, job)
    step.run(lambda row: dict(row) if row["prompt"] == "c" else ({"prompt": letter} for letter in row["prompt"]))
    assert cells(step) == [(0, 0, "a"), (0, 1, "b"), (0, 2, "c"), (0, 3, "d"), (0, 4, "e"), (1, 0, "f"), (1, 1, "g")]
    assert cells(step, "result_prompt", inputs=True) == cells(step)


@pytest.mark.parametrize("fields", [None, ["answer"]])
def test_input_makes_an_answer_depend_on_its_row_alone(
    db: framedb.FrameDB, folder: Folder, job: framedb.RowJob, fields: list[str] | None
) -> None:
    middle = after(db, job)
    judge = after(db, middle, fields=fields)

    for prompts, calls in [("aba", "aab"), ("xaba", "x"), ("xaca", "c"), ("aacab", "a")]:
        put(folder, prompts)
        job.run(lambda _: ("yes" for _ in range(2)))
        middle.run(lambda _: {"answer": "yes"})  # its result does not show the edit of a row
        assert judged(judge, workers=3) == sorted(2 * calls)
        assert cells(judge) == [(row, part, prompt) for row, prompt in enumerate(prompts) for part in (0, 1)]


def test_input_keeps_equal_rows_and_parts_apart(db: framedb.FrameDB, folder: Folder, job: framedb.RowJob) -> None:
    step, calls = after(db, job), itertools.count()
    for prompts in ["a a", "a a"], ["a a", "a a", "b"]:
        put(folder, prompts)
        job.run(words)
        step.run(lambda row: row.input and next(calls))
    assert step.table()["value"].to_pylist() == [0, 1, 2, 3, 4]


def test_input_of_one_row_counts_for_its_batch(db: framedb.FrameDB, folder: Folder, job: framedb.RowJob) -> None:
    put(folder, "ab")
    job.run(lambda _: "yes")
    step = after(db, job)
    step.run(lambda rows: [rows[0].input] * len(rows), batch=2)

    put(folder, "cd")
    job.run(lambda _: "yes")
    assert judged(step) == ["c", "d"]


def test_input_is_read_with_the_options_of_the_first_step(db: framedb.FrameDB, folder: Folder) -> None:
    folder.put({"a.csv": b"prompt\n\na\n"})
    first = db.job(folder.path, folder.name, rows={"format": "lines"})
    first.run(lambda row: row.input == dict(row))

    step = after(db, first)
    assert [(row["value"], row.input["text"]) for row in step.sample()] == [(True, "prompt"), (True, "a")]
    step.run(lambda row: row.input)
    assert cells(step, "text") == [(0, None, "prompt"), (2, None, "a")]

    for rows in True, {"sheet": "a"}:
        with pytest.raises(framedb.JobFailedError, match="give this job the same rows="):
            judged(db.job(f"{step.bucket}/{step.folder}", f"{folder.name}-other", rows=rows))


def test_input_is_refused_where_the_numbers_are_not_the_first_tables(db: framedb.FrameDB, folder: Folder) -> None:
    put(folder, ["a"])
    folder.job.run(lambda _: [{"prompt": "other"}])
    step = after(db, folder.job)
    assert judged(step) == ["other"]

    (row,) = after(db, step).sample()
    with pytest.raises(framedb.ConflictError, match=f"the job {folder.name} lacks it"):
        print(row.input)
    with pytest.raises(framedb.ConflictError, match="only in the job's process"):
        print(pickle.loads(pickle.dumps(row)).input)


def test_older_client_gets_no_split_rows(
    db: framedb.FrameDB, folder: Folder, job: framedb.RowJob, monkeypatch: pytest.MonkeyPatch
) -> None:
    put(folder, ["a b"])
    older = after(db, job)
    for handle in job, older:
        monkeypatch.setattr(handle, "_hello", (handle._hello() | {"split_rows": False}).copy)
    job.run(words)

    with pytest.raises(framedb.ConflictError, match="too old to read them"):
        older.run(dict)
    assert calls_of(after(db, job)) == ["a", "b"]
    assert db.job(job, f"{job.name}-whole").run(framedb.JobItem.value).done == 1
