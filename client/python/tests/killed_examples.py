"""Kills programs of examples/jobs half way, and resumes them. They run in the working directory."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
from agents import eventually
from job_examples import EXAMPLES
from PIL import Image

import framedb

# Runs a program, and prints a line for each input of a call. It hangs once the calls have had so many inputs.
_WATCHER = """
import runpy, sys, threading
from framedb._jobs.answers import part_answers
from framedb._jobs.executor.calls import Call

def watched(call, apply=Call._apply):
    global left
    if left == 0:
        print("hangs")
        threading.Event().wait()
    left -= len(call.parts)
    print("input\\n" * len(call.parts), end="")
    return apply(call)

Call._apply, part_answers.SAVE_INTERVAL = watched, 0
left, sys.argv = int(sys.argv[1]), sys.argv[2:]
runpy.run_path(sys.argv[0])
"""
_TOPICS = {
    "Cats": "The cat sleeps on the sofa.",
    "Banks": "Interest rates have risen!!",
    "Trains": "Our express is late tonight",
    "Kittens": "A kitten sleeps on the bed.",
}


def kill_and_resume(name: str, source: str, inputs: int, is_saved: Callable[[], bool]) -> int:
    """Kill a program after so many inputs, and return the number of inputs of its second start."""
    assert len((EXAMPLES / name).read_text().splitlines()) <= 12
    watcher, program = [sys.executable, "-u", "-c", _WATCHER], [str(EXAMPLES / name), source]

    with subprocess.Popen([*watcher, str(inputs), *program], stdout=subprocess.PIPE, text=True) as first:
        try:
            assert "hangs\n" in first.stdout
            eventually(is_saved, "the answers are not saved")
        finally:
            first.kill()
    return subprocess.check_output([*watcher, "-1", *program], text=True).count("input\n")


def check_chunks(db: framedb.FrameDB) -> None:
    """Two files have four texts each, of four chunks. The kill comes in the middle of the second file."""
    Path("wiki/data").mkdir(parents=True)
    Path("wiki/README.md").write_text("---\nlicense: mit\n---\n# Wiki\n")
    Path("wiki/.gitattributes").write_text("*.parquet filter=lfs diff=lfs merge=lfs -text\n")
    Path("wiki/dataset_infos.json").write_text("{}")
    texts = [" ".join([sentence] * 65) for sentence in _TOPICS.values()]
    for split in "test", "train":
        pq.write_table(pa.table({"title": list(_TOPICS), "text": texts}), f"wiki/data/{split}-00000-of-00001.parquet")

    def is_saved() -> bool:
        job = db.job("./wiki", "chunks", rows=True)
        saved = framedb.Objects(job._client, job.bucket).items("results/vectors.saved/")
        return sum(data.count(b'"value":') for _, data in saved) == 24

    assert kill_and_resume("chunks.py", "./wiki", 8 + 24, is_saved) == 8

    rows = pq.read_table("vectors.parquet").to_pylist()
    assert [(row["row"], row["part"]) for row in rows] == 2 * [(row, part) for row in range(4) for part in range(4)]
    assert " ".join(pq.read_table("chunks.parquet")["text"].to_pylist()) == " ".join(2 * texts)

    cats, *others = (np.array(row["value"]) for row in rows[16::4])
    assert (cats.shape, np.argmax([cats @ other for other in others])) == ((384,), 2)


def check_masks(db: framedb.FrameDB, photos: list[str]) -> None:
    """The folder `photos` has these images, and gets a broken one."""
    Path("photos/zz cut.jpg").write_bytes(b"\xff\xd8\xff")
    half = len(photos) // 2

    calls = kill_and_resume("masks.py", "./photos", half, lambda: db.job("./photos", "masks").status().done == half)
    assert calls == len(photos) + 1 - half

    masks = {str(path.relative_to("masks")) for path in Path("masks").rglob("*") if path.is_file()}
    assert masks == {f"{name}.png" for name in photos}
    for name in photos:
        with Image.open(f"photos/{name}") as photo, Image.open(f"masks/{name}.png") as mask:
            assert np.array_equal(mask, 255 * (np.array(photo.convert("L")) > 127))
