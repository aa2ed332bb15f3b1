"""An upload whose answer takes longer than the client's timeout."""

from __future__ import annotations

import http.server
import threading
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from framedb._transport.http import Agent, NoResponseError
from framedb._transport.settings import Address, Settings


@contextmanager
def slow_agent(is_alive: bool) -> Iterator[Agent]:
    """Serve a put only after two requests for the status. An agent that is not alive hangs up on those."""
    probes = threading.Semaphore(0)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_PUT(self) -> None:
            self.rfile.read(1)
            if probes.acquire(timeout=60) and probes.acquire(timeout=60) and is_alive:
                self.answer(201)

        def do_GET(self) -> None:
            if is_alive:
                probes.release()
                self.answer(403)  # as for a narrow token

        def answer(self, status: int) -> None:
            self.send_response(status)
            self.end_headers()
            self.wfile.write(b'{"code": "forbidden", "message": "no"}')

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            address = Address.parse(f"127.0.0.1:{server.server_port}", tls=False)
            yield Agent(address, Settings((address,), "", "", "", (), 30, 0))
        finally:
            probes.release(2)
            server.shutdown()


def upload(agent: Agent) -> int:
    return agent.request("PUT", "/object", iter([b"x"]), {"Content-Length": "1"}, timeout=0.05, once=True).status


def test_upload_waits_for_an_agent_that_is_alive() -> None:
    with slow_agent(is_alive=True) as agent:
        assert upload(agent) == 201


def test_upload_leaves_an_agent_that_is_not() -> None:
    with slow_agent(is_alive=False) as agent, pytest.raises(NoResponseError, match="timed out"):
        upload(agent)
