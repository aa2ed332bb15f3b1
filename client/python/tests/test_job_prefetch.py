"""What a job on a public bucket in S3 transfers."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from agents import Agent

import framedb

SIZE = 8 << 20
KEYS = ["in/a", "in/b", "in/c"]
BODY = bytes(range(256)) * (SIZE // 256)
ENTRY = (
    "<Contents><Key>{}</Key><Size>{}</Size><ETag>v1</ETag><LastModified>2025-01-01T00:00:00Z</LastModified></Contents>"
)


class Lake(ThreadingHTTPServer):
    """A public bucket with the objects KEYS. It notes the method and the bytes of each request for one."""

    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), LakeHandler)
        self.requests: list[tuple[str, int]] = []


class LakeHandler(BaseHTTPRequestHandler):
    server: Lake

    def do_GET(self) -> None:
        if "Authorization" in self.headers:
            self.send_error(403)
        elif "?" in self.path:
            entries = "".join(ENTRY.format(key, SIZE) for key in KEYS)
            self.answer(200, f"<ListBucketResult>{entries}</ListBucketResult>".encode())
        else:
            first, last = map(int, self.headers.get("Range", f"bytes=0-{SIZE - 1}").removeprefix("bytes=").split("-"))
            self.server.requests.append(("GET", last + 1 - first))
            self.answer(206, BODY[first : last + 1], f"bytes {first}-{last}/{SIZE}")

    def do_HEAD(self) -> None:
        self.server.requests.append(("HEAD", 0))
        self.answer(200, BODY)

    def answer(self, status: int, body: bytes, content_range: str = "") -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("ETag", '"v1"')
        self.send_header("Last-Modified", "Wed, 01 Jan 2025 00:00:00 GMT")
        if content_range:
            self.send_header("Content-Range", content_range)
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


@pytest.fixture(scope="module")
def lake() -> Iterator[Lake]:
    with Lake() as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        yield server
        server.shutdown()
        thread.join()


@pytest.fixture(scope="module")
def lake_agent(lake: Lake, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Agent]:
    config = tmp_path_factory.mktemp("lake") / "agent.yaml"
    entry = f"name: lake, endpoint: '127.0.0.1:{lake.server_port}', bucket: lake, insecure: true, anonymous: true"
    config.write_text(f"origins: [{{{entry}}}]")

    agent = Agent(FRAMEDB_CONFIG=str(config))
    try:
        yield agent.start()
    finally:
        agent.remove()


def run(agent: Agent, name: str, function: Callable[[framedb.JobItem], bool], prefetch: bool = True) -> None:
    """Run a job on a new link, of which the cache has nothing. Each call must return True."""
    with framedb.connect(agent.addr, retry_for=120) as db:
        db.create_link(f"corpus/{name}/", "lake:in/")
        job = db.job(f"corpus/{name}/", name)
        job.run(function, prefetch=prefetch)
        assert [value for _, value in job.results()] == [True] * len(KEYS)


READERS: dict[str, Callable[[framedb.JobItem], bytes]] = {
    "read": lambda item: item.read(),
    "open": lambda item: item.open().read(),
    "path": lambda item: Path(item.unguarded_path).read_bytes(),
}


@pytest.mark.slow
@pytest.mark.parametrize("way", READERS)
def test_job_downloads_each_object_once(lake: Lake, lake_agent: Agent, way: str) -> None:
    lake.requests.clear()
    run(lake_agent, way, lambda item: READERS[way](item) == BODY)
    assert Counter(lake.requests) == {("GET", SIZE): len(KEYS), ("HEAD", 0): len(KEYS)}


@pytest.mark.slow
def test_job_without_prefetch_transfers_only_headers(lake: Lake, lake_agent: Agent) -> None:
    lake.requests.clear()
    run(lake_agent, "headers", lambda item: item.open().read(2000) == BODY[:2000], prefetch=False)

    assert Counter(method for method, _ in lake.requests) == {"GET": len(KEYS), "HEAD": len(KEYS)}
    assert sum(size for _, size in lake.requests) < len(KEYS) * SIZE / 100
