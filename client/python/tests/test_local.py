"""Objects as files on the node: `open` and `local`."""

from __future__ import annotations

import mmap
import os
import random
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import cv2
import numpy as np
import pytest
from agents import Agent

import framedb
from framedb._storage.local import file_name

DATA = random.Random(2).randbytes(300_000)
SIZES = [0, 1000, len(DATA)]


@pytest.fixture(scope="module")
def bucket(agent: Agent) -> Iterator[str]:
    with framedb.connect(agent.addr, retry_for=120) as db:
        tag = db._client.request("GET", "/v1/clusters/alpha").json()["node_tag"]
        spec = {"framedb_id": "files", "node_tag": tag, "bodies": {}}
        db._client.request("POST", "/v1/storage", query={"wait": "2m"}, json_body=spec, wait=120)
        yield "files"
        db._client.request("DELETE", "/v1/storage/files", query={"wait": "2m"}, wait=120)


@pytest.fixture
def corpus(db: framedb.FrameDB, bucket: str) -> framedb.Objects:
    return db.objects(bucket)


@pytest.fixture(autouse=True)
def temporary(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The temporary folder of this process and its children."""
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    return tmp_path


def read_in_child(path: str) -> bytes:
    return subprocess.run(["cat", path], close_fds=True, capture_output=True, check=True).stdout


def flip_bit(path: str) -> None:
    Path(path).chmod(0o600)
    with Path(path).open("r+b") as file:
        byte = os.pread(file.fileno(), 1, 200_000)
        os.pwrite(file.fileno(), bytes([byte[0] ^ 4]), 200_000)
    Path(path).chmod(0o444)


@pytest.mark.parametrize("size", SIZES[1:])
def test_open_gives_a_real_file_that_keeps_its_version(corpus: framedb.Objects, size: int) -> None:
    corpus.put("open/a", DATA[:size])
    with corpus.open("open/a") as file:
        corpus.put("open/a", b"other")
        corpus.delete("open/a")

        assert (file.name, file.read()) == ("open/a", DATA[:size])
        assert not os.get_inheritable(file.fileno())
        with mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as mapped:
            assert mapped[:] == DATA[:size]
        with pytest.raises(OSError, match="Bad file descriptor"):
            os.write(file.fileno(), b"x")


@pytest.mark.parametrize("unguarded", [False, True])
@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("instance", ["files", "alpha"])
@pytest.mark.parametrize("client", ["db", "remote"])
@pytest.mark.usefixtures("bucket")
def test_local_path_works_in_a_child(
    request: Any, temporary: Path, client: str, instance: str, size: int, unguarded: bool
) -> None:
    objects = request.getfixturevalue(client).objects(instance)
    objects.put("local/a b%d.tar.gz", DATA[:size])

    with objects.local("local/a b%d.tar.gz", unguarded=unguarded) as path:
        objects.delete("local/a b%d.tar.gz")
        assert Path(path).name == "a_b_d.tar.gz"
        assert Path(path).is_symlink() == (unguarded and client == "db" and size == len(DATA))
        assert read_in_child(path) == DATA[:size]
    assert not list(temporary.iterdir())


def test_local_path_serves_opencv(corpus: framedb.Objects) -> None:
    picture = np.frombuffer(DATA, np.uint8).reshape(250, 400, 3)
    corpus.put("local/a.png", cv2.imencode(".png", picture)[1])
    with corpus.local("local/a.png") as path:
        assert np.array_equal(np.asarray(cv2.imread(path)), picture)


@pytest.mark.parametrize("method", ["open", "local"])
@pytest.mark.parametrize("client", ["db", "remote"])
def test_local_checksum_is_a_condition(request: Any, bucket: str, client: str, method: str) -> None:
    objects = request.getfixturevalue(client).objects(bucket)
    take, checksum = getattr(objects, method), objects.put("local/checked", DATA).checksum
    with take("local/checked", checksum=checksum):
        objects.put("local/checked", DATA[1:])

    with pytest.raises(framedb.ConflictError), take("local/checked", checksum=checksum):
        pass
    with pytest.raises(framedb.NotFoundError), take("local/missing"):
        pass
    with pytest.raises(framedb.InvalidArgumentError, match="checksum"), take("local/checked", checksum='"\r\nX: y'):
        pass


def test_local_never_gives_a_changed_bit(db: framedb.FrameDB, corpus: framedb.Objects, temporary: Path) -> None:
    cluster = db.objects("alpha")
    for objects in (corpus, cluster):
        objects.put("local/damaged", DATA)
        with objects.local("local/damaged", unguarded=True) as path:
            flip_bit(path)

    with cluster.local("local/damaged") as path:  # only the cache had the change
        assert Path(path).read_bytes() == DATA
    with pytest.raises(framedb.Error) as raised, corpus.local("local/damaged"):
        pass
    assert raised.value.code == "corrupt"
    assert not list(temporary.iterdir())


def test_local_removes_what_a_killed_program_has_left(corpus: framedb.Objects, temporary: Path) -> None:
    corpus.put("local/left", DATA)
    program = "import framedb, os\nwith framedb.connect().objects('files').local('local/left'): "

    with corpus.local("local/left") as path:
        assert subprocess.run([sys.executable, "-c", program + "os.kill(os.getpid(), 9)"]).returncode == -signal.SIGKILL
        assert len(list(temporary.iterdir())) == 2

        subprocess.run([sys.executable, "-c", program + "pass"], check=True)
        assert list(temporary.iterdir()) == [Path(path).parent]


def test_local_file_name_stays_in_its_folder() -> None:
    chance = random.Random(3)
    for _ in range(2000):
        name = file_name("".join(chance.choices("./\\:*%é\0a", k=chance.randrange(6))))
        assert set(name) <= set("._aobject")
        assert name.strip(".")


OTHER_USER = """
import ctypes, os, subprocess, sys, framedb

def read(key):
    with framedb.connect(sys.argv[1]).objects(sys.argv[2]).local(key, unguarded=True) as path:
        sys.stdout.buffer.write(b"link" if os.path.islink(path) else b"copy")
        sys.stdout.flush()
        subprocess.run(["cat", path], close_fds=True, check=True)

read("local/empty")  # this imports what the other user could not
if os.getuid() == 0:
    os.setgroups([])
    os.setgid(65534)
    os.setuid(65534)
ctypes.CDLL(None).prctl(4, int(sys.argv[3]))  # PR_SET_DUMPABLE; 1 is the state of a program that was started as a user
read("local/shared")
"""


@pytest.mark.parametrize(("instance", "dumpable"), [("files", 1), ("alpha", 1), ("files", 0)])
@pytest.mark.usefixtures("bucket")
@pytest.mark.slow
def test_local_unguarded_serves_another_user(db: framedb.FrameDB, agent: Agent, instance: str, dumpable: int) -> None:
    """As in a container, the program can reach nothing of the agent but its socket. Only root can change the user."""
    db.objects(instance).put("local/empty", b"")
    db.objects(instance).put("local/shared", DATA)

    with tempfile.TemporaryDirectory(dir=agent.dir.parent) as shared:
        Path(shared).chmod(0o777)
        os.link(agent.socket, f"{shared}/agent.sock")
        command = [sys.executable, "-c", OTHER_USER, f"unix://{shared}/agent.sock", instance, str(dumpable)]
        output = subprocess.run(command, env={**os.environ, "TMPDIR": shared}, stdout=subprocess.PIPE, check=True)
    assert output.stdout == b"copy" + (b"link" if dumpable else b"copy") + DATA


@pytest.mark.parametrize("unguarded", [False, True])
def test_local_gives_a_folder_as_a_directory(corpus: framedb.Objects, temporary: Path, unguarded: bool) -> None:
    want = {"config.json": b"{}", "sub dir/weights [1].bin": DATA, "empty": b""}
    for name, data in {**want, "marker/": b"", "": b""}.items():
        corpus.put(f"llm/v1/{name}", data)
    corpus.put("llm/v10/other", b"x")

    with corpus.local("llm/v1/", unguarded=unguarded) as folder:
        corpus.put("llm/v1/sub dir/weights [1].bin", b"newer")
        files = [path for path in Path(folder).rglob("*") if path.is_file()]
        assert {str(path.relative_to(folder)): path.read_bytes() for path in files} == want
        assert Path(folder, "marker").is_dir()
    assert not list(temporary.iterdir())


def test_local_folder_asks_for_small_objects_together(corpus: framedb.Objects, monkeypatch: pytest.MonkeyPatch) -> None:
    want = {f"{i % 3}/{i}": DATA[:i] for i in range(130)} | {"large": DATA}
    for name, data in want.items():
        corpus.put(f"many/{name}", data)
    find_file = Mock(wraps=corpus._find_file)
    monkeypatch.setattr(corpus, "_find_file", find_file)

    with corpus.local("many/") as folder:
        assert {name: Path(folder, name).read_bytes() for name in want} == want
    assert [call.args[0] for call in find_file.call_args_list] == ["many/large"]


def test_local_folder_fails_if_a_listed_object_is_gone(
    corpus: framedb.Objects, temporary: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    listing = [corpus.put("gone/a", b"a"), corpus.put("gone/b", b"b")]
    monkeypatch.setattr(corpus, "list", lambda _: listing)
    corpus.delete("gone/b")

    with pytest.raises(framedb.NotFoundError), corpus.local("gone/"):
        pass
    assert not list(temporary.iterdir())


@pytest.mark.parametrize("names", [["a", "a/b"], ["/absolute"], ["a//b"], ["bytes/"]])
def test_local_refuses_keys_that_are_no_paths(corpus: framedb.Objects, temporary: Path, names: list[str]) -> None:
    folder = f"odd/{len(names[-1])}/"
    for name in names:
        corpus.put(folder + name, b"x")

    with pytest.raises(framedb.ConflictError, match="cannot be a path"), corpus.local(folder):
        pass
    with pytest.raises(framedb.NotFoundError), corpus.local("missing/"):
        pass
    assert not list(temporary.iterdir())
