"""Jobs with `workers`: threads and tasks."""

from __future__ import annotations

import asyncio
import signal
import threading
from collections import Counter
from collections.abc import AsyncIterator
from typing import Any

import pytest
from agents import eventually
from jobs import Folder
from test_job_processes import failures

import framedb
from framedb import JobCounts, JobItem


def test_threads_call_at_once_and_repeat_no_success(folder: Folder) -> None:
    texts, together, calls = folder.fill(60), threading.Barrier(8), []

    def function(item: JobItem) -> str:
        calls.append(item.text())
        if len(calls) <= 8:
            together.wait(120)
        if item.text() == "020" and calls.count("020") == 1:
            raise ConnectionError("429")
        return item.text()

    assert folder.job.run(function, workers=8) == JobCounts(done=60, stored=60)
    assert (folder.results(), Counter(calls)) == (texts, Counter([*texts, "020"]))


def test_tasks_share_a_loop_also_within_a_running_one(folder: Folder) -> None:
    texts, loops, all_begun = folder.fill(24), [], asyncio.Event()

    async def function(items: list[JobItem]) -> list[str]:
        loops.append(asyncio.get_running_loop())
        if len(loops) == 4:
            all_begun.set()
        await asyncio.wait_for(all_begun.wait(), 120)
        return [item.text() for item in items]

    async def cell() -> JobCounts:
        return folder.job.run(function, workers=4, batch=2)

    assert asyncio.run(cell()) == JobCounts(done=24, stored=24)
    assert (folder.results(), len(set(loops))) == (texts, 1)


def test_task_may_be_a_generator_or_fail(folder: Folder) -> None:
    folder.put({"a": b"0"})

    async def rows(item: JobItem) -> AsyncIterator[dict[str, float]]:
        for n in (1, 2):
            await asyncio.sleep(0)
            yield {"n": n / int(item.text())}

    with pytest.raises(framedb.JobFailedError, match="ZeroDivisionError") as caught:
        folder.job.run(rows)
    assert "in rows" in caught.value.failures[0].traceback

    folder.put({"a": b"1"})
    folder.job.run(rows)
    assert folder.results() == {"a": [{"n": 1}, {"n": 2}]}


def test_task_fails_with_an_exception_that_is_false(folder: Folder) -> None:
    folder.fill(1)

    class ListError(Exception):
        def __len__(self) -> int:
            return 0

    async def function(item: JobItem) -> None:
        raise ListError

    with pytest.raises(framedb.JobFailedError, match="ListError"):
        folder.job.run(function)


@pytest.mark.parametrize("workers", [1, 2])
def test_timeout_cancels_a_task(folder: Folder, workers: int) -> None:
    folder.fill(1)
    ended = []

    async def function(item: JobItem) -> None:
        try:
            await asyncio.sleep(1000)
        finally:
            ended.append(item.key)

    with pytest.raises(framedb.JobFailedError, match="longer than the timeout"):
        folder.job.run(function, workers=workers, timeout=0.2)
    eventually(lambda: ended, "no task was canceled")


def test_thread_that_hangs_keeps_its_place_and_holds_up_nothing(folder: Folder) -> None:
    folder.fill(1)
    released, threads = threading.Event(), []

    def function(item: JobItem) -> None:
        threads.append(threading.get_ident())
        released.wait(120)

    try:
        with pytest.raises(framedb.JobFailedError, match="longer than the timeout"):
            folder.job.run(function, workers=3, timeout=0.2)
        assert len(threads) == len(set(threads))
    finally:
        released.set()


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_signal_lets_threads_finish_and_blames_nothing(folder: Folder, number: int) -> None:
    folder.fill(2)
    worker = folder.start("""
        import framedb._jobs.workers.threads
        framedb._jobs.workers.threads.TERM_GRACE = 1000
        def function(item):
            os.write(1, b"waiting\\n")
            return os.read(0, 1)
        job.run(function, workers=2)
    """)
    assert [worker.stdout.readline() for _ in range(2)] == ["waiting\n"] * 2
    eventually(lambda: len(folder.job.status().in_work) == 2, "the objects are not in work")
    worker.send_signal(number)
    eventually(lambda: not folder.job.status().in_work, "the objects would still be blamed")

    worker.stdin.write("x")
    worker.stdin.flush()
    eventually(folder.results, "the result of a call that has ended after the signal is not stored")
    worker.send_signal(number)
    assert (worker.wait(120), failures(folder)) == (-number, [])


@pytest.mark.slow
def test_suspects_of_a_crash_run_alone(folder: Folder) -> None:
    """The others would be in work at each death."""
    folder.fill(4)
    code = """
        import threading
        together = threading.Barrier(4)
        def function(item):
            try:
                together.wait({patience})
            except threading.BrokenBarrierError:
                together.reset()
            else:
                os.kill(os.getpid(), 9)
            if item.text() == "001":
                os.kill(os.getpid(), 9)
        job.run(function, workers=4)
    """
    assert folder.start(code.format(patience=120)).wait(120) == -9
    eventually(lambda: len(failures(folder)) == 4, "the crash is not counted")
    codes = (folder.start(code.format(patience=0.3)).wait(120) for _ in range(3))
    assert next(code for code in codes if code != -9) == 1

    assert [failure.key for failure in folder.job.status().failures] == [f"{folder.name}/001"]
    assert len(folder.results()) == 3


@pytest.mark.parametrize(("error", "raised"), [(SystemExit(3), SystemExit), (KeyError(), framedb.WorkerBroken)])
def test_end_of_one_thread_ends_all(folder: Folder, error: BaseException, raised: Any) -> None:
    folder.fill(30)

    def function(item: JobItem) -> None:
        raise error

    with pytest.raises(raised):
        folder.job.run(function, workers=3)
    assert folder.job.status().failed == 0
