"""Checkpoints beside a lost connection, a folder that cannot be seen, and the writes of other processes."""

from __future__ import annotations

import errno
import os
import shutil
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from agents import eventually
from jobs import Folder
from test_checkpoint_dir import calls_of, forget
from test_checkpoint_drives import NAME, merge, write_answers

import framedb
from framedb._jobs.answers.file_checkpoints import FileCheckpoints
from framedb._jobs.segments import version_folder
from framedb._jobs.segments.input_folder import InputFolder
from framedb._jobs.segments.segments import stale_as_missing
from framedb._jobs.segments.version_folder import Index, VersionFolder


@pytest.fixture
def saved(tmp_path: Path) -> VersionFolder:
    folder = VersionFolder(str(tmp_path), "job", "1")
    folder.prepare()
    return folder


def test_first_run_that_loses_confirmations_does_not_warn_of_a_refill(
    db: framedb.FrameDB, folder: Folder, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: Any
) -> None:
    folder.fill(2)
    job = db.job(folder.path, folder.name, checkpoint_dir=tmp_path)
    monkeypatch.setattr(FileCheckpoints, "confirm", lambda *_: None)  # as when the agent is killed
    assert (calls_of(job), caplog.messages) == (2, [])

    forget(job)
    assert calls_of(job) == 0


@pytest.mark.parametrize("rows", [False, True])
def test_removal_for_a_deleted_folder_spares_another_folder(
    laptop: framedb.FrameDB, tmp_path: Path, rows: bool
) -> None:
    def run(name: str) -> framedb.Job:
        (tmp_path / name).mkdir()
        (tmp_path / name / "a.csv").write_text(f"text,id\n{name},1\n")
        job = laptop.job(tmp_path / name, "captions", rows=rows, checkpoint_dir=tmp_path / "checkpoints")
        calls_of(job, lambda _: "a")
        return job

    train, test = run("train"), run("test")
    eventually(lambda: not test.status().workers, "the worker does not leave")
    shutil.rmtree(tmp_path / "test")
    assert test.remove() == 1

    forget(train)
    assert calls_of(train, lambda _: "a") == 0


def test_input_folder_of_another_user_counts_if_it_is_visible(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(_: str) -> None:
        raise PermissionError

    (tmp_path / "theirs").mkdir()
    own = InputFolder(str(tmp_path))
    with monkeypatch.context() as other_user:
        other_user.setattr(os, "scandir", refuse)
        assert [own.is_other(str(tmp_path / name)) for name in ("theirs", "invisible")] == [True, False]


def test_input_folder_has_only_moved_from_an_empty_folder_or_a_symlink(tmp_path: Path) -> None:
    (tmp_path / "empty").mkdir()
    (tmp_path / "symlink").symlink_to(tmp_path)
    assert not any(InputFolder(str(tmp_path)).is_other(str(tmp_path / name)) for name in ("empty", "symlink"))
    assert not InputFolder("").is_other(str(tmp_path))


def test_input_folder_in_s3_differs_from_each_other_url() -> None:
    own = InputFolder("s3://data/test")
    assert list(map(own.is_other, ["s3://data/train", "s3://data/test", ""])) == [True, False, False]


def test_read_error_does_not_count_as_a_merge() -> None:
    with pytest.raises(OSError, match="disk") as caught, stale_as_missing():
        raise OSError(errno.EIO, "the disk has failed")
    assert caught.value.errno == errno.EIO


def test_listing_follows_a_segment_that_is_hidden_and_then_merged(
    saved: VersionFolder, monkeypatch: pytest.MonkeyPatch
) -> None:
    segment = write_answers(saved, [b"{}\n"])
    listings = [[], [segment], [merge(segment, 1)]]
    monkeypatch.setattr(version_folder, "list_segments", lambda *_: listings.pop(0))
    assert Index(saved).has(NAME)


def test_listing_reads_a_torn_segment_again(saved: VersionFolder, monkeypatch: pytest.MonkeyPatch) -> None:
    def list_beside_writer(*_: Any) -> list[Path]:
        segment.write_bytes(contents.pop(0))
        return [segment]

    segment = write_answers(saved, [b"{}\n"])
    contents = [segment.read_bytes()[:-20], segment.read_bytes()]
    monkeypatch.setattr(version_folder, "list_segments", list_beside_writer)
    assert Index(saved).has(NAME)


@pytest.mark.parametrize("finish", [Path.unlink, lambda path: path.write_bytes(b"first")], ids=["probe", "answers"])
def test_segment_that_another_shard_has_just_created_is_not_lost(
    saved: VersionFolder, finish: Any, monkeypatch: pytest.MonkeyPatch, caplog: Any
) -> None:
    segment = write_answers(saved, [b"{}\n"])
    segment.write_bytes(b"")
    monkeypatch.setattr(version_folder, "time", SimpleNamespace(monotonic=lambda: 0, sleep=lambda _: finish(segment)))

    saved.warn_of_lost_segments()
    assert not caplog.text


def test_removal_of_a_renamed_copy_spares_its_original(laptop: framedb.FrameDB, tmp_path: Path) -> None:
    def run(name: str) -> framedb.Job:
        (tmp_path / name).mkdir()
        (tmp_path / name / f"{name}.txt").write_text("equal")
        job = laptop.job(tmp_path / name, "captions", checkpoint_dir=tmp_path / "checkpoints")
        calls_of(job)
        return job

    train, test = run("train"), run("test")
    eventually(lambda: not test.status().workers, "the worker does not leave")
    (tmp_path / "test/test.txt").write_text("no longer equal")
    test.remove()

    forget(train)
    assert calls_of(train) == 0


def test_row_that_only_the_agent_has_keeps_an_older_result(
    db: framedb.FrameDB, laptop: framedb.FrameDB, folder: Folder, tmp_path: Path
) -> None:
    folder.put({"a.csv": b"n,m\n1,1\n2,2\n"})
    db.job(folder.path, folder.name, rows=True, checkpoint_dir=tmp_path / "own").run(lambda _: {"by": "older"})

    (tmp_path / "tables").mkdir()
    (tmp_path / "tables/a.csv").write_text("n,m\n1,1\n")
    options: dict[str, Any] = {"rows": True, "checkpoint_dir": tmp_path / "back"}
    laptop.job(tmp_path / "tables", folder.name, **options).run(lambda _: {"by": "newer"})

    assert db.job(folder.path, folder.name, **options).table()["by"].to_pylist() == ["older", "older"]
