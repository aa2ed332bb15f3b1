"""A demo with a writer and two groups of two consumers, one of which is killed."""

from __future__ import annotations

import hashlib
import json
import random
import struct
import subprocess
import sys
import threading
import time
import zlib
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from typing import Any

from ._db import FrameDB, connect
from ._errors import ConflictError, Error, NotFoundError
from ._frames.consumer import Consumer

_GROUPS = ("python-detector", "python-recorder")
_SIZE = 608
_KEEP_LAST = 10_000  # large enough that no frame is dropped
_TIMEOUT = 30.0


@dataclass
class Tally:
    """What one group got."""

    sums: dict[str, str] = field(default_factory=dict)
    redelivered: int = 0


def picture(seed: int) -> bytes:
    """Return a gray PNG of noise, about as large as a camera's JPEG."""
    rows = b"".join(b"\0" + random.Random(seed * _SIZE + y).randbytes(_SIZE) for y in range(_SIZE))

    def chunk(kind: bytes, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    header = struct.pack(">IIBBBBB", _SIZE, _SIZE, 8, 0, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", header) + chunk(b"IDAT", zlib.compress(rows, 0)) + chunk(b"IEND", b"")


def consume(source: str, group: str) -> None:
    """Print a line for each frame of the group, until stdin closes."""
    with connect().consume(source, group=group, keep_last=_KEEP_LAST) as frames:
        threading.Thread(target=_end_with_stdin, args=(frames,), daemon=True).start()
        _emit({"ready": True})
        try:
            for frame in frames:
                digest = hashlib.sha256(frame.data).hexdigest()
                _emit({"key": frame.key, "sum": digest, "deliveries": frame.deliveries})
        except Error as e:
            if e.code != "unavailable":  # closed
                raise


def _end_with_stdin(frames: Consumer) -> None:
    """End the consumer when the program that started this one ends."""
    sys.stdin.read()
    frames.close()


def _emit(event: dict[str, Any]) -> None:
    sys.stdout.write(json.dumps(event) + "\n")
    sys.stdout.flush()


class ConsumerProcess:
    """A consumer in a process of its own."""

    def __init__(self, source: str, group: str, tally: Tally) -> None:
        command = [sys.executable, "-m", "framedb", "demo", "--consume", source, "--group", group]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self._process.stdout
        if not self._process.stdout.readline():
            raise Error(f"a program of group {group} ended with {self._process.wait()}")
        self._listener = threading.Thread(target=self._listen, args=(tally,))
        self._listener.start()

    def _listen(self, tally: Tally) -> None:
        assert self._process.stdout
        for line in self._process.stdout:
            event = json.loads(line)
            tally.redelivered += event["deliveries"] > 1
            tally.sums[event["key"]] = event["sum"]

    def kill(self) -> None:
        """Kill the process."""
        self._process.kill()

    def end(self) -> None:
        """Stop the process gracefully."""
        with self._process:
            assert self._process.stdin
            self._process.stdin.close()
            self._listener.join()


@contextmanager
def _temporary_mapping(db: FrameDB, source: str) -> Iterator[None]:
    """Map the source, creating a cluster if there is none, and undo both afterwards."""
    created = None
    if not db.clusters():
        created = db.create_cluster("demo-python").name
    try:
        try:
            db.map(source)
        except ConflictError as e:
            e.remedy = f"give another --source, or run framedb source unmap {source}{db._client.settings.addr_flag}"
            raise
        try:
            yield
        finally:
            db.unmap(source)
    finally:
        if created:
            db.remove_cluster(created)


def run(source: str, frames: int, fps: float) -> bool:
    """Run the demo and print the results. Return True if no frame was lost, changed or left over."""
    pictures = [picture(n) for n in range(8)]
    written: dict[str, str] = {}
    tallies: dict[str, Tally] = defaultdict(Tally)
    with connect() as db, _temporary_mapping(db, source):
        with ExitStack() as stack:
            consumers = []
            for group in _GROUPS * 2:
                consumers.append(ConsumerProcess(source, group, tallies[group]))
                stack.callback(consumers[-1].end)
            start = time.monotonic()
            for n in range(frames):
                data = pictures[n % len(pictures)]
                key = db.put(source, data)
                written[key] = hashlib.sha256(data).hexdigest()
                if n == frames // 2:
                    consumers[0].kill()
                time.sleep(max(0.0, start + (n + 1) / fps - time.monotonic()))
            elapsed = time.monotonic() - start
            deadline = time.monotonic() + _TIMEOUT
            while any(len(t.sums) < frames for t in tallies.values()) and time.monotonic() < deadline:
                time.sleep(0.01)
        leftovers = _count_leftovers(db, source)
    return _report(written, tallies, elapsed, leftovers)


def _count_leftovers(db: FrameDB, source: str) -> int:
    """Count the frames still in memory, except the newest, which is kept as history."""
    deadline = time.monotonic() + _TIMEOUT
    while True:
        try:
            leftovers = max(0, len(list(db.frames(source))) - 1)
        except NotFoundError:
            return 0
        if not leftovers or time.monotonic() > deadline:
            return leftovers
        time.sleep(0.01)


def _report(written: dict[str, str], tallies: dict[str, Tally], elapsed: float, leftovers: int) -> bool:
    rows = [("frames written", f"{len(written)}, {len(written) / elapsed:.1f} a second")]
    ok = not leftovers
    for group, tally in tallies.items():
        lost = len(written.keys() - tally.sums.keys())
        changed = sum(tally.sums[k] != digest for k, digest in written.items() if k in tally.sums)
        ok = ok and not lost and not changed
        summary = f"{len(tally.sums)} received, {tally.redelivered} redelivered, {lost} lost, {changed} changed"
        rows.append((f"group {group}", summary))
    rows.append(("frames left over", str(leftovers)))
    for name, value in rows:
        sys.stdout.write(f"{name:<24}{value}\n")
    return ok
