"""Measure `job.table()`, and print the figures as JSON. See internal/test/bench/jobtable.go.

Its arguments are the directory of the package, an agent's address, a folder, and `vectors` or `masks`. It first runs
that job, if anything is left.
"""

import json
import re
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, sys.argv[1])

import numpy as np
import numpy.ma
import pyarrow as pa
import pyarrow.compute
import pyarrow.parquet as pq

import framedb

RESULTS = {"vectors": {"vector": np.arange(384, dtype="f4")}, "masks": {"mask": np.ones((128, 128, 3), "u1")}}


def memory(field: str) -> int:
    """Return a figure of proc_pid_status(5) in bytes."""
    return int(re.findall(rf"{field}:\s+(\d+)", Path("/proc/self/status").read_text())[0]) << 10


def timed(function: Any, *arguments: Any) -> tuple[Any, float]:
    """Return what a call returns, and its seconds."""
    start = time.monotonic()
    return function(*arguments), time.monotonic() - start


def main() -> None:
    """Load the table once. pyarrow's libraries are loaded before, so that they count for neither figure."""
    address, folder, name = sys.argv[2:]
    job = framedb.connect(address).job(folder, name)
    job.run(lambda items: [RESULTS[name]] * len(items), batch=32)
    pa.concat_tables([pa.table({"a": [np.ones(1, kind)]}) for kind in ("u1", "f4")], promote_options="permissive")

    Path("/proc/self/clear_refs").write_text("5")  # resets the peak
    before = memory("VmRSS")
    table, seconds = timed(job.table)
    growth = memory("VmHWM") - before

    with tempfile.NamedTemporaryFile() as file:
        pq.write_table(table, file.name)
        pq.read_table(file.name)
        parquet = timed(pq.read_table, file.name)[1]

    data = len(table) * sum(array.nbytes for array in RESULTS[name].values())
    print(json.dumps({"rows": len(table), "seconds": seconds, "parquet": parquet, "growth": growth, "data": data}))


if __name__ == "__main__":
    main()
