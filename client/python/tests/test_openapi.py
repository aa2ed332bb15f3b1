"""A client that openapi-python-client generates from the agent's description."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from agents import Agent

PROGRAM = """
import io, sys
from generated import Client
from generated.api.clusters import create_cluster
from generated.api.objects import get_object, put_object
from generated.models import CreateCluster
from generated.types import File

client, key, data = Client(sys.argv[1]), "photos/IMG 0001.jpg", bytes(range(256))
spec = CreateCluster(name="alpha", node_tag="node-1", replicas=1, quorum=1)
print(create_cluster.sync(client=client, body=spec).status.phase)
print(put_object.sync("alpha", key, client=client, body=File(io.BytesIO(data))).size)
print(get_object.sync("alpha", key, client=client).payload.read() == data)
print(get_object.sync("alpha", "missing", client=client).code)
"""


@pytest.mark.slow
def test_generated_client_creates_a_cluster_and_puts_and_gets_an_object(tmp_path: Path) -> None:
    def python(*arguments: str) -> str:
        done = subprocess.run([sys.executable, *arguments], cwd=tmp_path, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    (tmp_path / "config.yaml").write_text("post_hooks: []")  # they only format the code
    agent = Agent()
    try:
        url = f"http://{agent.start().tcp}"
        options = ("--meta", "none", "--output-path", "generated", "--config", "config.yaml")
        python("-m", "openapi_python_client", "generate", "--url", f"{url}/openapi.json", *options)
        assert python("-c", PROGRAM, url).split() == ["ready", "256", "True", "not_found"]
    finally:
        agent.remove()
