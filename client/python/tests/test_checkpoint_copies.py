"""A run says when the agent's answers and a directory's differ, or when one refills the other."""

from __future__ import annotations

import functools
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from agents import Agent, eventually
from numbered import Numbered
from test_checkpoint_dir import forget

import framedb
from framedb._jobs.sync.restore import Restorer

CLUSTER = "cluster"  # a bucket that stands for another machine
Handle = Callable[..., framedb.Job]

pytestmark = pytest.mark.parametrize("inputs", ["files", "rows", "frames"], indirect=True)


@pytest.fixture(scope="module", autouse=True)
def cluster(agent: Agent) -> Iterator[None]:
    with framedb.connect(agent.addr, retry_for=120) as db:
        db.create_bucket(CLUSTER)
        yield
        db.remove_bucket(CLUSTER)


@pytest.fixture
def handle(db: framedb.FrameDB, inputs: Numbered, tmp_path: Path) -> Handle:
    def open_job(directory: str | None, **options: Any) -> framedb.Job:
        options |= inputs._job_options
        return db.job(
            inputs.folder.path, inputs.folder.name, checkpoint_dir=directory and tmp_path / directory, **options
        )

    inputs.fill(2)
    return open_job


def model(name: str) -> Callable[[Any], Any]:
    return functools.partial(lambda name, _: {"by": name}, name)


def authors(job: framedb.Job) -> set[str]:
    return set(job.table()["by"].to_pylist())


@pytest.mark.parametrize("first", ["a", "b", None])
def test_new_directory_warns_that_it_is_refilled(handle: Handle, first: str, tmp_path: Path, caplog: Any) -> None:
    handle(first).run(model("a"))
    assert not caplog.text
    shutil.rmtree(tmp_path / "b", ignore_errors=True)

    for _ in range(2):
        handle("b").run(model("a"))
    (warning,) = caplog.messages
    assert all(words in warning for words in ("is new", "version="))


@pytest.mark.parametrize("use", [authors, lambda job: job.run(model("late"), keep_results=True)], ids=["reader", "run"])
@pytest.mark.parametrize(("own", "wanted"), [("older", "cluster"), ("newer", "laptop"), (None, "laptop")])
def test_directory_replaces_only_an_older_result_from_checkpoints(
    db: framedb.FrameDB, handle: Handle, inputs: Numbered, own: str, wanted: str, use: Any, tmp_path: Path, caplog: Any
) -> None:
    def run_on_cluster() -> None:
        for info, data in inputs.folder.objects.items(f"{inputs.folder.name}/"):
            db.objects(CLUSTER).put(info.key, data)
        name = inputs.folder.name
        db.job(f"{CLUSTER}/{name}/", name, checkpoint_dir=tmp_path / "back", **inputs._job_options).run(
            model("cluster")
        )

    if own == "newer":
        run_on_cluster()
    handle(own).run(model("laptop"))
    if own != "newer":
        run_on_cluster()

    use(handle("back"))
    assert caplog.text.count("have different answers") == 1
    assert authors(handle("back")) == {wanted}

    (tmp_path / "empty").mkdir()
    eventually(lambda: not handle(None).status().workers, "the worker does not leave")
    handle("empty").remove()
    assert authors(handle("back")) == {"cluster"}


def test_directory_with_equal_answers_is_silent(handle: Handle, caplog: Any) -> None:
    handle("a").run(model("a"))
    forget(handle("a"))
    handle("b").run(model("a"))

    assert authors(handle("a")) == {"a"}
    handle("a").run(model("a"))
    assert not caplog.text


def test_directory_keeps_its_answers_beside_a_pruned_result(handle: Handle, inputs: Numbered, caplog: Any) -> None:
    handle("back").run(model("cluster"))
    forget(handle("back"))
    handle(None).run(model("laptop"))
    inputs.folder.delete_saved_answers()

    handle("back").run(model("laptop"), keep_results=True)
    forget(handle("back"))
    assert (authors(handle("back")), caplog.text.count("have different answers")) == ({"cluster"}, 1)


def test_reader_refuses_a_version_that_only_the_directory_has(handle: Handle) -> None:
    handle("a", version="2").run(model("second"))
    forget(handle("a"))
    handle("a", version="1").run(model("first"))

    with pytest.raises(framedb.ConflictError, match="only its checkpoints have the version 2"):
        authors(handle("a", version="2"))
    assert authors(handle("a")) == {"first"}

    handle("a", version="2").run(model("late"), keep_results=True)
    assert authors(handle("a", version="2")) == {"second"}


def test_reader_of_a_trial_restores_nothing(handle: Handle, monkeypatch: pytest.MonkeyPatch) -> None:
    job = handle("a")
    job.run(model("a"), limit=100)

    monkeypatch.setattr(Restorer, "_work", lambda *_: pytest.fail("the reader hashes the other inputs"))
    assert authors(job) == {"a"}
