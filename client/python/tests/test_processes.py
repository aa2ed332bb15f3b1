"""Consumers and what happens to their processes: agents that end, forks, Ctrl-C, programs that are killed."""

from __future__ import annotations

import contextlib
import gc
import multiprocessing
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from multiprocessing.connection import Connection
from pathlib import Path

import pytest
from agents import Agent, eventually

import framedb


@pytest.fixture
def private_agent() -> Iterator[Agent]:
    """An agent that the test may end."""
    agent = Agent()
    try:
        agent.start()
        with framedb.connect(agent.addr) as db:
            db.create_cluster("alpha")
            db.map("camera")
        yield agent
    finally:
        agent.remove()


def test_consumer_keeps_frames_after_agent_kill(private_agent: Agent) -> None:
    with framedb.connect(private_agent.addr) as db, db.consume("camera", group="g", keep_last=10) as frames:
        written = [db.put("camera", {"1x1": b"x"}) for _ in range(3)]
        got = frames.take(2, timeout=60)
        private_agent.end(signal.SIGKILL)
        db.put("camera", {"1x1": b"x"})  # writes directly to Redis, without the agent
        private_agent.start()
        got += frames.take(2, timeout=60)
        while len(got) < 4:
            got += frames.take(2, timeout=60)
        assert [f.key for f in got[:3]] == written
        assert [f.deliveries for f in got] == [1, 1, 1, 1]


@pytest.mark.slow
def test_client_recovers_after_redis_restarts_empty(private_agent: Agent) -> None:
    with framedb.connect(private_agent.addr, retry_for=60) as db, db.consume("camera", group="g") as frames:
        db.put("camera", {"1x1": b"x"})
        assert frames.take(timeout=60)
        private_agent.kill_redis()  # and the function that announces frames is gone, too

        def put_and_take() -> list[framedb.Frame]:
            with contextlib.suppress(framedb.OutcomeUnknownError):  # a frame was in flight
                db.put("camera", {"1x1": b"x"}, meta="again")
            return frames.take(timeout=1)

        (frame,) = eventually(put_and_take, "the consumer gets nothing", timeout=120)
        assert frame.restarted
        eventually(lambda: [f for f in put_and_take() if f.meta == "again"], "the writer does not announce its frames")


@pytest.mark.slow
def test_calls_wait_for_an_agent_that_restarts(private_agent: Agent) -> None:
    with framedb.connect(private_agent.addr, retry_for=120) as db:
        db.clusters()
        private_agent.end(signal.SIGKILL)
        again = threading.Thread(target=private_agent.start)
        again.start()
        assert [c.name for c in db.clusters()] == ["alpha"]
        again.join()
    private_agent.end(signal.SIGKILL)
    with (
        framedb.connect(private_agent.addr, retry_for=0.1) as db,
        pytest.raises(framedb.UnavailableError, match="FRAMEDB_ADDR"),
    ):
        db.clusters()


def _child(consumer: framedb.Consumer, db: framedb.FrameDB, source: str, group: str, pipe_end: Connection) -> None:
    try:
        consumer.take(timeout=1)
    except framedb.UnavailableError as e:
        pipe_end.send(str(e))
    with framedb.consume(source, group=group) as own_consumer:
        pipe_end.send(db.put(source, {"1x1": b"from the child"}))  # a connection of its own
        pipe_end.send([f.key for f in own_consumer.take(timeout=0)])


@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded:DeprecationWarning")
def test_forked_child_needs_own_consumer(db: framedb.FrameDB, source: str, group: str) -> None:
    consumer = framedb.consume(source, group=group)
    first = db.put(source, {"1x1": b"x"})
    assert [f.key for f in consumer.take(timeout=60)] == [first]
    parent_end, child_end = multiprocessing.Pipe()
    child = multiprocessing.get_context("fork").Process(target=_child, args=(consumer, db, source, group, child_end))
    child.start()
    child_end.close()  # so that recv fails if the child does
    assert "call framedb.consume() in this process" in parent_end.recv()
    key = parent_end.recv()
    assert key != first
    assert parent_end.recv() == []  # the parent has the source
    assert [f.key for f in consumer.take(timeout=60)] == [key]
    child.join()
    assert child.exitcode == 0
    consumer.close()


FORKS = """
import os, sys, framedb
frames = framedb.consume(sys.argv[1], group=sys.argv[2], last=1)
print(frames.take(timeout=60)[0].key, flush=True)
if os.fork() == 0:
    print("forked", flush=True)
sys.stdin.read()
"""


def test_child_does_not_keep_parent_frames(db: framedb.FrameDB, source: str, group: str) -> None:
    """The agent notices a killed program only if no child keeps its connection open."""
    key = db.put(source, {"1x1": b"x"})
    command, pipe = [sys.executable, "-c", FORKS, source, group], subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True) as parent:  # the end of stdin ends the child
        assert parent.stdout
        assert [parent.stdout.readline(), parent.stdout.readline()] == [f"{key}\n", "forked\n"]
        parent.kill()
        with framedb.consume(source, group=group) as other:
            assert [f.key for f in other.take(timeout=60)] == [key]


PROGRAM = """
import sys, framedb
frames = framedb.consume(sys.argv[1], group=sys.argv[2], keep_last=10)
print("ready", flush=True)
for frame in frames:
    print(frame.key, flush=True)
    sys.stdin.readline()
"""


@pytest.mark.parametrize("sig", [signal.SIGKILL, signal.SIGINT])
def test_frames_of_exited_program_are_redelivered(
    db: framedb.FrameDB, source: str, group: str, sig: signal.Signals
) -> None:
    command = [sys.executable, "-c", PROGRAM, source, group]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as program:
        assert program.stdin
        assert program.stdout
        assert program.stderr
        assert program.stdout.readline() == "ready\n"
        first = db.put(source, {"1x1": b"x"})
        assert program.stdout.readline().strip() == first
        program.stdin.write("next\n")
        program.stdin.flush()
        second = db.put(source, {"1x1": b"x"})
        assert program.stdout.readline().strip() == second
        program.send_signal(sig)
        program.stdin.close()  # a signal just before the read does not interrupt it
        output = program.stderr.read()
        assert ("KeyboardInterrupt" in output) == (sig == signal.SIGINT)
    with framedb.consume(source, group=group, keep_last=10) as frames:
        assert [f.key for f in frames.take(9, timeout=60)] == [second]


def test_ctrl_c_releases_frames_and_consumer_resumes(db: framedb.FrameDB, source: str, group: str) -> None:
    """In a notebook, the last traceback keeps the consumer of an interrupted cell alive."""
    frames = framedb.consume(source, group=group)
    main = threading.get_ident()

    def interrupt() -> None:
        eventually(lambda: sys._current_frames()[main].f_code.co_name == "readinto", "nobody waits for a frame")
        signal.pthread_kill(main, signal.SIGINT)

    interrupter = threading.Thread(target=interrupt)
    interrupter.start()
    with pytest.raises(KeyboardInterrupt):
        frames.take(timeout=60)
    interrupter.join()
    with framedb.consume(source, group=group) as other:
        key = db.put(source, {"1x1": b"x"})
        assert [f.key for f in other.take(timeout=60)] == [key]
    key = db.put(source, {"1x1": b"x"})
    assert [f.key for f in frames.take(timeout=60)] == [key]
    frames.close()


def test_notebook_cell_rerun_leaks_nothing(db: framedb.FrameDB, source: str) -> None:
    cell = compile(f"frames = framedb.consume({source!r}, last=1)\nseen = frames.take(timeout=60)", "cell", "exec")
    db.put(source, {"1x1": b"x"})
    names = {"framedb": framedb}
    threads = threading.active_count()
    for _ in range(20):
        exec(cell, names)
        assert names["seen"]

    def groups() -> int:
        return len([g for g in db.groups() if source in [s["source"] for s in g["sources"]]])

    eventually(lambda: groups() == 1, "groups are left")
    names.clear()
    eventually(lambda: groups() == 0, "the last group is left")
    eventually(lambda: threading.active_count() <= threads, "threads are left")


def test_unreferenced_resources_are_closed(source: str) -> None:
    def descriptors() -> set[str]:
        found = set()
        for link in Path("/proc/self/fd").iterdir():
            with contextlib.suppress(OSError):  # closed meanwhile
                found.add(str(link.readlink()))
        return {name for name in found if name.startswith("socket:")}

    before = descriptors()
    assert not gc.isenabled()  # no cycle of references keeps a connection open
    db = framedb.connect()
    db.get(db.put(source, {"1x1": b"x"}))
    consumer = db.consume(source, last=1)
    frame = consumer.take(timeout=60)
    assert len(descriptors() - before) >= 3
    del db, consumer
    eventually(lambda: descriptors() <= before, "connections are open")
    assert frame
