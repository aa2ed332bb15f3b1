"""Run a job's workers, or a pool over plain files, and print how long that took. See internal/test/bench/job.go."""

import json
import multiprocessing
import sys
import tempfile
import time
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import framedb

context = multiprocessing.get_context("fork")


def work(document: bytes) -> tuple[dict[str, int], float]:
    """Sleep for the milliseconds with which the document begins. Return a result, and the time that it took."""
    start = time.monotonic()
    if milliseconds := int(document[:8]):
        time.sleep(milliseconds / 1000)
    return {"bytes": len(document)}, time.monotonic() - start


def run_worker(order: Any, address: str) -> tuple[int, float]:
    """Return the number of stored results, and the time in the function."""
    busy = 0.0

    def process(item: framedb.JobItem) -> Any:
        nonlocal busy
        if item.size > 1 << 20:
            with Path(item.unguarded_path).open("rb") as file:
                return {"bytes": sum(map(len, iter(partial(file.read, 1 << 20), b"")))}

        result, seconds = work(item.read())
        busy += seconds
        return result

    job = framedb.connect(address).job(order.folder, order.name)
    if order.batch == 1:
        counts = job.run(process)
    else:
        counts = job.run(lambda items: [process(item) for item in items], batch=order.batch)
    return counts.stored, busy


def process_file(results: Path, path: Path) -> tuple[int, float]:
    """Do what a job does: skip a file that has a result, and let a result appear only when it is complete."""
    target, part = results / path.name, results / f"{path.name}.part"
    if target.exists():
        return 0, 0.0

    result, seconds = work(path.read_bytes())
    part.write_text(json.dumps(result))
    part.replace(target)
    return 1, seconds


def main() -> None:
    """Run the order on stdin, with one worker for each address. The time includes connecting and listing."""
    order = SimpleNamespace(**json.load(sys.stdin))
    workers = len(order.addresses)

    with context.Pool(workers) as pool, tempfile.TemporaryDirectory() as results:
        start = time.monotonic()
        if order.files:
            paths = sorted(Path(order.files).iterdir())
            done = list(pool.imap_unordered(partial(process_file, Path(results)), paths, order.batch))
        else:
            done = pool.map(partial(run_worker, order), order.addresses, 1)
        seconds = time.monotonic() - start

    documents, busy = map(sum, zip(*done, strict=True))
    print(json.dumps({"documents": documents, "seconds": seconds, "busy": busy / (workers * seconds)}))


if __name__ == "__main__":
    main()
