"""The paths of objects work for each user and library, and no write to one changes its object."""

from __future__ import annotations

import contextlib
import io
import json
import os
import sqlite3
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest
import tifffile
from agents import Agent
from jobs import Folder

import framedb

NOBODY = 65534
LINKED = {"large.bin", "large.tif", "large.db"}
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can change the user, and mount")


def database(path: Path, numbers: bytes, journal: str) -> bytes:
    with contextlib.closing(sqlite3.connect(path)) as connection, connection:
        connection.execute(f"PRAGMA journal_mode={journal}")
        connection.execute("CREATE TABLE numbers (n, padding)")
        connection.execute("INSERT INTO numbers VALUES (?, ?)", (sum(numbers), numbers))
    return path.read_bytes()


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> dict[str, tuple[bytes, int]]:
    """The bytes of each file, and the sum of its numbers."""
    made, scratch = {}, tmp_path_factory.mktemp("databases")
    for size, side in {"small": 20, "large": 400}.items():
        pixels = np.random.default_rng(side).integers(0, 255, (side, side), np.uint8)
        tifffile.imwrite(picture := io.BytesIO(), pixels)

        forms = {
            f"{size}.bin": pixels.tobytes(),
            f"{size}.tif": picture.getvalue(),
            f"{size}.db": database(scratch / size, pixels.tobytes(), "DELETE"),
            f"{size}-wal.db": database(scratch / f"{size}-wal", pixels.tobytes(), "WAL"),
        }
        made |= {name: (data, int(pixels.sum())) for name, data in forms.items()}
    return made


@pytest.fixture
def data_dir(agent: Agent) -> Iterator[Path]:
    """The agent's data directory, with the mode that the Debian package gives it."""
    modes = {path: path.stat().st_mode for path in (agent.dir, agent.socket.parent)}
    for path in modes:
        path.chmod(0o755)
    yield agent.socket.parent

    for path, mode in modes.items():
        path.chmod(mode)


@pytest.fixture
def temporary(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The temporary folder of the programs that a test starts, as any user. It has no reflinks."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as path:
        Path(path).chmod(0o777)
        monkeypatch.setenv("TMPDIR", path)
        yield Path(path)


def agent_files(data_dir: Path) -> set[Path]:
    return {*data_dir.glob("bodies/*/??/*"), *data_dir.glob("cache/*")}


def with_mounts(script: str, *command: str) -> list[str]:
    """Return a command that runs with mounts of its own, as in a container."""
    return ["unshare", "--mount", "sh", "-ec", f'{script}; exec "$@"', "sh", *command]


@needs_root
@pytest.mark.parametrize(
    ("user", "owner", "mount", "advice"),
    [
        pytest.param(0, 0, "", "could change", id="root"),
        pytest.param(NOBODY, NOBODY, "", "could change", id="the agent's user"),
        pytest.param(NOBODY, 0, "", "", id="another user"),
        pytest.param(NOBODY, 0, "mount -t tmpfs none $d", "cannot reach", id="a container"),
        pytest.param(0, 0, "mount --bind -o ro $d $d", "", id="root with read-only mounts"),
    ],
)
@pytest.mark.slow
def test_path_serves_libraries_and_changes_nothing(
    db: framedb.FrameDB,
    folder: Folder,
    files: dict[str, tuple[bytes, int]],
    data_dir: Path,
    temporary: Path,
    user: int,
    owner: int,
    mount: str,
    advice: str,
) -> None:
    cluster, older = db.objects("alpha"), agent_files(data_dir)
    for name, (data, _) in files.items():
        folder.put({name: data})
        cluster.put(f"{folder.name}/{name}", data)
        with cluster.local(f"{folder.name}/{name}"):  # this fills the cache
            pass

    # Older files may belong to other tests' deleted objects, which vanish at any time.
    stored = {path: path.read_bytes() for path in agent_files(data_dir) - older}
    assert len(stored) == 2 * (len(LINKED) + 1)
    for path in stored:
        os.chown(path, owner, -1)

    command = [sys.executable, str(Path(__file__).with_name("path_user.py")), str(user), folder.path]
    if mount:
        command = with_mounts(f"for d in {data_dir}/bodies {data_dir}/cache; do {mount}; done", *command)
    done = subprocess.run(command, capture_output=True, text=True)

    assert [path for path, data in stored.items() if not path.exists() or path.read_bytes() != data] == []
    assert done.returncode == 0, done.stderr

    want = {name: [total, name in LINKED and not advice] for name, (_, total) in files.items()}
    assert (folder.results(), json.loads(done.stdout)) == (want, want)
    assert not list(temporary.iterdir())

    assert done.stderr.count("is a copy, because") == 1
    assert (advice or "WAL mode") in done.stderr


def test_path_unguarded_is_the_stored_file(folder: Folder) -> None:
    folder.put({"a": bytes(200_000)})

    def function(item: framedb.JobItem) -> list[bool]:
        stored = os.fstat(item.open().fileno())
        return [os.path.samestat(Path(path).stat(), stored) for path in (item.unguarded_path, item.path)]

    folder.job.run(function)
    assert folder.results() == {"a": [True, False]}


FULL_DISK = """
import os, pathlib, sys, framedb

filler = pathlib.Path(os.environ["TMPDIR"], "filler")
filler.write_bytes(bytes(600_000))

def function(item):
    try:
        return os.path.getsize(item.path)
    except framedb.Error:
        left = filler.with_name("framedb-local-of-a-killed-worker")
        left.mkdir()
        filler.rename(left / "copy")
        raise

framedb.job(sys.argv[1], sys.argv[2]).run(function)
"""


@needs_root
def test_path_on_a_full_disk_blames_no_object(folder: Folder, temporary: Path) -> None:
    """The second call finds the disk as full, but of a leftover."""
    folder.put({"a": bytes(600_000)})
    command = [sys.executable, "-c", FULL_DISK, folder.path, folder.name]
    mount = f"mount -t tmpfs -o size=1m none {temporary}"
    done = subprocess.run(with_mounts(mount, *command), capture_output=True, text=True)

    assert (done.returncode, folder.results()) == (0, {"a": 600_000}), done.stderr
    for words in ("is paused", f"temporary folder {temporary}", "set TMPDIR", "could change the stored file"):
        assert words in done.stderr
