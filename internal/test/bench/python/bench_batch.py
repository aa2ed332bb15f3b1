"""Give a folder's documents to four workers, and print how long that took. See internal/test/bench/batch.go."""

import json
import multiprocessing
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from itertools import islice
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import redis

import framedb

WORKERS = 4
Span = tuple[float, float]  # when the work on a document began and ended
context = multiprocessing.get_context("fork")


def work(document: Any) -> Span:
    """Sleep for the milliseconds with which the document begins, as a program does that waits for a GPU."""
    start = time.monotonic()
    if milliseconds := int(bytes(document[:8])):
        time.sleep(milliseconds / 1000)
    return start, time.monotonic()


def with_workers(consume: Callable[[Any], list[Span]], write: Callable[[], None]) -> tuple[float, list[Span]]:
    """Call write once the workers have connected. Return when that was, and their work."""
    ready, results = context.Barrier(WORKERS + 1, timeout=60), context.Queue()
    for _ in range(WORKERS):
        context.Process(target=lambda: results.put(consume(ready)), daemon=True).start()
    ready.wait()

    start = time.monotonic()
    write()
    return start, [span for _ in range(WORKERS) for span in results.get(timeout=60)]


def by_framedb(job: Any) -> tuple[float, list[Span]]:
    """Send the files with `framedb ingest --resume`."""

    def consume(ready: Any) -> list[Span]:
        db = framedb.connect(job.address)
        with db.consume(job.source, group="workers", spread=True, keep_last=64, until_end=True) as frames:
            ready.wait()
            return [work(frame.data) for batch in frames.batches(job.batch) for frame in batch]

    def write() -> None:
        with tempfile.TemporaryDirectory() as state:
            command = [job.binary, "--addr", job.address, "ingest", "--source", job.source, "--format", "data"]
            command += ["--wait-for", "workers", "--resume", f"{state}/progress", job.folder]
            done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode:
            sys.exit(done.stderr)

    return with_workers(consume, write)


def by_streams(job: Any) -> tuple[float, list[Span]]:
    """Add the files to a stream, 64 in a round trip. A worker acknowledges and reads in one round trip."""
    server = redis.Redis(unix_socket_path=job.redis, password=job.password, protocol=2)
    server.delete("documents")
    server.xgroup_create("documents", "workers", mkstream=True)

    def consume(ready: Any) -> list[Span]:
        spans, calls, name = [], server.pipeline(transaction=False), multiprocessing.current_process().name
        ready.wait()
        while True:
            calls.xreadgroup("workers", name, {"documents": ">"}, count=job.batch, block=0)
            entries = calls.execute()[-1][0][1]
            spans += [work(fields[b"data"]) for _, fields in entries if b"data" in fields]
            calls.xack("documents", "workers", *(key for key, _ in entries))
            if b"end" in entries[-1][1]:
                calls.xadd("documents", {"end": 1}).execute()  # for the next worker
                return spans

    def write() -> None:
        paths, calls = Path(job.folder).iterdir(), server.pipeline(transaction=False)
        while some := list(islice(paths, 64)):
            for path in some:
                calls.xadd("documents", {"file": path.name, "data": path.read_bytes()})
            calls.execute()
        server.xadd("documents", {"end": 1})

    return with_workers(consume, write)


def by_pool(job: Any) -> tuple[float, list[Span]]:
    """Read the files in this process, and pass their bytes to a pool."""
    with context.Pool(WORKERS) as pool:
        start = time.monotonic()
        return start, list(pool.imap_unordered(work, map(Path.read_bytes, Path(job.folder).iterdir()), job.batch))


def main() -> None:
    """Run the job on stdin. Its time lasts from the writer's start until the last document is done."""
    job = SimpleNamespace(**json.load(sys.stdin))
    start, spans = {"framedb": by_framedb, "streams": by_streams, "pool": by_pool}[job.way](job)

    seconds = max(end for _, end in spans) - start
    busy = sum(end - begin for begin, end in spans) / (WORKERS * seconds)
    print(json.dumps({"documents": len(spans), "seconds": seconds, "busy": busy}))


if __name__ == "__main__":
    main()
