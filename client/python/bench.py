"""How long readers wait for a new frame with this package, with redis-py and with vineyard, in the same run.

A writer stores one frame at a time, and each of several processes reads it. The ways take turns frame by frame. The
time is from the acknowledged write to the reader's data, whose ends are checked. redis-py uses Redis' unix socket.
vineyard takes part up to Python 3.11, the newest that it is built for. `make bench` runs this with its own agent.
"""

import os
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import numpy as np
import redis

HERE = Path(__file__).parent
sys.path[:0] = [str(HERE / "src"), str(HERE / "tests")]

from agents import Agent, eventually  # noqa: E402 (it is in tests)

import framedb  # noqa: E402 (it is in src)

WITH_VINEYARD = sys.version_info < (3, 12)
if WITH_VINEYARD:
    import vineyard.bdist

ROUNDS, FRAMES_A_ROUND = 7, 15
SOURCE = "bench"
SIZES = {"300 KiB": (320, 320), "raw 1080p": (1920, 1080)}
PAIRS = [("put", "redis-py"), ("shared", "redis-py"), *[("shared", "vineyard")] * WITH_VINEYARD]
WAYS = sorted({way for pair in PAIRS for way in pair})


def read(place: Path) -> None:
    """Read the frames named on stdin, and print each latency in seconds."""
    db = framedb.connect(f"unix://{place}/d/agent.sock")
    password = (place / "d/password").read_text().strip()
    plain = redis.Redis(unix_socket_path=f"{place}/d/sockets/bench-redis-node-0.sock", password=password)
    ways = dict.fromkeys(("put", "shared"), lambda key: db.get(key).data) | {"redis-py": plain.get}
    if WITH_VINEYARD:
        store = vineyard.connect(f"{place}/vineyard.sock")
        ways["vineyard"] = lambda key: store.get(vineyard.ObjectID(int(key)))
    print("ready", flush=True)
    for line in sys.stdin:
        way, key, since = line.split()
        data = ways[way](key)
        assert data[0] == data[-1] == 7
        print(time.monotonic() - float(since), flush=True)
        del data


@contextmanager
def written(db: framedb.FrameDB, store: Any, way: str, size: str, data: bytes) -> Iterator[str]:
    """Store a frame, yield its key, and remove it."""
    if way == "vineyard":
        stored = store.put(np.frombuffer(data, np.uint8))
        yield str(int(stored))
        store.delete(stored)
    else:
        key = db.put(SOURCE, {size: data}, format="bgr24", share=way == "shared")
        yield f"{key}__{size}"
        db.ack(key)


def measure(db: framedb.FrameDB, store: Any, name: str, readers: list[subprocess.Popen[str]]) -> None:
    """Print the comparison for frames of one size."""
    width, height = SIZES[name]
    data = b"\7" * (width * height * 3)
    rounds: list[dict[str, float]] = []
    for _ in range(ROUNDS):
        waits: dict[str, list[float]] = {way: [] for way in WAYS}
        for way in WAYS * FRAMES_A_ROUND:
            with written(db, store, way, f"{width}x{height}", data) as key:
                order = f"{way} {key} {time.monotonic()}\n".encode()
                for reader in readers:
                    os.write(reader.stdin.fileno(), order)
                waits[way] += [float(reader.stdout.readline()) for reader in readers]
        rounds.append({way: statistics.median(waits[way]) for way in WAYS})
    for ours, peer in PAIRS:
        ratios = sorted(r[peer] / r[ours] for r in rounds)
        times = ", ".join(f"{statistics.median(r[way] for r in rounds) * 1e6:.0f} µs" for way in (ours, peer))
        what = f"{name}, {ours}, {len(readers)} readers, against {peer}"
        spread = f"{statistics.median(ratios):.1f} ({ratios[0]:.1f} to {ratios[-1]:.1f})"
        print(f"{what:<52}{spread:<24}{times}", flush=True)


def start_vineyard(stack: ExitStack, socket: Path) -> Any:
    """Start a server that listens on a unix socket only, and return a client."""
    program = Path(vineyard.bdist.__path__[0]) / "vineyardd"
    command = [program, f"--socket={socket}", "--meta=local", "--norpc", "--size=1G"]
    stack.callback(stack.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL)).terminate)
    eventually(socket.exists, "vineyardd does not start")
    return vineyard.connect(str(socket))


def main() -> None:
    """Start the servers and the readers, and measure."""
    print("Python", sys.version.split()[0])
    with ExitStack() as stack:
        agent = Agent()
        stack.callback(agent.remove)
        db = stack.enter_context(framedb.connect(agent.start().addr))
        db.create_cluster("bench")
        db.map(SOURCE, groups=False, ref_count=1)
        store = start_vineyard(stack, agent.dir / "vineyard.sock") if WITH_VINEYARD else None
        command, pipe = [sys.executable, __file__, agent.dir], subprocess.PIPE
        readers = [stack.enter_context(subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True)) for _ in range(8)]
        for reader in readers:
            assert reader.stdout.readline() == "ready\n"
        for n in (2, 8):
            for name in SIZES:
                measure(db, store, name, readers[:n])


if __name__ == "__main__":
    read(Path(sys.argv[1])) if sys.argv[1:] else main()
