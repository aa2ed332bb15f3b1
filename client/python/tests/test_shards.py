"""`shard` divides a job's objects without a common agent."""

from __future__ import annotations

import hashlib
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from jobs import Folder

import framedb


def shard_of(name: str, count: int) -> int:
    return int(hashlib.sha256(name.encode()).hexdigest()[:16], 16) % count


def test_shards_divide_each_step_by_the_relative_key(db: framedb.FrameDB, folder: Folder) -> None:
    names = [f"2026/{n}.txt" for n in range(12)]
    folder.put({name: name.encode() for name in names})
    step = db.job(folder.job, f"{folder.name}-next")

    def run(index: int) -> None:
        own = sorted(name for name in names if shard_of(name, 3) == index)
        for job in folder.job, step:
            seen: list[str] = []
            counts = job.run(lambda item, seen=seen: seen.append(item.source.text()), shard=(index, 3))
            assert (sorted(seen), counts) == (own, framedb.JobCounts(done=len(own), stored=len(own)))

    run(0)
    status = folder.job.status()
    assert (status.done + status.left, status.left_out) == (12, "")

    with ThreadPoolExecutor() as pool:
        list(pool.map(run, (1, 2)))
    assert step.status().done == 12


def test_shard_may_be_empty_but_not_its_folder(db: framedb.FrameDB, folder: Folder) -> None:
    step, empty = db.job(folder.job, f"{folder.name}-next"), (1 - shard_of("a", 2), 2)
    for job in folder.job, step:
        with pytest.raises(framedb.NotFoundError):
            job.run(repr, shard=empty)

    folder.put({"a": b"a"})
    assert folder.job.run(repr, shard=empty) == step.run(repr, shard=empty) == framedb.JobCounts()


def test_shard_without_a_table_warns(db: framedb.FrameDB, folder: Folder, caplog: pytest.LogCaptureFixture) -> None:
    folder.put({"a.csv": b"n\n1\n2\n"})
    for index in range(3):
        caplog.clear()
        db.job(folder.path, folder.name, rows=True).run(dict, shard=(index, 3))
        assert caplog.text.count("has no file") == (index != shard_of("a.csv", 3))


@pytest.mark.parametrize("shard", [1, (3, 3), (-1, 3), (0, 0), ("1", 3), (0, 1, 2)])
def test_shard_must_be_an_index_and_a_count(folder: Folder, shard: Any) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match="shard"):
        folder.job.run(repr, shard=shard)
