"""Consumers in programs that gevent has patched."""

from __future__ import annotations

import subprocess
import sys

import pytest
from agents import counts, eventually

import framedb

PROGRAM = """
import os, signal, sys, time
source, group, order = sys.argv[1:]
if order == "import first":
    import framedb
import gevent.monkey
gevent.monkey.patch_all()
import framedb

db = framedb.connect()
def descriptors():
    with db.consume(source, last=1) as frames:
        assert frames.take(timeout=60)[0].data[-1] == 7
    return len(os.listdir("/proc/self/fd"))
db.put(source, {"1x1": b"\\7" * 300_000}, share=True)
counted = [descriptors() for _ in range(30)]
assert min(counted[-5:]) <= max(counted[:5]), counted

with db.consume(source, auto_ack=False) as frames:  # other greenlets run while one waits
    waiting = gevent.spawn(frames.take, timeout=60)
    gevent.sleep(0)
    key = db.put(source, {"1x1": b"x"})
    (frame,) = waiting.get()
    assert frame.key == key
    waiting = gevent.spawn(frames.take)
    gevent.spawn(frame.ack).get()
    waiting.kill()

signal.signal(signal.SIGTERM, lambda *_: sys.exit())
for frame in db.consume(source, group=group, last=1):
    if frame.deliveries == 3:
        os.kill(os.getpid(), signal.SIGTERM)
        time.sleep(60)
    frame.nack(0)
"""


@pytest.mark.slow
@pytest.mark.parametrize("order", ["patch first", "import first"])
def test_consumers_work_under_gevent(db: framedb.FrameDB, source: str, group: str, order: str) -> None:
    command = [sys.executable, "-W", "ignore", "-c", PROGRAM, source, group, order]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stderr) == (0, "")
    eventually(lambda: not counts(db, group)["pending"], "the frame is held")
    assert counts(db, group)["waiting"] == 1
