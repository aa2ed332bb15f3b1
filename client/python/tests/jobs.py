"""A folder of a test's own in a bucket, and workers as processes."""

from __future__ import annotations

import contextlib
import itertools
import os
import subprocess
import sys
import textwrap
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import framedb

BUCKET = "jobs"
_numbers = itertools.count(1)


def results_so_far(job: framedb.Job, **options: Any) -> Iterator[Any]:
    """Yield the whole results, also of an unfinished job. `partial` would add those of unfinished objects."""
    try:
        yield from job.results(**options)
    except framedb.ConflictError as e:
        if "is unfinished" not in str(e):
            raise


class Folder:
    """Its `job` has the folder's name."""

    def __init__(self, db: framedb.FrameDB) -> None:
        self.name = f"f{next(_numbers)}"
        self.path = f"{BUCKET}/{self.name}/"
        self.objects = db.objects(BUCKET)
        self.job = db.job(self.path, self.name)
        self.processes = contextlib.ExitStack()

    def put(self, files: Mapping[str, bytes]) -> None:
        for name, data in files.items():
            self.objects.put(f"{self.name}/{name}", data)

    def fill(self, count: int) -> dict[str, str]:
        """Store objects whose text is their name, and return these texts."""
        texts = {f"{i:03}": f"{i:03}" for i in range(count)}
        self.put({name: text.encode() for name, text in texts.items()})
        return texts

    def results(self) -> dict[str, Any]:
        return {key.removeprefix(f"{self.name}/"): value for key, value in results_so_far(self.job)}

    def delete_saved_answers(self) -> None:
        """Leave only the results, as `prune` did up to data format 11."""
        for info in list(self.objects.list(f"results/{self.name}.saved/")):
            self.objects.delete(info.key)

    def start(self, code: str, **options: Any) -> subprocess.Popen[str]:
        """Start a program in which `job` is this folder's job. It is killed after the test."""
        head = f"import os, signal, sys, time, framedb\njob = framedb.job({self.path!r}, {self.name!r})\n"
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        command = [sys.executable, "-u", "-c", head + textwrap.dedent(code)]

        process = self.processes.enter_context(subprocess.Popen(command, text=True, **pipes | options))
        self.processes.callback(process.kill)
        return process


@contextlib.contextmanager
def new_folder(db: framedb.FrameDB) -> Iterator[Folder]:
    folder = Folder(db)
    with folder.processes:
        yield folder


def link_texts(folder: Folder, origin: Path, count: int) -> None:
    """Make a folder a link to files like those of `Folder.fill`."""
    for i in range(count):
        (origin / f"{i:03}").write_text(f"{i:03}")
        os.utime(origin / f"{i:03}", (1e9, 1e9))  # a scan waits for a new file

    with framedb.connect(retry_for=120) as db:
        db.create_link(folder.path, origin.resolve())
