"""Connecting to agents: addresses, TLS, tokens and failover."""

from __future__ import annotations

import http.server
import json
import os
import pickle
import signal
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import trustme
from agents import Agent

import framedb
from framedb._transport.client import Client
from framedb._transport.settings import Address

ADMIN, READER = "admin-token-0123456789", "reader-token-0123456789"


@pytest.fixture(scope="module")
def secured_agent(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Agent, Path]]:
    """An agent that speaks TLS and asks for tokens, and the directory with the files."""
    files = tmp_path_factory.mktemp("files")
    authority = trustme.CA()
    certificate = authority.issue_cert("framedb-agent")
    authority.cert_pem.write_to_path(str(files / "ca"))
    certificate.private_key_pem.write_to_path(str(files / "key"))
    for blob in certificate.cert_chain_pems:
        blob.write_to_path(str(files / "cert"), append=True)
    (files / "tokens").write_text(f"a admin {ADMIN}\nr reader {READER}\n")
    (files / "tokens").chmod(0o600)
    agent = Agent(
        FRAMEDB_TLS_CERT_FILE=str(files / "cert"),
        FRAMEDB_TLS_KEY_FILE=str(files / "key"),
        FRAMEDB_TLS_CA_FILE=str(files / "ca"),
        FRAMEDB_API_TOKENS_FILE=str(files / "tokens"),
    )
    try:
        agent.start()
        yield agent, files
    finally:
        agent.remove()


def test_client_connects_with_tls_and_tokens(
    secured_agent: tuple[Agent, Path], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    agent, files = secured_agent
    token = tmp_path / "token"
    monkeypatch.setenv("FRAMEDB_ADDR", agent.tcp)
    monkeypatch.setenv("FRAMEDB_CACERT", str(files / "ca"))
    monkeypatch.setattr(Client, "_discover", lambda *_: None)  # as on another machine
    with framedb.connect() as db, pytest.raises(framedb.PermissionDeniedError, match="FRAMEDB_TOKEN_FILE") as e:
        db.create_cluster("alpha")
    assert e.value.code == "unauthorized"
    token.write_text("former-token-0123456789")
    monkeypatch.setenv("FRAMEDB_TOKEN_FILE", str(token))
    with framedb.connect() as db:
        assert db._client.current()
        token.write_text(ADMIN + "\n")  # the file is read again when the token is refused
        db.create_cluster("alpha")
        source = db.map("camera").source
        with db.consume(source) as frames:  # over TLS, too
            key = db.put(source, {"1x1": b"x" * 100_000})
            (frame,) = frames.take(timeout=60)
            assert (frame.key, len(frame.data)) == (key, 100_000)
    token.write_text(READER)
    with framedb.connect() as db, pytest.raises(framedb.PermissionDeniedError, match="admin") as e:
        db.map("another")
    assert e.value.code == "forbidden"
    token.write_text("two words")
    with pytest.raises(framedb.InvalidArgumentError, match="2 words"):
        framedb.connect()


def test_token_in_place_of_its_file_is_not_shown() -> None:
    with pytest.raises(framedb.InvalidArgumentError, match="looks like a token") as refusal:
        framedb.connect("127.0.0.1:1", token_file="fdb_SECRET")
    assert "SECRET" not in str(refusal.value)


def test_address_gives_the_token_and_never_shows_it(secured_agent: tuple[Agent, Path], tmp_path: Path) -> None:
    agent, files = secured_agent
    (tmp_path / "token").write_text("the-token-that-is-replaced")
    options = {"ca_file": str(files / "ca"), "token_file": str(tmp_path / "token"), "retry_for": 0}

    with framedb.connect(f"r:{READER}@{agent.tcp}", **options) as db:
        assert db._client.request("GET", "/v1/session").json()["name"] == "r"
        assert READER not in repr(db) + repr(db._client.settings)

    for addr in ("r:se/cr+et==@{}", "ftp://r:se/cr+et==@{}", "se/cr+et==@{}", "r:se/cr+et==@127.0.0.1:1"):
        with pytest.raises(framedb.Error) as refusal, framedb.connect(addr.format(agent.tcp), **options) as db:
            db.clusters()
        assert "cr+et" not in str(refusal.value)


def test_warm_without_a_token_names_the_command(secured_agent: tuple[Agent, Path]) -> None:
    agent, files = secured_agent

    # Like the default addresses, these begin with a socket that does not exist.
    with (
        framedb.connect(["unix:///nowhere/agent.sock", agent.tcp], ca_file=str(files / "ca"), retry_for=0) as db,
        pytest.raises(framedb.PermissionDeniedError, match="framedb token create"),
    ):
        db.objects("corpus").warm()


def test_client_without_token_waits_for_its_own_agent(secured_agent: tuple[Agent, Path]) -> None:
    other, files = secured_agent
    own = Agent().start()
    try:
        with framedb.connect([own.addr, other.tcp], ca_file=str(files / "ca"), retry_for=0) as db:
            assert not db.clusters()
            own.end()
            for _ in range(2):  # the first call notices that the agent is gone
                with pytest.raises(framedb.UnavailableError):
                    db.clusters()
            own.start()
            assert not db.clusters()
    finally:
        own.remove()


def test_client_waits_beside_addresses_that_refuse_it(secured_agent: tuple[Agent, Path]) -> None:
    status = json.dumps({"node": "own"}).encode()
    with serving({}) as stranger:
        with serving({"/readyz": b"{}", "/v1/status": status, "/v1/clusters": b"[]"}) as own:
            db = framedb.connect([own, secured_agent[0].tcp, stranger], retry_for=0)
            assert not db.clusters()

        for _ in range(2):  # the first call notices that the agent is gone
            with pytest.raises(framedb.UnavailableError):
                db.clusters()
        with pytest.raises(framedb.UnavailableError):
            db.consume("camera")
        with pytest.raises(framedb.UnavailableError):
            pickle.loads(pickle.dumps(db.objects("alpha"))).get("key")  # as a worker process does for each task


@pytest.mark.usefixtures("real_limits")
@pytest.mark.parametrize("lacking", ["ca_file", "token"])
def test_client_waits_for_socket_of_starting_agent(secured_agent: tuple[Agent, Path], lacking: str) -> None:
    other, files = secured_agent
    ca_file = None if lacking == "ca_file" else str(files / "ca")

    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX) as starting:
        starting.bind(f"{folder}/s")
        starting.listen()  # and does not answer yet
        db = framedb.connect([f"unix://{folder}/s", other.tcp], ca_file=ca_file, retry_for=0)
        with pytest.raises(framedb.UnavailableError):
            db.clusters()


def test_port_with_tls_is_reported_if_no_agent_was_found(secured_agent: tuple[Agent, Path]) -> None:
    with framedb.connect(["unix:///nowhere/agent.sock", secured_agent[0].tcp]) as db:
        with pytest.raises(framedb.InvalidArgumentError, match="FRAMEDB_CACERT"):
            db.clusters()
        with pytest.raises(framedb.InvalidArgumentError, match="FRAMEDB_CACERT"):
            db.consume("camera")


def test_agent_with_untrusted_certificate_is_refused(secured_agent: tuple[Agent, Path], tmp_path: Path) -> None:
    agent, _ = secured_agent
    trustme.CA().cert_pem.write_to_path(str(tmp_path / "ca"))
    other_ca = str(tmp_path / "ca")
    with framedb.connect(agent.tcp, ca_file=other_ca, retry_for=0) as db, pytest.raises(framedb.UnavailableError) as e:
        db.clusters()
    assert "certificate" in str(e.value)


@pytest.mark.usefixtures("real_limits")
def test_client_fails_over_to_next_agent(agent: Agent) -> None:
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        silent.listen()  # and never answers
        dead = "unix:///nowhere/agent.sock"
        with framedb.connect([dead, f"127.0.0.1:{silent.getsockname()[1]}", agent.tcp], retry_for=60) as db:
            assert [c.name for c in db.clusters()] == ["alpha"]
            assert db._client.is_local()  # by the socket that the agent named
        with framedb.connect(dead, retry_for=0) as db, pytest.raises(framedb.UnavailableError, match="nowhere"):
            db.clusters()


@contextmanager
def serving(responses: dict[str, bytes]) -> Iterator[str]:
    """Serve these answers by path, and 404 for others, and yield the address."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            body = responses.get(self.path.partition("?")[0])
            self.send_response(404 if body is None else 200)
            self.end_headers()
            self.wfile.write(body or b"<html>no such page</html>")

        def log_message(self, *_: object) -> None:
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()


def test_client_uses_advertised_agents(agent: Agent) -> None:
    """A fake first agent advertises the real one and then disappears."""
    with framedb.connect(agent.addr) as db:
        status = db.status()
    for deployment, found in ((status["deployment"], True), ("ANOTHERS", False)):
        payload = json.dumps({**status, "node": "first", "socket": "", "deployment": deployment}).encode()
        with serving({"/readyz": b"{}", "/v1/status": payload, "/v1/clusters": b"[]"}) as first:
            db = framedb.connect(first, retry_for=60 if found else 0.2)
            assert db.clusters() == []
        if found:
            assert [c.name for c in db.clusters()] == ["alpha"]
        else:  # an agent of another deployment answers at that address by now
            with pytest.raises(framedb.UnavailableError):
                db.clusters()


def test_non_agent_server_is_detected() -> None:
    with serving({}) as address, framedb.connect(address) as db:
        with pytest.raises(framedb.NotFoundError, match="is the address right"):
            db.clusters()
        with pytest.raises(framedb.NotFoundError, match="is the address right"):
            db.consume("camera")


def test_addresses_are_parsed() -> None:
    assert str(Address.parse("node:5000")) == "http://node:5000"
    assert str(Address.parse("node:5000", tls=True)) == "https://node:5000"
    assert str(Address.parse("http://[::1]:5000", tls=True)) == "http://[::1]:5000"
    assert str(Address.parse("unix:///run/a.sock")) == "unix:///run/a.sock"
    for text in ("", "unix://a", "ftp://a", "http://a/path", "a:b", "a?b"):
        with pytest.raises(framedb.InvalidArgumentError):
            Address.parse(text)


def test_client_tries_default_agent_locations(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("FRAMEDB_ADDR")
    monkeypatch.delenv("FRAMEDB_SOCKET", raising=False)
    addresses = [str(a) for a in framedb.connect()._client.settings.addresses]
    sockets = ["unix:///run/framedb/agent.sock", "unix:///var/lib/framedb/agent.sock"]
    assert addresses == [*sockets, "http://127.0.0.1:5000"]


def test_named_socket_is_the_only_address(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("FRAMEDB_ADDR")
    monkeypatch.setenv("FRAMEDB_SOCKET", "/own/agent.sock")
    assert [str(a) for a in framedb.connect()._client.settings.addresses] == ["unix:///own/agent.sock"]


def test_package_imports_quickly() -> None:
    """Array and image libraries are imported only when needed."""
    script = "import sys, framedb; print([m for m in ('numpy', 'cv2', 'PIL', 'asyncio', 'torch') if m in sys.modules])"
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert done.stdout == "[]\n"


@pytest.mark.parametrize("sig", [signal.SIGSTOP, signal.SIGKILL])
@pytest.mark.usefixtures("real_limits")
@pytest.mark.slow
def test_frames_flow_without_an_agent(sig: signal.Signals, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("framedb._frames.data._ROUTE_TTL", 0.0)  # each call finds its routes out of date
    agent = Agent()
    try:
        with framedb.connect(agent.start().addr) as db:
            db.create_cluster("alpha")
            db.put(db.map("camera").source, {"1x1": b"first"})
            agent.process.send_signal(sig)
            os.waitid(os.P_PID, agent.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            for share in (False, True):
                assert db.get(db.put("camera", {"1x1": b"next"}, share=share)).data == b"next"
    finally:
        agent.end(signal.SIGKILL)
        agent.remove()
