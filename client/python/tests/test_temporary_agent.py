"""A job with `checkpoint_dir` starts a temporary agent where the personal one cannot serve it."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest
from agents import eventually, program

pytestmark = pytest.mark.slow

PROGRAM = """
import os, signal, framedb

def signal_agent(number):
    (agent,) = open("/proc/thread-self/children").read().split()
    os.kill(int(agent), number)

def signal_all(number):
    signal_agent(number)
    os.kill(os.getpid(), number)

def call(item):
    if item.name == "b":
        {during_b}
    print(item.name, flush=True)

framedb.job("./docs", "names", checkpoint_dir={root!r}).run(call, keep_results=True)
"""


class Place:
    """A project whose home directory cannot be written, not even by root."""

    def __init__(self, path: Path) -> None:
        self.path = path
        for name in "docs", "bin", "tmp":
            (path / name).mkdir()
        for name in "ab":
            (path / "docs" / name).write_text(name)
        (path / "bin" / "framedb").symlink_to(Path(program()).resolve())

        self.env = {"HOME": "/proc", "TMPDIR": str(path / "tmp"), "PYTHONPATH": os.environ["PYTHONPATH"]}
        self.env["PATH"] = f"{path / 'bin'}:{os.environ['PATH']}"

    def command(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(words, cwd=self.path, env=self.env, capture_output=True, text=True, timeout=120)

    def run(self, *before: str, during_b: str = "pass", root: str | None = "saved") -> subprocess.CompletedProcess[str]:
        return self.command(*before, sys.executable, "-c", PROGRAM.format(during_b=during_b, root=root))

    def leftovers(self) -> list[Path]:
        return list((self.path / "tmp").iterdir())


@pytest.fixture
def place(tmp_path: Path) -> Place:
    return Place(tmp_path)


def test_temporary_agent_outlasts_the_sigterm_of_a_whole_task(place: Place) -> None:
    assert "the option checkpoint_dir" in place.run(root=None).stderr

    assert place.run(during_b="signal_all(signal.SIGTERM)").stdout == "a\n"
    eventually(lambda: not place.leftovers(), "the agent stays after its program")

    done = place.run()
    assert (done.returncode, done.stdout, place.leftovers()) == (0, "b\n", []), done.stderr


def test_temporary_agent_that_was_killed_is_named(place: Place) -> None:
    assert "the temporary agent has ended" in place.run(during_b="signal_agent(signal.SIGKILL)").stderr


def test_temporary_agent_removes_only_what_killed_ones_have_left(place: Place) -> None:
    pipe = subprocess.PIPE
    with subprocess.Popen([program(), "agent", "temporary"], env=place.env, stdin=pipe, stdout=pipe) as neighbor:
        neighbor.stdout.readline()
        (place.path / "tmp" / "framedb-temporary-starting").mkdir()
        others = set(place.leftovers())

        place.run(during_b="signal_all(signal.SIGKILL)")
        assert len(place.leftovers()) == 3
        assert (place.run().returncode, set(place.leftovers())) == (0, others)


def test_temporary_agent_serves_files_that_the_personal_one_cannot_see(place: Place) -> None:
    container = "unshare", "-cm", "--keep-caps", "sh", "-c", 'mount -t tmpfs own docs && touch docs/c && "$@"', "-"
    if place.command(*container, "true").returncode:
        pytest.skip("user namespaces are not allowed")

    place.env["HOME"] = str(place.path)
    socket = Path(place.command("framedb", "agent", "start").stdout.strip())
    try:
        assert "the option checkpoint_dir" in place.run(*container, root=None).stderr
        assert (place.run(*container).stdout, place.leftovers()) == ("c\n", [])
    finally:
        place.command("framedb", "agent", "stop")
        socket.parent.rmdir()
