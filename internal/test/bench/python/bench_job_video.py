"""Get the arrays of a video's frames, and print their number and the CPU time. See internal/test/bench/jobvideo.go.

Its arguments are `FPS opencv FILE`, or `FPS framedb ADDRESS FOLDER NAME`.
"""

import json
import re
import sys
import time
from pathlib import Path

import av.filter  # noqa: F401 - no import is measured
import cv2

import framedb


def with_opencv(fps: int, file: str) -> int:
    """Decode all frames, as OpenCV must, and convert the wanted ones."""
    capture, frames, count = cv2.VideoCapture(file), 0, 0
    step = round(capture.get(cv2.CAP_PROP_FPS) / fps) if fps else 1
    while capture.grab():
        if frames % step == 0:
            count += capture.retrieve()[1].ndim == 3
        frames += 1
    return count


def with_framedb(fps: int, address: str, folder: str, name: str) -> int:
    """Run a job, and read its results."""
    job = framedb.connect(address).job(folder, name, fps=fps)
    job.run(lambda frame: {"shape": frame.numpy().shape})
    return sum(len(lines) for _, lines in job.results())


if __name__ == "__main__":
    start = time.process_time()
    count = {"opencv": with_opencv, "framedb": with_framedb}[sys.argv[2]](int(sys.argv[1]), *sys.argv[3:])
    peak = int(re.findall(r"VmHWM:\s+(\d+)", Path("/proc/self/status").read_text())[0]) / 1024
    print(json.dumps({"frames": count, "seconds": time.process_time() - start, "peak": peak}))
