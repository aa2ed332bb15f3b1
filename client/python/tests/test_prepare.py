"""The option `prepare`, for files, rows and frames."""

from __future__ import annotations

import contextlib
import itertools
import os
import re
import signal
import threading
from collections import Counter
from pathlib import Path
from typing import Any

import pytest
from agents import eventually
from jobs import Folder
from numbered import PARTS, Numbered, RefusedError, answer, number
from test_executor import only, spy
from test_job_processes import failures

import framedb
from framedb._jobs.executor.preparation import usable_cores
from framedb._jobs.inputs.video import FrameParts
from framedb._jobs.workers.connection import Connection


class Model:
    """Returns its batches, and keeps their numbers."""

    def __init__(self) -> None:
        self.batches: list[list[int]] = []

    def __call__(self, batch: list[dict[str, int]]) -> list[dict[str, int]]:
        assert threading.current_thread() is threading.main_thread()
        self.batches.append([value["n"] for value in batch])
        return batch


def test_prepare_runs_in_threads_and_keeps_the_order(inputs: Numbered) -> None:
    inputs.fill(12)
    together = threading.Barrier(3, timeout=120)

    inputs.run(model := Model(), batch=6, prepare=lambda x: {"at": together.wait(), **answer(x)}, prepare_workers=3)
    assert (model.batches, inputs.answers()) == ([[0, 1, 2, 3, 4, 5], [6, 7, 8, 9, 10, 11]], list(range(12)))


@only("files", "rows")
def test_prepare_works_during_a_call_and_within_its_bound(inputs: Numbered) -> None:
    inputs.fill(40)
    prepared, ahead = [], []

    def function(batch: list[Any]) -> list[Any]:
        eventually(lambda: len(prepared) >= 12, "the next batches are not prepared")
        ahead.append(len(prepared) - batch[0]["n"])
        return batch

    inputs.run(function, batch=4, prepare=lambda given: prepared.append(1) or answer(given), prepare_workers=2)
    assert (max(ahead), len(prepared)) == (12, 40)


@pytest.mark.parametrize("fault", ["raises", pytest.param("hangs", marks=pytest.mark.slow)])
def test_prepare_fails_alone_and_the_batch_stays_full(inputs: Numbered, fault: str) -> None:
    inputs.fill(9)
    released, model = threading.Event(), Model()

    def prepare(given: Any) -> Any:
        if number(given) == 1 and (fault == "raises" or released.wait(600)):
            raise ValueError
        return answer(given)

    cause, timeout = ("ValueError", None) if fault == "raises" else ("it took longer than the timeout", 2)
    with contextlib.ExitStack() as stack:
        stack.callback(released.set)
        with pytest.raises(framedb.JobFailedError, match=re.escape(f"{inputs.name(1)}: {cause}")):
            inputs.run(model, batch=4, prepare=prepare, prepare_workers=1, timeout=timeout, limit=9)
    assert model.batches == [[0, 2, 3, 4], [5, 6, 7, 8]]


@only("rows")
def test_prepare_that_fails_often_in_one_batch_is_no_outage(inputs: Numbered, caplog: pytest.LogCaptureFixture) -> None:
    inputs.fill(120)
    with pytest.raises(framedb.JobFailedError, match="40 rows have failed"):
        inputs.run(model := Model(), batch=20, prepare=lambda row: answer(row) if row["n"] % 3 else 1 / 0)
    assert (list(map(len, model.batches)), "makes single ones" in caplog.text) == ([20] * 4, False)


def test_prepare_that_never_works_stops_the_worker(inputs: Numbered) -> None:
    inputs.fill(60)
    with pytest.raises(framedb.WorkerBroken, match="ZeroDivisionError"):
        inputs.run(list, batch=4, prepare=lambda _: 1 / 0)


@pytest.mark.parametrize("error", [ValueError, RefusedError])
def test_prepare_runs_afresh_for_each_attempt(inputs: Numbered, error: type[Exception]) -> None:
    inputs.fill(4)
    calls = itertools.count()

    def function(batch: list[Any]) -> list[Any]:
        for value in batch:
            value["n"] += 10
        if not next(calls):
            raise error
        return batch

    inputs.run(function, batch=2, prepare=answer)
    assert inputs.answers() == [10, 11, 12, 13]


def test_prepare_skips_the_inputs_with_answers_and_those_beyond_the_limit(inputs: Numbered) -> None:
    inputs.fill(10)
    prepared = []

    async def prepare(given: Any) -> Any:
        prepared.append(number(given))
        return answer(given)

    for limit, count in (6, 6), (None, 10):
        inputs.run(list, batch=4, prepare=prepare, limit=limit)
        assert sorted(prepared) == inputs.answers() == list(range(count))


@only(*PARTS)
@pytest.mark.parametrize("has_prepare", [False, True])
def test_batch_spans_files_only_with_prepare_and_without_order(inputs: Numbered, has_prepare: bool) -> None:
    inputs.fill(12, objects=4)
    sizes = []

    def function(batch: list[Any]) -> list[Any]:
        sizes.append(len(batch))
        return list(map(answer, batch))

    inputs.run(function, batch=4, prepare=(lambda given: given) if has_prepare else None)
    assert sizes == ([4] * 3 if has_prepare and inputs.kind != "frames" else [3] * 4)
    assert inputs.answers() == list(range(12))


@only("unordered frames")
def test_videos_decode_at_once_with_prepare(inputs: Numbered, monkeypatch: pytest.MonkeyPatch) -> None:
    inputs.fill(9, objects=3)
    together, read = threading.Barrier(3, timeout=120), FrameParts.read

    def read_together(*arguments: Any) -> Any:
        together.wait()
        yield from read(*arguments)

    monkeypatch.setattr(FrameParts, "read", read_together)
    inputs.run(dict, prepare=answer, prepare_workers=3)
    assert inputs.answers() == list(range(9))


@only("frames")
def test_frame_is_prepared_again_if_restarted_changes(inputs: Numbered) -> None:
    inputs.fill(6)
    seen, attempts = [], Counter()

    def prepare(frame: framedb.JobFrame) -> Any:
        attempts[frame.number] += 1
        return 1 / 0 if frame.number == 4 and attempts[4] == 1 else (frame.number, frame.restarted)

    with pytest.raises(framedb.JobFailedError):
        inputs.run(lambda value: seen.append(value) or {"n": 1 / (value[0] - 1)}, prepare=prepare)
    assert seen == [(0, True), (1, False), (1, True), (1, True), (2, True), (3, False), (4, False), (5, False)]


@pytest.mark.parametrize("workers", [1, 3])
def test_prepared_item_stays_valid_until_the_function_returns(folder: Folder, workers: int) -> None:
    texts, paths = folder.fill(9), []
    folder.job.run(lambda path: paths.append(path) or path.read_text(), prepare=lambda x: Path(x.path), workers=workers)

    assert folder.results() == texts
    eventually(lambda: not any(path.exists() for path in paths), "temporary files are left")


def test_prepare_holds_back_no_result(folder: Folder) -> None:
    folder.fill(1)
    with spy(Connection, "flush") as flush:
        folder.job.run(bool, prepare=lambda _: eventually(lambda: flush.called, "the worker waits with its results"))


def test_prepared_items_get_their_descriptors(folder: Folder) -> None:
    folder.put({f"{n:03}": bytes([n]) * 140_000 for n in range(36)})
    worker = folder.start("""
        import resource
        resource.setrlimit(resource.RLIMIT_NOFILE, (32, 1024))
        model = lambda paths: print(len(paths)) or list(map(os.path.getsize, paths))
        job.run(model, batch=36, prepare=lambda item: item.path, prepare_workers=2)
    """)
    assert worker.communicate(timeout=120)[0] == "36\n"


def test_prepared_values_may_be_equal_but_not_reordered(folder: Folder, caplog: pytest.LogCaptureFixture) -> None:
    folder.fill(4)
    for function, is_warned in (list, False), (lambda values: values.sort() or values, True):
        folder.job.run(function, batch=4, prepare=lambda item: number(item) % 2)
        assert (list(folder.results().values()), "has reordered" in caplog.text) == ([0, 1, 0, 1], is_warned)
        folder.job.redo(all=True)


def test_prepare_makes_a_result_depend_on_what_it_reads(db: framedb.FrameDB, folder: Folder) -> None:
    steps = [db.job(folder.job, f"{folder.name}-{rows}", rows=rows) for rows in (False, True)]
    for dose in "50 mg", "5 mg":
        folder.put({"dose": dose.encode()})
        folder.job.run(lambda _: {"n": 0})

        for step in steps:
            step.run(lambda text: {"dose": text}, prepare=lambda given: given.source.text())
            assert step.table()["dose"].to_pylist() == [dose]


@only("files", "frames")
def test_signal_during_prepare_keeps_the_answers_and_blames_nothing(inputs: Numbered) -> None:
    inputs.fill(20)
    worker = inputs.start("run(lambda n: signal.raise_signal(15) if n == 5 else {'n': n}, prepare=number)")
    assert (worker.wait(120), failures(inputs.folder)) == (-signal.SIGTERM, [])

    inputs.run(model := Model(), batch=20, prepare=answer)
    assert model.batches == [list(range(5, 20))]


@pytest.mark.parametrize("options", [{"prepare": 1}, {"prepare_workers": 2}, {"prepare": len, "prepare_workers": 0}])
def test_prepare_refuses_bad_options(folder: Folder, options: dict[str, Any]) -> None:
    with pytest.raises(framedb.InvalidArgumentError) as refused:
        folder.job.run(len, **options)
    assert refused.value.field == list(options)[-1]


@pytest.mark.parametrize(
    ("files", "cores"),
    [
        ({}, 8),
        ({"cpu.max": "max 100000"}, 8),
        ({"cpu.max": "250000 100000"}, 3),
        ({"cpu.max": "6400000 100000"}, 8),
        ({"cpu/cpu.cfs_quota_us": "50000", "cpu/cpu.cfs_period_us": "100000"}, 1),
        ({"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"}, 8),
    ],
)
def test_cores_follow_the_quota(files: dict[str, str], cores: int, tmp_path: Path, monkeypatch: Any) -> None:
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: range(8))
    (tmp_path / "cpu").mkdir()
    for name, text in files.items():
        (tmp_path / name).write_text(text + "\n")
    assert usable_cores(tmp_path) == cores
