"""A program writes and reads over TCP while its cluster's TLS is switched on and off."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest
from agents import Agent, program

import framedb

pytestmark = pytest.mark.slow


def test_tls_switch_keeps_frames(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    subprocess.run([program(), "certs", "127.0.0.1", "--dir", str(tmp_path)], check=True, capture_output=True)
    agent = Agent(
        FRAMEDB_TLS_CA_FILE=str(tmp_path / "ca.crt"),
        FRAMEDB_TLS_CERT_FILE=str(tmp_path / "127.0.0.1.crt"),
        FRAMEDB_TLS_KEY_FILE=str(tmp_path / "127.0.0.1.key"),
        FRAMEDB_REDIS_TLS_CERT_FILE=str(tmp_path / "127.0.0.1_redis.crt"),
        FRAMEDB_REDIS_TLS_KEY_FILE=str(tmp_path / "127.0.0.1_redis.key"),
        FRAMEDB_SHARED_MEMORY_BYTES="0",
    )
    monkeypatch.setattr("framedb._transport.cluster.is_local_socket", lambda _: False)  # as on another machine
    try:
        with framedb.connect(agent.start().addr, retry_for=120) as db:
            db.create_cluster("alpha")
            db.map("cam", history=10)
            frames: dict[str, bytes] = {}
            for tls in ("false", "true", "false"):
                agent.run("cluster", "update", "alpha", f"--tls={tls}")
                assert ("TLS" in agent.run("cluster", "info", "alpha")) == (tls == "true")
                data = bytes([len(frames)]) * (300 << 10)
                frames[db.put("cam", {"1024x1024": data})] = data
                for key, written in frames.items():
                    assert bytes(db.get(key).data) == written
    finally:
        agent.remove()
