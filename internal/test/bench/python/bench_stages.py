"""A chain of programs for `bench -run stages`; internal/test/bench/stages.go describes its argument and messages."""

import json
import multiprocessing
import os
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np

import framedb

chain = json.loads(sys.argv[1])
name, hops, way = chain["name"], chain["hops"], chain["way"]
context = multiprocessing.get_context("fork")
queues = [context.Queue() for _ in range(hops + 1)]
reports, reporter = os.pipe()
result = np.ones(chain.get("result", 0) // 4, np.float32)


def pattern(position: int) -> str:
    """Return the sources that the program at this position reads."""
    if position == 0:
        return f"{name}-s*"
    return f"{name}-{position - 1}.*" if way == "forward" else f"{name}-put{position - 1}"


def read_result(db: framedb.FrameDB, frame: framedb.Frame) -> np.ndarray:
    """Return what the previous stage has made. An object must be deleted, while named data goes with the frame."""
    if "instance" not in chain:
        return frame.get("result")

    objects = db.objects(chain["instance"])
    data = objects.get(frame.meta["key"])
    objects.delete(frame.meta["key"])
    return np.frombuffer(data, np.float32)


def forward_result(db: framedb.FrameDB, frame: framedb.Frame) -> None:
    """Hand a frame on with this stage's result."""
    if "instance" in chain:
        db.objects(chain["instance"]).put(frame.id, result.tobytes())
        frame.forward({"key": frame.id})
    else:
        frame.forward(data={"result": result})


def link(position: int, report: int) -> None:
    """Look at each frame and hand it on. The last program reports it instead."""
    last = position == hops
    if way == "queue":
        os.write(reporter, b".")
        while True:
            picture = queues[position].get()
            assert picture.flat[-1] >= 0
            os.write(report, b".") if last else queues[position + 1].put(picture)
    db = framedb.connect("unix://" + chain["address"])
    forward = way == "forward" and not last
    with db.consume(pattern(position), group=f"{name}-{position}", keep_last=8, forward=forward) as frames:
        os.write(reporter, b".")
        for frame in frames:
            assert frame.data[-1] >= 0
            if result.size and position > 0:
                assert read_result(db, frame)[-1] == 1
            if last:
                os.write(report, b".")
            elif result.size:
                forward_result(db, frame)
            elif forward:
                frame.forward({"stage": position})
            else:
                db.put(pattern(position + 1), {frame.size: bytes(frame.data)}, meta={"stage": position})


def start(first: int, report: int) -> None:
    """Start the programs from a position on, and wait until each is ready."""
    for position in range(first, hops + 1):
        context.Process(target=link, args=(position, report), daemon=True).start()
        os.read(reports, 1)


def writers() -> Iterator[Callable[[], object]]:
    """Yield a function for each write. The sources take turns."""
    data = os.urandom(chain["size"])
    db = None if way == "queue" else framedb.connect("unix://" + chain["address"])
    while True:
        for n in range(chain["sources"]):
            if db is None:
                yield lambda: queues[0].put(np.frombuffer(data, np.uint8))
            else:
                yield lambda n=n: db.put(f"{name}-s{n}", {"608x608": data})


def serve_orders() -> None:
    """Send one frame at a time through the chain, as the lines of stdin say."""
    start(0, reporter)
    writes = writers()
    for _ in range(chain["sources"]):  # the first frame of a source costs more
        next(writes)()
        os.read(reports, 1)
    for order in map(json.loads, sys.stdin):
        frames, begin = 0, time.monotonic_ns()
        while not frames or time.monotonic_ns() - begin < order["for"]:
            due = time.monotonic_ns() + order["interval"]
            next(writes)()
            os.read(reports, 1)
            frames += 1
            time.sleep(max(0, due - time.monotonic_ns()) / 1e9)
        print(json.dumps({"frames": frames}), flush=True)


def watch_camera(url: str) -> None:
    """Send a camera through the chain. With queues, this process decodes it and is the first program."""
    if way != "queue":
        start(0, 1)
        sys.stdin.read()
        return
    import cv2

    start(1, 1)
    os.environ["OPENCV_FFMPEG_CAPTURE_OPTIONS"] = "rtsp_transport;tcp"
    capture: Any = cv2.VideoCapture(url)
    while (picture := capture.read()[1]) is not None:
        queues[1].put(picture)


if chain.get("camera"):
    watch_camera(chain["camera"])
else:
    serve_orders()
