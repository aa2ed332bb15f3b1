"""With `checkpoint_dir`, the answers for whole files outlive their agent and their path."""

from __future__ import annotations

import functools
import io
import os
import pickle
import random
import shutil
import signal
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from agents import Agent, eventually
from jobs import Folder

import framedb
from framedb._jobs.answers import file_checkpoints
from framedb._jobs.segments import segments, writer

SEED, ROUNDS = (int(os.environ.get(f"FRAMEDB_TEST_{name}", "1")) for name in ("SEED", "ROUNDS"))


@pytest.fixture
def root(tmp_path: Path) -> Path:
    return tmp_path / "checkpoints"


@pytest.fixture
def job(db: framedb.FrameDB, folder: Folder, root: Path) -> framedb.Job:
    return db.job(folder.path, folder.name, checkpoint_dir=root)


def forget(*jobs: framedb.Job) -> None:
    """Delete all that the agent has of some jobs."""
    for job in jobs:
        eventually(lambda job=job: not job.status().workers, "the worker does not leave")
        job._client.request("DELETE", job._path, query={"checkpoint_dir": "true"})


def text(item: framedb.JobItem) -> str:
    return item.text()


def calls_of(job: framedb.Job, function: Callable[[Any], Any] = text, **options: Any) -> int:
    calls: list[None] = []

    def counted(item: Any) -> Any:
        calls.append(None)
        return function(item)

    job.run(counted, keep_results=True, **options)
    return len(calls)


@pytest.mark.parametrize("options", [{}, {"workers": 3}, {"batch": 2, "prepare": text}])
def test_checkpoints_restore_each_form_of_result(folder: Folder, job: framedb.Job, options: Any) -> None:
    def function(given: Any) -> Any:
        return [values[name] for name in given] if "batch" in options else values[given.text()]

    values = {"none": None, "dict": {"a": 1}, "text": "é", "large": os.urandom(5 << 20)}
    folder.put({name: name.encode() for name in values})
    assert job.run(function, **options).restored == 0

    forget(job)
    counts = job.run(function, **options)
    assert (counts, counts.restored, folder.results()) == (framedb.JobCounts(done=4, stored=4), 4, values)


@pytest.mark.parametrize(
    ("use", "after_rename", "after_meta"),
    [
        (text, 0, 0),
        (lambda item: item.source.name, 1, 0),
        (lambda item: item.path, 1, 0),
        (lambda item: item.open().read(), 1, 0),
        (repr, 1, 0),
        (lambda item: dict(item.meta), 0, 1),
        (pickle.dumps, 1, 1),
    ],
)
def test_checkpoint_depends_on_what_its_run_has_used(
    folder: Folder, job: framedb.Job, use: Callable[[Any], Any], after_rename: int, after_meta: int
) -> None:
    folder.put({"a": b"same"})
    calls_of(job, use)
    folder.put({"b": b"same"})
    assert calls_of(job, use) == after_rename

    forget(job)
    folder.objects.put(f"{folder.name}/a", b"same", meta={"language": "fr"})
    assert calls_of(job, use) == after_meta


def test_checkpoints_of_a_chain_depend_on_the_source(db: framedb.FrameDB, folder: Folder, job: framedb.Job) -> None:
    step = db.job(job, f"{folder.name}-next")
    for dose, calls in ("50 mg", 1), ("5 mg", 1), ("50 mg", 0), ("5 mg", 0):
        folder.put({"a": dose.encode()})
        assert (
            calls_of(job, lambda _: "take ") == calls_of(step, lambda item: item.value() + item.source.text()) == calls
        )
        assert [value for _, value in step.results()] == ["take " + dose]


@pytest.mark.parametrize(
    ("attribute", "name", "options"),
    [("name", "b", {}), ("meta", "a", {"meta": {"language": "fr"}}), ("content_type", "a", {"content_type": "text/x"})],
)
def test_checkpoint_of_a_later_step_depends_on_what_it_has_used_of_its_source(
    db: framedb.FrameDB, folder: Folder, job: framedb.Job, attribute: str, name: str, options: Any
) -> None:
    def run() -> tuple[int, int]:
        return calls_of(job), calls_of(step, lambda item: getattr(item.source, attribute))

    step = db.job(job, f"{folder.name}-next")
    folder.put({"a": b"same"})
    run()

    forget(step, job)
    folder.objects.put(f"{folder.name}/{name}", b"same", **options)
    assert run() == (0, 1)


def test_imported_checkpoint_depends_on_its_source(db: framedb.FrameDB, folder: Folder, job: framedb.Job) -> None:
    for first, dose in (folder.job, "50 mg"), (job, "50 mg"), (job, "5 mg"):
        step = db.job(first, f"{folder.name}-next")
        folder.put({"a": dose.encode()})
        first.run(lambda _: "take")
        step.run(lambda item: item.source.text())
        assert [value for _, value in step.results()] == [dose]


def test_run_saves_a_result_whose_confirmation_was_lost(
    folder: Folder, job: framedb.Job, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(file_checkpoints.FileCheckpoints, "confirm", lambda *_: None)
    folder.fill(1)
    job.run(text)

    forget(job)
    assert calls_of(job) == 0


def test_checkpoints_take_the_results_of_an_existing_job(folder: Folder, job: framedb.Job, root: Path) -> None:
    folder.put({"a": b"a", "large": b"b" * 200_000})
    calls_of(folder.job)
    assert (calls_of(job), calls_of(job), len(list(root.rglob("*" + segments.ANSWERS)))) == (0, 0, 1)

    forget(job)
    folder.put({"copy": b"a"})  # nobody knows whether the call for "a" has read its key
    assert (calls_of(job), folder.results()["large"]) == (1, "b" * 200_000)


def test_checkpoints_are_cancelled_and_removed_only_with_their_directory(
    folder: Folder, job: framedb.Job, root: Path
) -> None:
    folder.fill(3)
    calls_of(job)
    assert b"framedb-job-4" in folder.objects.get(f"results/{folder.name}.json")
    for delete in folder.job.remove, lambda: folder.job.redo(all=True):
        with pytest.raises(framedb.ConflictError, match=r"checkpoint_dir.*is lost"):
            delete()
    with pytest.raises(framedb.NotFoundError):
        job.redo([f"{folder.name}/000", "unknown"])

    assert (job.redo(f"{folder.name}/001"), calls_of(job)) == (1, 1)
    assert (job.redo(all=True), calls_of(job)) == (3, 3)

    folder.objects.delete(f"{folder.name}/000")
    folder.put({"renamed": b"000"})
    assert (job.redo(f"{folder.name}/renamed"), calls_of(job)) == (0, 1)

    (root / job.name / "notes.txt").touch()
    job.remove()
    assert [path.name for path in (root / job.name).iterdir()] == ["notes.txt"]


def test_redo_of_all_files_spares_the_answers_that_none_can_take(folder: Folder, job: framedb.Job) -> None:
    folder.put({"absent": b"1", "old name": b"2"})
    calls_of(job)
    for name in "absent", "old name":
        folder.objects.delete(f"{folder.name}/{name}")
    folder.put({"new name": b"2"})

    job.redo(all=True)
    assert calls_of(job) == 1
    folder.put({"absent": b"1"})
    assert calls_of(job) == 0


def test_checkpoints_of_another_function_stop_a_run(
    folder: Folder, job: framedb.Job, caplog: pytest.LogCaptureFixture
) -> None:
    def ask(prompt: str, _: Any) -> str:
        return prompt

    folder.fill(2)
    job.run(functools.partial(ask, "old"), limit=1)
    forget(job)

    with pytest.raises(framedb.ConflictError, match=r"\(1\): it differs in prompt"):
        job.run(functools.partial(ask, "new"))
    assert job.run(functools.partial(ask, "new"), limit=1, keep_results=True).stored == 2
    job.table()
    assert "several functions" in caplog.text


def test_checkpoint_is_not_made_of_a_file_that_changes_during_its_call(
    agent: Agent, db: framedb.FrameDB, folder: Folder, job: framedb.Job, tmp_path: Path
) -> None:
    def write(letter: bytes) -> bool:
        """Keep the size, the time and the inode. Report whether the ctime has changed."""
        before = file.stat().st_ctime_ns
        file.write_bytes(letter * (2 << 20))
        os.utime(file, (1e9, 1e9))
        return file.stat().st_ctime_ns != before

    def first_letter(item: framedb.JobItem) -> bytes:
        if swaps:
            eventually(functools.partial(write, swaps.pop()), "the ctime stays the same")
        return Path(item.path).read_bytes()[:1]

    swaps, file = [b"b"], tmp_path / "files" / "a"
    file.parent.mkdir()
    file.touch()
    write(b"a")
    db.create_link(folder.path, file.parent.resolve())
    job.run(first_letter, prefetch=False)

    for letter, calls in (b"a", 1), (b"b", 0):
        forget(job)
        write(letter)
        assert (calls_of(job, first_letter), folder.results()) == (calls, {"a": letter})
    agent.run("bucket", "unlink", folder.path)


def test_checkpoints_are_synced_at_sigterm(folder: Folder, job: framedb.Job, root: Path) -> None:
    folder.fill(5)
    worker = folder.start(f"""
        def function(item):
            if item.text() == "003":
                os.kill(os.getpid(), signal.SIGTERM)
                time.sleep(3600)

        framedb.job({folder.path!r}, job.name, checkpoint_dir={str(root)!r}).run(function)
    """)
    assert worker.wait(120) == -signal.SIGTERM
    forget(job)
    assert calls_of(job) == 2


def test_checkpoint_dir_that_vanishes_pauses_the_run(
    folder: Folder, job: framedb.Job, root: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def function(item: framedb.JobItem) -> None:
        if item.text() == "000":
            root.rename(away)
        elif item.text() == "001":
            eventually(lambda: "pauses until checkpoint_dir" in caplog.text, "the run does not warn")
        else:
            assert is_back.is_set()

    def mount_again(*arguments: Any) -> None:
        if not is_back.is_set():
            away.rename(root)
            is_back.set()
        await_room(*arguments)

    away, is_back, await_room = root.with_name("away"), threading.Event(), writer.Writer.await_room
    monkeypatch.setattr(writer, "INTERVAL", 0.01)
    monkeypatch.setattr(writer.Writer, "await_room", mount_again)
    folder.fill(3)
    job.run(function)

    forget(job)
    assert calls_of(job) == 0


def test_checkpoint_dir_that_is_unusable_is_named(
    db: framedb.FrameDB, folder: Folder, job: framedb.Job, root: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match="checkpoint_dir"):
        db.job(folder.path, folder.name, checkpoint_dir="s3://bucket")

    folder.put({"a": b"first answer", "b": b"second answer"})
    root.touch()
    with pytest.raises(framedb.Error, match="permissions and the free space of checkpoint_dir"):
        job.run(text)

    root.unlink()
    assert calls_of(job) == 2
    for segment in root.rglob("*" + segments.ANSWERS):
        segment.write_bytes(segment.read_bytes().replace(b"first", b"wrong"))
    for calls in 1, 0:
        forget(job)
        assert (calls_of(job), folder.results()["a"], "damaged checkpoint" in caplog.text) == (
            calls,
            "first answer",
            True,
        )

    segment.write_bytes(b"framedb-checkpoints 2\n")
    with pytest.raises(framedb.ConflictError, match=r"newer format.*upgrade"):
        job.run(text)


def test_segment_loses_only_the_records_that_damage_touches(tmp_path: Path) -> None:
    rng = random.Random(SEED)
    inner = segments.write_segment(tmp_path, segments.ANSWERS, [segments.NewRecord({"n": -1})]).read_bytes()
    answers = [b"", inner, rng.randbytes(5000), b"a", b"b"]
    path = segments.write_segment(
        tmp_path, segments.ANSWERS, (segments.NewRecord({"n": n}, len(data), [data]) for n, data in enumerate(answers))
    )
    whole = path.read_bytes()
    spans = [
        (record.offset, record.start + record.size + 4)
        for record in segments.Segment(path, io.BytesIO(whole)).records(pytest.fail)
    ]

    for _ in range(1000 * ROUNDS):
        at, size, end = (
            rng.choice(spans)[0] + rng.randrange(30),
            rng.randint(1, 9),
            rng.choice([len(whole), rng.randrange(len(whole))]),
        )
        segment = segments.Segment(path, io.BytesIO((whole[:at] + rng.randbytes(size) + whole[at + size :])[:end]))

        found = {}
        for record in segment.records(lambda _: None):
            try:
                found[record.head["n"]] = b"".join(segment.data_of(record))
            except segments.DamageError:
                continue

        assert found.items() <= dict(enumerate(answers)).items()
        assert found.keys() >= {
            n for n, (start, stop) in enumerate(spans) if stop <= end and (stop <= at or start >= at + size)
        }


@pytest.fixture
def sites(db: framedb.FrameDB, folder: Folder, job: framedb.Job, root: Path) -> Iterator[list[framedb.Job]]:
    """The same job in two buckets, each with a checkpoint directory of its own."""
    with framedb.connect(retry_for=120) as patient:
        patient.create_bucket(f"other-{folder.name}")
        yield [job, db.job(f"other-{folder.name}/elsewhere/", job.name, checkpoint_dir=root.with_name("other"))]
        patient.remove_bucket(f"other-{folder.name}")


@pytest.mark.slow
@pytest.mark.parametrize("reads_key", [False, True])
def test_checkpoints_give_right_answers_and_repeat_no_call_under_random_changes(
    db: framedb.FrameDB, sites: list[framedb.Job], reads_key: bool
) -> None:
    """Files change, two sites take turns and merge their directories, answers are redone, and agents lose data."""

    def function(item: framedb.JobItem) -> list[Any]:
        calls.append((item.name if reads_key else "", item.text()))
        return [*calls[-1], len(calls) - 1]

    rng = random.Random(SEED)
    calls: list[tuple[str, str]] = []
    cancelled: set[int] = set()

    for _ in range(10 * ROUNDS):
        job, other = rng.sample(sites, 2)
        files = {name: rng.choice("12") for name in "abc"}
        for name, content in files.items():
            db.objects(job.bucket).put(job.folder + name, content.encode())

        known, before = {call for number, call in enumerate(calls) if number not in cancelled}, len(calls)
        job.run(function, workers=rng.choice([1, 2]))
        results = [value for _, value in job.results()]

        assert [value[:2] for value in results] == [[name * reads_key, content] for name, content in files.items()]
        assert not known.intersection(calls[before:]), "a call was repeated"
        assert not cancelled.intersection(value[2] for value in results), "a redo was undone"

        if rng.random() < 0.3:
            job.redo(all=True)
            cancelled.update(range(len(calls)))
        elif rng.random() < 0.3:
            forget(job)
        shutil.copytree(job._checkpoint_root, other._checkpoint_root, dirs_exist_ok=True)
