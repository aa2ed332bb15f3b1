"""Jobs in programs that die, get signals, fork, or have a terminal."""

from __future__ import annotations

import contextlib
import io
import os
import pty
import re
import signal
import sys
from types import SimpleNamespace
from typing import Any

import pytest
from agents import eventually
from jobs import Folder

from framedb._jobs import bar as job_bar
from framedb._jobs.bar import describe

WAITS_AT_THE_THIRD = """
    def function(item):
        if item.text() == "002":
            try:
                print("waiting")
                time.sleep(1000)
            except {catches}:
                pass
        return item.text()
    job.run(function)
"""


def failures(folder: Folder) -> list[str]:
    """Return the records of failures and crashes, once the workers are gone."""
    eventually(lambda: not folder.job.status().workers, "the job still has a worker")
    return [info.meta["job-state"] for info in folder.objects.list(f"results/{folder.name}.failed/")]


def test_killed_worker_is_replaced_and_only_its_item_is_blamed(folder: Folder) -> None:
    texts = folder.fill(6)
    worker = folder.start(WAITS_AT_THE_THIRD.format(catches="()"))
    assert worker.stdout.readline() == "waiting\n"
    eventually(lambda: folder.job.status().done == 2, "the results are not stored while the function runs")
    worker.kill()

    assert len(eventually(lambda: failures(folder), "no crash is counted")) == 1
    assert folder.job.run(lambda item: item.text(), keep_results=True).stored == 4
    assert folder.results() == texts


@pytest.mark.slow
def test_object_that_kills_its_batches_is_found_and_waits_for_a_retry(folder: Folder) -> None:
    folder.fill(4)
    code = 'job.run(lambda items: [item.text() != "001" or os.kill(os.getpid(), 9) for item in items], batch=4)'
    codes = (folder.start(code).wait(120) for _ in range(5))  # the death of a batch does not count
    assert next(code for code in codes if code != -9) == 1

    (failure,) = folder.job.status().failures
    assert (failure.key, failure.crashes, len(folder.results())) == (f"{folder.name}/001", 3, 3)
    assert (folder.job.retry(), folder.job.run(lambda item: True, keep_results=True).done) == (1, 4)


@pytest.mark.slow
def test_job_finishes_with_programs_that_live_for_40_objects(folder: Folder) -> None:
    texts = folder.fill(100)
    code = "lives = iter(range(40))\njob.run(lambda item: item.text() if next(lives, -1) >= 0 else os._exit(3))"
    assert any(folder.start(code).wait(120) == 0 for _ in range(10))
    assert folder.results() == texts


@pytest.mark.parametrize("catches", ["()", "BaseException"])
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
@pytest.mark.slow
def test_signal_keeps_results_and_blames_nothing(folder: Folder, number: int, catches: str) -> None:
    folder.fill(4)
    worker = folder.start(WAITS_AT_THE_THIRD.format(catches=catches))
    assert worker.stdout.readline() == "waiting\n"
    worker.send_signal(number)

    assert worker.wait(120) == -number
    assert (folder.results(), failures(folder)) == ({"000": "000", "001": "001"}, [])


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_signal_just_before_a_blocking_call_ends_it(folder: Folder, number: int) -> None:
    """`map` runs no bytecode between the two calls, so Python's handlers do not run before the second."""
    folder.fill(1)
    worker = folder.start(f"""
        import _thread, functools, operator
        calls = [functools.partial(_thread.interrupt_main, {int(number)}), functools.partial(time.sleep, 1000)]
        job.run(lambda item: list(map(operator.methodcaller("__call__"), calls)))
    """)
    assert worker.wait(120) == -number
    assert failures(folder) == []


def test_signal_is_not_followed_by_another_during_the_cleanup(folder: Folder) -> None:
    folder.fill(1)
    worker = folder.start("""
        import ctypes
        def function(item):
            try:
                signal.raise_signal(signal.SIGTERM)
            finally:
                print(ctypes.CDLL(None).poll(None, 0, 1000))  # -1 if it is interrupted
        job.run(function)
    """)
    assert (worker.communicate(timeout=120), worker.returncode) == (("0\n", ""), -signal.SIGTERM)


def test_signal_waits_for_a_library_that_starts_its_timeout_again(folder: Folder) -> None:
    """`iter` calls poll until that times out, without any bytecode between the calls."""
    folder.fill(1)
    worker = folder.start("""
        import _thread, ctypes, functools, operator
        polls = iter(functools.partial(ctypes.CDLL(None).poll, None, 0, 700), 0)
        calls = [functools.partial(_thread.interrupt_main, signal.SIGTERM), functools.partial(sum, polls)]
        job.run(lambda item: list(map(operator.methodcaller("__call__"), calls)))
    """)
    assert worker.wait(120) == -signal.SIGTERM


def test_signal_withdraws_the_blame_while_a_library_computes(folder: Folder) -> None:
    """Python's handlers do not run during such a call, and a supervisor then kills the program."""
    folder.fill(1)
    worker = folder.start("""
        import hashlib
        job.run(lambda item: (print("computing"), hashlib.pbkdf2_hmac("sha512", b"", b"", 2**31 - 1)))
    """)
    assert worker.stdout.readline() == "computing\n"
    eventually(lambda: folder.job.status().in_work, "the object is not in work")
    worker.terminate()

    eventually(lambda: not folder.job.status().in_work, "the object would still be blamed")
    worker.kill()
    assert failures(folder) == []


@pytest.mark.parametrize("name", ["SIGTERM", "SIGURG"])
def test_programs_own_signal_handler_runs_and_stays(folder: Folder, name: str) -> None:
    folder.fill(1)
    worker = folder.start(f"""
        signal.signal(signal.{name}, handler := lambda *_: print("handled"))
        job.run(lambda item: signal.raise_signal(signal.{name}))
        print(signal.getsignal(signal.{name}) is handler, signal.set_wakeup_fd(-1))
    """)
    assert worker.communicate(timeout=120) == ("handled\nTrue -1\n", "")


def test_librarys_signal_handler_stays(folder: Folder) -> None:
    folder.fill(1)
    worker = folder.start("""
        import faulthandler
        faulthandler.register(signal.SIGURG)
        job.run(lambda item: None)
        signal.raise_signal(signal.SIGURG)
    """)
    assert "most recent call first" in worker.communicate(timeout=120)[1]


def test_forked_child_does_not_keep_a_dead_workers_items(folder: Folder) -> None:
    texts = folder.fill(2)
    worker = folder.start("job.run(lambda item: os.kill(os.getpid(), 9) if os.fork() else os._exit(len(input())))")
    assert worker.wait(120) == -9

    eventually(lambda: not folder.job.status().workers, "the child keeps the connection open")
    folder.job.run(lambda item: item.text())
    assert folder.results() == texts


def test_forked_children_leave_the_connection_alone(folder: Folder) -> None:
    texts = folder.fill(3)
    worker = folder.start("""
        import multiprocessing
        context = multiprocessing.get_context("fork")

        def function(item):
            os.waitpid(os.fork() or sys.exit(), 0)  # this child unwinds through `run`
            child = context.Process(target=time.sleep, args=[1000])
            child.start()
            child.terminate()
            child.join()
            assert child.exitcode == -signal.SIGTERM
            with context.Pool(1) as pool:
                return pool.apply(framedb.JobItem.text, [item])
        print(job.run(function).stored)
    """)
    out, said = worker.communicate(timeout=120)
    assert (out, folder.results()) == ("3\n", texts), said


def test_bar_is_drawn_on_a_terminal(folder: Folder) -> None:
    folder.fill(3)
    screen, terminal = pty.openpty()
    worker = folder.start("job.run(lambda item: None)", stderr=terminal, env={**os.environ, "TERM": "xterm"})
    os.close(terminal)

    shown = b""
    with open(screen, "rb", 0) as file, contextlib.suppress(OSError):  # noqa: PTH123
        while piece := file.read(4096):
            shown += piece
    assert worker.wait(120) == 0
    assert shown.endswith(f"{folder.name} [{'#' * 20}] 3 of 3\x1b[K\r\n".encode())


@pytest.mark.parametrize(
    ("progress", "rate", "line"),
    [
        (
            {"done": 2490, "left": 7500, "failed": 10},
            50,
            "[#####---------------] 2,490 of 10,000, 10 failed, 50.0/s, 2m30s left",
        ),
        ({"done": 1, "left": 99}, 0.01, "[--------------------] 1 of 100, 1m40s each, 2h45m left"),
        ({"done": 9, "left": 1, "counting": True}, 2, "[--------------------] 9 of 10+, 2.0/s"),
        ({"done": 1, "left": 1, "paused": "disk"}, 2, "[##########----------] 1 of 2, paused"),
    ],
)
def test_bar_shows_the_time_left(progress: dict[str, Any], rate: float, line: str) -> None:
    assert describe("embed", progress, rate) == f"embed {line}"


def test_job_needs_no_other_package(folder: Folder) -> None:
    folder.fill(1)
    worker = folder.start("""
        sys.modules.update(numpy=None, pyarrow=None, pandas=None, polars=None)
        job.run(lambda item: {"n": float("inf"), "b": item.read()})
        print(*dict(job.results()).values())
        job.table()
    """)
    out, said = worker.communicate(timeout=120)
    assert (out, "pip install pyarrow" in said) == ("{'n': inf, 'b': b'000'}\n", True), said


@pytest.mark.parametrize("module", ["ipykernel.iostream", "io"])
def test_progress_shows_in_a_notebook_and_in_a_log(module: str, monkeypatch: pytest.MonkeyPatch) -> None:
    out, clock = type("Stream", (io.StringIO,), {"__module__": module})(), SimpleNamespace(monotonic=lambda: 0)
    monkeypatch.setattr(sys, "stderr", out)
    monkeypatch.setattr(job_bar, "time", clock)

    bar = job_bar.Bar("embed")
    for second in range(0, 121, 30):
        clock.monotonic = lambda now=second: now
        bar.update({"done": second, "left": 120 - second})
    bar.close()

    counts = [int(done) for done in re.findall(r"(\d+) of 120", out.getvalue())]
    assert counts == ([60, 120] if module == "io" else [0, 30, 60, 90, 120, 120])
    assert out.getvalue().count("\n") == (2 if module == "io" else 1)
    assert "\x1b" not in out.getvalue()
