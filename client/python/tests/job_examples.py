"""Runs the programs of examples/jobs, with their real models or with stand-ins."""

from __future__ import annotations

import ast
import io
import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import tifffile
from jobs import Folder

import framedb

EXAMPLES = Path(__file__).parents[1] / "examples" / "jobs"
SHARDS = {
    "a.parquet": ["interest rates have risen", "a kitten sleeps on the bed"],
    "b.parquet": ["the cat sleeps on the sofa", "prices fell in March", "our train is late"],
}


def run_example(name: str, *arguments: str) -> list[str]:
    command = [sys.executable, str(EXAMPLES / name), *arguments]
    done = subprocess.run(command, env={**os.environ, "OMP_NUM_THREADS": "1"}, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


def check_embed(folder: Folder) -> None:
    for name, texts in SHARDS.items():
        pq.write_table(pa.table({"text": texts}), shard := io.BytesIO())
        folder.put({name: shard.getvalue(), "README": b"not a shard"})

    found = [ast.literal_eval(line) for line in run_example("embed.py", folder.path, "the cat sleeps")]
    assert found[:2] == [
        {"key": f"{folder.name}/b.parquet", "text": "the cat sleeps on the sofa"},
        {"key": f"{folder.name}/a.parquet", "text": "a kitten sleeps on the bed"},
    ]


def check_tiles(folder: Folder) -> None:
    """Two tiles of a picture are the same, and differ from the other two."""
    picture = np.zeros((512, 512, 3), np.uint8)
    picture[:256, :256] = picture[256:, 256:] = np.random.default_rng(1).integers(0, 255, (256, 256, 3))
    tifffile.imwrite(slide := io.BytesIO(), picture, tile=(256, 256))
    folder.put({"slide.tif": slide.getvalue()})

    assert run_example("tiles.py", folder.path) == ["4 tiles"]
    vectors = {(row["x"], row["y"]): row["vector"] for row in framedb.job(folder.path, "tiles").table().to_pylist()}
    assert len(vectors[0, 0]) == 384
    assert np.allclose(vectors[0, 0], vectors[256, 256])
    assert not np.allclose(vectors[0, 0], vectors[256, 0])


def transcribe(folder: Folder, sound: str, place: Path) -> str:
    """Return what the example hears in a video whose sound comes from a filter of ffmpeg."""
    inputs = ["-f", "lavfi", "-i", "color=size=32x32:rate=2:duration=3", "-f", "lavfi", "-i", sound]
    subprocess.run(["ffmpeg", "-v", "error", *inputs, "-c:v", "mjpeg", "-c:a", "flac", place / "talk.mkv"], check=True)
    folder.put({"talk.mkv": (place / "talk.mkv").read_bytes()})

    (line,) = run_example("transcribe.py", folder.path)
    return line.removeprefix(f"{folder.name}/talk.mkv").strip()
