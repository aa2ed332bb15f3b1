"""The programs behind one 1080p camera in `bench -run video`. Each finished array writes a byte.

The arguments are WAY SHAPE PROGRAMS CAMERA; internal/test/bench/videodefaults.go describes them.
"""

import mmap
import multiprocessing
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

import cv2
import numpy as np

import framedb

WIDTH, HEIGHT = 1920, 1080
SLOTS = 16  # of the ring in shared memory
SLOW_EVERY = 5
SLOW_WORK = 0.17  # seconds; the next frame after that is the fifth

way, shape, programs, camera = sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4]
every = SLOW_EVERY if shape == "slow" else 1
context = multiprocessing.get_context("fork")
queues = [context.Queue(4) for _ in range(programs)]
begun = context.RawArray("b", programs)
ring = np.frombuffer(mmap.mmap(-1, SLOTS * WIDTH * HEIGHT * 3 // 2), np.uint8).reshape(SLOTS, -1, WIDTH)


def is_handed_to(position: int) -> bool:
    """Report whether the program at this position gets its frames from the one before."""
    return shape == "stages" and 0 < position < programs


def from_framedb(position: int) -> Iterator[Any]:
    """Yield the arrays of a consumer with the defaults."""
    source = f"{camera}-{position - 1}.*" if is_handed_to(position) else camera
    forward = is_handed_to(position + 1)

    for frame in framedb.consume(source, group=f"{camera}-{position}", forward=forward):
        yield frame.numpy()
        if forward:
            frame.forward({"stage": position})
        if shape == "slow":
            time.sleep(SLOW_WORK)


def capture() -> Iterator[Any]:
    """Decode the camera in this program, and convert only the frames that it takes."""
    os.environ["OPENCV_FFMPEG_CAPTURE_OPTIONS"] = "rtsp_transport;tcp"
    video = cv2.VideoCapture(camera)
    while all(video.grab() for _ in range(every)):
        yield video.retrieve()[1]


def from_cv2(position: int) -> Iterator[Any]:
    """Yield the arrays of cv2. Stages pass them through queues."""
    decoded = capture()
    while True:
        picture = queues[position].get() if is_handed_to(position) else next(decoded)
        yield picture
        if is_handed_to(position + 1):
            queues[position + 1].put(picture)


def from_ring(position: int) -> Iterator[Any]:
    """Yield arrays that are converted from shared memory. Stages pass on the slot's number."""
    if way == "ring-one-thread":
        cv2.setNumThreads(1)

    while True:
        slot = queues[position].get()
        yield cv2.cvtColor(ring[slot], cv2.COLOR_YUV2BGR_I420)
        if is_handed_to(position + 1):
            queues[position + 1].put(slot)


def fill_ring() -> None:
    """Read yuv420p from ffmpeg's pipe straight into shared memory, and tell the programs."""
    command = f"ffmpeg -nostdin -v fatal -threads 1 -fpsprobesize 0 -rtsp_transport tcp -i {camera}"
    command += " -fps_mode passthrough -threads 1 -f rawvideo -pix_fmt yuv420p pipe:1"
    pipe: Any = subprocess.Popen(command.split(), stdout=subprocess.PIPE).stdout

    count = 0
    while pipe.readinto(ring[count % SLOTS]):
        for position in range(programs):
            if count % every == 0 and not is_handed_to(position):
                queues[position].put(count % SLOTS)
        count += 1


def program(position: int) -> None:
    """Take arrays. They count once all programs have begun."""
    for picture in {"framedb": from_framedb, "cv2": from_cv2}.get(way, from_ring)(position):
        assert picture.shape == (HEIGHT, WIDTH, 3)
        assert picture.flags.writeable

        begun[position] = 1
        if all(begun) and not is_handed_to(position + 1):
            os.write(1, b".")


for n in range(programs):
    context.Process(target=program, args=(n,)).start()
if way.startswith("ring"):
    fill_ring()
