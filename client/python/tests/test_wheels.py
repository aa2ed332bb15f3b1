"""A wheel has the command `framedb` where it can, or else the client alone. `make test-install` uses the real Go."""

from __future__ import annotations

import os
import platform
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest
from agents import ROOT, program

pytestmark = pytest.mark.slow

PACKAGE = ROOT / "client" / "python"
ARM64 = b"\x7fELF".ljust(18, b"\0") + b"\xb7\0"
JOB = "import framedb; print(framedb.job('./notes', 'size').run(lambda doc: len(doc.read())).stored)"

# It writes its arguments in place of a binary, because compiling the agent takes minutes.
GO = """#!/usr/bin/env bash
[ "$1" != "$FAIL" ] || { echo "go $1 has failed" >&2; exit 1; }
[ "$1" != build ] || echo "$GOOS CGO_ENABLED=$CGO_ENABLED $*" >"${@: -2:1}"
"""


@pytest.fixture
def tools(tmp_path: Path) -> Path:
    """A directory for PATH, with a stand-in for Go and what the build's scripts need."""
    tools = tmp_path / "tools"
    tools.mkdir()
    for name in "bash", "dirname", "git", "realpath", "sed":
        (tools / name).symlink_to(shutil.which(name) or pytest.fail(f"{name} is missing"))
    (tools / "go").write_text(GO)
    (tools / "go").chmod(0o755)
    return tools


def build(tools: Path, package: Path = PACKAGE, **settings: str) -> subprocess.CompletedProcess[str]:
    env = {name: value for name, value in os.environ.items() if not name.startswith("FRAMEDB_")}
    command = [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", str(tools.parent / "wheels")]
    return subprocess.run(
        command, cwd=package, env=env | {"PATH": str(tools)} | settings, capture_output=True, text=True
    )


def built(tools: Path, package: Path = PACKAGE, **settings: str) -> Path:
    done = build(tools, package, **settings)
    assert done.returncode == 0, done.stderr
    (wheel,) = (tools.parent / "wheels").iterdir()
    return wheel


def commands_of(wheel: Path) -> dict[str, bytes]:
    with zipfile.ZipFile(wheel) as archive:
        assert "framedb/_jobs/job.py" in archive.namelist()
        return {Path(name).name: archive.read(name) for name in archive.namelist() if ".data/scripts/" in name}


def test_wheel_installs_a_command_that_runs_jobs(tools: Path, tmp_path: Path) -> None:
    wheel = built(tools, FRAMEDB_WHEEL_BINARY=str(Path(program()).resolve()))
    assert wheel.name.endswith(f"-py3-none-manylinux_2_17_{platform.machine()}.whl")

    venv = tmp_path / "venv"
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", venv], check=True)
    pip = [sys.executable, "-m", "pip", "--python", venv / "bin" / "python", "--disable-pip-version-check"]
    subprocess.run([*pip, "install", "-q", "--no-index", "--no-compile", wheel], check=True)
    assert "alpha" in subprocess.check_output([venv / "bin" / "framedb", "cluster", "list"], text=True)

    # A job on a directory needs no other program, and its results outlast the agent.
    (tmp_path / "notes").mkdir()
    (tmp_path / "notes" / "cat.txt").write_text("the cat sleeps")
    alone = {"HOME": str(tmp_path), "PATH": "/nonexistent"}
    for stored in b"1\n", b"0\n":
        try:
            assert subprocess.check_output([venv / "bin" / "python", "-c", JOB], cwd=tmp_path, env=alone) == stored
        finally:
            subprocess.run([venv / "bin" / "framedb", "agent", "stop"], env=alone, check=True)


def test_wheel_has_the_platform_of_a_given_binary(tools: Path, tmp_path: Path) -> None:
    (tmp_path / "arm").write_bytes(ARM64)
    wheel = built(tools, FRAMEDB_WHEEL_BINARY=str(tmp_path / "arm"))
    assert wheel.name.endswith("-py3-none-manylinux_2_17_aarch64.whl")
    assert commands_of(wheel) == {"framedb": ARM64}


def test_wheel_from_a_checkout_has_what_go_builds_for_this_machine(tools: Path) -> None:
    wheel = built(tools, GOOS="windows")
    assert wheel.name.endswith(f"_{platform.machine()}.whl")

    version = subprocess.check_output([ROOT / "deploy" / "version.sh"], text=True).strip()
    words = commands_of(wheel)["framedb"].decode().split()
    assert (words[:3], words[-1]) == (["linux", "CGO_ENABLED=0", "build"], "./agent/cmd/framedb")
    assert f"github.com/framedb/framedb/agent.version={version}" in words


@pytest.mark.parametrize("case", ["asked for", "no Go", "an old Go", "no checkout"])
def test_wheel_has_the_client_alone(tools: Path, tmp_path: Path, case: str) -> None:
    settings = {"asked for": {"FRAMEDB_CLIENT_ONLY": "1"}, "an old Go": {"FAIL": "list"}}.get(case, {})
    package = shutil.copytree(PACKAGE, tmp_path / "a" / "b") if case == "no checkout" else PACKAGE
    if case == "no Go":
        (tools / "go").unlink()

    wheel = built(tools, package, **settings)
    assert (wheel.name.endswith("-py3-none-any.whl"), commands_of(wheel)) == (True, {})


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"FAIL": "build"}, "set FRAMEDB_CLIENT_ONLY=1"),
        ({"FRAMEDB_WHEEL_BINARY": "README.md"}, "FRAMEDB_WHEEL_BINARY: README.md is not a program"),
        ({"FRAMEDB_WHEEL_BINARY": "missing"}, "FRAMEDB_WHEEL_BINARY: missing is not a program"),
    ],
)
def test_wheel_is_not_written_if_its_binary_fails(tools: Path, settings: dict[str, str], words: str) -> None:
    done = build(tools, **settings)
    assert done.returncode == 1
    assert words in done.stderr
    assert not list(tools.parent.glob("wheels/*"))
