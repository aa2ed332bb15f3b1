"""With `checkpoint_dir`, nothing undoes a `redo`, and no reader leaves an answer out in silence."""

from __future__ import annotations

import errno
import functools
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from agents import eventually
from jobs import results_so_far
from numbered import Numbered, answer
from test_checkpoint_dir import calls_of, forget

import framedb
from framedb._jobs.segments import segments

Handle = Callable[..., framedb.Job]

pytestmark = pytest.mark.parametrize("inputs", ["files", "rows", "frames"], indirect=True)


@pytest.fixture
def root(tmp_path: Path) -> Path:
    return tmp_path / "checkpoints"


@pytest.fixture
def handle(db: framedb.FrameDB, inputs: Numbered, root: Path) -> Handle:
    """Two files, which need one call each."""
    inputs.fill(2, objects=2)
    return functools.partial(db.job, inputs.folder.path, inputs.folder.name, checkpoint_dir=root, **inputs._job_options)


def keys_of(job: framedb.Job, **options: Any) -> list[str]:
    return [key for key, _ in results_so_far(job, **options)]


def test_redo_and_remove_refuse_a_directory_that_is_missing(handle: Handle, root: Path) -> None:
    handle(checkpoint_dir=None).run(answer)
    assert (handle().redo(all=True), calls_of(handle(), answer)) == (2, 2)

    mistyped = handle(checkpoint_dir=root.with_name("mistyped"))
    for delete in lambda: mistyped.redo(all=True), mistyped.remove:
        with pytest.raises(framedb.ConflictError, match=r"mistyped' does not exist.*is lost"):
            delete()

    root.with_name("mistyped").mkdir()
    assert mistyped.redo(all=True) == 2


def test_handle_of_another_kind_creates_no_job(
    handle: Handle, inputs: Numbered, caplog: pytest.LogCaptureFixture
) -> None:
    handle().run(answer)
    wrong = handle(rows=inputs.kind != "rows", fps=None)
    if inputs.kind == "rows":
        assert (len(keys_of(wrong)), "restores nothing" in caplog.text) == (2, True)

    forget(handle())
    for read in lambda: keys_of(wrong, missing_inputs=True), lambda: wrong.redo(all=True):
        with pytest.raises(framedb.NotFoundError, match="no checkpoint"):
            read()
    assert calls_of(handle(), answer) == 0


def test_redo_reaches_a_worker_that_follows(handle: Handle, inputs: Numbered, root: Path) -> None:
    handle().run(answer)
    eventually(lambda: not handle().status().workers, "the worker does not leave")
    inputs._job_options["checkpoint_dir"] = str(root)
    inputs.start("run(lambda _: {'n': 7}, follow=True, keep_results=True)")
    eventually(lambda: handle().status().workers, "the worker does not start")

    handle().redo(all=True)
    eventually(lambda: len(inputs.answers()) == 2, "the worker does not answer")
    assert inputs.answers() == [7, 7]


def test_redo_with_an_unknown_key_cancels_nothing(handle: Handle) -> None:
    handle().run(answer)
    with pytest.raises(framedb.NotFoundError):
        handle().redo([*keys_of(handle()), "unknown"])
    assert calls_of(handle(), answer) == 0


@pytest.mark.parametrize("count", [1, 2])
def test_redo_of_a_later_step_cancels_the_answer_for_an_outdated_input(
    db: framedb.FrameDB, handle: Handle, inputs: Numbered, count: int
) -> None:
    step = db.job(handle(), f"{inputs.folder.name}-next", rows=inputs.kind == "rows")
    handle().run(answer)
    step.run(bool)

    first, key = keys_of(handle())[0], keys_of(step)[0]
    original = inputs.folder.objects.get(first)
    inputs.folder.objects.put(first, b"edited")
    assert (step.redo(key) if count == 1 else step.redo(all=True)) == count

    inputs.folder.objects.put(first, original)
    assert calls_of(step, bool) == count


def test_remove_frees_a_full_directory(handle: Handle, root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(number: int, _: int) -> None:
        raise OSError(number, "cannot write")

    handle().run(answer)
    eventually(lambda: not handle().status().workers, "the worker does not leave")
    monkeypatch.setattr(segments.os, "fsync", functools.partial(fail, errno.EROFS))
    with pytest.raises(framedb.Error, match="cannot write"):
        handle().remove()

    monkeypatch.setattr(segments.os, "fsync", functools.partial(fail, errno.ENOSPC))
    assert (handle().remove(), list(root.iterdir())) == (2, [])


def test_reader_names_a_directory_that_it_cannot_list(handle: Handle, root: Path) -> None:
    root.touch()
    with pytest.raises(framedb.Error, match="the checkpoints cannot be used"):
        keys_of(handle())


def test_reader_of_missing_inputs_warns_of_what_it_leaves_out(
    handle: Handle, inputs: Numbered, caplog: pytest.LogCaptureFixture
) -> None:
    inputs.fill(4, objects=2)
    if inputs.kind == "files":
        handle().run(answer, limit=2)
        handle().redo(keys_of(handle())[1])
    else:
        handle(exclude="001*").run(answer, limit=3)

    for info in list(inputs.folder.objects.list(f"{inputs.folder.name}/")):
        inputs.folder.objects.delete(info.key)
    forget(handle())

    assert (len(keys_of(handle(include="000*"), missing_inputs=True)), "are left out" in caplog.text) == (1, False)
    assert len(keys_of(handle(), missing_inputs=True)) == 1
    assert "are left out (1)" in caplog.text
