"""The recorded results of a stage, and answers that break off."""

from __future__ import annotations

import http.client
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest
from agents import Agent, eventually

import framedb

pytestmark = pytest.mark.slow

MANUAL = Path(__file__).parents[3] / "docs" / "cameras" / "recording.md"
START = 1798192800  # 2026-12-25T10:00:00Z
SECONDS = [*range(60), *range(120, 130)]  # in between, the detector was down
SEEN = [n for n in SECONDS if not 10 <= n < 30]  # at the other times, nobody was there


@pytest.fixture(scope="module")
def recorder() -> Iterator[Agent]:
    agent = Agent("--s3-listen=127.0.0.1:0").start()
    try:
        with framedb.connect(agent.addr, retry_for=120) as db:
            db.create_cluster("alpha")
            agent.run("storage", "create", "archive", "--node-tag", "node-1")
            db.map("gate")
            db.start_recording("gate", "archive")
            db.start_stage_recording("detector", "archive", keep=3600)
            detect(db)
            db.stop_stage_recording("detector")
            db.put("gate", np.zeros((16, 16, 3), np.uint8), time=START + 3600)  # this closes the last segment
            eventually(lambda: is_stored(db, "gate") and is_stored(db, "detector.gate"), "the end is not stored")
        yield agent
    finally:
        agent.remove()


def detect(db: framedb.FrameDB) -> None:
    with db.consume("gate", group="detector", forward=True) as detector:
        for n in SECONDS:
            db.put("gate", np.zeros((16, 16, 3), np.uint8), time=START + n)
            (frame,) = detector.take(timeout=60)
            if n in SEEN:
                box = {"box": [1, 2, 3, 4], "label": "car" if n % 4 else "person"}
                frame.forward({"boxes": [box], "note": "x" * 1000})
            else:
                frame.ack()


def is_stored(db: framedb.FrameDB, source: str) -> bool:
    try:
        return bool(db.recording(source).ranges(START + SECONDS[-1], START + 200).ranges)
    except framedb.NotFoundError:
        return False


@pytest.fixture
def recorded(recorder: Agent) -> Iterator[framedb.FrameDB]:
    with framedb.connect(recorder.addr, retry_for=120) as db:
        yield db


def test_results_are_found_by_label(recorded: framedb.FrameDB) -> None:
    detected = recorded.recording("detector.gate")
    results = detected.results(START, START + 129, label="person")
    assert [(round(a - START), b - START) for a, b in results.gaps] in ([(60, 120)], [(59, 120)])

    found = list(results)
    assert [r.time - START for r in found] == [n for n in SEEN if n % 4 == 0]
    assert (found[0].source, found[0].meta["boxes"][0]["box"]) == ("detector.gate", [1, 2, 3, 4])
    assert b"".join(recorded.recording(found[1].origin).mp4(found[1].time - 2, found[1].time + 2))

    nobody, down = detected.results(START + 12, START + 28), detected.results(START + 70, START + 80)
    assert (list(nobody), nobody.gaps) == ([], [])
    assert (list(down), down.gaps) == ([], [(START + 70, START + 80)])
    assert all(o.expires for o in recorded.objects("archive").list("recordings/detector.gate/"))


def test_answers_resume_after_a_disconnect(recorded: framedb.FrameDB) -> None:
    def reset(_: int) -> bytes:
        raise http.client.IncompleteRead(b"")

    for answer, want in [
        (recorded.recording("gate").frames(START, START + 129.5), SECONDS),
        (recorded.recording("gate").frames(START, START + 129.5, fps=1 / 3), [n for n in SECONDS if n % 3 == 0]),
        (recorded.recording("detector.gate").results(START, START + 129.5), SEEN),
    ]:
        got = []
        for item in answer:
            got.append(item.time - START)
            if len(got) % 7 == 0:  # the agent would take a minute to give up on a slow reader
                answer._response.read = reset
        assert got == want


def test_manual_query_runs_over_s3(recorder: Agent, tmp_path: Path) -> None:
    """Unlike the page's own example, this recording has empty segments and several labels."""
    (program,) = re.findall(r"# count\.py\n(.*?)```", MANUAL.read_text(), re.DOTALL)
    program = program.replace("2025-06-01", "2026-12-25").replace('"car"', '"person"')
    printed = "minute,frames 2026-12-25T10:00,10 2026-12-25T10:02,3"
    env = {
        "FRAMEDB_ADDR": recorder.addr,
        "PYTHONPATH": os.pathsep.join(sys.path),
        "HOME": str(tmp_path),
        "AWS_EC2_METADATA_DISABLED": "true",
    }
    command = [sys.executable, "-c", program]
    done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=300)
    assert (done.returncode, done.stdout.split()) == (0, printed.split()), done.stderr
