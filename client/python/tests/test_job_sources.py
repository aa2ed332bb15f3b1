"""A file or a pattern as the source of a job."""

from __future__ import annotations

import contextlib
import os
import shutil
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import pandas as pd
import pytest
from agents import Agent
from jobs import results_so_far
from test_checkpoint_dir import forget

import framedb
from framedb._jobs.sources import join_source, split_source
from framedb._transport import client, settings


def write(*names: str, text: str = "") -> None:
    for name in names:
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text or f"name\n{name}\n")
        os.utime(name, (1e9, 1e9))  # or a scan would wait for further writes


def keys(job: framedb.Job, **options: Any) -> list[str]:
    return [key for key, _ in results_so_far(job, **options)]


@pytest.fixture
def local(agent: Agent, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[framedb.FrameDB]:
    """A client whose working directory has some tables."""
    directory = tmp_path / "data [1]"
    directory.mkdir()
    monkeypatch.chdir(directory)
    write("a.csv", "a.csv.tsv", "b.csv", "x/c.csv", ".hidden")

    with framedb.connect(agent.addr, retry_for=120) as db:
        yield db
        db.remove_bucket(db.job(directory, "any").bucket)


def test_source_is_split_at_its_first_wildcard(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    write("d[1]/a*.csv")
    Path("link.csv").symlink_to("d[1]/a*.csv")

    for path, want in {
        "./d[1]": ("./d[1]", ""),
        "./d[1]/a*.csv": ("./d[1]", r"a\*.csv"),
        "./d[1]/**/*.csv": ("./d[1]/", "**/*.csv"),
        "./d[2]/a.csv": ("./", "d[2]/a.csv"),
        "./link.csv": (".", "link.csv"),
        "./missing.csv": ("./missing.csv", ""),
    }.items():
        assert (split_source(path), join_source(*want)) == (want, path)


@pytest.mark.parametrize("source", ["./a.csv", "./*.csv", "."])
def test_export_of_a_later_step_may_lie_beside_the_inputs(local: framedb.FrameDB, source: str) -> None:
    first = local.job(source, "first", rows=True, include="a.csv")
    second = local.job(first, "second", rows=True)
    first.run(dict)
    second.run(len)

    assert (second.export("out.jsonl"), second.export("out.jsonl", inputs=True), second.export("out/")) == (1, 1, 1)
    with pytest.raises(framedb.InvalidArgumentError, match="would be lost"):
        second.export("a.csv")


def test_export_restores_the_job_before_it_checks_its_target(local: framedb.FrameDB) -> None:
    job = local.job("./[ab].csv", "first", rows=True, checkpoint_dir="../checkpoints")
    job.run(len)

    for inputs in True, False:
        forget(job)
        assert job.export("out.csv", inputs=inputs) == 2

    forget(job)
    with pytest.raises(framedb.InvalidArgumentError, match="would be lost"):
        job.export("a.csv")

    forget(job)
    Path("a.csv").unlink()
    Path("b.csv").unlink()
    assert job.export("out.csv", missing_inputs=True) == 2


def test_status_of_a_new_step_restores_what_the_earlier_step_lacks(local: framedb.FrameDB) -> None:
    first = local.job("./a.csv", "first", rows=True, checkpoint_dir="../checkpoints")
    second = local.job(first, "second", rows=True)
    first.run(dict)
    second.run(len)
    forget(second, first)

    local.job("./b.csv", "first", rows=True, checkpoint_dir="../checkpoints").run(dict)
    assert second.status().done == 1


@pytest.mark.parametrize("url", ["s3://lake/out.csv", "gs://lake/masks/"])
def test_export_refuses_a_url(local: framedb.FrameDB, url: str) -> None:
    job = local.job("./a.csv", "first")
    job.run(lambda item: item.size)

    with pytest.raises(framedb.InvalidArgumentError, match=r"path: .* is a URL"):
        job.export(url)
    assert job.export(f"./{url}") == 1


def test_reader_names_a_checkpoint_dir_without_its_job(local: framedb.FrameDB) -> None:
    with pytest.raises(framedb.NotFoundError, match=r"/typo' has no checkpoints of this job"):
        keys(local.job(".", "first", checkpoint_dir="./typo"))


def test_file_is_scanned_alone_and_shares_its_result(local: framedb.FrameDB, caplog: pytest.LogCaptureFixture) -> None:
    def size(item: framedb.JobItem) -> int:
        return item.size

    def listed() -> list[str]:
        return [found.key for found in local.objects(one.bucket).list("d/")]

    one = local.job(Path("a.csv"), "size")
    assert [item.key for item in one.sample()] == ["a.csv"]
    assert one.run(size) == local.job(one, "next").run(size) == framedb.JobCounts(done=1, stored=1)
    assert one.export("out.csv") == 1
    assert listed() == ["d/a.csv"]
    Path("out.csv").unlink()

    assert local.job("./**/*.csv", "size").run(size) == framedb.JobCounts(done=3, stored=2)
    assert not caplog.text
    assert local.job(".", "size").run(size) == framedb.JobCounts(done=4, stored=1)

    Path("a.csv.tsv").unlink()
    assert (keys(one), one.status().done, len(listed())) == (["a.csv"], 1, 4)
    assert keys(local.job("./*.csv", "size")) == ["a.csv", "b.csv"]

    write("a.csv", text="other")
    assert keys(one) == []
    assert local.job(local.job("./b.csv", "size"), "next").run(size) == framedb.JobCounts(done=1, stored=1)


@pytest.mark.parametrize("is_later_step", [False, True])
def test_pattern_changes_only_its_own_files(local: framedb.FrameDB, is_later_step: bool) -> None:
    def job(source: str) -> framedb.Job:
        first = local.job(source, "first", rows=True)
        return local.job(first, "next", rows=True) if is_later_step else first

    def calls() -> list[str]:
        names: list[str] = []
        job(".").run(lambda row: names.append(row["name"]))
        return sorted(names)

    if is_later_step:
        local.job(".", "first", rows=True).run(dict)
    assert len(calls()) == 4

    assert job("./*.csv").redo(all=True) == 2
    assert calls() == ["a.csv", "b.csv"]
    with pytest.raises(framedb.NotFoundError, match="not an input"):
        job("./a.csv").redo(["b.csv"])

    assert job("./a.csv").remove() == 1
    assert calls() == ["a.csv"]

    Path("b.csv").unlink()
    Path("x/c.csv").unlink()
    assert keys(job(".")) == ["a.csv", "a.csv.tsv"]
    assert keys(job("./*.csv"), missing_inputs=True) == ["a.csv", "b.csv"]
    assert job("./*.csv").prune(force=True) == 1
    assert keys(job("."), missing_inputs=True) == ["a.csv", "a.csv.tsv", "x/c.csv"]

    assert job("./**").remove() == 3
    with pytest.raises(framedb.NotFoundError, match="has no job"):
        job(".").status()


@pytest.mark.slow
def test_file_keeps_the_failures_and_saved_rows_of_others(local: framedb.FrameDB) -> None:
    def answer(row: framedb.JobRow) -> None:
        assert row["name"] != "bad"
        names.append(row["name"])

    names: list[str] = []
    one, other = (local.job(f"./{name}.csv", "picky", rows=True) for name in "ab")
    for job, name in (one, "a"), (other, "b"):
        write(f"{name}.csv", text=f"name\n{name}\nbad\n")
        with pytest.raises(framedb.JobFailedError, match=f"job status '.*/{name}.csv' picky"):
            job.run(answer)

    assert [failure.key for failure in one.status().failures] == ["a.csv"]
    assert (one.retry(), one.prune(force=True), one.remove(), other.status().failed) == (1, 0, 0, 1)
    with contextlib.suppress(framedb.JobFailedError):
        local.job("./*.csv", "picky", rows=True).run(answer)
    assert names == ["a", "b", "a"]


@pytest.mark.slow
@pytest.mark.parametrize("rows", [False, True])
def test_file_cancels_only_its_own_checkpoints(local: framedb.FrameDB, rows: Any, tmp_path: Path) -> None:
    def first(source: str, version: int = 1) -> Any:
        return local.job(source, "first", rows=rows, version=version, checkpoint_dir=tmp_path / "checkpoints")

    def calls(job: framedb.Job) -> list[str]:
        def answer(given: Any) -> Any:
            names.append(given.key)
            return dict(given) if rows else given.text()

        names: list[str] = []
        job.run(answer)
        return names

    assert len(calls(first("."))) == len(calls(local.job(first("."), "next", rows=rows))) == 4

    first("./a.csv").redo(all=True)
    local.job(first("./a.csv"), "next", rows=rows).redo(all=True)
    assert calls(first(".")) == calls(local.job(first("."), "next", rows=rows)) == ["a.csv"]

    assert len(calls(first(".", 2))) == 4
    assert first("./b.csv", 2).remove() == 1
    assert calls(first(".", 2)) == ["b.csv"]
    first(".").retry(version=1)
    assert calls(first(".")) == ["b.csv"]


@pytest.mark.parametrize("ending", ["csv", "jsonl", "parquet"])
def test_export_tells_an_earlier_export_from_another_input(local: framedb.FrameDB, ending: str) -> None:
    job, name = local.job(".", "size", include=["=*", "out.*"]), f"out.{ending}"
    write("=monday")
    job.run(lambda item: item.size)
    assert job.export(f"other.{ending}") == 1

    Path(f"other.{ending}").rename(name)
    Path("=monday").rename("=tuesday")
    job.run(lambda item: item.size)
    with pytest.raises(framedb.InvalidArgumentError, match="would be an input"):
        job.export(name)

    for row in {"key": "a.csv"}, {"note": "mine", "key": "=tuesday"}:
        options = {"orient": "records", "lines": True} if ending == "jsonl" else {"index": False}
        getattr(pd.DataFrame([row]), f"to_{ending.removesuffix('l')}")(name, **options)
        with pytest.raises(framedb.InvalidArgumentError, match="would be lost"):
            job.export(name)


def test_later_step_exports_beside_its_file(local: framedb.FrameDB) -> None:
    first = local.job("./a.csv", "first", rows=True)
    step = local.job(first, "next", rows=True)
    first.run(dict)
    step.run(dict)

    assert step.export("out.csv") == step.export("out.csv", inputs=True) == step.export("out/") == 1
    with pytest.raises(framedb.InvalidArgumentError, match="would be lost"):
        step.export("a.csv")


@pytest.mark.parametrize(("source", "rows"), [("./link.csv", False), (".", True)])
def test_export_spares_the_target_of_a_symlink(local: framedb.FrameDB, source: str, rows: Any) -> None:
    Path("link.csv").symlink_to("x/c.csv")
    job = local.job(source, "first", rows=rows, exclude="x")
    job.run(lambda _: 1)

    with pytest.raises(framedb.InvalidArgumentError, match="would be lost"):
        job.export("x/c.csv")


@pytest.mark.parametrize("source", [".", "./*.csv"])
def test_export_spares_the_target_of_a_new_symlink(local: framedb.FrameDB, source: str) -> None:
    job = local.job(source, "first", exclude="x")
    job.run(lambda _: 1)
    Path("link.csv").symlink_to("x/c.csv")

    with pytest.raises(framedb.InvalidArgumentError, match="would be lost"):
        job.export("x/c.csv")


def test_export_sends_no_request_for_an_unaffected_symlink(local: framedb.FrameDB) -> None:
    Path("link.csv").symlink_to("x/c.csv")
    job = local.job(".", "first", include="a.csv")
    job.run(lambda _: 1)

    with mock.patch.object(client.Client, "request", autospec=True, side_effect=client.Client.request) as request:
        assert job.export("x/") == 1
    assert "link.csv" not in str(request.call_args_list)


def test_export_checks_each_symlink_to_its_target(local: framedb.FrameDB) -> None:
    Path("y/z").mkdir(parents=True)
    for link in "first.csv", "y/\udcff.bin", "y/z/last.csv":
        Path(link).symlink_to(Path("x/c.csv").resolve())

    for name in "first", "last":
        job = local.job(".", name, include=f"{name}.csv", exclude="*.bin")
        job.run(lambda _: 1)
        with pytest.raises(framedb.InvalidArgumentError, match="would be lost"):
            job.export("x/c.csv")


@pytest.mark.parametrize(("source", "target", "walks"), [(".", "x/", 1), (".", "x/new/", 0), ("./a.csv", "x/", 0)])
def test_export_searches_for_symlinks_only_where_needed(
    local: framedb.FrameDB, source: str, target: str, walks: int
) -> None:
    job = local.job(source, "first", include="a.csv")
    job.run(lambda _: 1)

    with mock.patch("os.scandir", side_effect=PermissionError) as scandir:
        assert (job.export(target), scandir.call_count) == (1, walks)


def test_export_spares_an_input_that_is_a_symlink(local: framedb.FrameDB) -> None:
    Path("link.csv").symlink_to("x/c.csv")
    job = local.job(".", "first", exclude="x")
    job.run(lambda _: 1)

    with pytest.raises(framedb.InvalidArgumentError, match="would be lost"):
        job.export("link.csv")


def test_reader_warns_of_a_failed_scan(local: framedb.FrameDB, caplog: pytest.LogCaptureFixture) -> None:
    job = local.job(".", "size")
    job.run(lambda item: item.size)
    shutil.rmtree(job.directory)

    assert len(keys(job)) == len(keys(local.job(job.directory, "size"))) == 4
    assert caplog.text.count("the scan has failed") == 2


def test_list_of_paths_names_the_two_ways(db: framedb.FrameDB, tmp_path: Path) -> None:
    for paths in ["./a.jpg"], tmp_path.glob("*"):
        with pytest.raises(framedb.InvalidArgumentError, match=r"give a pattern.*rows=True"):
            db.job(paths, "size")  # type: ignore[call-overload]


@pytest.mark.parametrize("name", ["photos", "photos/a.jpg", "photos/*.jpg", "a.csv"])
def test_bare_name_waits_for_no_agent(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    write("photos/a.jpg", "a.csv")
    monkeypatch.delenv("FRAMEDB_ADDR", raising=False)
    monkeypatch.delattr(client.Backoff, "wait")

    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        monkeypatch.setattr(settings, "_TCP", f"127.0.0.1:{closed.getsockname()[1]}")
        monkeypatch.setattr(settings, "_SOCKETS", ())

        with framedb.connect() as db, pytest.raises(framedb.UnavailableError) as failed:
            db.job(name, "size").run(len)
    assert f"give './{name}'" in str(failed.value)
