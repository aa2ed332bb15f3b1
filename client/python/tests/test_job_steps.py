"""Chains of jobs, and linked files whose times change."""

from __future__ import annotations

import logging
import os
import pickle
from collections.abc import Callable
from pathlib import Path

import pytest
from agents import eventually
from jobs import Folder, link_texts

import framedb
from framedb import JobCounts, JobItem
from framedb._jobs.workers import part_worker
from framedb._storage.objects import Objects


def count_words(item: JobItem) -> int:
    return len(item.text().split())


def not_called(item: JobItem) -> None:
    pytest.exit(f"the function was called for {item.key}")


@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded:DeprecationWarning")  # it forks on purpose
def test_later_step_depends_on_its_source_only_if_it_has_read_it(db: framedb.FrameDB, folder: Folder) -> None:
    def in_child(item: JobItem) -> int:
        if (pid := os.fork()) == 0:
            os._exit(len(item.source.read()))
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])

    functions: dict[str, Callable[[JobItem], object]] = {
        "text": lambda item: item.source.text(),
        "path": lambda item: Path(item.source.path).read_text(),
        "size": lambda item: item.source.size,
        "pickle": lambda item: pickle.loads(pickle.dumps(item)).source.text(),
        "fork": in_child,
        "key": lambda item: f"{item.source.key} {item.source!r:.8}",
    }
    steps = {name: db.job(folder.job, f"{folder.name}-{name}") for name in functions}

    for dose in ("50 mg", "5 mg"):
        folder.put({"dose": dose.encode()})
        folder.job.run(count_words)
        stored = {name: step.run(functions[name]).stored for name, step in steps.items()}

    assert stored == {"text": 1, "path": 1, "size": 1, "pickle": 1, "fork": 1, "key": 0}
    assert [value for step in steps.values() for _, value in step.results()] == [
        *("5 mg", "5 mg", 4, "5 mg", 4),
        f"{folder.name}/dose <JobItem",
    ]

    by_folder = db.job(f"jobs/results/{folder.name}/", f"{folder.name}-text")
    assert by_folder.run(not_called, keep_results=True) == JobCounts(done=1)
    assert by_folder.sample(1)[0].source.text() == "5 mg"


@pytest.mark.parametrize("rows", [False, True])
def test_later_step_drops_an_answer_whose_source_could_not_be_read(
    db: framedb.FrameDB, folder: Folder, monkeypatch: pytest.MonkeyPatch, rows: bool
) -> None:
    def unreachable_once(*_: object) -> None:
        monkeypatch.setattr(Objects, "_find_file", find_file)
        raise framedb.UnavailableError("its node is down")

    def function(part: JobItem | framedb.JobRow) -> dict[str, str]:
        try:
            return {"text": part.source.text()}
        except framedb.Error:
            return {"text": "unknown"}

    folder.put({"dose": b"5 mg"})
    folder.job.run(count_words)
    find_file = Objects._find_file
    monkeypatch.setattr(Objects, "_find_file", unreachable_once)
    monkeypatch.setattr(part_worker, "WORTH_SAVING", 0)

    step = db.job(folder.job, f"{folder.name}-next", rows=rows)
    step.run(function)
    assert step.table()["text"].to_pylist() == ["5 mg"]


def test_later_step_says_what_earlier_ones_lack(
    db: framedb.FrameDB, folder: Folder, caplog: pytest.LogCaptureFixture
) -> None:
    folder.put({"good": b"a b", "bad": b""})
    with pytest.raises(framedb.JobFailedError):
        folder.job.run(lambda item: item.source.text() or object())
    folder.put({"new": b"c"})

    second = db.job(folder.job, f"{folder.name}-second")
    note = f"earlier steps have no result for 2 objects (1 left, 1 failed): see framedb job status jobs {folder.name}"
    with caplog.at_level(logging.WARNING, "framedb"):
        counts = second.run(count_words)
        assert second.table(partial=True)["first_key"].to_pylist() == [f"{folder.name}/good"]

    assert repr(counts) == "JobCounts(done=1, left=0, failed=0, stored=1, earlier_left=1, earlier_failed=1)"
    assert caplog.messages.count(f"job {second.name}: {note}") == 2
    status = second.status()
    assert (status.earlier_left, status.earlier_failed, status.earlier_job) == (1, 1, folder.name)


def test_touched_files_cost_no_call(folder: Folder, tmp_path: Path) -> None:
    link_texts(folder, tmp_path, 3)
    folder.job.run(JobItem.text)

    for file in tmp_path.iterdir():
        os.utime(file, (2e8, 2e8))
    assert folder.job.run(not_called, workers=4, keep_results=True) == JobCounts(done=3, reused=3)
    assert folder.job.run(not_called, keep_results=True) == JobCounts(done=3)


def test_steps_on_a_directory_have_the_keys_of_its_files(db: framedb.FrameDB, tmp_path: Path) -> None:
    (tmp_path / "a.txt").write_text("a b")
    os.utime(tmp_path / "a.txt", (1e9, 1e9))

    first = db.job(tmp_path, "first")
    second = db.job(first, "second")
    third = db.job(second, "third", include="*.txt")
    first.run(count_words)
    second.run(lambda item: item.value() + 1)
    third.run(lambda item: [item.key, item.source.key, item.source.text(), str(item.value())])

    assert third.table().to_pylist() == [{"key": "a.txt", "value": ["a.txt", "a.txt", "a b", "3"]}]


@pytest.mark.parametrize(
    ("text", "time", "want_calls"),
    [("old", 1e9, 2), ("old", 2e8, 2), ("new", 1e9, 4)],
    ids=["a copy", "another time", "other bytes"],
)
def test_later_step_follows_a_source_whose_first_result_has_no_checksum(
    db: framedb.FrameDB, folder: Folder, tmp_path: Path, text: str, time: float, want_calls: int
) -> None:
    def function(row: framedb.JobRow) -> dict[str, str]:
        calls.append(row["n"])
        return {"answer": row.source.text()}

    def write(text: str, time: float) -> int:
        (tmp_path / ".new").write_text(text)
        os.utime(tmp_path / ".new", (time, time))
        return (tmp_path / ".new").replace(tmp_path / "a.txt").stat().st_ctime_ns

    def run_both() -> None:
        first.run(lambda _: [{"n": 0}, {"n": 0}])

        # A quick call on a large file leaves such a result.
        ((info, data),) = folder.objects.items(f"results/{folder.name}/")
        meta = {name: value for name, value in info.meta.items() if name != "job-input-bytes"}
        folder.objects.put(info.key, data, content_type=info.content_type, meta=meta)
        step.run(function)

    calls: list[int] = []
    changed = write("old", 1e9)
    db.create_link(folder.path, tmp_path.resolve())
    first = db.job(folder.path, folder.name)
    step = db.job(first, f"{folder.name}-next", rows=True)
    run_both()

    eventually(lambda: write(text, time) != changed, "the ctime stays the same")
    run_both()

    assert len(calls) == want_calls
    assert step.table(inputs=True).select(["n", "answer"]).to_pylist() == [{"n": 0, "answer": text}] * 2
