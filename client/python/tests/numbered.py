"""The same job on files, on rows and on frames. Each input has a number."""

from __future__ import annotations

import json
import subprocess
import textwrap
from pathlib import Path
from typing import Any

from agents import eventually
from jobs import Folder
from videos import make

import framedb

KINDS = ["files", "rows", "frames", "unordered frames"]
PARTS = KINDS[1:]

# For a program that `Numbered.start` runs.
NUMBER = "number = lambda given: int(given.text()) if isinstance(given, framedb.JobItem) else given.number"


class RefusedError(Exception):
    status_code = 429


def number(given: Any) -> int:
    if isinstance(given, framedb.JobItem):
        return int(given.text())
    return given["n"] if isinstance(given, framedb.JobRow) else int(Path(given.key).stem) + given.number


def answer(given: Any) -> dict[str, int]:
    return {"n": number(given)}


class Numbered:
    def __init__(self, db: framedb.FrameDB, folder: Folder, kind: str, tmp_path: Path) -> None:
        self.folder, self.kind, self._tmp_path = folder, kind, tmp_path
        self._job_options = {"files": {}, "rows": {"rows": True}}.get(kind, {"fps": 0})
        self._run_options = {"ordered": False} if kind == "unordered frames" else {}
        self.job = db.job(folder.path, folder.name, **self._job_options)

    def fill(self, count: int, objects: int = 1) -> None:
        """Store the inputs from 0 on. Rows and frames are spread over so many objects."""
        each = count // objects
        if self.kind == "files":
            self.folder.fill(count)
        elif self.kind == "rows":
            lines = [json.dumps({"n": n}).encode() + b"\n" for n in range(count)]
            self.folder.put({f"{n:03}.jsonl": b"".join(lines[n : n + each]) for n in range(0, count, each)})
        else:
            video = make(self._tmp_path / "v.mp4", frames=each).read_bytes()
            self.folder.put({f"{n:03}.mp4": video for n in range(0, count, each)})

    def run(self, function: Any, **options: Any) -> framedb.JobCounts:
        return self.job.run(function, keep_results=True, **self._run_options, **options)

    def answers(self) -> list[int]:
        return [row["n"] for row in self.job.table(partial=True).to_pylist()]

    def name(self, n: int) -> str:
        """Return how an error names an input of the first object."""
        names = {"files": f"/{n:03}", "rows": f"row {n} (line {n + 1})"}
        return names.get(self.kind, f"the frame at {n / 25:.3f} s")

    def start(self, code: str) -> subprocess.Popen[str]:
        """Start a program that has `run` and, for the first object, `number`."""
        job = f"job = framedb.job({self.folder.path!r}, job.name, **{self._job_options})"
        run = f"run = lambda function, **options: job.run(function, **{self._run_options}, **options)"
        return self.folder.start("\n".join([job, run, NUMBER, textwrap.dedent(code)]))

    def restart_until_it_survives(self, code: str, most: int) -> str:
        """Return the standard error of the first program that is not killed."""
        for _ in range(most):
            worker = self.start(code)
            _, said = worker.communicate(timeout=120)
            eventually(lambda: not self.job.status().workers, "the worker does not leave")
            if worker.returncode != -9:
                return said
        raise AssertionError(f"{most} programs were killed")
