from __future__ import annotations

import http.client
import io
import mmap
import os
import random
import select
import socket
import socketserver
import tempfile
import threading
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from agents import Agent

import framedb
from framedb._transport.client import Client

pytestmark = pytest.mark.usefixtures("way")

LARGE = bytes(range(256)) * (3 << 12)  # 3 MiB


@pytest.fixture
def objects(db: framedb.FrameDB) -> framedb.Objects:
    return db.objects("alpha")


def test_object_put_accepts_all_content_kinds(objects: framedb.Objects, tmp_path: Path) -> None:
    file = tmp_path / "file"
    file.write_bytes(LARGE)

    def pieces() -> Iterator[bytes]:
        yield LARGE[:1000]
        yield LARGE[1000:]

    opened = io.BytesIO(b"skipped" + LARGE)
    opened.seek(7)
    for content in (LARGE, memoryview(LARGE), file, opened, pieces()):
        moved: list[tuple[int, int | None]] = []
        info = objects.put("a/b c?", content, progress=lambda *p, target=moved: target.append(p))  # type: ignore[misc]
        assert (info.key, info.size) == ("a/b c?", len(LARGE))
        assert moved[-1][0] == len(LARGE)
        assert objects.get("a/b c?") == LARGE
        objects.delete("a/b c?")
    objects.put("empty", b"")
    assert objects.get("empty") == b""


@pytest.mark.parametrize(
    "create", [io.BytesIO, tempfile.NamedTemporaryFile, tempfile.SpooledTemporaryFile, lambda: mmap.mmap(-1, 7)]
)
def test_object_put_refuses_a_file_at_its_end(objects: framedb.Objects, create: Any) -> None:
    objects.put("model.pt", b"previous")
    with create() as file:
        file.write(b"weights")
        with pytest.raises(framedb.InvalidArgumentError, match=r"content: .*seek\(0\)"):
            objects.put("model.pt", file)
        assert objects.get("model.pt") == b"previous"

        file.seek(0)
        assert objects.put("model.pt", file).size == 7


def test_object_put_refuses_a_file_past_its_end_unless_it_is_empty(objects: framedb.Objects) -> None:
    file = io.BytesIO(b"weights")
    file.seek(100)
    with pytest.raises(framedb.InvalidArgumentError, match=r"seek\(0\)"):
        objects.put("model.pt", file)

    file.truncate(0)
    assert objects.put("model.pt", file).size == 0


def test_object_put_refuses_a_stream_that_was_read_already(objects: framedb.Objects) -> None:
    class Download(io.BytesIO):
        def seekable(self) -> bool:
            return False

    download = Download(b"weights")
    objects.put("model.pt", download)
    with pytest.raises(framedb.InvalidArgumentError, match="at its end"):
        objects.put("model.pt", download)
    assert objects.get("model.pt") == b"weights"


def test_object_put_of_empty_content_is_silent(objects: framedb.Objects, caplog: pytest.LogCaptureFixture) -> None:
    reader, writer = os.pipe()
    os.close(writer)

    with os.fdopen(reader, "rb") as pipe:
        contents: list[Any] = [b"", [], io.BytesIO(), pipe]
        for content in contents:
            assert objects.put("empty", content).size == 0
    assert caplog.messages == []


@pytest.mark.parametrize("ttl", [0, -1, 0.0001, 1e12, float("nan"), "1h", timedelta(hours=1)])
def test_object_put_refuses_a_bad_ttl(objects: framedb.Objects, ttl: Any) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match="give a number of seconds") as e:
        objects.put("never", b"x", ttl=ttl)
    assert e.value.field == "ttl"


@pytest.mark.parametrize("content", [None, 5])
def test_object_put_refuses_content_without_bytes(objects: framedb.Objects, content: Any) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match="give bytes") as e:
        objects.put("never", content)
    assert e.value.field == "content"


def test_object_list_sorts_a_cluster_on_request(objects: framedb.Objects, monkeypatch: pytest.MonkeyPatch) -> None:
    keys = sorted([f"ordered/{i}" for i in range(250)] + ["ordered/é", "ordered/\uffee", "ordered/😀"], key=str.encode)
    for key in keys:
        objects.put(key, b"x", ttl=600)

    pages = objects._client.pages

    def small_pages_twice(target: str, query: dict[str, Any], items: str) -> Iterator[Any]:
        for _ in range(2):  # a scan repeats keys when Redis resizes its table
            yield from pages(target, {**query, "limit": 10}, items)

    monkeypatch.setattr(objects._client, "pages", small_pages_twice)
    assert [info.key for info in objects.list("ordered/", sorted=True)] == keys


def test_objects_of_a_cluster_need_no_password(remote: framedb.FrameDB) -> None:
    assert not remote._data.is_direct

    remote.objects("alpha").put("from/afar", b"hello")
    assert remote.objects("alpha").get("from/afar") == b"hello"


def test_lack_of_password_is_logged_once(
    remote: framedb.FrameDB, source: str, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("INFO", "framedb")
    for _ in range(3):
        assert remote._data.get(source, [f"{source}?1?1__1__8x8"]) == [None]
    assert caplog.text.count("go through the agent") == 1


def test_object_stat_returns_stored_attributes(objects: framedb.Objects) -> None:
    put = objects.put("known/1", b"text", content_type="text/plain", ttl=3600, meta={"camera": "1"})
    info = objects.stat("known/1")
    assert (info.size, info.content_type, info.meta, info.checksum) == (4, "text/plain", {"camera": "1"}, put.checksum)
    assert info.expires > info.created
    objects.put("known/2", b"2")
    assert sorted(o.key for o in objects.list("known/")) == ["known/1", "known/2"]


def test_objects_download_whole_and_in_ranges(objects: framedb.Objects, tmp_path: Path) -> None:
    objects.put("large", LARGE)
    moved: list[tuple[int, int | None]] = []
    objects.download("large", tmp_path / "to", progress=lambda *p: moved.append(p))
    assert (tmp_path / "to").read_bytes() == LARGE
    assert moved[-1] == (len(LARGE), len(LARGE))
    assert b"".join(objects.stream("large", 5, 2_000_000)) == LARGE[5:2_000_000]
    assert b"".join(objects.stream("large", len(LARGE) - 3)) == LARGE[-3:]
    with pytest.raises(framedb.NotFoundError) as e:
        objects.download("none", tmp_path / "none")
    assert e.value.field == "key"
    assert [p.name for p in tmp_path.iterdir()] == ["to"]


def test_object_calls_reject_bad_input(db: framedb.FrameDB, objects: framedb.Objects) -> None:
    with pytest.raises(framedb.NotFoundError) as e:
        db.objects("nowhere").get("a")
    assert e.value.field == "framedb_id"
    with pytest.raises(framedb.NotFoundError) as e:
        db.objects("nowhere").put("a", bytes(64 << 20))  # more than the agent reads before it refuses
    assert e.value.field == "framedb_id"
    with pytest.raises(framedb.NotFoundError, match=r'"nö \+%41"'):
        objects.stat("nö +%41")
    for call, field in (
        (lambda: objects.put("a", "text"), "content"),
        (lambda: objects.get("a/../b"), "key"),
        (lambda: list(objects.stream("a", 5, 1)), "start"),
    ):
        with pytest.raises(framedb.InvalidArgumentError) as e2:
            call()  # type: ignore[no-untyped-call]
        assert e2.value.field == field


def test_failed_upload_leaves_nothing(objects: framedb.Objects) -> None:
    def fails() -> Iterator[bytes]:
        yield b"begin"
        raise RuntimeError

    with pytest.raises(RuntimeError):
        objects.put("half", fails())
    with pytest.raises(framedb.NotFoundError):
        objects.get("half")


class Relay(socketserver.ThreadingTCPServer):
    """A proxy to the agent that cuts the first connection to reach a byte limit."""

    daemon_threads = True

    def __init__(self, target: str, cut_after: int) -> None:
        super().__init__(("127.0.0.1", 0), RelayHandler)
        self.target, self.left, self.cuts = target.split(":"), cut_after, 0


class RelayHandler(socketserver.BaseRequestHandler):
    server: Relay

    def handle(self) -> None:
        with socket.create_connection((self.server.target[0], int(self.server.target[1]))) as agent:
            peers = {self.request: agent, agent: self.request}
            while True:
                for end in select.select(list(peers), [], [])[0]:
                    data = end.recv(1 << 16)
                    if not data:
                        return
                    if end is agent and not self.server.cuts:
                        self.server.left -= len(data)
                        if self.server.left < 0:
                            self.server.cuts += 1
                            return
                    peers[end].sendall(data)


def test_download_resumes(agent: Agent, objects: framedb.Objects, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Client, "_discover", lambda *_: None)  # as on another machine
    content = random.Random(1).randbytes(3 << 20)
    objects.put("cut", content)
    with Relay(agent.tcp, cut_after=2 << 20) as relay:
        threading.Thread(target=relay.serve_forever).start()
        with framedb.connect(f"127.0.0.1:{relay.server_address[1]}") as db:
            moved: list[int] = []
            assert b"".join(db.objects("alpha").stream("cut", progress=lambda n, _: moved.append(n))) == content
        relay.shutdown()
    assert relay.cuts == 1
    assert moved == sorted(set(moved))  # nothing came twice


@pytest.mark.parametrize(
    "error",
    [
        OSError("disk"),
        BrokenPipeError(),
        TimeoutError(),
        http.client.IncompleteRead(b""),
        framedb.Error("x", code="no_leader"),
    ],
)
def test_caller_errors_are_raised_unchanged(objects: framedb.Objects, error: Exception) -> None:
    def fail(*_: object) -> bytes:
        raise error

    def pieces() -> Iterator[bytes]:
        yield b"start"
        raise error

    class File(io.BytesIO):
        read = write = fail

    objects.put("caller/whole", LARGE)
    for call in (
        lambda: objects.put("caller/part", pieces()),
        lambda: objects.put("caller/part", File(LARGE)),
        lambda: objects.put("caller/part", LARGE, progress=fail),
        lambda: objects.download("caller/whole", File()),
        lambda: objects.download("caller/whole", io.BytesIO(), progress=fail),
    ):
        with pytest.raises(type(error)) as e:
            call()
        assert e.value is error
    assert [info.key for info in objects.list("caller/")] == ["caller/whole"]


def test_upload_handles_changing_file(objects: framedb.Objects, tmp_path: Path) -> None:
    file = tmp_path / "file"
    file.write_bytes(LARGE + b"end")
    objects.put("changing", file, progress=lambda *_: os.truncate(file, 2 * len(LARGE)))
    with pytest.raises(framedb.InvalidArgumentError, match="ended after"):
        objects.put("changing", file, progress=lambda *_: os.truncate(file, len(LARGE)))
    for content in (io.StringIO("text"), ["text"]):
        with pytest.raises(framedb.InvalidArgumentError, match="give bytes"):
            objects.put("changing", content)
    assert objects.get("changing") == LARGE + b"end"


def test_get_resumes(agent: Agent, objects: framedb.Objects, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Client, "_discover", lambda *_: None)
    content = random.Random(2).randbytes(3 << 20)
    objects.put("cut-get", content)

    with Relay(agent.tcp, cut_after=2 << 20) as relay:
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        with framedb.connect(f"127.0.0.1:{relay.server_address[1]}") as db:
            assert db.objects("alpha").get("cut-get") == content
        relay.shutdown()
    assert relay.cuts == 1


def test_put_reuses_only_an_open_connection(agent: Agent, monkeypatch: pytest.MonkeyPatch) -> None:
    used: list[socket.socket] = []
    request = http.client.HTTPConnection.request

    def record(connection: http.client.HTTPConnection, method: str, target: str, **arguments: object) -> None:
        if target.endswith("/reused"):
            used.append(connection.sock)
        request(connection, method, target, **arguments)

    monkeypatch.setattr(http.client.HTTPConnection, "request", record)
    monkeypatch.setattr(Client, "_discover", lambda *_: None)
    with framedb.connect(agent.tcp) as db:
        objects = db.objects("alpha")
        objects.put("reused", b"1")
        objects.put("reused", b"2")
        used[-1].shutdown(socket.SHUT_RDWR)
        objects.put("reused", b"3")
        objects.put("reused", iter([b"cannot be repeated"]))

    assert [used.index(connection) for connection in used] == [0, 0, 2, 3]
