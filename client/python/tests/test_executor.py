"""Failures have the same outcome for files, rows and frames."""

from __future__ import annotations

import contextlib
import itertools
import json
import re
import subprocess
import sys
import threading
import weakref
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from agents import ROOT, eventually
from jobs import Folder
from numbered import PARTS, Numbered, RefusedError, answer, number

import framedb
from framedb._jobs.executor import executor
from framedb._jobs.executor.pool import Task
from framedb._jobs.executor.slots import Slots
from framedb._jobs.workers import connection, part_health, part_loop
from framedb._jobs.workers.turns import Turns

OUTAGES = json.loads((ROOT / "client" / "testdata" / "outages.json").read_text())


def only(*kinds: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("inputs", kinds, indirect=True)


def spy(owner: type, name: str) -> Any:
    return mock.patch.object(owner, name, autospec=True, side_effect=getattr(owner, name))


@pytest.mark.parametrize("workers", [1, 3])
def test_error_and_refusal_repeat_only_their_own_call(inputs: Numbered, workers: int) -> None:
    inputs.fill(12, objects=3)
    errors, calls = {2: ValueError(), 7: RefusedError()}, []

    def function(given: Any) -> Any:
        calls.append(number(given))
        if number(given) in errors:
            raise errors.pop(number(given))
        return answer(given)

    inputs.run(function, workers=workers)
    assert (inputs.answers(), Counter(calls)) == (list(range(12)), Counter([*range(12), 2, 7]))


@only("rows")
@pytest.mark.parametrize(("reading_time", "read"), [(3600, 33), (-1, 1)])
def test_rows_are_read_ahead_only_while_reading_is_quick(inputs: Numbered, reading_time: float, read: int) -> None:
    inputs.fill(40)
    counts = []

    with mock.patch.object(part_loop, "_READING_TIME", reading_time), spy(executor.Executor, "add") as add:
        inputs.run(lambda row: counts.append(add.call_count) or answer(row))
    assert (counts[0], inputs.answers()) == (read, list(range(40)))


def test_failed_batch_is_split_down_to_its_bad_input(inputs: Numbered) -> None:
    inputs.fill(16)
    sizes = []

    def function(batch: list[Any]) -> list[Any]:
        sizes.append(len(batch))
        return [{"n": n // (n != 5)} for n in map(number, batch)]

    with pytest.raises(framedb.JobFailedError, match=re.escape(inputs.name(5) + ": ZeroDivisionError")):
        inputs.run(function, batch=16, limit=16)
    assert (sizes, inputs.answers()) == ([16, 4, 4, 1, 1, 1, 1, 4, 4], [n for n in range(16) if n != 5])


def test_batch_that_returns_two_columns_stores_nothing(inputs: Numbered) -> None:
    inputs.fill(10)
    with pytest.raises(framedb.JobFailedError, match="has returned 2 results for 1"):
        inputs.run(lambda batch: ({"n": len(batch)}, {"n": -1}), batch=8, limit=10)
    assert inputs.answers() == []


@only("rows")
def test_first_batch_of_two_does_not_take_columns_for_results(inputs: Numbered) -> None:
    inputs.fill(2)
    with pytest.raises(framedb.JobFailedError, match="has returned 2 results for 1"):
        inputs.run(lambda batch: (["cat"] * len(batch), [0.9] * len(batch)), batch=2)

    assert inputs.run(lambda batch: tuple(("cat", 0.9) for _ in batch), batch=2).failed == 0


@only("files", "rows")
@pytest.mark.parametrize("batch", [1, 4])
def test_failed_call_frees_its_memory_before_the_next(inputs: Numbered, batch: int) -> None:
    """Otherwise the halves of a batch that was too large for a GPU find no room either."""
    inputs.fill(4)
    tensors, held = weakref.WeakSet(), []

    class Tensor:
        pass

    def function(given: list[Any]) -> list[Any]:
        held.append(len(tensors))
        tensor = Tensor()
        tensors.add(tensor)
        if len(held) == 1:
            raise MemoryError
        return list(map(answer, given))

    inputs.run(function, batch=batch)
    assert set(held) == {0}


@only("frames")
@pytest.mark.parametrize("resume", [True, False])
def test_failed_prepare_frees_its_memory(db: framedb.FrameDB, inputs: Numbered, resume: bool) -> None:
    inputs.fill(1)
    frames = weakref.WeakSet()

    def prepare(frame: framedb.JobFrame) -> None:
        frames.add(frame)
        raise MemoryError

    with pytest.raises(framedb.JobFailedError):
        db.job(inputs.folder.path, inputs.folder.name, fps=0, resume=resume).run(dict, prepare=prepare)
    eventually(lambda: not frames, "only the garbage collector would free the frames")


def test_file_that_the_decoder_names_leaves_its_batch(folder: Folder) -> None:
    folder.fill(9)
    folder.put({"001": b"\xff"})
    batches = []

    def function(items: list[framedb.JobItem]) -> list[int]:
        batches.append(list(map(number, items)))
        return batches[-1]

    with pytest.raises(framedb.JobFailedError, match="001: UnicodeDecodeError"):
        folder.job.run(function, batch=4)
    assert batches == [[0, 2, 3, 4], [5, 6, 7, 8]]


def test_generators_of_a_batch_run_in_their_turn(folder: Folder) -> None:
    texts = folder.fill(3)
    folder.job.run(lambda items: (({"text": item.text()} for _ in "a") for item in items), batch=3)
    assert folder.results() == {name: [{"text": text}] for name, text in texts.items()}


@only("rows", "unordered frames")
@pytest.mark.parametrize("case", OUTAGES, ids=lambda case: case["name"])
def test_outages_follow_the_shared_cases(inputs: Numbered, case: dict[str, Any]) -> None:
    """internal/jobs/schedule/cases_test.go describes the fields, and runs the cases for files."""
    inputs.fill(case["inputs"])
    bad, outage = (range(*case.get(name, [0])) for name in ("bad", "outage"))

    def function(given: Any) -> Any:
        if next(calls) in outage or number(given) in bad:
            raise ValueError
        return answer(given)

    for wanted in case["runs"]:
        calls, got = itertools.count(), {}
        try:
            inputs.run(function, max_outage=case.get("max_outage"))
        except framedb.WorkerBroken:
            got["stopped"] = True
        except framedb.JobFailedError as e:
            got["failed"] = int(re.search(r"(\d+) \w+ have failed", str(e))[1])
        assert {"done": len(inputs.answers()), **got} == {"done": 0, **wanted}


@only("frames")
def test_outage_forgives_the_frames_that_have_used_up_their_attempts(inputs: Numbered) -> None:
    inputs.fill(40)
    calls = itertools.count()
    inputs.run(lambda frame: 1 / 0 if 10 <= next(calls) < 25 else answer(frame))
    assert inputs.answers() == list(range(40))


@only("rows", "unordered frames")
def test_outage_fails_no_part_of_several_open_objects(inputs: Numbered) -> None:
    inputs.fill(90, objects=6)
    calls = itertools.count()
    inputs.run(lambda n: 1 / 0 if 10 <= next(calls) < 19 else n, prepare=answer, prepare_workers=16)
    assert (inputs.answers(), next(calls)) == (list(range(90)), 99)


@only("rows")
def test_outage_is_awaited_without_spinning(inputs: Numbered, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(part_health, "FIRST_PROBE_PAUSE", 0.1)
    inputs.fill(60)

    with spy(part_health.Health, "begin_probe") as looks, pytest.raises(framedb.WorkerBroken):
        inputs.run(lambda _: 1 / 0, workers=2, max_outage=0.1)
    assert looks.call_count < 50


@only("rows")
def test_revoked_object_is_no_hanging_call(inputs: Numbered) -> None:
    """A stop would not wait for the calls of the other open objects."""
    inputs.fill(1)
    hanging = []

    def function(row: framedb.JobRow) -> None:
        turns, _, (lease,) = take.call_args.args
        with mock.patch.object(lease, "is_revoked", True):
            hanging.append(turns.hanging())

    with spy(Turns, "take") as take:
        inputs.run(function)
    assert hanging == [{}]


def test_spared_attempt_begins_when_the_earlier_call_returns(folder: Folder) -> None:
    texts = folder.fill(1)
    with mock.patch.object(Turns, "must_spare", side_effect=[True, True, False]):
        folder.job.run(lambda item: item.text(), timeout=600)
    assert folder.results() == texts


def test_ctrl_c_removes_the_temporary_files(folder: Folder) -> None:
    folder.fill(1)
    paths = {}  # the items stay, so that nothing is left to their finalizers

    def function(item: framedb.JobItem) -> None:
        paths[item] = Path(item.path)
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        folder.job.run(function)
    assert [path.exists() for path in paths.values()] == [False]


@only(*PARTS)
def test_slots_count_the_calls_that_hang_until_all_do(inputs: Numbered, caplog: pytest.LogCaptureFixture) -> None:
    inputs.fill(4)
    released, calls, is_warned = threading.Event(), itertools.count(), []

    def function(given: Any) -> Any:
        if next(calls) < 2:
            released.wait(600)
            return {"n": -1}
        is_warned.append("all its 2 calls hang" in caplog.text)
        return answer(given)

    with contextlib.ExitStack() as stack:
        stack.callback(released.set)
        inputs.run(function, workers=2, timeout=0.5, max_outage=0.1)
    assert (inputs.answers(), set(is_warned)) == ([0, 1, 2, 3], {True})


def test_slots_are_freed_by_a_return_or_after_max_outage() -> None:
    now, warnings = [100.0], []
    slots = Slots(2, 10, lambda: warnings.append(now[0]), lambda: now[0])

    def hang() -> Task:
        call = Task()
        assert slots.take()
        call.is_abandoned = True
        slots.release(call)
        return call

    first = hang()
    now[0] += 50
    hang()
    assert not slots.take()

    first.has_returned = True
    hang()
    now[0] += 9
    assert not slots.take()

    now[0] += 1
    assert ([slots.take() for _ in range(3)], warnings) == ([True, True, False], [160])


@only("rows")
def test_hanging_threads_stop_the_worker_at_their_limit(inputs: Numbered, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(executor, "MAX_HANGING", 2)
    inputs.fill(9)
    released = threading.Event()

    with contextlib.ExitStack() as stack:
        stack.callback(released.set)
        with pytest.raises(framedb.WorkerBroken, match="2 threads hang"):
            inputs.run(lambda _: released.wait(600), workers=2, timeout=0.01)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("inputs", "call"),
    [
        ("files", "run(dict, prepare=function)"),
        ("rows", "from framedb._jobs.workers import part_crashes as c; c._PERIOD = 0; run(function)"),  # slow calls
        ("rows", "run(function, workers=4)"),
        ("rows", "run(list, batch=8, prepare=function)"),
        ("frames", "run(lambda frames: list(map(function, frames)), batch=8)"),
    ],
    indirect=["inputs"],
)
def test_input_that_kills_the_process_is_named(inputs: Numbered, call: str) -> None:
    inputs.fill(60)
    code = f'function = lambda x: os.kill(os.getpid(), 9) if number(x) == 30 else {{"n": number(x)}}\n{call}'

    for most in 5, 1:  # a later run leaves it alone
        said = inputs.restart_until_it_survives(code, most)
        assert re.search(re.escape(inputs.name(30)) + r": (?s:.*)died(?s:.*)job\.retry\(\)", said), said
        assert inputs.answers() == [n for n in range(60) if n != 30]

    calls = []
    inputs.job.retry()
    inputs.run(lambda given: calls.append(number(given)) or answer(given))
    assert (calls, inputs.answers()) == ([30], list(range(60)))


@pytest.mark.slow
@only("rows")
def test_file_whose_every_part_kills_the_process_is_given_up(inputs: Numbered) -> None:
    inputs.fill(40, objects=2)
    code = "run(lambda rows: os.kill(os.getpid(), 9) if rows[0]['n'] < 20 else list(map(dict, rows)), batch=4)"

    said = inputs.restart_until_it_survives(code, 9)
    assert re.search(r"000\.jsonl: .*died", said), said
    assert inputs.answers() == list(range(20, 40))


@only("rows")
def test_process_takes_another_file_only_for_free_slots(inputs: Numbered) -> None:
    inputs.fill(20, objects=4)
    has_begun, other_is_done, others = threading.Event(), threading.Event(), []

    def slow(row: framedb.JobRow) -> Any:
        has_begun.set()
        other_is_done.wait(120)
        return answer(row)

    def quick(row: framedb.JobRow) -> Any:
        others.append(number(row))
        if len(others) == 15:
            other_is_done.set()
        return answer(row)

    with ThreadPoolExecutor(1) as pool:
        first = pool.submit(inputs.run, slow, workers=5)
        assert has_begun.wait(120)
        inputs.run(quick, workers=5)
        first.result()
    assert sorted(others) == list(range(5, 20))


@only("rows", "unordered frames")
def test_slots_are_filled_from_many_small_files(inputs: Numbered) -> None:
    inputs.fill(16, objects=8)
    together = threading.Barrier(16, timeout=120)
    inputs.run(lambda given: {"place": together.wait(), **answer(given)}, workers=16)
    assert inputs.answers() == list(range(16))


@only("unordered frames")
def test_batches_stay_full_while_videos_decode_at_once(inputs: Numbered) -> None:
    inputs.fill(192, objects=4)
    sizes = set()
    inputs.run(lambda frames: sizes.add(len(frames)) or list(map(answer, frames)), batch=8, workers=4)
    assert (sizes, inputs.answers()) == ({8}, list(range(192)))


def test_many_workers_seldom_look_up_and_miss_nothing(folder: Folder, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connection, "_MAX_TICKS", 1 / 1024)
    texts = folder.fill(9)

    with spy(threading.Condition, "wait") as wait:
        folder.job.run(lambda item: item.text(), workers=3)
    assert (folder.results(), mock.call(mock.ANY, 3 * 1024) in wait.call_args_list) == (texts, True)


@pytest.mark.parametrize(("hard", "out"), [(1024, "40\n"), (64, "")])
def test_workers_get_their_descriptors_or_an_error(folder: Folder, hard: int, out: str) -> None:
    folder.fill(40)
    worker = folder.start(f"""
        import resource
        resource.setrlimit(resource.RLIMIT_NOFILE, (32, {hard}))
        print(job.run(lambda item: open(item.path).close(), workers=30).done)
    """)
    got, said = worker.communicate(timeout=120)
    assert (got, "the hard limit is 64" in said) == (out, not out), said


UNGUARDED = """
import concurrent.futures, multiprocessing, sys, framedb
with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
    framedb.job(*sys.argv[1:]).run(lambda item: pool.submit(len, item.text()).result())
"""


def test_process_pool_without_a_main_guard_gets_an_error(folder: Folder, tmp_path: Path) -> None:
    folder.fill(1)
    (tmp_path / "main.py").write_text(UNGUARDED)

    command = [sys.executable, tmp_path / "main.py", folder.path, folder.name]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert (done.returncode, 'put the job below `if __name__ == "__main__":`' in done.stderr) == (1, True)
