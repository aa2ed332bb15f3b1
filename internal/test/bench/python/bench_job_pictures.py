"""Turn a folder of small pictures into a table of vectors, in three ways. See internal/test/bench/jobpictures.go.

It reads its order as JSON, and prints the figures as JSON. Each way imports only what it needs.
"""

import io
import json
import os
import signal
import sys
import time
from pathlib import Path
from typing import Any

import numpy as np
from PIL import Image

ORDER = json.load(sys.stdin)
FLOATS = 256
FILES_IN_DIRECTORY = 1000

first_calls: list[float] = []
numbers = iter(range(1, sys.maxsize))  # Daft pickles it, which itertools.count does not allow


def embed(data: bytes) -> Any:
    """Return a picture's vector. With `calls`, that file gets a byte for each call that has finished."""
    if not first_calls:
        first_calls.append(time.time())
    if next(numbers) == ORDER["kill_at"]:
        for pid in (*(ORDER["victims"] or ()), os.getpid()):
            os.kill(pid, signal.SIGKILL)

    small = Image.open(io.BytesIO(data)).convert("L").resize((16, 16))
    vector = np.asarray(small, dtype="f4").ravel()

    if ORDER["calls"]:
        with Path(ORDER["calls"]).open("ab") as calls:
            calls.write(b".")
    return vector


def make() -> int:
    """Write JPEGs of about 3 KB. They are old, so that no scan waits for them."""
    random, old = np.random.default_rng(0), time.time() - 3600
    for number in range(ORDER["pictures"]):
        path = Path(ORDER["files"], f"{number // FILES_IN_DIRECTORY:04}", f"IMG_{number:07}.jpg")
        path.parent.mkdir(exist_ok=True)
        Image.fromarray(random.integers(0, 256, (64, 64, 3), "u1")).save(path)
        os.utime(path, (old, old))
    return int(ORDER["pictures"])


def loop() -> int:
    """Keep the vectors in memory."""
    import pyarrow as pa

    paths = sorted(Path(ORDER["files"]).glob("*/*.jpg"))
    floats = np.concatenate([embed(path.read_bytes()) for path in paths])
    return len(pa.table({"key": list(map(str, paths)), "vector": pa.FixedSizeListArray.from_arrays(floats, FLOATS)}))


def with_daft() -> int:
    """Use the native runner, which keeps the vectors in memory too."""
    os.environ.update(DO_NOT_TRACK="1", DAFT_ANALYTICS_ENABLED="0", DAFT_RUNNER="native", DAFT_PROGRESS_BAR="0")
    import daft

    def embed_all(column: Any) -> list[Any]:
        return [embed(data) for data in column.to_pylist()]

    vectors = daft.DataType.embedding(daft.DataType.float32(), FLOATS)
    if ORDER["batch"]:
        function = daft.func.batch(return_dtype=vectors, batch_size=ORDER["batch"])(embed_all)
    else:
        function = daft.func(return_dtype=vectors)(embed)

    files = daft.from_glob_path(f"{ORDER['files']}/*/*.jpg")
    return len(files.select("path", function(daft.col("path").download()).alias("vector")).to_arrow())


def with_job() -> int:
    """Store and sync each vector, and read them all back."""
    import framedb

    db = framedb.connect(ORDER["address"]) if ORDER["address"] else framedb  # which starts the personal agent
    job = db.job(ORDER["folder"], ORDER["name"], version=ORDER["version"], checkpoint_dir=ORDER.get("checkpoint_dir"))
    if ORDER["batch"]:
        job.run(lambda items: [{"vector": embed(item.read())} for item in items], batch=ORDER["batch"])
    else:
        job.run(lambda item: {"vector": embed(item.read())})
    return len(job.table())


if __name__ == "__main__":
    rows = {"make": make, "loop": loop, "daft": with_daft, "job": with_job}[ORDER["way"]]()
    print(json.dumps({"rows": rows, "first_call": min(first_calls, default=0)}))
