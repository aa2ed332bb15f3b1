"""The connection to Redis."""

from __future__ import annotations

import subprocess
import tempfile
from pathlib import Path

from framedb._redis import Connection


def test_reading_many_frames_evicts_none() -> None:
    with tempfile.TemporaryDirectory() as directory:
        socket = str(Path(directory, "redis.sock"))
        command = ["redis-server", "--port", "0", "--unixsocket", socket]
        command += ["--maxmemory", "32mb", "--maxmemory-policy", "allkeys-lru"]
        with subprocess.Popen(command, cwd=directory, stdout=subprocess.PIPE, text=True) as server:
            try:
                assert any("ready to accept" in line.lower() for line in server.stdout or ())
                connection = Connection(socket, timeout=60)
                frames = {f"frame-{n}": bytes([n]) * 1_000_000 for n in range(20)}
                for key, data in frames.items():
                    connection.execute("SET", key, data)
                replies = connection.get(["missing", *frames])
                assert connection.execute("DBSIZE") == len(frames)
                assert replies == [None, *frames.values()]
                connection.close()
            finally:
                server.kill()
