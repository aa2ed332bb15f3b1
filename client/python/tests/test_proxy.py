"""Consumers behind nginx, with its defaults and with the manual's block."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import subprocess
from collections.abc import Iterator

import pytest
from agents import ROOT, Agent, eventually, program

import framedb

pytestmark = pytest.mark.skipif(not shutil.which("nginx"), reason="nginx is missing: `make test-nginx` runs this")


@contextlib.contextmanager
def nginx(agent: Agent, block: str) -> Iterator[str]:
    """Run a proxy, and yield its address. That is a unix socket, so that clients do not change to the agent's own."""
    place = agent.dir / "nginx"
    place.mkdir()
    listen = place / "proxy.sock"
    paths = " ".join(f"{kind}_temp_path {place};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    server = block.replace("listen 8080;", f"listen unix:{listen};").replace("127.0.0.1:5000", agent.tcp)
    (place / "conf").write_text(
        f"daemon off; master_process off; pid {place}/pid; events {{}} http {{ access_log off; {paths} {server} }}"
    )

    user = "user root;" if os.getuid() == 0 else ""  # its default may not exist
    with subprocess.Popen(["nginx", "-g", user, "-e", "stderr", "-c", place / "conf"]) as process:
        try:
            eventually(lambda: (place / "pid").exists() or process.poll() is not None, "nginx listens")
            yield f"unix://{listen}"
        finally:
            process.kill()
            shutil.rmtree(place)


def block_of_the_manual() -> str:
    page = (ROOT / "docs" / "consumer-protocol.md").read_text()
    (block,) = re.findall(r"^server \{.*?^\}", page, re.DOTALL | re.MULTILINE)
    return str(block)


def consume_one(address: str, source: str) -> subprocess.CompletedProcess[str]:
    command = [program(), "--addr", address, "consume", source, "--last", "1", "--count", "1"]
    return subprocess.run(command, capture_output=True, text=True, timeout=120)


def test_proxy_that_drops_upgrade_is_named(agent: Agent, source: str) -> None:
    block = "server { listen 8080; location / { proxy_pass http://127.0.0.1:5000; } }"
    with nginx(agent, block) as address, framedb.connect(address) as db:
        assert "has dropped the header Upgrade" in consume_one(address, source).stderr
        with pytest.raises(framedb.InvalidArgumentError, match="has dropped the header Upgrade"):
            db.consume(source)


def test_proxy_of_the_manual_serves_consumers(agent: Agent, db: framedb.FrameDB, source: str) -> None:
    db.put(source, {"1x1": b"the frame"})

    with nginx(agent, block_of_the_manual()) as address, framedb.connect(address) as behind:
        assert consume_one(address, source).stdout == "the frame"
        with behind.consume(source, last=1) as frames:
            assert bytes(frames.take(timeout=60)[0].data) == b"the frame"

        behind.objects("alpha").put(source, bytes(2 << 20))  # more than nginx takes by default
        behind.objects("alpha").delete(source)


@pytest.mark.parametrize("metadata", [{"camera_id": "7", "model.version": "2"}, {"note": "x" * 8180}])
def test_proxy_of_the_manual_keeps_metadata(agent: Agent, source: str, metadata: dict[str, str]) -> None:
    with nginx(agent, block_of_the_manual()) as address, framedb.connect(address) as behind:
        objects = behind.objects("alpha")
        objects.put(source, b"the object", meta=metadata)
        assert objects.stat(source).meta == metadata
        objects.delete(source)


def test_proxy_of_the_manual_serves_a_frame_with_many_boxes(agent: Agent, db: framedb.FrameDB, source: str) -> None:
    boxes = [{"box": [1000.25, 1000.25, 1100.25, 1100.25], "label": "pedestrians", "score": 0.875}] * 50
    db.put(source, {"1x1": b"the frame"}, meta={"boxes": boxes})

    with nginx(agent, block_of_the_manual()) as address, framedb.connect(address) as behind:
        proxy = behind._client.current()  # after a 502, the client itself would go around the proxy
        response = proxy.request("GET", f"/v1/consume?source={source}&last=1&count=1")
    assert len(response.headers["X-Framedb-Frame"]) > 4000
    assert response.body == b"the frame"
