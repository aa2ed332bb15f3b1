"""The package refuses an agent of an earlier data format."""

from __future__ import annotations

import contextlib
import http.server
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field

import pytest

import framedb
from framedb._transport.http import DATA_FORMAT


@dataclass
class Readiness:
    """How a server answers /readyz, and which changes it has got."""

    data_format: int | None
    status: int = 200
    content_type: str = "application/json"
    addr: str = ""
    changes: list[str] = field(default_factory=list)


@contextlib.contextmanager
def serving(ready: Readiness) -> Iterator[Readiness]:
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(ready.status if self.path == "/readyz" else 200)
            self.send_header("Content-Type", ready.content_type)
            if ready.data_format is not None:
                self.send_header("X-Framedb-Data-Format", str(ready.data_format))
            self.end_headers()
            self.wfile.write(b"{}")

        def do_DELETE(self) -> None:
            ready.changes.append(self.path)
            self.do_GET()

        def log_message(self, *_: object) -> None:
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        ready.addr = f"http://127.0.0.1:{server.server_port}"
        try:
            yield ready
        finally:
            server.shutdown()
            thread.join()


def delete_through(*agents: Readiness) -> None:
    with framedb.connect([agent.addr for agent in agents]) as db:
        db._client.current().request("DELETE", "/v1/clusters/a", timeout=120)


@pytest.fixture(autouse=True)
def patient_probes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("framedb._transport.client._PROBE_TIMEOUT", 120)


@pytest.mark.parametrize(("data_format", "status"), [(None, 200), (None, 503), (DATA_FORMAT - 1, 200)])
def test_older_agent_is_refused(data_format: int | None, status: int) -> None:
    refusal = pytest.raises(framedb.ConflictError, match="upgrade the agents before the programs")
    with serving(Readiness(data_format, status)) as older, refusal:
        delete_through(older)
    assert older.changes == []


def test_older_agent_is_passed_over_for_a_current_one() -> None:
    with serving(Readiness(None)) as older, serving(Readiness(DATA_FORMAT)) as current:
        delete_through(older, current)
    assert (older.changes, current.changes) == ([], ["/v1/clusters/a"])


@pytest.mark.parametrize(("status", "content_type"), [(404, "application/json"), (200, "text/html")])
def test_page_of_a_proxy_is_not_taken_for_an_older_agent(status: int, content_type: str) -> None:
    with serving(Readiness(None, status, content_type)) as proxy:
        delete_through(proxy)
    assert proxy.changes == ["/v1/clusters/a"]
