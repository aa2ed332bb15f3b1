"""The agent and a directory have answers for the same rows under different hashes."""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Any

import pytest
from agents import Machine
from test_checkpoint_copies import authors, model
from test_checkpoint_dir import forget

import framedb

pytestmark = pytest.mark.slow

TABLE = "text,id\nant,1\nant,2\nbee,3\n"


@pytest.fixture
def table(tmp_path: Path) -> Path:
    (tmp_path / "tables").mkdir()
    (tmp_path / "tables/a.csv").write_text(TABLE)
    return tmp_path / "tables/a.csv"


def open_job(db: framedb.FrameDB, table: Path, directory: str | None, fields: str | None) -> framedb.Job:
    root = directory and table.parents[1] / directory
    return db.job(table.parent, "labels", rows=True, fields=fields, checkpoint_dir=root)


@pytest.mark.parametrize(("ours", "theirs"), [("text", None), (None, "text")])
def test_directory_replaces_the_older_rows_of_other_fields(
    laptop: framedb.FrameDB, table: Path, ours: str, theirs: str, caplog: Any
) -> None:
    open_job(laptop, table, "own", ours).run(model("laptop"))
    with contextlib.closing(Machine()) as cluster:
        open_job(cluster.db, table, "back", theirs).run(model("cluster"))

    assert authors(open_job(laptop, table, "back", theirs)) == {"cluster"}
    assert caplog.text.count("have different answers") == 1


@pytest.mark.parametrize("limit", [None, 1])
@pytest.mark.parametrize(("author", "warnings"), [("laptop", 1), ("cluster", 0)])
def test_directory_imports_no_differing_row_of_other_fields(
    laptop: framedb.FrameDB, table: Path, limit: int, author: str, warnings: int, caplog: Any
) -> None:
    job = open_job(laptop, table, "back", "text")
    open_job(laptop, table, "back", None).run(model("cluster"))
    forget(job)
    open_job(laptop, table, None, "text").run(model(author), limit=limit)

    job.run(model("late"), keep_results=True)
    forget(job)
    assert (authors(job), caplog.text.count("have different answers")) == ({"cluster"}, warnings)


@pytest.mark.parametrize("runs_again", [True, False])
@pytest.mark.parametrize("second", ["first", "second"])
def test_moved_project_with_added_fields_warns_only_of_another_function(
    laptop: framedb.FrameDB, table: Path, second: str, runs_again: bool, caplog: Any
) -> None:
    open_job(laptop, table, "own", None).run(model("first"))
    table.write_text(TABLE + "cat,4\n")
    open_job(laptop, table, "own", "text").run(model(second), keep_results=True)

    moved = table.parent.rename(table.parent.with_name("moved")) / table.name
    job = open_job(laptop, moved, "own", "text")
    if runs_again:
        job.run(model(second), keep_results=True)

    assert authors(job) == {"first", second}
    mixtures = [message for message in caplog.messages if "several functions" in message]
    assert ["which differ in name:" in message for message in mixtures] == ([] if second == "first" else [True])
