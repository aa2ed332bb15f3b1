"""A program moves all files of its run away, and then reads the results."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from test_checkpoint_dir import text
from videos import make

import framedb
from framedb._jobs.readers import last_run

NAMES = ["a.txt", "b.txt", "c.txt"]


@pytest.fixture
def inbox(laptop: framedb.FrameDB, tmp_path: Path) -> Path:
    """Its job also has the result of a file that an earlier program has deleted."""
    inbox = tmp_path / "inbox"
    inbox.mkdir()
    for name in "old.txt", *NAMES:
        (inbox / name).write_text(name)

    laptop.job(inbox, "labels").run(text)
    (inbox / "old.txt").unlink()
    return inbox


@pytest.mark.parametrize("is_large", [False, True])
@pytest.mark.parametrize("target", ["inbox/cats", "cats"])
def test_handle_gives_the_results_of_a_run_whose_files_have_all_vanished(
    laptop: framedb.FrameDB, inbox: Path, tmp_path: Path, target: str, is_large: bool, caplog: Any, monkeypatch: Any
) -> None:
    if is_large:
        monkeypatch.setattr(last_run, "_SMALL_RUN", 0)
        monkeypatch.setattr(last_run, "_SLOW_RUN", float("inf"))

    job = laptop.job(inbox, "labels")
    step = laptop.job(job, "next")
    job.run(text)
    step.run(text)

    (tmp_path / target).mkdir()
    for name in NAMES:
        (inbox / name).rename(tmp_path / target / name)

    assert (job.export(tmp_path / "out.csv"), caplog.text.count("last run are gone (3)")) == (3, 1)
    assert list(dict(job.results())) == step.table()["key"].to_pylist() == NAMES


def test_handle_gives_vanished_results_after_the_scan_of_another_job(laptop: framedb.FrameDB, inbox: Path) -> None:
    (inbox / "README").touch()
    job = laptop.job(inbox, "labels", include="*.txt")
    job.run(text)
    for name in NAMES:
        (inbox / name).unlink()

    laptop.job(inbox, "other").run(text)
    assert list(dict(job.results())) == NAMES


@pytest.mark.parametrize(("is_replaced", "wanted"), [(False, ["c.txt"]), (True, [])])
def test_handle_gives_no_vanished_result_while_a_file_exists(
    laptop: framedb.FrameDB, inbox: Path, is_replaced: bool, wanted: list[str]
) -> None:
    job = laptop.job(inbox, "labels")
    job.run(text)
    for name in NAMES[:2]:
        (inbox / name).unlink()
    if is_replaced:
        (inbox / NAMES[2]).write_text("other bytes")

    assert list(dict(job.results())) == wanted


@pytest.mark.parametrize("options", [{"rows": True}, {"fps": 0}])
def test_handle_gives_the_parts_of_a_file_that_has_vanished(
    laptop: framedb.FrameDB, tmp_path: Path, options: dict[str, Any]
) -> None:
    (tmp_path / "a.csv").write_text("n\n1\n2\n")
    file = make(tmp_path / "a.mp4", frames=2) if "fps" in options else tmp_path / "a.csv"
    job = laptop.job(tmp_path, "labels", include=file.name, **options)
    job.run(lambda _: {"label": "cat"})

    file.rename(tmp_path / "cat")
    assert job.table()["label"].to_pylist() == ["cat"] * 2
