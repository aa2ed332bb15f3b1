"""Runs the programs of examples/cameras, with real models or with their stand-ins."""

from __future__ import annotations

import os
import subprocess
import sys
from contextlib import ExitStack
from typing import Any

import numpy as np
from agents import Agent, program
from test_examples import EXAMPLES, remove_groups

import framedb


def run_stages(agent: Agent, source: str, video: str, detectors: int) -> list[tuple[framedb.Frame, Any]]:
    """Send a frame of each second through the stages, and return what comes out, with its vectors."""
    stages = [("detector", source)] * detectors + [("tracker", "detector.*"), ("embedder", "tracker.*")]
    commands = [[sys.executable, str(EXAMPLES / "cameras" / f"{name}.py"), reads] for name, reads in stages]
    options = ["--fps", "1", "--sizes", "1280x720,640x360", "--wait-for", "index"]
    commands.append([program(), "ingest", "--source", source, *options, video])

    results = []
    with ExitStack() as stack:
        frames = stack.enter_context(framedb.consume("embedder.*", group="index", until_end=True))
        children = []
        for command in commands:
            children.append(stack.enter_context(subprocess.Popen(command, env={**os.environ, "OMP_NUM_THREADS": "1"})))
            stack.callback(children[-1].kill)

        while not frames.ended:
            assert not any(child.poll() for child in children), "a program has failed"
            results += [(frame, frame.get("vectors")) for frame in frames.take(timeout=1)]
        assert children[-1].wait(120) == 0

    remove_groups(agent, "index", "embedder", "tracker", "detector")
    return results


def check_one_person(results: list[tuple[framedb.Frame, Any]]) -> None:
    """Check the results for a video of four seconds with one person in it."""
    assert [frame.meta["index"] for frame, _ in results] == [1, 2, 3]
    people = [{entry["track"] for entry in frame.boxes if entry["label"] == "person"} for frame, _ in results]
    assert set.intersection(*people)

    for frame, vectors in results:
        assert (vectors.shape, vectors.dtype) == ((len(frame.boxes), 384), np.float32)
