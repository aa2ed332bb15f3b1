"""`objects.items`, and the tar that it reads."""

from __future__ import annotations

import contextlib
import http.client
import io
import random
import tarfile
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from agents import Agent

import framedb
from framedb._storage.tar import BrokenTarError, read_objects
from framedb._transport.client import Client

LARGE = random.Random(1).randbytes(130 << 10)  # its CRC follows it
FOLDER = {
    "items/": b"",
    "items//a b": b"slashes",
    "items/large": LARGE,
    "items/small": b"small bytes",
    "items/" + "ü" * 124: b"long",
}


@pytest.fixture(scope="module")
def folder(agent: Agent) -> Iterator[framedb.Objects]:
    with framedb.connect(agent.addr) as db:
        objects = db.objects("alpha")
        for key, data in FOLDER.items():
            objects.put(key, data, content_type="a/b", ttl=3600, meta={"place": "Zürich\u2028= x"})
        yield objects


def fetch(agent: Agent, target: str) -> tuple[int, bytes]:
    with contextlib.closing(http.client.HTTPConnection(agent.tcp)) as connection:
        connection.request("GET", target)
        response = connection.getresponse()
        try:
            return response.status, response.read()
        except http.client.IncompleteRead as e:
            return response.status, e.partial


def tar_of(agent: Agent, query: str) -> bytes:
    return fetch(agent, "/v1/framedbs/alpha/tar?" + query)[1]


def test_items_have_the_bytes_and_metadata(folder: framedb.Objects) -> None:
    assert list(folder.items("items/")) == [(folder.stat(key), data) for key, data in FOLDER.items()]
    assert [info.key for info, _ in folder.items("items/", after="items/large")] == list(FOLDER)[3:]
    assert list(folder.items("nothing/")) == []


def test_items_refuse_bad_arguments(db: framedb.FrameDB) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match="prefix"):
        next(db.objects("alpha").items("\n"))
    with pytest.raises(framedb.NotFoundError):
        next(db.objects("nothing").items())


@pytest.mark.usefixtures("folder")
def test_tar_is_read_by_tarfile(agent: Agent) -> None:
    found = {}
    with tarfile.open(fileobj=io.BytesIO(tar_of(agent, "prefix=items/")), mode="r|") as tar:
        for member in tar:
            file = tar.extractfile(member)
            found[member.pax_headers["SCHILY.xattr.user.framedb.key"]] = file.read() if file else b""
    assert found == FOLDER


def test_items_name_a_damaged_object_after_the_others(agent: Agent, db: framedb.FrameDB) -> None:
    objects = db.objects("alpha")
    for name in "abc":
        objects.put(f"damaged/{name}", name.encode())
    cluster = db._data.route(db.map("items").source).cluster
    cluster.run(lambda c: c.execute("HSET", "framedb:object:damaged/b", "size", "?"))

    found: list[bytes] = []
    with pytest.raises(framedb.Error, match="damaged/b") as e:
        found.extend(data for _, data in objects.items("damaged/"))
    assert (found, e.value.code) == ([b"a", b"c"], "corrupt")

    failed = io.BytesIO(tar_of(agent, "prefix=damaged/"))
    with pytest.raises(tarfile.ReadError), tarfile.open(fileobj=failed, mode="r|") as tar:
        tar.getmembers()
    objects.delete("damaged/b")


@contextlib.contextmanager
def behind_proxy(agent: Agent, change: Callable[[bytes], bytes]) -> Iterator[framedb.Objects]:
    """Yield the objects through a proxy that changes each tar, and hides that it ends early."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            status, body = fetch(agent, self.path)
            changed = change(body) if "/tar?" in self.path else body
            self.send_response(status)
            self.send_header("Content-Length", str(len(changed)))
            self.end_headers()
            self.wfile.write(changed)

        def log_message(self, *_: object) -> None:
            pass

    with pytest.MonkeyPatch.context() as patch, ThreadingHTTPServer(("127.0.0.1", 0), Handler) as proxy:
        patch.setattr(Client, "_discover", lambda *_: None)  # as on another machine
        threading.Thread(target=proxy.serve_forever, args=(0.01,)).start()
        try:
            with framedb.connect(f"127.0.0.1:{proxy.server_address[1]}") as db:
                yield db.objects("alpha")
        finally:
            proxy.shutdown()


@pytest.mark.usefixtures("folder")
@pytest.mark.parametrize("limit", [4096, 5000])  # between two entries, and inside one; the large object never fits
def test_items_resume(agent: Agent, limit: int) -> None:
    with behind_proxy(agent, lambda tar: tar[:limit]) as objects:
        assert [(info.key, data) for info, data in objects.items("items/")] == list(FOLDER.items())


@pytest.mark.usefixtures("folder")
@pytest.mark.parametrize("key", ["items/small", "items/large"])
def test_items_notice_changed_bytes(agent: Agent, key: str) -> None:
    found: list[str] = []
    proxy = behind_proxy(agent, lambda tar: tar.replace(FOLDER[key], FOLDER[key][::-1]))
    with proxy as objects, pytest.raises(framedb.Error, match=key):
        found.extend(info.key for info, _ in objects.items("items/"))
    assert found == [other for other in FOLDER if other != key]


@pytest.mark.usefixtures("folder")
def test_tar_reader_survives_any_cut_or_change(agent: Agent) -> None:
    tar = tar_of(agent, "prefix=items/&crc32")
    rng = random.Random(2)
    for end in [*range(0, len(tar) - 512, 512), *rng.sample(range(len(tar) - 512), 100)]:
        with pytest.raises(BrokenTarError):
            list(read_objects(io.BytesIO(tar[:end]).read))

    for _ in range(1000):
        changed = bytearray(tar)
        changed[rng.randrange(-6000, 6000)] = rng.choice(b"\0\n -79=gx\xff")
        with contextlib.suppress(BrokenTarError, framedb.Error):
            for _, data in read_objects(io.BytesIO(changed).read):
                assert data in FOLDER.values()
