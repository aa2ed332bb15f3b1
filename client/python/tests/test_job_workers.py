"""`framedb job workers` with real workers. internal/jobs/jobexec tests its rules."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest
from agents import program
from jobs import Folder

from framedb._jobs.starter import PROGRESS, tell_starter


def run_workers(*command: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run([program(), "job", "workers", *command], capture_output=True, text=True, timeout=240)


@pytest.mark.slow
def test_workers_start_a_killed_copy_again(folder: Folder, tmp_path: Path) -> None:
    folder.fill(4)
    code = f"""if True:
        import os, framedb
        def function(item):
            if item.text() == "002" and not os.path.exists({str(tmp_path / "killed")!r}):
                open({str(tmp_path / "killed")!r}, "w").close()
                os.kill(os.getpid(), 9)
            return os.environ["CUDA_VISIBLE_DEVICES"]
        print(framedb.job({folder.path!r}, {folder.name!r}).run(function).done)
    """
    done = run_workers("--gpus", "5", "--", sys.executable, "-c", code)
    assert (done.returncode, done.stdout) == (0, "[0] 4\n"), done.stderr
    assert "[0] framedb starts this copy again (signal: killed)" in done.stderr
    assert list(folder.results().values()) == ["5"] * 4


@pytest.mark.parametrize("language", ["python", "command"])
@pytest.mark.parametrize("works", [True, False])
@pytest.mark.slow
def test_worker_reports_to_its_starter(folder: Folder, language: str, works: bool) -> None:
    folder.fill(2 if works else 25)
    code = f"import framedb; framedb.job({folder.path!r}, {folder.name!r}).run(lambda item: 1 / {works})"
    command = [program(), "job", "run", folder.path, folder.name, "--", str(works).lower()]

    reader, writer = os.pipe()
    with open(reader, "rb") as reports:  # noqa: PTH123
        env = {**os.environ, "FRAMEDB_JOB_STARTER": f"{writer}:{os.fstat(writer).st_ino}"}
        command = [sys.executable, "-c", code] if language == "python" else command
        subprocess.run(command, env=env, pass_fds=[writer], capture_output=True, timeout=240)
        os.close(writer)
        assert reports.read() == (b"pp" if works else b"b")


def test_worker_writes_to_no_other_descriptor(monkeypatch: pytest.MonkeyPatch) -> None:
    reader, writer = os.pipe()
    with open(reader, "rb") as reports:  # noqa: PTH123
        for place in f"{writer}:1", "9999:1", "nonsense":
            monkeypatch.setenv("FRAMEDB_JOB_STARTER", place)
            tell_starter(PROGRESS)
        os.close(writer)
        assert reports.read() == b""


@pytest.mark.parametrize(
    ("arguments", "words"),
    [("true", "give --"), ("-n 0 -- true", "--copies 0"), ("--gpus 0,x -- true", '--gpus "x"'), ("-- ?", "cannot run")],
)
def test_workers_refuse_bad_input(arguments: str, words: str) -> None:
    done = run_workers(*arguments.split())
    assert (done.returncode, words in done.stderr) == (2, True), done.stderr
