"""A reader with `checkpoint_dir` restores the results first, and makes no call."""

from __future__ import annotations

import functools
import os
import shutil
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from agents import Agent
from jobs import Folder, results_so_far
from numbered import Numbered, answer, number
from test_checkpoint_dir import calls_of, forget, text

import framedb

Handle = Callable[..., framedb.Job]


@pytest.fixture
def handle(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> Handle:
    return functools.partial(db.job, folder.path, folder.name, checkpoint_dir=tmp_path / "checkpoints")


def values(job: framedb.Job, **options: Any) -> list[Any]:
    return [value for _, value in results_so_far(job, **options)]


@pytest.mark.parametrize("inputs", ["files", "rows", "frames"], indirect=True)
def test_reader_restores_whole_and_partial_results(inputs: Numbered, handle: Handle) -> None:
    inputs.fill(6, objects=3)
    inputs.job = handle(**inputs._job_options)
    inputs.run(answer, limit=3)
    forget(inputs.job)

    with pytest.raises(framedb.NotFoundError, match="no checkpoint"):
        values(handle(fps=7))
    assert inputs.answers() == [0, 1, 2]
    assert (inputs.job.status().failed, calls_of(inputs.job, answer)) == (0, 3)

    whole = list(results_so_far(inputs.job))
    forget(inputs.job)
    for key, _ in whole[0], whole[-1]:
        inputs.folder.objects.delete(key)
    assert list(results_so_far(inputs.job)) == whole[1:-1]
    assert list(results_so_far(inputs.job, missing_inputs=True)) == whole


def test_reader_restores_a_chain_step_by_step(db: framedb.FrameDB, folder: Folder, handle: Handle) -> None:
    folder.fill(3)
    step = db.job(handle(), f"{folder.name}-next")
    handle().run(text)
    step.run(lambda item: item.text() + item.source.text())
    whole = list(step.results())

    forget(step, handle())
    folder.objects.delete(f"{folder.name}/001")
    assert (values(step), list(results_so_far(step, missing_inputs=True))) == (["000000", "002002"], whole)


def test_reader_changes_no_version(folder: Folder, handle: Handle) -> None:
    folder.fill(1)
    handle(version="org/a").run(lambda _: "a")
    forget(handle())
    assert values(handle()) == ["a"]

    handle(version="b").run(lambda _: "b")
    with pytest.raises(framedb.ConflictError, match="has the version b, and not org/a"):
        values(handle(version="org/a"))
    assert (values(handle()), handle().status().version) == (["b"], "b")

    forget(handle())
    for options, error in ({}, framedb.ConflictError), ({"version": "c"}, framedb.NotFoundError):
        with pytest.raises(error, match=r"\['b', 'org/a'\]"):
            values(handle(**options))
    assert values(handle(version="org/a")) == ["a"]


def test_reader_of_missing_inputs_takes_the_newest_content(folder: Folder, handle: Handle, tmp_path: Path) -> None:
    for files in {"a": b"old", "b": b"b", "c": b"c"}, {"a": b"new"}, {"b": b"old"}:
        folder.put(files)
        handle().run(text)
    for name in "ab":
        folder.objects.delete(f"{folder.name}/{name}")

    # Another copy of the directory cancels an answer that this agent has.
    shutil.copytree(tmp_path / "checkpoints", tmp_path / "earlier")
    handle().redo(f"{folder.name}/c")
    assert values(handle(checkpoint_dir=tmp_path / "earlier")) == ["c"]
    folder.objects.delete(f"{folder.name}/c")
    assert values(handle(), missing_inputs=True) == ["new", "old"]

    forget(handle())
    assert values(handle(exclude="a"), missing_inputs=True) == ["old"]


def test_reader_after_a_trial_looks_at_other_files_only_for_other_answers(folder: Folder, handle: Handle) -> None:
    folder.put({"b": b"b"})
    job = handle()
    job.run(text, limit=1)
    folder.put({"copy": b"b"})
    assert (values(job), values(handle())) == (["b"], ["b", "b"])

    forget(job)
    folder.put({"a": b"a"})
    job.run(text, limit=1)
    assert values(job) == ["a", "b", "b"]


@pytest.mark.parametrize(("last", "options"), [("first", {}), ("third", {"checkpoint_dir": None})])
def test_reader_of_missing_inputs_takes_a_content_that_was_restored_or_imported(
    folder: Folder, handle: Handle, last: str, options: Any
) -> None:
    for content, job in ("first", handle()), ("second", handle()), (last, handle(**options)), (last, handle()):
        folder.put({"a": content.encode()})
        job.run(text)

    folder.objects.delete(f"{folder.name}/a")
    assert values(handle(), missing_inputs=True) == [last]


def test_reader_of_missing_inputs_gives_the_result_of_a_table_that_only_the_agent_has_finished(
    db: framedb.FrameDB, agent: Agent, folder: Folder, handle: Handle, tmp_path: Path
) -> None:
    table = tmp_path / "tables" / "a.csv"
    table.parent.mkdir()
    table.write_text("n\n1\n2\n")
    os.utime(table, (1e9, 1e9))  # a scan waits for a new file
    db.create_link(folder.path, table.parent.resolve())
    handle(rows=True).run(dict, limit=1)
    handle(rows=True, checkpoint_dir=None).run(dict)

    agent.run("bucket", "unlink", folder.path)
    assert handle(rows=True).table(missing_inputs=True).num_rows == 2


def test_reader_restores_a_copy_from_a_read_only_directory(
    folder: Folder, handle: Handle, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(_: int) -> None:
        raise PermissionError

    folder.put({"a": b"same"})
    handle().run(text)
    folder.put({"copy": b"same"})

    monkeypatch.setattr(os, "fsync", refuse)
    assert values(handle()) == ["same", "same"]


def test_reader_waits_for_no_worker(folder: Folder, handle: Handle) -> None:
    began, may_end = threading.Event(), threading.Event()
    folder.fill(2)
    handle().run(text, limit=1)

    with ThreadPoolExecutor() as pool:
        running = pool.submit(handle().run, lambda _: began.set() or may_end.wait(120), keep_results=True)
        assert began.wait(120)
        found = values(handle())
        may_end.set()
    assert (found, running.result().done) == (["000"], 2)


def test_status_redo_and_remove_work_on_a_new_agent(folder: Folder, handle: Handle, tmp_path: Path) -> None:
    folder.fill(2)
    handle().run(text)
    forget(handle())
    assert handle().status().done == 2

    forget(handle())
    assert (handle().redo(f"{folder.name}/000"), calls_of(handle())) == (1, 1)

    handle(version="2").run(text)
    forget(handle())
    assert (handle().remove(), list((tmp_path / "checkpoints").iterdir())) == (0, [])


def test_reader_after_a_trial_restores_the_rows_beside_a_redone_one(folder: Folder, handle: Handle) -> None:
    folder.put({"a.csv": b"n\n1\n2\n", "b.csv": b"n\n3\n4\n"})
    job = handle(rows=True)
    job.run(dict, limit=2)

    job.redo([(key, 0) for key, _ in results_so_far(job)])
    assert job.table(partial=True).num_rows == 1


@pytest.mark.slow
def test_narrow_token_changes_checkpoints_only_as_a_writer(
    tmp_path: Path, request: pytest.FixtureRequest, caplog: pytest.LogCaptureFixture
) -> None:
    def job_of(role: str) -> framedb.Job:
        (tmp_path / role).write_text(role * 4)
        db = framedb.connect(agent.tcp, token_file=str(tmp_path / role), retry_for=120)
        request.addfinalizer(db.close)
        return db.job("corpus/docs/", "ask", rows=True, checkpoint_dir=tmp_path / "checkpoints")

    for name, roles, scope in ("all", ["admin"], ""), ("narrow", ["reader", "writer"], " instances=corpus"):
        (tmp_path / name).touch(0o600)
        (tmp_path / name).write_text("".join(f"{role} {role} {role * 4}{scope}\n" for role in roles))
    agent = Agent(FRAMEDB_API_TOKENS_FILE=str(tmp_path / "all"), FRAMEDB_NARROW_TOKENS_FILE=str(tmp_path / "narrow"))
    request.addfinalizer(agent.start().remove)
    with framedb.connect(agent.addr, retry_for=120) as db:
        db.create_bucket("corpus")
        db.objects("corpus").put("docs/a.csv", b"n\n1\n2\n")

    reader, writer = job_of("reader"), job_of("writer")
    writer.run(dict)
    for delete in reader.remove, lambda: reader.redo(all=True), lambda: reader.redo([("docs/a.csv", 0)]):
        with pytest.raises(framedb.PermissionDeniedError):
            delete()
    assert (reader.table().num_rows, "restores nothing" in caplog.text) == (2, True)
    assert [reader.export(tmp_path / "out.csv") for _ in range(2)] == [2, 2]
    (tmp_path / "own.csv").write_text("n\n1\n")
    with pytest.raises(framedb.InvalidArgumentError, match="cannot check that it is no input"):
        reader.export(tmp_path / "own.csv")

    forget(writer)
    with pytest.raises(framedb.PermissionDeniedError):
        reader.table()
    assert (writer.table().num_rows, writer.redo([("docs/a.csv", 0)]), calls_of(writer, dict)) == (2, 1, 1)


@pytest.mark.parametrize("inputs", ["files", "rows", "frames"], indirect=True)
@pytest.mark.slow
def test_bad_inputs_break_no_worker_on_a_new_machine(inputs: Numbered, handle: Handle) -> None:
    inputs.fill(120)
    inputs.job = handle(**inputs._job_options)
    for _ in range(2):
        inputs.run(lambda given: 1 / 0 if number(given) % 4 == 1 else answer(given), errors="warn")
        assert len(inputs.answers()) == 90
        forget(inputs.job)


@pytest.mark.slow
@pytest.mark.parametrize("inputs", ["files", "rows"], indirect=True)
@pytest.mark.parametrize("is_new_machine", [False, True])
def test_second_run_names_many_bad_files_at_the_end(inputs: Numbered, handle: Handle, is_new_machine: bool) -> None:
    def run() -> framedb.JobCounts:
        return inputs.run(lambda given: 1 / (number(given) < 35), max_outage=0.001, errors="warn")

    inputs.fill(60, objects=60)
    inputs.job = handle(**inputs._job_options)
    with pytest.raises(framedb.WorkerBroken):
        run()

    if is_new_machine:
        forget(inputs.job)
    counts = run()
    assert (counts.done, counts.failed) == (35, 25)
