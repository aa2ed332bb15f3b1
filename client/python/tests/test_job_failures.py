"""Jobs: exceptions, objects that change or cannot be read, timeouts and broken connections."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
import pickle
import random
import socket
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from agents import Agent, program
from jobs import BUCKET, Folder
from numbered import Numbered, answer, number
from test_local import flip_bit

import framedb
from framedb import JobCounts, JobItem
from framedb._jobs.readers import results as job_results
from framedb._jobs.workers import file_worker, loop
from framedb._jobs.workers import worker as job_worker
from framedb._transport import http, settings

LARGE = random.Random(1).randbytes(300_000)


def test_exception_fails_only_its_object_and_a_later_run_mends_it(folder: Folder) -> None:
    folder.put({"a": b"1", "bad": b"0", "set": b"2"})
    calls: Counter[str] = Counter()

    def function(item: JobItem) -> Any:
        calls[item.text()] += 1
        if item.text() == "0":
            raise KeyError("\x1b[2J" + "long" * 500_000) if calls["0"] == 1 else OSError("\x1b[2J\udcff")
        return {2} if item.text() == "2" else 1

    with pytest.raises(framedb.JobFailedError) as caught:
        folder.job.run(function)
    error = pickle.loads(pickle.dumps(caught.value))
    assert (error.counts, calls) == (JobCounts(done=1, failed=2, stored=1), {"1": 1, "0": 3, "2": 1})
    assert f"{folder.name}/bad: OSError: \\x1b[2J" in str(error)
    assert f"{folder.name}/set: result cannot be stored" in str(error)

    bad = min(error.failures, key=lambda failure: failure.key)
    assert bad.traceback.splitlines()[1].endswith("in function")
    assert bad in folder.job.status().failures
    assert folder.job.run(lambda item: 1, keep_results=True) == JobCounts(done=3, stored=2)


def test_broken_worker_stops_with_the_traceback(folder: Folder) -> None:
    folder.fill(30)
    with pytest.raises(framedb.WorkerBroken, match=r"(?s)first 20 objects.*Traceback.*ZeroDivisionError") as caught:
        folder.job.run(lambda item: 1 / 0)
    assert "1 / 0" in caught.value.traceback


@pytest.mark.parametrize(
    ("function", "words"),
    [
        (lambda items: [1 / int(item.text()) for item in items], "ZeroDivisionError"),
        (lambda items: [1 / n for item in items if (n := int(item.text()))], "0 results for 1 items"),
        (lambda items: "abcd" if items[0].text() == "000" else [1 / int(item.text()) for item in items], "type str"),
    ],
)
def test_failed_batch_fails_only_its_bad_item(folder: Folder, function: Any, words: str) -> None:
    folder.fill(4)
    with pytest.raises(framedb.JobFailedError, match=words):
        folder.job.run(function, batch=4)
    assert folder.results() == {f"00{n}": 1 / n for n in (1, 2, 3)}


def test_panic_fails_its_object_and_shows_its_traceback_at_once(folder: Folder, caplog: Any) -> None:
    folder.fill(1)
    logged = []

    class PanicException(BaseException):
        pass

    def function(item: JobItem) -> None:
        logged.append(caplog.text.count("in function"))
        raise PanicException("unwrap")

    with pytest.raises(framedb.JobFailedError, match="PanicException: unwrap"):
        folder.job.run(function)
    assert logged == [0, 1, 1]


def test_batch_that_is_too_large_is_halved(folder: Folder, caplog: Any) -> None:
    folder.fill(70)
    sizes = []

    def function(items: list[JobItem]) -> list[None]:
        sizes.append(len(items))
        if len(items) > 2:
            raise MemoryError("CUDA")
        return [None] * len(items)

    assert folder.job.run(function, batch=4).done == 70
    assert sizes[:4] == [4, 2, 2, 2]
    assert sum(size > 2 for size in sizes) <= 2  # how many batches are full depends on the bucket's speed
    assert (caplog.text.count("batches are halved"), "MemoryError: CUDA" in caplog.text) == (1, True)


def test_reordered_batch_stores_nothing_under_a_wrong_key(folder: Folder, caplog: Any) -> None:
    texts = folder.fill(9)

    def function(items: list[JobItem]) -> list[str]:
        items.reverse()
        return [item.text() for item in items]

    folder.job.run(function, batch=4)
    assert (folder.results(), caplog.text.count("has reordered its list")) == (texts, 1)


@pytest.mark.parametrize("reaction", ["swallows", "wraps", "in a copy"])
@pytest.mark.parametrize("way", ["read", "path", "open"])
def test_changed_item_is_not_blamed(remote: framedb.FrameDB, folder: Folder, way: str, reaction: str) -> None:
    """The object changes during the first call."""
    folder.put({"a": LARGE})
    results, sizes = f"results/{folder.name}/", []

    def function(item: JobItem) -> Any:
        assert not list(folder.objects.list(results))
        sizes.append(item.size)
        if len(sizes) == 2:
            return item.size

        item = copy.copy(item) if reaction == "in a copy" else item  # as a child process has it
        with contextlib.ExitStack() as stack:
            file = stack.enter_context(item.open()) if way == "open" else None
            folder.put({"a": LARGE + b"+"})
            try:
                return file.read() if file else item.read() if way == "read" else item.path
            except framedb.Error:
                if reaction == "swallows":
                    return "a default"
                raise RuntimeError("cannot load") from None

    with answers() as sent:
        remote.job(folder.path, folder.name).run(function)
    assert (sent[0]["op"], sent[0].get("changed")) == ("return", True)
    assert (sizes, folder.results()) == ([len(LARGE), len(LARGE) + 1], {"a": len(LARGE) + 1})


@contextlib.contextmanager
def answers() -> Iterator[list[dict[str, Any]]]:
    """Record what workers answer."""
    sent, answer = [], job_worker.Connection.answer
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(job_worker.Connection, "answer", lambda c, m, *data: sent.append(m) or answer(c, m, *data))
        yield sent


def test_unreachable_item_pauses_the_job_and_says_so_once(db: framedb.FrameDB, folder: Folder, caplog: Any) -> None:
    folder.put({"a": LARGE})

    def refuse(*arguments: Any, **options: Any) -> None:
        raise framedb.UnavailableError("the node is down\x1b")

    def function(item: JobItem) -> Any:
        with pytest.MonkeyPatch.context() as patch, contextlib.suppress(framedb.Error):
            if "is paused" not in caplog.text:
                patch.setattr(db._client, "request", refuse)
            return len(item.read())
        return "a default"

    folder.job.run(function)
    assert folder.results() == {"a": len(LARGE)}
    assert caplog.text.count("is paused") == 1
    assert "the node is down" in caplog.text
    assert "\x1b" not in caplog.text


def test_results_fail_for_a_damaged_one_after_all_others(folder: Folder) -> None:
    folder.put({"a": LARGE, "b": LARGE})
    folder.job.run(lambda item: item.read())
    result = f"results/{folder.job.name}/{folder.name}/a"
    with folder.objects.local(result, unguarded=True) as path:
        Path(path).resolve().unlink()

    results = folder.job.results()
    assert next(results) == (f"{folder.name}/b", LARGE)
    with pytest.raises(framedb.Error, match="cannot be read"):
        next(results)
    folder.objects.delete(result)


@pytest.mark.slow
def test_item_that_alone_does_not_open_fails_by_name(folder: Folder) -> None:
    folder.put({"bad": LARGE, "good": LARGE})
    with folder.objects.local(f"{folder.name}/bad", unguarded=True) as path:
        body = Path(path).resolve()
    aside = body.rename(body.with_suffix(".aside"))
    body.symlink_to(body)  # not even root can open that

    try:
        with pytest.raises(framedb.JobFailedError, match=r"1 of 2 objects failed:\s+\w+/bad: .*cannot be read"):
            folder.job.run(lambda item: len(item.read()))
    finally:
        aside.replace(body)
    assert folder.job.run(lambda item: len(item.read())) == JobCounts(done=2, stored=1)


def test_damaged_item_fails(folder: Folder) -> None:
    folder.put({"a": LARGE})
    with folder.objects.local(f"{folder.name}/a", unguarded=True) as path:
        flip_bit(str(Path(path).resolve()))

    def function(item: JobItem) -> Any:
        with contextlib.suppress(Exception):
            return item.read()

    with pytest.raises(framedb.JobFailedError, match="damaged: restore"):
        folder.job.run(function)
    assert not list(folder.objects.list(f"results/{folder.name}/"))
    folder.objects.delete(f"{folder.name}/a")


@pytest.mark.parametrize("hang", ["while True: pass", "time.sleep(1000)"])
@pytest.mark.slow
def test_timeout_gets_a_sole_worker_out_of_its_function(folder: Folder, hang: str) -> None:
    folder.put({"hangs": b""})
    worker = folder.start(f"""
        def function(item):
            try:
                {hang}
            except Exception:
                print("caught")
        job.run(function, timeout=0.05)
    """)
    out, said = worker.communicate(timeout=120)
    assert (worker.returncode, out) == (1, "")
    assert "hangs: it took longer than the timeout of 50ms" in said


def test_timeout_is_signaled_until_the_function_notices(folder: Folder) -> None:
    """The first signal of each pair leaves the system call running, as if it had arrived just before it."""
    folder.put({"hangs": b""})
    worker = folder.start("""
        import _thread, itertools
        ways = itertools.cycle([lambda _, number: _thread.interrupt_main(number), signal.pthread_kill])
        signal.pthread_kill = lambda *arguments: next(ways)(*arguments)
        job.run(lambda item: time.sleep(1000), timeout=0.05)
    """)
    _, said = worker.communicate(timeout=120)
    assert (worker.returncode, "hangs: it took longer than the timeout" in said) == (1, True), said


def test_timeout_takes_sigurg_from_the_program_and_leaves_the_cleanup_alone(folder: Folder) -> None:
    folder.put({"hangs": b""})
    worker = folder.start("""
        import ctypes
        signal.signal(signal.SIGURG, lambda *_: print("the program's handler"))
        def function(item):
            try:
                time.sleep(1000)
            finally:
                print(ctypes.CDLL(None).poll(None, 0, 500))  # -1 if it is interrupted
        job.run(function, timeout=0.5)
    """)
    out, said = worker.communicate(timeout=120)
    assert (worker.returncode, set(out.splitlines())) == (1, {"0"}), said


def test_busy_worker_returns_the_items_that_another_asks_for(folder: Folder) -> None:
    folder.fill(3)
    has_started, others, done = threading.Event(), [], threading.Event()

    def slow(item: JobItem) -> str:
        has_started.set()
        if not done.wait(120):
            pytest.fail("the other worker has not got the items")  # unlike an assertion, this ends the run
        return "slow"

    def fast(item: JobItem) -> str:
        others.append(item.key)
        if len(others) == 2:
            done.set()
        return "fast"

    with ThreadPoolExecutor(1) as pool:
        first = pool.submit(folder.job.run, slow)
        assert has_started.wait(120)
        folder.job.run(fast)
        first.result()
    assert sorted(folder.results().values()) == ["fast", "fast", "slow"]


def test_lost_connection_is_opened_again(folder: Folder, monkeypatch: pytest.MonkeyPatch) -> None:
    texts, sockets, upgrade = folder.fill(6), [], job_worker.upgrade
    monkeypatch.setattr(job_worker, "upgrade", lambda *given: sockets.append(upgrade(*given)) or sockets[-1])

    def function(item: JobItem) -> str:
        if item.text() == "003" and len(sockets) == 1:
            sockets[0].shutdown(socket.SHUT_RDWR)
        return item.text()

    folder.job.run(function)
    assert (folder.results(), len(sockets)) == (texts, 2)


@pytest.mark.slow
def test_job_over_tls_goes_on_after_its_agent_restarts(tmp_path: Path) -> None:
    subprocess.run([program(), "certs", "127.0.0.1", "--dir", str(tmp_path)], check=True, capture_output=True)
    agent = Agent(
        FRAMEDB_TLS_CA_FILE=str(tmp_path / "ca.crt"),
        FRAMEDB_TLS_CERT_FILE=str(tmp_path / "127.0.0.1.crt"),
        FRAMEDB_TLS_KEY_FILE=str(tmp_path / "127.0.0.1.key"),
    )
    try:
        with framedb.connect(agent.start().addr, retry_for=120) as db:
            db.create_bucket(BUCKET)
        with framedb.connect(f"https://{agent.tcp}", ca_file=str(tmp_path / "ca.crt"), retry_for=120) as db:
            db._client._discover = lambda _: None
            folder, restarts = Folder(db), []
            folder.put(dict.fromkeys("abc", LARGE[:100_000]))

            def function(item: JobItem) -> bytes:
                if item.key.endswith("b") and not restarts:
                    agent.end()
                    restarts.append(agent.start())
                return item.read() * 30

            assert folder.job.run(function).done == 3
            assert folder.results() == dict.fromkeys("abc", LARGE[:100_000] * 30)
    finally:
        agent.remove()


@pytest.mark.parametrize("is_explicit", [False, True])
def test_worker_waits_for_its_agent_unless_retry_for_is_given(
    db: framedb.FrameDB, folder: Folder, monkeypatch: pytest.MonkeyPatch, caplog: Any, is_explicit: bool
) -> None:
    folder.fill(1)
    sockets, refusals, upgrade = [], [], job_worker.upgrade
    limit = 0.0 if is_explicit else settings._Default(0.0)
    monkeypatch.setattr(db._client, "settings", dataclasses.replace(db._client.settings, retry_for=limit))

    def flaky_upgrade(agent: Any, *given: Any) -> socket.socket:
        if sockets and len(refusals) < 3:
            refusals.append(agent)
            raise http.NoResponseError(agent, ConnectionRefusedError(), sent=False)
        sockets.append(upgrade(agent, *given))
        return sockets[-1]

    monkeypatch.setattr(job_worker, "upgrade", flaky_upgrade)
    with pytest.raises(framedb.UnavailableError) if is_explicit else contextlib.nullcontext():
        folder.job.run(lambda item: sockets[0].shutdown(socket.SHUT_RDWR) if not refusals else None)
    assert (len(folder.results()), caplog.text.count("waits for one")) == (not is_explicit, 1)


def test_worker_returns_to_its_own_socket(remote: framedb.FrameDB, db: framedb.FrameDB, folder: Folder) -> None:
    """It begins on TCP, as after a restart of its agent."""
    folder.fill(1)
    families, upgrade, job = [], job_worker.upgrade, remote.job(folder.path, folder.name)

    def watched_upgrade(*given: Any) -> socket.socket:
        s = upgrade(*given)
        families.append(s.family)
        if s.family == socket.AF_UNIX:
            s.close()
            raise SystemExit
        return s

    def function(item: JobItem) -> None:
        own = http.Agent(db._client.current().address, remote._client.settings)
        own.failed_at = time.monotonic()
        patch.setattr(remote._client, "_local", own)
        patch.setattr(remote._client, "_active", remote._client._active)  # so that it is restored

    with pytest.MonkeyPatch.context() as patch, pytest.raises(SystemExit):  # noqa: PT012
        patch.setattr(job_worker, "upgrade", watched_upgrade)
        patch.setattr(loop, "_HOME_INTERVAL", 0.01)
        job.run(function, follow=True)
    assert (families, len(folder.results())) == ([socket.AF_INET, socket.AF_UNIX], 1)


@pytest.mark.slow
def test_worker_that_reads_nothing_for_long_is_not_cut(remote: framedb.FrameDB, folder: Folder) -> None:
    """A call that holds the interpreter's lock lets the window close. The agent's limit for a dead peer is 7 s."""
    folder.put({f"{i:02}": LARGE[:120_000] for i in range(97)})
    code = """
        import ctypes
        from framedb._jobs.workers import connection as job_connection
        receive, pauses = job_connection.Connection._receive, [10]
        def late_receive(connection, parser):
            if pauses and connection.has_worked:
                ctypes.PyDLL(None).sleep(pauses.pop())
            receive(connection, parser)
        job_connection.Connection._receive = late_receive
        db = framedb.connect(sys.stdin.readline().strip())
        db._client._discover = lambda _: None
        print(db.job(f"{job.bucket}/{job.folder}", job.name).run(lambda items: [None] * len(items), batch=32).stored)
    """
    assert folder.start(code).communicate(f"{remote._client.current().address}\n", timeout=120) == ("97\n", "")


def test_result_that_cannot_be_decoded_is_named(folder: Folder, monkeypatch: pytest.MonkeyPatch) -> None:
    folder.fill(1)
    monkeypatch.setattr(file_worker, "encode", lambda value: ("application/json", b"{"))  # as another language may
    folder.job.run(lambda item: None)

    for read in (folder.results, folder.job.table):
        with pytest.raises(framedb.InvalidArgumentError, match=f"{folder.name}/000.*application/json"):
            read()


def test_results_resume_after_a_break(folder: Folder, monkeypatch: pytest.MonkeyPatch) -> None:
    texts, messages = folder.fill(5), job_results._messages
    folder.job.run(lambda item: item.text())

    monkeypatch.setattr(job_results, "_messages", lambda response: list(messages(response))[:2])
    assert [value for _, value in folder.job.results()] == list(texts)


def test_results_list_again_if_a_large_one_is_replaced(folder: Folder) -> None:
    folder.fill(2)
    folder.job.run(lambda item: LARGE)
    results = folder.job.results()
    next(results)

    folder.put({"001": b"new"})
    folder.job.run(lambda item: LARGE + b"new", keep_results=True)
    assert [len(value) for _, value in results] == [len(LARGE) + 3]


def test_errors_warn_logs_the_failures_and_returns_the_counts(
    inputs: Numbered, caplog: pytest.LogCaptureFixture
) -> None:
    inputs.fill(4)
    with pytest.raises(framedb.InvalidArgumentError, match="""'ignore' is not known: give "raise", or "warn\""""):
        inputs.run(answer, errors="ignore")

    counts = inputs.run(lambda given: 1 / 0 if number(given) == 2 else answer(given), errors="warn")
    assert f"{inputs.name(2)}: ZeroDivisionError" in caplog.messages[-1].partition("objects failed:")[2]
    assert (counts.failed, inputs.answers()) == (1, [0, 1, 3])

    caplog.clear()
    assert inputs.run(answer, errors="warn").failed == 0
    assert "failed" not in caplog.text


@pytest.mark.parametrize("inputs", ["rows"], indirect=True)
def test_errors_warn_still_raises_for_a_broken_worker(inputs: Numbered) -> None:
    inputs.fill(200)
    with pytest.raises(framedb.WorkerBroken):
        inputs.run(lambda _: 1 / 0, errors="warn")
