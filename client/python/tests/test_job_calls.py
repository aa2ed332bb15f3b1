"""No call is paid twice: rate limits, trials, interrupts, calls that hang, and results that must be replaced."""

from __future__ import annotations

import contextlib
import functools
import http.server
import runpy
import signal
import threading
import urllib.error
import urllib.request
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from jobs import Folder

import framedb
from framedb import JobCounts, JobItem
from framedb._jobs.function.fingerprint import fingerprint
from framedb._jobs.workers.connection import Lease
from framedb._jobs.workers.turns import Turns


class RefusedError(Exception):
    status_code = 429


class LimitedApi(http.server.ThreadingHTTPServer):
    """Serves two calls at once, and refuses the others. The first two last until it has refused a further one."""

    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.places, self.has_refused = threading.Semaphore(2), threading.Event()
        self.served: list[str] = []


class Handler(http.server.BaseHTTPRequestHandler):
    server: LimitedApi

    def do_GET(self) -> None:
        is_served = self.server.places.acquire(blocking=False)
        if is_served:
            self.server.has_refused.wait(120)
            self.server.served.append(self.path[1:])
            self.server.places.release()
        else:
            self.server.has_refused.set()
        self.send_response(200 if is_served else 429)
        self.end_headers()

    def log_message(self, *arguments: Any) -> None:
        pass


@pytest.fixture
def api() -> Iterator[LimitedApi]:
    with LimitedApi() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_rate_limit_fails_no_object(folder: Folder, api: LimitedApi, caplog: pytest.LogCaptureFixture) -> None:
    texts, opener = folder.fill(40), urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def function(item: JobItem) -> None:
        try:
            opener.open(f"http://127.0.0.1:{api.server_port}/{item.text()}", timeout=120).close()
        except urllib.error.HTTPError as e:
            e.close()  # it holds the response, and warns if it is dropped
            raise

    assert folder.job.run(function, workers=12) == JobCounts(done=40, stored=40)
    assert sorted(api.served) == sorted(texts)
    assert (caplog.text.count("a call was refused"), "has failed" in caplog.text) == (1, False)


@pytest.mark.parametrize("batch", [None, 4])
def test_refusals_are_no_attempts_even_at_the_start(folder: Folder, batch: int | None) -> None:
    folder.fill(24)
    calls: Counter[str] = Counter()

    def function(given: Any) -> Any:
        calls["all"] += 1
        if calls["all"] <= 7:
            raise RefusedError
        return [len(given)] * len(given) if batch else 1

    assert folder.job.run(function, batch=batch) == JobCounts(done=24, stored=24)
    assert max(folder.results().values()) == (batch or 1)


@pytest.mark.slow
def test_refusals_stop_the_worker_after_max_outage(folder: Folder) -> None:
    folder.fill(30)

    def function(item: JobItem) -> None:
        raise RefusedError("no quota")

    with pytest.raises(framedb.WorkerBroken, match=r"(?s)for 200ms.*no quota") as caught:
        folder.job.run(function, max_outage=0.2)
    assert caught.value.counts.failed == 0


@pytest.mark.parametrize("options", [{}, {"workers": 8}, {"batch": 4}, {"batch": 4, "workers": 3}])
def test_limit_keeps_the_results_of_a_trial(folder: Folder, options: dict[str, int]) -> None:
    texts, calls = folder.fill(30), []

    def function(given: Any) -> Any:
        calls.extend(item.text() for item in (given if "batch" in options else [given]))
        return [1] * len(given) if "batch" in options else 1

    assert (folder.job.run(function, limit=10, **options), len(calls)) == (JobCounts(done=10, left=20, stored=10), 10)
    assert folder.job.run(function, limit=100, **options) == JobCounts(done=30, stored=20)
    assert sorted(calls) == sorted(texts)


def test_limit_counts_failures_but_no_refusals(folder: Folder) -> None:
    folder.fill(10)
    errors = [ValueError("typo"), RefusedError()]

    def function(item: JobItem) -> None:
        if errors:
            raise errors.pop()

    with pytest.raises(framedb.JobFailedError, match="ValueError: typo") as caught:
        folder.job.run(function, limit=3)
    assert caught.value.counts == JobCounts(done=2, left=7, failed=1, stored=2)


@pytest.mark.parametrize("option", [{"limit": 0}, {"limit": 1.5}, {"max_outage": 0}, {"max_outage": "1h"}])
def test_run_refuses_a_bad_limit_or_outage(folder: Folder, option: dict[str, Any]) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match=next(iter(option))):
        folder.job.run(len, **option)


def test_ctrl_c_waits_for_the_calls_in_progress(folder: Folder) -> None:
    folder.fill(6)
    worker = folder.start("""
        import framedb._jobs.workers.threads
        framedb._jobs.workers.threads.STOP_GRACE = 0
        def function(item):
            os.write(1, b"waiting\\n")
            return os.read(0, 1)
        job.run(function, workers=2)
    """)
    assert [worker.stdout.readline() for _ in range(2)] == ["waiting\n"] * 2
    worker.send_signal(signal.SIGINT)
    assert "waits for the 2 in progress (Ctrl-C again aborts them)" in worker.stderr.readline()

    out, _ = worker.communicate("xy", timeout=120)
    assert (worker.returncode, out, sorted(folder.results().values())) == (-signal.SIGINT, "", [b"x", b"y"])


@pytest.mark.slow
@pytest.mark.parametrize("prepare", [None, lambda item: item])
def test_hanging_objects_leave_threads_for_the_others(folder: Folder, prepare: Any) -> None:
    """Three attempts for each would take all threads."""
    folder.fill(2)
    released, calls = threading.Event(), []

    def function(item: JobItem) -> None:
        calls.append(item.key)
        released.wait(600)

    try:
        with pytest.raises(framedb.JobFailedError, match=r"(?s)2 of 2 objects failed.*longer than the timeout"):
            folder.job.run(function, workers=5, timeout=0.3, max_outage=60, prepare=prepare)
        assert len(calls) < 5
    finally:
        released.set()


@pytest.mark.parametrize(
    ("attempts", "is_spared"),
    [("ababa", True), ("aaabb", True), ("ABCa", True), ("abab", False), ("ABcda", False), ("ABCd", False)],
)
def test_thread_is_spared_before_a_timeout_is_heard(attempts: str, is_spared: bool) -> None:
    """Each letter is an attempt for an object. A capital one has heard of its timeout."""
    turns = Turns()
    with contextlib.ExitStack() as calls:
        for letter in attempts:
            connection = mock.Mock()
            lease = Lease(1, {"bucket": "corpus", "key": letter.lower()}, b"", False, is_revoked=letter.isupper())
            calls.enter_context(turns.take(connection, [lease]))

        assert turns.must_spare(connection, workers=5) == is_spared


def test_hanging_threads_stop_the_worker_with_the_cause(folder: Folder) -> None:
    folder.fill(8)
    released = threading.Event()
    try:
        with pytest.raises(framedb.WorkerBroken, match=r"(?s)all its 2 threads hang.*/00\d: it took longer"):
            folder.job.run(lambda item: released.wait(600), workers=2, timeout=0.2, max_outage=0.1)
    finally:
        released.set()


def test_changed_function_is_refused_until_its_results_are_redone(folder: Folder) -> None:
    def old(item: JobItem) -> int:
        return 1

    def new(item: JobItem) -> int:
        return 2

    folder.fill(3)
    assert [folder.job.run(old, workers=3).stored for _ in range(2)] == [3, 0]
    for _ in range(2):
        with pytest.raises(framedb.ConflictError, match=r"\(3\).*version=.*job.redo\(all=True\).*keep_results=True"):
            folder.job.run(new, workers=3)
    assert set(folder.results().values()) == {1}

    assert folder.job.redo(all=True) == 3
    assert [folder.job.run(new, workers=3).stored for _ in range(2)] == [3, 0]
    assert set(folder.results().values()) == {2}


@pytest.mark.parametrize(
    ("before", "after", "is_same"),
    [
        ("def f(x):\n    return x + 1", '# a\n\ndef f(x: int):\n    "b"\n    return (x\n + 1)  # c\ny = 1', True),
        ("f = (lambda x: x + 1, 2)[0]", "\nf = (lambda x: x + 1, 3)[0]", True),
        ("def f(x):\n    return x + 1", "def f(x):\n    return x + 2", False),
        ("def f(x):\n    return 0", "def f(x):\n    return None", False),
        ("async def f(x, prompt='a'): ...", "async def f(x, prompt='b'): ...", False),
        ("class C:\n def __call__(s, x): 1\nf = C()", "class C:\n def __call__(s, x): 2\nf = C()", False),
        ("import functools\n@functools.cache\ndef f(x): 1", "import functools\n@functools.cache\ndef f(x): 2", False),
    ],
)
def test_fingerprint_follows_only_the_code(tmp_path: Path, before: str, after: str, is_same: bool) -> None:
    found = []
    for name, source in (("a.py", before), ("b.py", after)):
        (tmp_path / name).write_text(source)
        found.append(fingerprint(functools.partial(runpy.run_path(str(tmp_path / name))["f"])))

    assert all(text.startswith("python:") for text in found)
    assert (found[0] == found[1]) == is_same


def test_fingerprint_needs_no_source() -> None:
    assert fingerprint(eval("lambda x: 1")) == fingerprint(eval("lambda x:  1")) != fingerprint(eval("lambda x: 2"))
    assert fingerprint(len) == ""


def test_redo_replaces_only_the_given_results(folder: Folder) -> None:
    folder.fill(4)
    answer = ["old"]
    folder.job.run(lambda item: answer[0])

    with pytest.raises(framedb.NotFoundError, match=r"typo.* is not an input"):
        folder.job.redo([f"{folder.name}/000", f"{folder.name}/typo"])
    with pytest.raises(framedb.InvalidArgumentError, match="all=True"):
        folder.job.redo()
    assert folder.job.redo([]) == 0
    assert folder.job.redo(f"{folder.name}/{name}" for name in ("001", "002", "002")) == 2
    assert list(folder.results()) == ["000", "003"]

    answer[0] = "new"
    assert folder.job.run(lambda item: answer[0], keep_results=True) == JobCounts(done=4, stored=2)
    assert list(folder.results().values()) == ["old", "new", "new", "old"]


def test_reading_another_version_is_refused(
    db: framedb.FrameDB, folder: Folder, caplog: pytest.LogCaptureFixture
) -> None:
    folder.fill(1)
    small, large = (db.job(folder.path, folder.name, version=name) for name in ("small", "large"))
    small.run(lambda item: 1)
    large.run(lambda item: 2)

    assert (len(large.table()), len(folder.results()), caplog.messages) == (1, 1, [])
    for read in small.table, lambda: list(small.results()):
        with pytest.raises(framedb.ConflictError, match=r"version large, and not small.*two job names"):
            read()


@pytest.mark.parametrize("size", [10, 200_000])
def test_result_expires_with_its_input(folder: Folder, size: int) -> None:
    key, calls = f"{folder.name}/a", []

    def function(item: JobItem) -> bytes:
        calls.append(item.key)
        return bytes(size)

    for ttl in (3600, 86400, None, 7200):
        folder.objects.put(key, b"a", ttl=ttl)
        folder.job.run(function)
        assert folder.objects.stat(f"results/{folder.name}/{key}").expires == folder.objects.stat(key).expires
    assert (calls, folder.results()) == ([key], {"a": bytes(size)})
