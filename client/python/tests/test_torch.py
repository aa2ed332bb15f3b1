"""The PyTorch data set. PyTorch is large, so tests/loader.py uses a stand-in if it is not installed."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
from agents import eventually

import framedb


def test_four_workers_share_the_frames(db: framedb.FrameDB, sources: Callable[[int], list[str]]) -> None:
    halls = sources(4)
    want = [(source, n) for source in halls for n in range(5)]

    def rows() -> list[dict[str, Any]]:
        return [s for g in db.groups() for s in g["sources"] if s["source"] in halls]

    command = [sys.executable, str(Path(__file__).with_name("loader.py")), str(len(want)), *halls]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as program:
        try:
            eventually(lambda: len({s.get("consumer") for s in rows()} - {None}) == 4, "the sources are not shared")
            for source, n in want:
                db.put(source, np.full((2, 2, 3), n, np.uint8), format="bgr24")
            said, _ = program.communicate(timeout=120)
        finally:
            program.kill()
    assert sorted(said.splitlines()) == [f"{source} {n}" for source, n in want]
    eventually(lambda: not rows(), "the group is left")
    eventually(lambda: all(len(list(db.frames(source))) == 1 for source in halls), "frames are left")
