"""Run a job on the rows of one file, and print what that has taken. See internal/test/bench/jobrows.go.

Its arguments are `ADDRESS FOLDER NAME WORKERS SECONDS`, of which the last is the time of a call.
"""

import json
import re
import sys
import time
from pathlib import Path

import framedb

address, folder, name, workers, seconds = *sys.argv[1:4], int(sys.argv[4]), float(sys.argv[5])
calls: list[tuple[float, float]] = []


def wait(row: framedb.JobRow) -> None:
    """Stand for the call of an API."""
    began = time.monotonic()
    time.sleep(seconds)
    calls.append((began, time.monotonic()))


start = time.process_time()
framedb.connect(address).job(folder, name, rows=True).run(wait if seconds else lambda row: None, workers=workers)

busy = sum(end - began for began, end in calls) / (calls[-1][1] - min(calls)[0]) if calls else 0
# The peak of getrusage would include that of the parent, which has built the file.
peak = int(re.findall(r"VmHWM:\s+(\d+)", Path("/proc/self/status").read_text())[0]) << 10
print(json.dumps({"seconds": time.process_time() - start, "peak": peak, "busy": busy}))
