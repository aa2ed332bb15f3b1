"""Kills workers and their agent, refuses calls and edits files at random, over rows and videos.

In the end each part has exactly one right answer. Workers save each answer at once here, so a call is repeated only
if a kill or an edit has come between the call and its save. FRAMEDB_TEST_SEED repeats the choices of a run, and
FRAMEDB_TEST_ROUNDS makes it longer.
"""

from __future__ import annotations

import json
import os
import random
import signal
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from agents import Agent, eventually
from videos import make

import framedb

WORKERS, FRAMES = 3, 60

# It logs each call that succeeds. At its last call, it waits for the test to end it.
WORKER = """
import itertools, os, random, sys, threading, time, framedb
from framedb._jobs.executor import limiter
from framedb._jobs.answers import part_answers
from framedb._jobs.workers import part_health
from framedb._jobs.workers import threads

part_answers.SAVE_INTERVAL, threads.TERM_GRACE = 0, 3600
part_health.RESTS, part_health.FIRST_PROBE_PAUSE, limiter._FIRST_REST = (0, 0), 0.001, 0.001
kind, seed, last, workers, log = sys.argv[1], *map(int, sys.argv[2:5]), os.open(sys.argv[5], os.O_WRONLY | os.O_APPEND)
rng, count, failed = random.Random(seed), itertools.count(1), set()

class RefusedError(Exception):
    status_code = 429

def function(part):
    name = part["prompt"] if kind == "rows" else f"{part.key}@{part.position}"
    if next(count) == last:
        print("waiting", flush=True)
        sys.stdin.readline()

    luck = rng.random()
    if luck < 0.03:
        raise RefusedError
    if luck < 0.08 and name not in failed:
        failed.add(name)
        raise TimeoutError

    call = os.urandom(8).hex()
    os.write(log, f"{name} {call}\\n".encode())
    return {"name": name, "call": call}

options = {"workers": workers, "prepare": rng.choice([None, lambda part: part])}
if kind == "rows":
    framedb.job("model/rows/", kind, rows=True).run(function, keep_results=True, **options)
else:
    framedb.job("model/videos/", kind, fps=0).run(function, ordered=seed % 2 == 0, keep_results=True, **options)
"""


@pytest.fixture
def own() -> Iterator[Agent]:
    agent = Agent()
    try:
        yield agent.start()
    finally:
        agent.remove()


class Model:
    """`files` has the names of each object's parts, and `allowed` how many calls each name may have had."""

    def __init__(self, agent: Agent, db: framedb.FrameDB, kind: str, rng: random.Random, tmp_path: Path) -> None:
        self.agent, self.db, self.kind, self.rng = agent, db, kind, rng
        self.log = tmp_path / f"{kind}.log"
        self.log.touch()
        self.files: dict[str, list[str]] = {}
        self.allowed: Counter[str] = Counter()
        self.job = db.job("model/rows/", kind, rows=True) if kind == "rows" else db.job("model/videos/", kind, fps=0)

        for n in range(2):
            if kind == "rows":
                self.write(f"rows/{n}.jsonl", [f"{n}-{rng.randrange(50)}" for _ in range(FRAMES)])
            else:
                key = f"videos/{n}.mp4"
                self.files[key] = [f"{key}@{frame / 25}" for frame in range(FRAMES)]
                self.allowed.update(self.files[key])
                db.objects("model").put(key, make(tmp_path / "v.mp4", frames=FRAMES).read_bytes())

    def write(self, key: str, prompts: list[str]) -> None:
        self.allowed += Counter(prompts) - Counter(self.files.get(key, ()))
        self.files[key] = prompts
        self.db.objects("model").put(key, "".join(json.dumps({"prompt": p}) + "\n" for p in prompts).encode())

    def edit(self) -> None:
        key = self.rng.choice(sorted(self.files))
        prompts, at = list(self.files[key]), self.rng.randrange(len(self.files[key]))
        added = [self.rng.choice([prompts[0], f"new-{self.rng.random()}"]) for _ in range(self.rng.randrange(3))]
        prompts[at : at + self.rng.randrange(2)] = added
        self.write(key, prompts)

    def calls(self) -> list[list[str]]:
        return [line.split() for line in self.log.read_text().splitlines()]

    def saved(self) -> str:
        """Return the text of all that the job has stored."""
        return b"".join(data for _, data in self.db.objects("model").items(f"results/{self.kind}")).decode()

    def round(self, fault: str) -> None:
        workers = self.rng.choice([1, WORKERS])
        arguments = [self.kind, self.rng.randrange(1 << 30), self.rng.randint(5, 25) if fault else 0, workers, self.log]
        command = [sys.executable, "-c", WORKER, *map(str, arguments)]
        environment = {**os.environ, "FRAMEDB_ADDR": self.agent.addr}

        start = len(self.calls())
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment) as worker:
            try:
                self.disturb(worker, fault if worker.stdout.readline() else "", start)
            finally:
                worker.kill()
        eventually(lambda: not self.job.status().workers, "the worker does not leave")

    def disturb(self, worker: subprocess.Popen[bytes], fault: str, start: int) -> None:
        """Bring a fault upon a worker that waits. `start` is the number of calls before it."""
        before = len(self.calls())
        if fault and self.kind == "rows" and self.rng.random() < 0.7:
            self.edit()

        if fault == "term":
            worker.terminate()
        elif fault:
            self.await_saves(before)
            if fault == "agent":
                self.agent.end(signal.SIGKILL)
            worker.kill()
            worker.wait()
            if fault == "agent":
                self.agent.start()

            # Other threads have gone on, and their last answers may not have arrived.
            eventually(lambda: not self.job.status().workers, "the worker does not leave")
            stored = self.saved()
            self.allowed.update(name for name, call in self.calls()[start:] if call not in stored)

        worker.stdin.close()
        assert worker.wait(120) in ((-signal.SIGTERM, -signal.SIGKILL, 0) if fault else (0,))

    def await_saves(self, count: int) -> None:
        """Wait until the first calls are saved, unless an edit has removed their rows."""
        finished = self.calls()[:count]
        present = Counter(name for names in self.files.values() for name in names)

        def are_saved() -> bool:
            stored = self.saved()
            return all(call in stored or self.allowed[name] > present[name] for name, call in finished)

        eventually(are_saved, "finished calls are not saved")

    def check(self) -> None:
        rows: list[dict[str, Any]] = self.job.table().to_pylist()
        assert [(row["key"], row["name"]) for row in rows] == [
            (key, name) for key, names in self.files.items() for name in names
        ]
        assert len({row["call"] for row in rows}) == len(rows), "two parts share a call"

        assert not Counter(name for name, _ in self.calls()) - self.allowed, "calls were repeated"
        assert not list(self.db.objects("model").list(f"results/{self.kind}.partial/"))


@pytest.mark.slow
def test_each_part_gets_one_right_answer_under_faults(own: Agent, tmp_path: Path) -> None:
    seed = int(os.environ.get("FRAMEDB_TEST_SEED", "1"))
    print(f"FRAMEDB_TEST_SEED={seed}")
    rng = random.Random(seed)

    with framedb.connect(own.addr, retry_for=120) as db:
        db.create_bucket("model")
        for kind in "rows", "videos":
            model = Model(own, db, kind, rng, tmp_path)
            faults = ["kill", "term", "agent"] * int(os.environ.get("FRAMEDB_TEST_ROUNDS", "1"))
            for fault in [*rng.sample(faults, len(faults)), ""]:
                model.round(fault)
            model.check()
