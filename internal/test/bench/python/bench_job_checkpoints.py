"""Use a checkpoint directory, and print what that has taken. See internal/test/bench/jobcheckpoints.go.

`files DIR ADDRESS FOLDER` and `rows DIR ADDRESS FOLDER` run an empty function. DIR may be empty.
`index-files DIR COUNT` and `index-rows DIR COUNT` write so many checkpoints, and read their index.
"""

import json
import os
import re
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import framedb
import framedb._jobs.sync.checkpoint_dir  # so that a run's time has no imports
import framedb._jobs.workers.threads
from framedb._jobs.segments.block_index import BlockIndex
from framedb._jobs.segments.blocks import Block, encode_lines
from framedb._jobs.segments.checkpoint import Checkpoint
from framedb._jobs.segments.segments import ANSWERS, NewRecord, write_segment
from framedb._jobs.segments.spare_answers import SpareAnswers, group_of_table
from framedb._jobs.segments.version_folder import Index, VersionFolder

FUNCTION = "python2:" + "0" * 32
TABLE = 1000  # rows


def random_hash() -> str:
    """Return what stands for an ID, or for the hash of a call."""
    return os.urandom(16).hex()


def of_files(count: int) -> Iterator[NewRecord]:
    """Yield the checkpoints of so many photos."""
    for n in range(count):
        yield NewRecord(Checkpoint(random_hash(), random_hash(), "", n, f"2026/{n:07}.jpg", FUNCTION, "")._asdict())


def of_rows(count: int) -> Iterator[NewRecord]:
    """Yield the blocks of so many rows."""
    for n in range(count // TABLE):
        lines = (f'{{"hash":"{random_hash()}","function":"{FUNCTION}","used":"","value":1}}\n' for _ in range(TABLE))
        key, data = f"train-{n:05}.jsonl", encode_lines(map(str.encode, lines))
        block = Block(n, random_hash(), group_of_table(key), key, FUNCTION, False, len(data))
        yield NewRecord(block._asdict(), len(data), [data])


def memory(name: str) -> int:
    """Return one of the process's figures in bytes."""
    return int(re.findall(name + r":\s+(\d+)", Path("/proc/self/status").read_text())[0]) << 10


def index(has_rows: bool, root: str, count: str) -> dict[str, float]:
    """Return the time and the memory of an index."""
    folder = VersionFolder(root, "bench", "1")
    folder.prepare()
    write_segment(folder.path, ANSWERS, (of_rows if has_rows else of_files)(int(count)))

    start, before = time.process_time(), memory("VmRSS")
    if has_rows:
        SpareAnswers(BlockIndex(folder), lambda key: False, has_fields=False)
    else:
        Index(folder)
    return {"seconds": time.process_time() - start, "bytes": memory("VmHWM") - before}


def run(has_rows: bool, root: str, address: str, folder: str) -> dict[str, float]:
    """Return the time of a job, and how many answers it has restored."""
    start = time.process_time()
    job = framedb.connect(address).job(folder, "bench", rows=has_rows, checkpoint_dir=root or None)
    restored = job.run(lambda given: None).restored
    return {"seconds": time.process_time() - start, "restored": restored}


way, *arguments = sys.argv[1:]
print(json.dumps((index if way.startswith("index") else run)(way.endswith("rows"), *arguments)))
