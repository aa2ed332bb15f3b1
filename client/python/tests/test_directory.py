"""Jobs on a directory, and the personal agent that they start."""

from __future__ import annotations

import os
import pickle
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from agents import Agent, eventually, program
from jobs import results_so_far
from numbered import RefusedError

import framedb
from framedb._transport import personal, settings


def stop() -> str:
    return subprocess.run([program(), "agent", "stop"], capture_output=True, text=True, check=True).stdout


@pytest.fixture
def home(environment: None, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A new home, which is the working directory. It has the directory `docs`, and no agent is named."""
    with tempfile.TemporaryDirectory(dir="/tmp") as name:  # short, so that the sockets are in it
        home = Path(name).resolve()
        (home / "docs" / "d").mkdir(parents=True)
        (home / "docs" / "a.txt").write_text("one")
        (home / "docs" / "d" / "large.txt").write_text("word " * 250_000)
        (home / "bin").mkdir()
        (home / "bin" / "framedb").symlink_to(Path(program()).resolve())

        monkeypatch.delenv("FRAMEDB_ADDR")
        monkeypatch.setenv("HOME", str(home))
        monkeypatch.setenv("XDG_DATA_HOME", str(home / "data"))
        monkeypatch.setenv("PATH", str(home / "bin"))
        monkeypatch.setattr(settings, "_SOCKETS", (str(home / "nobody.sock"),))
        with monkeypatch.context() as inside:
            inside.chdir(home)
            yield home
        stop()


@pytest.mark.slow
def test_directory_has_relative_keys_and_keeps_its_results(
    home: Path, agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(settings, "_TCP", agent.tcp)  # somebody else answers at the default address

    def describe(item: framedb.JobItem) -> list[object]:
        return [item.name, len(item.text().split()), os.path.realpath(item.path)]

    with framedb.connect() as db:
        job = db.job("./docs", "words")
        assert sorted(item.key for item in job.sample()) == ["a.txt", "d/large.txt"]
        assert job.run(describe).stored == 2
        assert dict(job.results()) == {
            "a.txt": ["a.txt", 1, str(home / "docs/a.txt")],
            "d/large.txt": ["large.txt", 250_000, str(home / "docs/d/large.txt")],
        }
        assert job.bucket not in [bucket.name for bucket in db.buckets()]

        assert "has stopped" in stop()
        assert job.run(describe) == framedb.JobCounts(done=2)
        for spelling in (Path("docs"), "~/docs/", str(home / "docs/d/..")):
            assert (db.job(spelling, "words").bucket, job.directory) == (job.bucket, str(home / "docs"))

        picky = db.job("./docs", "picky")
        with pytest.raises(framedb.JobFailedError, match=f"framedb job status {home}/docs picky") as failed:
            picky.run(lambda item: 1 / (item.key != "a.txt"))
        assert [failure.key for failure in (*failed.value.failures, *picky.status().failures)] == ["a.txt"] * 2

        shutil.rmtree(home / "docs")
        assert len(list(db.job("./docs", "words").results())) == 2
        with pytest.raises(framedb.NotFoundError, match="does not exist"):
            job.run(describe)

    with framedb.connect("personal") as db:
        assert [bucket.name for bucket in db.buckets()] == [job.bucket]


def test_directory_uses_the_named_agent(home: Path, agent: Agent, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FRAMEDB_SOCKET", agent.addr.removeprefix("unix://"))
    (home / "docs" / "results" / "x").mkdir(parents=True)
    (home / "docs" / "results" / "x" / "y.txt").touch()

    with framedb.connect(retry_for=120) as db:
        job = db.job("./docs", "sizes")
        try:
            job.run(lambda item: item.size)
            assert job.table().to_pydict() == {
                "key": ["a.txt", "d/large.txt", "results/x/y.txt"],
                "value": [3, 1_250_000, 0],
            }

            item = pickle.loads(pickle.dumps(next(item for item in job.sample() if item.name == "large.txt")))
            assert (item.key, len(item.read())) == ("d/large.txt", 1_250_000)
            item._client.close()
        finally:
            db.remove_bucket(job.bucket)

        with pytest.raises(framedb.NotFoundError, match="does not exist"):
            db.job("./dosc", "sizes")
        os.mkfifo("pipe")
        with pytest.raises(framedb.InvalidArgumentError, match="is not a directory"):
            db.job("./pipe", "sizes")

    assert not (home / "data").exists()


@pytest.mark.slow
def test_directory_that_was_renamed_is_read_without_a_bucket_and_run_with_a_warning(
    home: Path, caplog: pytest.LogCaptureFixture
) -> None:
    def size(item: framedb.JobItem) -> int:
        logged.append(caplog.text)
        return item.size

    logged: list[str] = []
    with framedb.connect("personal") as db:
        db.job("./docs", "sizes").run(size)
        (home / "docs").rename(home / "bücher")

        job = pickle.loads(pickle.dumps(db.job("./bücher", "sizes")))
        for read in job.table, job.status, lambda: job.export("a.csv"), lambda: list(db.job(job, "next").results()):
            with pytest.raises(framedb.NotFoundError, match="job move OLD NEW"):
                read()
        assert len(db.buckets()) == 1

        db.job("./bücher", "sizes").run(size)
        assert f"framedb job move {home}/docs '{home}/bücher'" in logged[2]
        assert job.status().done == 2
        job._client.close()


@pytest.mark.slow
def test_objects_start_the_personal_agent_again(home: Path, over_http: list[str]) -> None:
    with framedb.connect("personal") as db:
        db.create_bucket("own")
        store = db.objects("own")
        store.put("a", b"1")

        assert "has stopped" in stop()
        store.put("b", b"2", if_absent=True)  # the kept connection has ended, which says that nothing was stored
        over_http.clear()
        assert (store.get("a"), store.get("b"), over_http) == (b"1", b"2", [])


@pytest.mark.slow
def test_directory_has_a_chain_that_also_runs_by_its_bucket(home: Path) -> None:
    def run_chain(folder: str) -> list[tuple[int, int]]:
        jobs = [db.job(folder, "first")]
        for name in "second", "third":
            jobs.append(db.job(jobs[-1], name))
        return [(job.run(lambda item: item.size).stored, len(job.table())) for job in jobs]

    with framedb.connect("personal") as db:
        assert run_chain("./docs") == [(2, 2)] * 3

        (home / "docs" / "new.txt").write_text("new")
        assert run_chain(f"{db.job('./docs', 'first').bucket}/d/") == [(1, 3)] * 3
        assert run_chain("./docs") == [(0, 3)] * 3


@pytest.mark.slow
def test_directory_with_checkpoints_repeats_no_call_in_another_home(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def run(folder: str, version: int = 1, **options: str) -> tuple[int, int]:
        with framedb.connect("personal") as db:
            job = db.job(folder, "sizes", version=version, **options)
            counts = job.run(lambda item: [item.name, item.size])
            assert [value for _, value in job.results()] == [["a.txt", 3], ["large.txt", 8 << 20]]
        return counts.stored, counts.restored

    (home / "docs/d/large.txt").write_bytes(bytes(8 << 20))
    assert run("./docs") == (2, 0)
    assert [run("./docs", version, checkpoint_dir="docs/saved") for version in (1, 2, 1)] == [(0, 0), (2, 0), (2, 2)]

    stop()
    shutil.copytree("docs", "copy", copy_function=shutil.copyfile)
    monkeypatch.setenv("XDG_DATA_HOME", str(home / "other"))
    assert run("./copy", checkpoint_dir="copy/saved") == (2, 2)

    with framedb.connect("personal") as db:
        db.create_bucket("server")
        for key in "a.txt", "d/large.txt":
            db.objects("server").put(f"in/{key}", (home / "docs" / key).read_bytes())
    assert run("server/in", 2, checkpoint_dir="copy/saved") == (2, 2)


def test_bucket_that_is_a_directory_gets_a_hint(home: Path, agent: Agent) -> None:
    with framedb.connect(agent.addr) as db, pytest.raises(framedb.NotFoundError, match=r"give '\./docs'"):
        db.job("docs", "words").run(len)

    nobody = framedb.connect(f"unix://{home}/nobody.sock", retry_for=0)
    with nobody, pytest.raises(framedb.UnavailableError, match=r"give '\./docs'.*`personal`"):
        nobody.job("docs", "words").status()


def test_agent_that_cannot_start_says_why(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as broken:
        broken.setenv("XDG_DATA_HOME", str(home / "docs" / "a.txt"))
        with pytest.raises(framedb.UnavailableError, match=r"not a directory.*set XDG_DATA_HOME"):
            framedb.job("./docs", "words")

    (home / "bin" / "framedb").unlink()
    with pytest.raises(framedb.UnavailableError, match="needs the program `framedb`"):
        framedb.job("./docs", "words")
    with pytest.raises(framedb.InvalidArgumentError, match="give personal alone"):
        framedb.connect(["personal", "127.0.0.1:1"])


def test_program_of_the_package_comes_before_path(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    packages, script = home / ".local/lib/python3/site-packages", home / ".local/bin/framedb"
    (packages / "framedb-1.0.0.dist-info").mkdir(parents=True)
    (packages / "framedb-1.0.0.dist-info/RECORD").write_text("../../../bin/framedb,sha256=x,1\nframedb/_db.py,,\n")
    script.parent.mkdir()
    script.touch(0o700)

    monkeypatch.setattr(personal, "__file__", str(packages / "framedb/_transport/personal.py"))
    monkeypatch.setattr(sys, "executable", str(home / "bin" / "python3"))
    assert Path(personal.find_program()).resolve() == script


def write(name: str, text: str) -> None:
    """Give a file an old time of its own, because a scan waits for a new file."""
    Path(name).parent.mkdir(exist_ok=True)
    Path(name).write_text(text)
    os.utime(name, (1e9, 1e9 + sum(text.encode())))


@pytest.mark.slow
@pytest.mark.usefixtures("home")
def test_directory_is_scanned_for_its_readers(caplog: pytest.LogCaptureFixture) -> None:
    for name in "abc":
        write(f"pets/{name}", "cat")

    with framedb.connect() as db:
        job, reader = db.job("./pets", "kinds"), db.job("./pets", "kinds")
        job.run(framedb.JobItem.text)
        assert job.export("all.csv") == 3
        write("pets/a", "dog")
        Path("pets/b").unlink()

        assert job.table(missing_inputs=True)["key"].to_pylist() == ["b", "c"]
        assert "missing_inputs" not in caplog.text
        assert dict(results_so_far(reader)) == {"c": "cat"}
        assert "(1): missing_inputs=True" in caplog.text

        for name in "ac":
            Path("pets", name).unlink()
        with pytest.raises(framedb.ConflictError, match="left unchanged"):
            reader.export("all.csv")
        assert Path("all.csv").read_text().count("cat") == 3
        assert reader.export("again.csv", missing_inputs=True) == 3


@pytest.mark.slow
@pytest.mark.usefixtures("home")
def test_directory_gets_no_export_as_an_input() -> None:
    write("pets/a", "cat")

    with framedb.connect() as db:
        job = db.job("./pets", "kinds", exclude="out")
        job.run(framedb.JobItem.text)
        assert [job.export(path) for path in ("pets.csv", "pets/out/a.csv", "pets/out/")] == [1, 1, 1]
        db.job("./pets", "kinds", exclude="*.jsonl").export("pets/kinds.jsonl", partial=True)

        for name in "pets/kinds.csv", "pets/masks/":
            with pytest.raises(framedb.InvalidArgumentError, match=r"would be an input.*exclude="):
                job.export(name)
            assert not Path(name).exists()

        for name in ("pets/own.csv", "pets/own.jsonl", "pets/own.parquet"):
            write(name, "key,text\nmenu.open,Open")
            with pytest.raises(framedb.InvalidArgumentError, match="would be lost"):
                job.export(name)
            assert Path(name).read_text() == "key,text\nmenu.open,Open"


@pytest.mark.slow
@pytest.mark.usefixtures("home")
def test_directory_names_the_files_that_its_function_changes(caplog: pytest.LogCaptureFixture) -> None:
    for name in ("a", "edited", "halved", "moved"):
        write(f"pets/{name}", "12345678")

    def meddle(item: framedb.JobItem) -> str:
        text = item.text()
        if item.key == "a":
            eventually(lambda: not job.status().counting, "the first scan does not end")
            write("pets/edited", "before its call")
            write("pets/mask", "new")
        elif item.key == "halved":
            write(item.path, text[: len(text) // 2])
        elif item.key == "moved":
            Path(item.path).rename("done")
        return text

    with framedb.connect() as db:
        job = db.job("./pets", "kinds")
        with pytest.raises(framedb.JobFailedError, match="halved: its file has changed during its call"):
            job.run(meddle)
        assert dict(results_so_far(job)) == {"a": "12345678", "edited": "before its call", "mask": "new"}

    assert Path("pets/halved").read_text() == "1234"
    assert 'vanished during the run: "moved".' in caplog.text
    assert 'count as inputs: "mask".' in caplog.text


@pytest.mark.slow
@pytest.mark.usefixtures("home")
@pytest.mark.parametrize("error", [ValueError, RefusedError])
def test_directory_repeats_no_failed_batch_for_a_file_that_it_has_changed(error: type[Exception]) -> None:
    for name in "abcd":
        write(f"pets/{name}", "12345678")
    errors = [error]

    def halve(items: list[framedb.JobItem]) -> list[str]:
        for path in [Path(item.path) for item in items if item.key == "a"]:
            path.write_text(path.read_text()[: path.stat().st_size // 2])
            if errors:
                raise errors.pop()
        return [item.key for item in items]

    with framedb.connect() as db:
        job = db.job("./pets", "kinds")
        with pytest.raises(framedb.JobFailedError, match="a: its file has changed during its call"):
            job.run(halve, batch=4)
        assert (Path("pets/a").read_text(), list(dict(results_so_far(job)))) == ("1234", list("bcd"))
