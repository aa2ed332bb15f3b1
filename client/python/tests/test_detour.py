"""Reads while an agent is cut off from the leader."""

from __future__ import annotations

import http.server
import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import pytest

import framedb
from framedb._transport import detour

CUT_OFF = 60_000


@dataclass
class Script:
    """What an agent answers. It names itself as the cluster and as the node."""

    addr: str = ""
    staleness: int = 0
    index: int = 1
    refusal: str = ""  # the code for a read of a cluster


@contextmanager
def scripted(name: str) -> Iterator[Script]:
    script = Script()
    answer = {"node": name, "name": name, "node_tag": "site", "replicas": 1, "status": {"phase": "ready"}}

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            refuses = script.refusal and "clusters" in self.path
            self.send_response(404 if refuses else 200)
            self.send_header("X-Framedb-Staleness", str(script.staleness))
            self.send_header("X-Framedb-Index", str(script.index))
            self.end_headers()
            self.wfile.write(json.dumps({"code": script.refusal, "message": name} if refuses else answer).encode())

        do_PUT = do_POST = do_DELETE = do_GET  # noqa: N815

        def log_message(self, *_: object) -> None:
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        script.addr = f"http://127.0.0.1:{server.server_port}"
        try:
            yield script
        finally:
            server.shutdown()
            thread.join()


def test_reads_follow_the_leader(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(detour, "_PROBE_TIMEOUT", 120)
    monkeypatch.setattr(detour, "_SEARCH_INTERVAL", 120)

    with scripted("own") as own, scripted("other") as other, framedb.connect([own.addr, other.addr]) as db:
        own.staleness, other.index = 3000, 9  # an election
        assert db.cluster("alpha").name == "own"

        own.staleness = CUT_OFF
        for own.refusal in ("not_found", "no_leader", ""):
            assert db.cluster("alpha").name == "other"
        assert db.status()["node"] == "own"

        other.refusal = "not_found"
        with pytest.raises(framedb.NotFoundError):
            db.cluster("alpha")
        other.refusal = ""

        own.staleness = 0
        assert db.cluster("alpha").name == "other", "the own agent has not caught up"
        own.index = 9
        assert db.cluster("alpha").name == "own"

        own.staleness = other.staleness = CUT_OFF
        assert [db.cluster("alpha").name for _ in range(2)] == ["own", "own"]


def test_reads_ignore_an_agent_that_is_further_behind(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(detour, "_PROBE_TIMEOUT", 120)

    with scripted("own") as own, scripted("other") as other, framedb.connect([own.addr, other.addr]) as db:
        own.staleness, own.index, other.index = CUT_OFF, 9, 8
        assert db.cluster("alpha").name == "own"
