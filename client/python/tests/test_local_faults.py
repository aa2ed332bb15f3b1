"""The local connection with agents that restart, freeze or change tokens, and with the latest release's package."""

from __future__ import annotations

import contextlib
import itertools
import os
import pickle
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from agents import Agent, eventually
from jobs import BUCKET
from releases import latest_release

import framedb

pytestmark = pytest.mark.slow

FILE = os.urandom(300_000)


@contextlib.contextmanager
def running(agent: Agent) -> Iterator[Agent]:
    try:
        yield agent.start()
    finally:
        agent.remove()


def test_restarts_under_16_threads_give_nobody_wrong_bytes() -> None:
    rounds, stop = [0] * 16, threading.Event()

    def work(n: int) -> None:
        key, buffer = f"thread-{n}", bytearray(len(FILE))
        for version in itertools.count():
            data = (b"%d/%d " % (n, version) + FILE)[: len(FILE) if n % 2 else 5000]
            with contextlib.suppress(framedb.UnavailableError):  # the bucket may start later than its agent
                store.put(key, data)
                assert store.get(key) == store.get_many([key])[0] == buffer[: store.get_into(key, buffer)] == data
                rounds[n] += 1
            if stop.is_set():
                return

    def await_progress() -> None:
        before = list(rounds)
        eventually(
            lambda: (
                any(worker.done() for worker in workers) or all(b + 2 <= r for b, r in zip(before, rounds, strict=True))
            ),
            "a thread hangs",
        )

    with running(Agent()) as agent, framedb.connect(agent.addr) as db, ThreadPoolExecutor(16) as pool:
        db.create_bucket("restarts")
        store = db.objects("restarts")
        workers = [pool.submit(work, n) for n in range(16)]
        try:
            for sig in (signal.SIGKILL, signal.SIGTERM):
                await_progress()
                agent.end(sig)
                agent.start()
            await_progress()
        finally:
            stop.set()
        for worker in workers:
            worker.result()

        eventually(lambda: store.get("thread-0") and db._client.current().local._idle, "the calls stay on HTTP")


def test_frozen_agent_ends_each_call_and_stores_no_abandoned_put(
    agent: Agent, db: framedb.FrameDB, prefix: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = prefix + "a"
    db.objects("alpha").put(key, b"1")
    monkeypatch.setattr(framedb._transport.http.Agent, "is_alive", lambda _: False)
    calls = [
        lambda store: store.get(key),
        lambda store: store.get_many([key]),
        lambda store: store.put(prefix + "b", b"2", if_absent=True),
    ]

    for call in calls:
        with framedb.connect(timeout=0.4, retry_for=0) as impatient:
            store = impatient.objects("alpha")
            eventually(lambda s=store: connects(s, key), "the client gets no connection")
            (connection,) = store._client.current().local._idle
            assert connection.patience == 0.1

            with agent.frozen(), pytest.raises(framedb.UnavailableError) as e:
                call(store)
            assert not isinstance(e.value, framedb.OutcomeUnknownError)

    assert db.objects("alpha").put(prefix + "b", b"3", if_absent=True)


def connects(store: framedb.Objects, key: str) -> bool:
    with contextlib.suppress(framedb.UnavailableError):
        pool = store._client.current().local
        pool._paused.clear()
        store.get(key)
        return bool(pool._idle)
    return False


def test_puts_follow_the_changes_of_their_token(tmp_path: Path, way: str, over_http: list[str]) -> None:
    tokens, own = tmp_path / "tokens", tmp_path / "own"
    tokens.touch(0o600)
    tokens.write_text("a admin first-token-0123456789\n")
    own.write_text("first-token-0123456789")

    def refusal() -> str:
        try:
            store.put("a", b"1")
        except framedb.PermissionDeniedError as e:
            return e.code
        return ""

    with (
        running(Agent(FRAMEDB_API_TOKENS_FILE=str(tokens))) as agent,
        framedb.connect(agent.addr, token_file=str(own)) as db,
    ):
        db.create_cluster("alpha")
        store = db.objects("alpha")
        assert (refusal(), bool(over_http)) == ("", way == "http")

        own.write_text("second-token-0123456789")
        tokens.write_text("a admin third-token-0123456789\nr reader second-token-0123456789\n")
        assert eventually(refusal, "the revoked token still writes") == "forbidden"  # with the second token

        over_http.clear()
        db._client.current().local._paused.clear()  # an upgrade may have met the revoked token
        assert (store.get("a"), bool(over_http), refusal()) == (b"1", way == "http", "forbidden")


RELEASED_PROGRAM = """
import pickle, sys, framedb
store, key = framedb.connect().objects(sys.argv[1]), sys.argv[2]
data = store.get(key)
store.put(key + "-copy", data)
assert store.get_many([key + "-copy"]) == [store.open(key).read()] == [data]
pickle.dump(store, sys.stdout.buffer)
"""


@pytest.mark.usefixtures("job_bucket")
def test_released_package_and_its_pickles_work(db: framedb.FrameDB, prefix: str, over_http: list[str]) -> None:
    db.objects(BUCKET).put(prefix + "a", FILE)
    env = {**os.environ, "PYTHONPATH": str(latest_release() / "client/python/src"), "PYTHONDONTWRITEBYTECODE": "1"}
    pickled = subprocess.check_output([sys.executable, "-c", RELEASED_PROGRAM, BUCKET, prefix + "a"], env=env)

    store = pickle.loads(pickled)
    with contextlib.closing(store._client):
        assert (store.get(prefix + "a-copy"), over_http) == (FILE, [])
