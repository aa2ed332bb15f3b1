"""Jobs with `rows=True`, and with them the rules of parts that frames follow too."""

from __future__ import annotations

import io
import itertools
import json
import os
import pickle
import signal
import threading
from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from agents import Agent, eventually
from jobs import Folder, results_so_far

import framedb
from framedb._jobs.answers import source_identity
from framedb._jobs.workers import part_health, part_worker


class RefusedError(Exception):
    status_code = 429


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(part_health, "RESTS", (0.0, 0.0))
    monkeypatch.setattr(part_health, "FIRST_PROBE_PAUSE", 0.001)


@pytest.fixture
def job(db: framedb.FrameDB, folder: Folder) -> framedb.RowJob:
    return db.job(folder.path, folder.name, rows=True)


def put(folder: Folder, prompts: Iterable[Any], name: str = "a.jsonl") -> None:
    folder.put({name: "".join(json.dumps({"prompt": prompt}) + "\n" for prompt in prompts).encode()})


class Model:
    """Answers a prompt with itself, unless `fails` says so. It counts its calls."""

    def __init__(self, fails: Callable[[Any], bool] = lambda _: False) -> None:
        self.fails = fails
        self.calls: list[Any] = []

    def __call__(self, row: framedb.JobRow) -> dict[str, Any]:
        self.calls.append(row["prompt"])
        if self.fails(row["prompt"]):
            raise ValueError(f"{row['prompt']} is bad")
        return {"answer": row["prompt"]}


def calls_of(job: framedb.RowJob, **options: Any) -> list[Any]:
    job.run(model := Model(), keep_results=True, **options)
    return model.calls


def answers(job: framedb.RowJob, **options: Any) -> list[Any]:
    return [row["answer"] for row in job.table(**options).to_pylist()]


def parts_of(folder: Folder, kinds: Iterable[str] = ("saved", "partial")) -> list[str]:
    return [info.key for kind in kinds for info in folder.objects.list(f"results/{folder.name}.{kind}/")]


def test_rows_of_each_format_get_a_line(folder: Folder, job: framedb.RowJob) -> None:
    pq.write_table(pa.table({"prompt": ["p", "skip", "q"], "data": [b"\0", None, b""]}), parquet := io.BytesIO())
    folder.put({"b.csv": b"prompt;n\nx;1\n", "c.parquet": parquet.getvalue(), "d.jsonl": b""})
    put(folder, ["a", "b"])
    assert {"a", "x", "p"} <= {row["prompt"] for row in job.sample(8)}

    counts = job.run(
        lambda row: None if row["prompt"] == "skip" else {"answer": row["prompt"], "of": Path(row.key).name}
    )
    assert counts.done == 4
    assert job.table().to_pylist() == [
        {"key": f"{folder.name}/{name}", "row": row, "answer": answer, "of": name}
        for name, row, answer in [
            ("a.jsonl", 0, "a"),
            ("a.jsonl", 1, "b"),
            ("b.csv", 0, "x"),
            ("c.parquet", 0, "p"),
            ("c.parquet", 2, "q"),
        ]
    ]
    assert folder.results()["c.parquet"][1] == {"row": 1, "value": None}
    assert not parts_of(folder, ["partial"])


def test_rows_keep_the_type_of_their_arrays(folder: Folder, job: framedb.RowJob) -> None:
    put(folder, [1, 2])
    job.run(lambda row: {"vector": np.full((2, 300), row["prompt"] / 3, "f4"), "raw": b"\xff"})

    value = folder.results()["a.jsonl"][1]["value"]
    assert (value["vector"].dtype, value["vector"].shape, value["raw"]) == (np.float32, (2, 300), b"\xff")
    assert job.table()["vector"].type == pa.list_(pa.list_(pa.float32()))
    assert next(folder.objects.list(f"results/{folder.name}/")).size < 1.6 * 2 * value["vector"].nbytes


def test_bad_row_fails_alone(
    folder: Folder, job: framedb.RowJob, caplog: pytest.LogCaptureFixture, tmp_path: Path
) -> None:
    folder.put({"a.jsonl": b'{"prompt": 0}\n\n{"prompt": 1}\n{"prompt"\n{"prompt": 3}\n'})
    model = Model(lambda prompt: prompt == 1)
    with pytest.raises(
        framedb.JobFailedError, match=r"row 1 \(line 3\): ValueError: 1 is bad; row 2 \(line 4\): it is not JSON"
    ):
        job.run(model)
    assert sorted(model.calls) == [0, 1, 1, 1, 3]

    assert (list(job.results()), len(job.table())) == ([], 0)
    assert "partial=True" in caplog.text
    assert answers(job, partial=True) == [0, 3]
    assert [len(rows) for _, rows in job.results(partial=True)] == [2]
    assert job.export(tmp_path / "a.csv", partial=True) == 2

    with pytest.raises(framedb.JobFailedError, match="line 4"):
        job.run(model := Model(), keep_results=True)
    assert model.calls == [1]

    put(folder, range(4))
    assert (calls_of(job), answers(job), parts_of(folder, ["partial"])) == ([2], [0, 1, 2, 3], [])


def test_edited_row_costs_one_call(folder: Folder, job: framedb.RowJob) -> None:
    put(folder, "abab")
    assert calls_of(job) == list("abab")

    for prompts, calls in ("Xabab", "X"), ("XaYab", "Y"), ("baXaYa", "a"), ("ab", ""):
        put(folder, prompts)
        assert (calls_of(job), answers(job)) == (list(calls), list(prompts))

    folder.put({"a.jsonl": b'{ "prompt" : "\\u0061" }\r\n'})
    assert not calls_of(job)


def test_row_depends_on_its_number_and_source_once_it_has_read_them(folder: Folder, job: framedb.RowJob) -> None:
    def function(row: framedb.JobRow) -> dict[str, Any]:
        calls.append(prompt := row["prompt"])
        return {"answer": row.number if prompt == "n" else row.source.size if prompt == "s" else -1}

    for prompts, wanted in ("nxns", "nxns"), ("nxnys", "ys"), ("xynns", "ns"):
        calls: list[str] = []
        put(folder, prompts)
        job.run(function)
        assert calls == list(wanted)
    assert answers(job) == [-1, -1, 2, 3, 5 * len('{"prompt": "n"}\n')]


def test_pickled_row_depends_on_its_number(folder: Folder, job: framedb.RowJob) -> None:
    for prompts in "a", "ba":
        put(folder, prompts)
        job.run(lambda row: {"answer": pickle.loads(pickle.dumps(row)).number})
    assert answers(job) == [0, 1]


def test_row_with_another_array_gets_another_answer(db: framedb.FrameDB, folder: Folder, job: framedb.RowJob) -> None:
    step = db.job(job, f"{folder.name}-next", rows=True)
    for prompt in 1, 2:
        put(folder, [prompt])
        job.run(lambda row: {"vector": np.full(3, row["prompt"])})
        step.run(lambda row: {"answer": int(row["vector"].sum())})
    assert answers(step) == [6]


def test_result_of_saved_answers_depends_on_the_source_that_they_have_read(db: framedb.FrameDB, folder: Folder) -> None:
    def function(row: framedb.JobRow) -> dict[str, Any]:
        return {"answer": row.source.text() if row["n"] == 0 else ""}

    step = db.job(folder.job, f"{folder.name}-next", rows=True)
    for dose in "50 mg", "5 mg":
        folder.put({"dose": dose.encode()})
        folder.job.run(lambda _: [{"n": 0}, {"n": 1}])
        step.run(function, limit=1)
        step.run(function)
        assert answers(step) == [dose, ""]


def test_rows_keep_their_answers_if_their_file_changes_during_the_last_call(
    agent: Agent,
    db: framedb.FrameDB,
    folder: Folder,
    job: framedb.RowJob,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def write(prompts: str) -> None:
        (tmp_path / "a.jsonl").write_text("".join(json.dumps({"prompt": prompt}) + "\n" for prompt in prompts))
        os.utime(tmp_path / "a.jsonl", (1e9, 1e9))

    def function(row: framedb.JobRow) -> dict[str, Any]:
        if row["prompt"] == "b" and "b" not in model.calls:
            write("abc")
        return model(row)

    monkeypatch.setattr(part_worker, "WORTH_SAVING", 0)
    model = Model()
    write("ab")
    db.create_link(folder.path, tmp_path.resolve())

    job.run(function)
    assert (model.calls, answers(job)) == (list("abc"), list("abc"))
    agent.run("bucket", "unlink", folder.path)


def test_saved_answers_outrank_a_later_failure(folder: Folder, job: framedb.RowJob) -> None:
    """A worker that has lost its object may still save the failure of a row that another one has answered."""
    put(folder, "ab")
    job.run(Model(), limit=1)

    ((info, line),) = folder.objects.items(f"results/{folder.name}.saved/")
    failure = (
        json.dumps({"hash": json.loads(line.splitlines()[-1])["hash"], "failed": True}, separators=(",", ":")) + "\n"
    )
    folder.objects.put(f"{info.key}z", failure.encode(), meta=info.meta)
    assert calls_of(job) == ["b"]


def test_saved_answers_of_another_version_do_not_count(folder: Folder, job: framedb.RowJob) -> None:
    """A crash may leave them behind."""
    put(folder, "ab")
    job.run(Model(), limit=1)

    ((info, line),) = folder.objects.items(f"results/{folder.name}.saved/")
    folder.objects.put(info.key, line, meta={**info.meta, "job-version": "0"})
    assert calls_of(job) == ["a", "b"]


@pytest.mark.parametrize("padding", [0, 1_100_000])  # a large file does not come with its item
def test_row_depends_on_the_bytes_of_a_linked_source(
    agent: Agent, db: framedb.FrameDB, folder: Folder, job: framedb.RowJob, tmp_path: Path, padding: int
) -> None:
    def function(row: framedb.JobRow) -> dict[str, Any]:
        calls.append(row.number)
        return {"answer": chr(row.source.read()[-2])}

    def write(name: str, last: str) -> None:
        (tmp_path / name).write_text('{"prompt": 0}\n' + " " * padding + '{"prompt": ' + last + "}")
        os.utime(tmp_path / name, (1e9, 1e9))

    def replace_with_twin() -> bool:
        write(".twin", "2")
        return (tmp_path / ".twin").replace(tmp_path / "a.jsonl").stat().st_ctime_ns != changed

    calls: list[int] = []
    write("a.jsonl", "1")
    changed = (tmp_path / "a.jsonl").stat().st_ctime_ns
    db.create_link(folder.path, tmp_path.resolve())
    first = db.job(folder.path, f"{folder.name}-first")  # its result is the same for both files
    step = db.job(first, f"{folder.name}-next", rows=True)

    job.run(function, limit=1)
    job.run(function)
    assert calls == [0, 1]
    first.run(lambda _: {"n": 0})
    step.run(function)

    eventually(replace_with_twin, "the ctime stays the same")
    job.run(function)
    assert answers(job) == ["2", "2"]

    first.run(lambda _: {"n": 0})
    step.run(function)
    assert answers(step) == ["2"]
    agent.run("bucket", "unlink", folder.path)


@pytest.mark.parametrize("limit", [1, None])
@pytest.mark.slow
def test_later_step_hashes_a_source_that_has_no_checksum(
    agent: Agent, db: framedb.FrameDB, folder: Folder, tmp_path: Path, limit: int | None
) -> None:
    def write(letter: str) -> int:
        file.write_text(letter)
        os.truncate(file, 200 << 20)  # reading it takes far longer than the first step's call
        os.utime(file, (1e9, 1e9))
        return file.stat().st_ctime_ns

    def function(row: framedb.JobRow) -> dict[str, Any]:
        return {"answer": row.source.open().read(1).decode()}

    file = tmp_path / "a"
    changed = write("1")
    db.create_link(folder.path, tmp_path.resolve())
    step = db.job(folder.job, f"{folder.name}-next", rows=True)
    folder.job.run(lambda _: ({"n": n} for n in range(2)))
    step.run(function, limit=limit)

    eventually(lambda: write("2") != changed, "the ctime stays the same")
    folder.job.run(lambda _: ({"n": n} for n in range(2)))
    step.run(function)
    assert answers(step) == ["2", "2"]
    agent.run("bucket", "unlink", folder.path)


@pytest.mark.slow
def test_later_step_keeps_the_answers_that_know_their_source_by_its_stamp(
    agent: Agent, db: framedb.FrameDB, folder: Folder, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def function(row: framedb.JobRow) -> dict[str, Any]:
        calls.append(row.source.size)
        return {"answer": len(calls)}

    def split(_: framedb.JobItem) -> Any:
        return ({"n": n} for n in range(2))

    calls: list[int] = []
    (tmp_path / "a").touch()
    os.truncate(tmp_path / "a", 200 << 20)
    os.utime(tmp_path / "a", (1e9, 1e9))
    db.create_link(folder.path, tmp_path.resolve())
    step = db.job(folder.job, f"{folder.name}-next", rows=True)
    folder.job.run(split)

    with monkeypatch.context() as released:
        released.setattr(source_identity, "hash_file", lambda source: source.checksum)
        step.run(function, limit=1)
    step.run(function)
    assert step.table(inputs=True)["answer"].to_pylist() == [1, 2]

    os.utime(tmp_path / "a", (1e9, 1e9))  # another ctime repeats the first step, whose result has no checksum
    folder.job.run(split)
    step.run(function)
    assert step.table(inputs=True)["answer"].to_pylist() == [1, 2]
    agent.run("bucket", "unlink", folder.path)


def test_later_step_takes_the_good_rows_of_a_failed_object(
    db: framedb.FrameDB, folder: Folder, job: framedb.RowJob
) -> None:
    def second(row: framedb.JobRow) -> dict[str, Any]:
        calls.append(row["answer"])
        return {"answer": row["answer"].upper()}

    calls: list[str] = []
    step = db.job(job, f"{folder.name}-next", rows=True)
    put(folder, "abc")
    with pytest.raises(framedb.JobFailedError):
        job.run(Model(lambda prompt: prompt == "b"))

    step.run(second)
    step.prune()
    assert step.table().select(["row", "answer"]).to_pydict() == {"row": [0, 2], "answer": ["A", "C"]}
    with pytest.raises(framedb.NotFoundError):
        db.job(job, f"{folder.name}-whole").run(print)

    job.run(Model(), keep_results=True)
    step.run(second)
    assert (calls, answers(step)) == (list("acb"), list("ABC"))


def test_later_step_takes_the_rows_of_a_generator(db: framedb.FrameDB, folder: Folder) -> None:
    folder.put({"a.txt": b"one two"})
    folder.job.run(lambda item: ({"prompt": word} for word in item.text().split()))
    assert calls_of(db.job(folder.job, f"{folder.name}-next", rows=True)) == ["one", "two"]


def test_workers_share_the_rows_of_one_file(folder: Folder, job: framedb.RowJob) -> None:
    put(folder, range(51))
    together = threading.Barrier(25, timeout=120)

    def function(row: framedb.JobRow) -> dict[str, Any]:
        if row["prompt"]:  # the first call shows that the function works
            together.wait()
        return {"answer": row["prompt"]}

    job.run(function, workers=25)
    assert answers(job) == list(range(51))


def test_refusals_are_no_attempts_of_a_row(folder: Folder, job: framedb.RowJob) -> None:
    put(folder, range(40))
    calls: Counter[int] = Counter()

    async def function(row: framedb.JobRow) -> dict[str, Any]:
        calls[row["prompt"]] += 1
        if row["prompt"] == 30 and calls[30] <= 3:
            raise RefusedError
        return {"answer": row["prompt"]}

    job.run(function, workers=4)
    assert (answers(job), calls.total()) == (list(range(40)), 43)


def test_batch_of_rows_is_split_and_halved(folder: Folder, job: framedb.RowJob) -> None:
    put(folder, range(16))
    sizes = []

    def function(rows: list[framedb.JobRow]) -> list[Any]:
        sizes.append(len(rows))
        if len(rows) > 4:
            raise MemoryError
        return [{"answer": row["prompt"]} for row in rows]

    job.run(function, batch=8)
    assert (sizes, answers(job)) == ([8, 4, 4, 4, 4], list(range(16)))


@pytest.mark.slow
@pytest.mark.parametrize("workers", [1, 3])
def test_row_that_hangs_times_out_alone(folder: Folder, job: framedb.RowJob, workers: int) -> None:
    put(folder, range(3))
    released = threading.Event()

    def function(row: framedb.JobRow) -> dict[str, Any]:
        if row["prompt"] == 1:
            released.wait(120)
        return {"answer": row["prompt"]}

    try:
        with pytest.raises(framedb.JobFailedError, match=r"row 1 \(line 2\): it took longer than the timeout"):
            job.run(function, workers=workers, timeout=0.5)
    finally:
        released.set()
    assert answers(job, partial=True) == [0, 2]


def test_outage_fails_no_row(folder: Folder, job: framedb.RowJob) -> None:
    put(folder, range(100))
    count = itertools.count()
    job.run(model := Model(lambda _: 10 <= next(count) < 22), max_outage=3600)
    assert (answers(job), len(model.calls)) == (list(range(100)), 112)


def test_outage_that_lasts_stops_the_worker_and_keeps_its_answers(folder: Folder, job: framedb.RowJob) -> None:
    put(folder, range(100))
    with pytest.raises(framedb.WorkerBroken, match="every call has failed"):
        job.run(Model(lambda prompt: prompt >= 10), max_outage=0.001)
    assert calls_of(job) == list(range(10, 100))


def test_stretch_of_bad_rows_is_no_outage(folder: Folder, job: framedb.RowJob) -> None:
    put(folder, range(200))
    for good in [*range(10), *range(50, 200)], [49]:  # no call succeeds before the last one of the second run
        model = Model(lambda prompt, good=good: prompt not in good)
        with pytest.raises(framedb.JobFailedError, match=r"(40|39) rows have failed: row 1") as failed:
            job.run(model, max_outage=3600, keep_results=True)
        assert not isinstance(failed.value, framedb.WorkerBroken)
        assert sorted(filter(good.__contains__, model.calls)) == good


def test_bug_costs_few_calls(folder: Folder, job: framedb.RowJob) -> None:
    put(folder, range(2000))
    with pytest.raises(framedb.WorkerBroken, match="first calls have all failed"):
        job.run(model := Model(lambda _: True), workers=30)
    assert len(model.calls) == 25


@pytest.mark.parametrize("workers", [1, 4])
def test_limit_counts_rows(folder: Folder, job: framedb.RowJob, workers: int) -> None:
    put(folder, range(12))
    assert sorted(calls_of(job, limit=5, workers=workers)) == [0, 1, 2, 3, 4]
    assert sorted(calls_of(job, limit=3)) == [5, 6, 7]
    assert (answers(job, partial=True), job.status().left) == (list(range(8)), 1)
    assert (calls_of(job, limit=4), answers(job)) == ([8, 9, 10, 11], list(range(12)))


@pytest.mark.parametrize("way", ["redo", "redo all", "remove", "version"])
def test_saved_parts_are_discarded(db: framedb.FrameDB, folder: Folder, job: framedb.RowJob, way: str) -> None:
    put(folder, "a")
    job.run(Model())
    put(folder, "abc")
    assert calls_of(job, limit=1) == ["b"]
    eventually(lambda: not job.status().workers, "the worker does not leave")

    if way == "version":
        job = db.job(folder.path, folder.name, rows=True, version=2)
    elif way == "remove":
        job.remove()
    else:
        job.redo(all=True) if way == "redo all" else job.redo([f"{folder.name}/a.jsonl"])

    assert way == "version" or not parts_of(folder)
    assert calls_of(job) == list("abc")


@pytest.mark.parametrize("workers", [1, 3])
def test_sigterm_repeats_no_finished_row(folder: Folder, job: framedb.RowJob, workers: int) -> None:
    put(folder, range(1000))
    worker = folder.start(f"""
        from framedb._jobs.answers import part_answers
        from framedb._jobs.workers import threads
        part_answers.SAVE_INTERVAL = threads.TERM_GRACE = 3600

        def function(row):
            if row["prompt"] == 20:
                os.kill(os.getpid(), signal.SIGTERM)
            time.sleep(0.1 * (row["prompt"] >= 20))
            os.write(1, b"%d " % row["prompt"])
            return {{"answer": row["prompt"]}}

        framedb.job({folder.path!r}, job.name, rows=True).run(function, workers={workers})
    """)
    finished = list(map(int, worker.communicate(timeout=120)[0].split()))
    # Each other thread may hold an earlier row whose call has not begun, and no call begins after the signal.
    assert (worker.returncode, len(finished) >= 20 - (workers - 1)) == (-signal.SIGTERM, True), finished
    assert sorted(finished + calls_of(job)) == list(range(1000))


def test_rows_are_saved_while_a_call_lasts(folder: Folder, job: framedb.RowJob) -> None:
    put(folder, range(3))
    worker = folder.start(f"""
        from framedb._jobs.answers import part_answers

        def function(row):
            if row["prompt"] == 2:
                part_answers.SAVE_INTERVAL = 0
                time.sleep(3600)

        part_answers.SAVE_INTERVAL = 3600
        framedb.job({folder.path!r}, job.name, rows=True).run(function)
    """)
    eventually(lambda: parts_of(folder), "nothing is saved")
    worker.kill()
    assert (list(results_so_far(folder.job)), calls_of(job)) == ([], [2])


def test_rows_are_refused_with_what_they_do_not_fit(db: framedb.FrameDB, folder: Folder, job: framedb.RowJob) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match="rows or frames"):
        db.job(folder.path, folder.name, rows=True, fps=1)

    put(folder, [1])
    with pytest.raises(framedb.JobFailedError, match=r"row 0 \(line 1\): result cannot be stored: it has the type set"):
        job.run(lambda row: {1})
    with pytest.raises(framedb.ConflictError, match="has rows=True"):
        folder.job.run(print)
