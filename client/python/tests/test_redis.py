"""The connection to Redis."""

from __future__ import annotations

import contextlib
import io
import subprocess
import tempfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from socket import create_server
from typing import Any
from unittest.mock import Mock

import pytest
from PIL import Image

import framedb
from framedb._encoding import headers
from framedb._transport.cluster import Cluster, _run_id
from framedb._transport.redis import Connection


def test_reading_many_frames_evicts_none() -> None:
    with tempfile.TemporaryDirectory() as directory:
        socket = str(Path(directory, "redis.sock"))
        command = ["redis-server", "--port", "0", "--unixsocket", socket]
        command += ["--maxmemory", "32mb", "--maxmemory-policy", "allkeys-lru"]
        with subprocess.Popen(command, cwd=directory, stdout=subprocess.PIPE, text=True) as server:
            try:
                assert any("ready to accept" in line.lower() for line in server.stdout or ())
                connection = Connection(socket, timeout=60)
                frames = {f"frame-{n}": bytes([n]) * 1_000_000 for n in range(20)}
                for key, data in frames.items():
                    connection.execute("SET", key, data)
                replies = connection.get(["missing", *frames])
                assert connection.execute("DBSIZE") == len(frames)
                assert replies == [None, *frames.values()]
                connection.close()
            finally:
                server.kill()


def test_put_parses_header_once_and_makes_one_round_trip(
    db: framedb.FrameDB, source: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls: Counter[str] = Counter()

    def count(owner: Any, name: str) -> None:
        call = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *arguments: calls.update([name]) or call(*arguments))

    Image.new("RGB", (8, 8)).save(jpeg := io.BytesIO(), "JPEG")
    db.put(source, jpeg.getvalue())
    count(headers, "_format_of")
    count(Connection, "is_idle")
    count(Connection, "pipeline")
    db.put(source, jpeg.getvalue())
    assert calls == {"_format_of": 1, "is_idle": 1, "pipeline": 1}


def test_put_retries_failed_lookup(db: framedb.FrameDB, source: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """A connection that breaks before the write leaves no doubt about the outcome."""
    execute, failures = Connection.execute, [ConnectionResetError()]

    def breaking(connection: Connection, *command: Any) -> Any:
        reply = execute(connection, *command)
        if command[0] == "FUNCTION" and failures:
            raise failures.pop()
        return reply

    monkeypatch.setattr(Connection, "execute", breaking)
    assert db.get(db.put(source, b"x")).data == b"x"
    assert not failures


def test_master_that_cannot_save_is_unavailable(monkeypatch: pytest.MonkeyPatch) -> None:
    """Redis refuses writes in the same way while the disk of a cluster with backup is full."""
    with tempfile.TemporaryDirectory() as directory:
        socket = str(Path(directory, "redis.sock"))
        Path(directory, "data").mkdir()
        command = ["redis-server", "--port", "0", "--unixsocket", socket, "--dir", "data"]
        with subprocess.Popen(command, cwd=directory, stdout=subprocess.PIPE, text=True) as server:
            try:
                assert any("ready to accept" in line.lower() for line in server.stdout or ())
                Path(directory, "data").rmdir()
                cluster = Cluster("alpha", "", retry_for=0)
                monkeypatch.setattr(cluster, "_find", lambda: Connection(socket, timeout=60))
                cluster.run(lambda connection: connection.execute("BGSAVE"))
                assert any("Background saving error" in line for line in server.stdout or ())
                with pytest.raises(framedb.UnavailableError, match="MISCONF"):
                    cluster.run(lambda connection: connection.execute("SET", "key", "value"), repeatable=False)
            finally:
                server.kill()


def test_cluster_moves_to_a_socket_that_is_named_later(db: framedb.FrameDB, source: str, tmp_path: Path) -> None:
    cluster = db._data.route(source).cluster
    (member,) = cluster.members
    stale = tmp_path / "stale.sock"  # of another member on this node
    stale.touch()
    cluster.set_members([{**member, "socket": ""}])
    cluster.close()
    assert cluster.run(lambda connection: connection.address) == (member["host"], member["port"])

    cluster.set_members([{**member, "socket": str(stale)}, member])
    assert [cluster.run(lambda connection: connection.address) for _ in range(2)] == [member["socket"]] * 2


def test_cluster_tries_a_slow_socket_again(db: framedb.FrameDB, source: str, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = db._data.route(source).cluster
    (member,) = cluster.members
    for _ in range(2):  # nothing is left to look for
        cluster.run(lambda connection: connection.execute("PING"))
    cluster.close()
    monkeypatch.setattr("framedb._transport.cluster._SOCKET_RETRY", 0.0)
    with monkeypatch.context() as slow:
        slow.setattr("framedb._transport.redis.dial_unix", Mock(side_effect=TimeoutError))
        assert cluster.run(lambda connection: connection.address) == (member["host"], member["port"])
    assert cluster.run(lambda connection: connection.address) == member["socket"]


@contextlib.contextmanager
def other_server(password: str) -> Iterator[str]:
    """Run a Redis that is no member, and yield its socket."""
    with tempfile.TemporaryDirectory() as directory:
        path = str(Path(directory, "redis.sock"))
        command = ["redis-server", "--port", "0", "--unixsocket", path, "--requirepass", password]
        with subprocess.Popen(command, cwd=directory, stdout=subprocess.PIPE, text=True) as server:
            try:
                assert any("ready to accept" in line.lower() for line in server.stdout or ())
                yield path
            finally:
                server.kill()


def test_cluster_skips_the_socket_of_another_server(db: framedb.FrameDB, source: str) -> None:
    cluster = db._data.route(source).cluster
    (member,) = cluster.members
    with other_server(cluster._password) as other:
        cluster.set_members([{**member, "socket": other}, member])
        cluster.close()
        assert cluster.run(lambda connection: connection.address) == member["socket"]


def test_cluster_leaves_a_socket_that_another_server_took(db: framedb.FrameDB, source: str) -> None:
    cluster = db._data.route(source).cluster
    (member,) = cluster.members
    with other_server(cluster._password) as other:
        path = Path(other).with_name("member.sock")
        path.symlink_to(member["socket"])
        cluster.set_members([{**member, "socket": str(path)}])
        cluster.close()
        master = cluster.run(_run_id)
        path.unlink()
        path.symlink_to(other)
        assert cluster.run(lambda _: cluster.run(_run_id)) == master  # the inner call needs a new connection


def test_cluster_does_not_read_from_a_demoted_master() -> None:
    with other_server("") as path, create_server(("127.0.0.1", 0)) as successor:
        cluster, admin = Cluster("alpha", "", retry_for=0), Connection(path)
        cluster._address, cluster.run_id = path, _run_id(admin)
        admin.execute("REPLICAOF", *successor.getsockname())
        with pytest.raises(framedb.UnavailableError, match="no master"):
            cluster.run(lambda connection: connection.execute("GET", "key"))
