"""Two folders share a job's name, a checkpoint directory and the names of their files."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from agents import eventually
from test_checkpoint_dir import calls_of, forget
from videos import make

import framedb

Handle = Callable[..., framedb.Job]

pytestmark = pytest.mark.slow


@pytest.fixture
def handle(laptop: framedb.FrameDB, tmp_path: Path) -> Handle:
    def open_job(name: str, numbers: list[int], kind: str = "rows", table: str = "a.csv") -> framedb.Job:
        """Make a folder with an input for each number."""
        folder = tmp_path / name
        folder.mkdir()
        if kind == "rows":
            (folder / table).write_text("image,size\n" + "".join(f"{n}.jpg,1\n" for n in numbers))
        else:
            for index, n in enumerate(numbers):
                make(folder / f"{index}.mp4", frames=1, first=n)

        options = {"files": {}, "rows": {"rows": True}, "frames": {"fps": 0}}[kind]
        return laptop.job(folder, "captions", checkpoint_dir=tmp_path / "checkpoints", **options)

    return open_job


def calls(job: framedb.Job) -> int:
    return calls_of(job, lambda _: {"caption": "a"})


@pytest.mark.parametrize("table", ["a.csv", "b.csv"])
@pytest.mark.parametrize("others", [[], [5]])
def test_rows_take_no_answers_of_another_folder_unasked(
    handle: Handle, table: str, others: list[int], tmp_path: Path, caplog: Any
) -> None:
    handle("first", [1, 2]).run(len)
    (tmp_path / "first").rename(tmp_path / "away")
    assert handle("moved", [1, 2], table=table).run(len).restored == 2
    handle("train", [3, 4]).run(len)
    assert "take the answers" not in caplog.text

    test = handle("test", [3, 4, *others], table=table)
    for _ in range(2):
        with pytest.raises(framedb.JobFailedError, match=r"train'.*another name.*keep_results"):
            test.run(len)
    assert test.run(len, keep_results=True).restored == 2


@pytest.mark.parametrize("kind", ["files", "rows", "frames"])
@pytest.mark.parametrize("delete", [lambda job: job.redo(all=True), framedb.Job.remove], ids=["redo", "remove"])
def test_deletion_spares_the_unmatched_answers_of_another_folder(handle: Handle, kind: str, delete: Any) -> None:
    train, test = handle("train", [1, 2], kind), handle("test", [1, 3], kind)
    assert (calls(train), calls(test)) == (2, 1)

    eventually(lambda: not test.status().workers, "the worker does not leave")
    delete(test)
    forget(train)
    assert (calls(test), calls(train)) == (2, 0)


@pytest.mark.parametrize("kind", ["files", "rows", "frames"])
def test_missing_inputs_leave_out_the_files_of_another_folder(handle: Handle, kind: str, tmp_path: Path) -> None:
    test, train = handle("test", [1], kind), handle("train", [2, 3], kind)
    if kind == "rows":
        (tmp_path / "train/b.csv").write_text("image,size\n4.jpg,1\n")
    test.run(lambda _: {"of": "test"})
    train.run(lambda _: {"of": "train"}, keep_results=True)

    (file,) = (tmp_path / "test").iterdir()
    file.unlink()
    assert test.table(missing_inputs=True)["of"].to_pylist() == ["test"]
