"""A program in a container beside the agent's: it has the socket, and a network of its own."""

from __future__ import annotations

import os
import subprocess
import sys

from agents import ROOT

import framedb

PROGRAM = """
import logging
import sys
import framedb
from framedb_api.framedb import FrameDB

with framedb.connect(retry_for=120) as db:
    assert db._data.is_direct, "the agent has not given the password"
    key = db.put(sys.argv[1], {"1x1": b"the frame"})
    assert bytes(db.get(key).data) == b"the frame"
    assert db._data.get(sys.argv[1], [f"{key}__1x1"]) == [b"the frame"]

    first = FrameDB({}, None, logging.getLogger())
    first._data = db._data
    print(first.push_sync(first._FrameDB__handle_new_connection(sys.argv[1])[1], {"own": b"value"}))
    print(first.get_frames_from(sys.argv[1], ["own"]))
"""


def test_program_without_a_route_to_redis_goes_through_the_agent(db: framedb.FrameDB, source: str) -> None:
    contained = ["unshare", "--map-root-user", "--net", sys.executable, "-c", PROGRAM, source]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "client" / "python" / "src")}

    with db.consume(source) as frames:
        done = subprocess.run(contained, env=environment, capture_output=True, text=True, timeout=300)
        assert done.returncode == 0, done.stderr
        for words in ("Redis is not reachable from here", "network_mode: service:framedb"):
            assert done.stdout.count(words) == 2, done.stdout
        assert bytes(frames.take(timeout=60)[0].data) == b"the frame"
