"""Runs the programs of examples/corpus, with the real model or with its stand-in."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import numpy as np
from agents import Agent, program
from test_examples import EXAMPLES, remove_groups

import framedb

DOCUMENTS = {
    "cat.txt": b"the cat sleeps on the sofa",
    "kitten.txt": b"a kitten sleeps on the bed",
    "long.txt": b"interest rates have risen " * 100,
    "empty.txt": b"",
    "bad.txt": b"\xff\xfe",
}


def run_job(source: str, folder: Path, store_comes_late: bool) -> tuple[list[int], str]:
    """Return the exit codes of the three programs, and what the writer has said."""
    options = ["--format", "data", "--include", "*.txt", "--resume", str(folder / "progress.json")]
    with ExitStack() as stack:

        def start(*command: object, stderr: int | None = None) -> subprocess.Popen[str]:
            env = {**os.environ, "OMP_NUM_THREADS": "1"}
            child = stack.enter_context(subprocess.Popen(list(map(str, command)), env=env, stderr=stderr, text=True))
            stack.callback(child.kill)
            return child

        writer = start(program(), "ingest", "--source", source, *options, folder / "corpus", stderr=subprocess.PIPE)
        embedder = start(sys.executable, EXAMPLES / "corpus" / "embedder.py", source)
        if store_comes_late:
            assert any("reader" in line for line in writer.stderr), "the writer has not waited for a reader"
        store = start(sys.executable, EXAMPLES / "corpus" / "store.py", f"text-embedder.{source}", "alpha")

        said = writer.stderr.read()
        return [child.wait(120) for child in (writer, embedder, store)], said


def check_corpus(agent: Agent, db: framedb.FrameDB, source: str, folder: Path) -> None:
    """Embed a corpus with a bad file, mend that file, and resume."""
    (folder / "corpus").mkdir()
    for name, text in DOCUMENTS.items():
        (folder / "corpus" / name).write_bytes(text)

    codes, said = run_job(source, folder, store_comes_late=True)
    assert (codes, "bad.txt" in said) == ([1, 1, 1], True), said

    (folder / "corpus" / "bad.txt").write_text("mended")
    codes, said = run_job(source, folder, store_comes_late=False)
    assert codes == [0, 0, 0], said
    remove_groups(agent, "store", "text-embedder")

    archive, results = db.objects("alpha"), []
    for name in DOCUMENTS:
        results.append([json.loads(line) for line in archive.get(f"vectors/{name}.jsonl").splitlines()])
        archive.delete(f"vectors/{name}.jsonl")
    assert [len(chunks) for chunks in results] == [1, 1, 3, 0, 1]

    cat, kitten, rates = (np.array(chunks[0]["vector"]) for chunks in results[:3])
    assert cat.shape == (384,)
    assert cat @ kitten > cat @ rates + 0.3
