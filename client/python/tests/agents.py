"""Runs real agents and Redis servers for the tests, each agent in its own directory."""

from __future__ import annotations

import contextlib
import http.client
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import framedb

ROOT = Path(__file__).parents[3]


def program() -> str:
    """Return the binary to test, which `make test` builds and names in FRAMEDB_TEST_BINARY."""
    path = os.environ.get("FRAMEDB_TEST_BINARY") or str(ROOT / "bin" / "framedb")
    assert Path(path).exists(), f"there is no {path}: run make build"
    return path


def mariadbd() -> str:
    """Return the setting that gives the buckets of a single agent the engine of larger deployments."""
    return shutil.which("mariadbd") or "/usr/sbin/mariadbd"


def write_entry_points(parent: Path) -> str:
    """Return a new directory for PYTHONPATH with the entry point of pyproject.toml, as `pip install` leaves it."""
    project = (ROOT / "client" / "python" / "pyproject.toml").read_text()
    group, _, rest = project.partition('[project.entry-points."')[2].partition('"]\n')
    entries = rest.partition("\n\n")[0].replace('"', "")

    record = parent / "site" / "framedb_entry_points-0.dist-info"
    record.mkdir(parents=True)
    (record / "METADATA").write_text("Metadata-Version: 2.1\nName: framedb-entry-points\nVersion: 0\n")
    (record / "entry_points.txt").write_text(f"[{group}]\n{entries}\n")
    return str(record.parent)


def eventually(condition: Callable[[], Any], reason: str, timeout: float = 120.0) -> Any:
    """Return the first true value, or fail with a reason."""
    until, pause = time.monotonic() + timeout, 0.01
    while not (value := condition()):
        assert time.monotonic() < until, reason
        time.sleep(pause)
        pause = min(1.3 * pause, 0.2)
    return value


def is_gone(db: framedb.FrameDB, key: str) -> bool:
    """Report whether a frame cannot be read. Shared memory serves a deleted frame for a moment longer."""
    try:
        db.get(key)
    except framedb.NotFoundError:
        return True
    return False


def counts(db: framedb.FrameDB, group: str) -> Counter[str]:
    """Return the sums of a group's counters over its sources."""
    total: Counter[str] = Counter()
    for row in (row for g in db.groups() if g["group"] == group for row in g["sources"]):
        total.update({name: n for name, n in row.items() if isinstance(n, int)})
    return total


def descriptors() -> int:
    """Return how many descriptors this process has open."""
    return len(list(Path("/proc/self/fd").iterdir()))


def reserve_port() -> socket.socket:
    """Return a socket that keeps a free port from others. It does not listen, so a server of the test can."""
    reserved = socket.socket()
    reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reserved.bind(("127.0.0.1", 0))
    return reserved


class Machine:
    """A personal agent whose data goes with it."""

    def __init__(self) -> None:
        pipe = subprocess.PIPE
        self._process = subprocess.Popen([program(), "agent", "temporary"], stdin=pipe, stdout=pipe, text=True)
        self.addr = "unix://" + self._process.stdout.readline().strip()
        self.db = framedb.connect(self.addr, retry_for=120)

    def close(self) -> None:
        self.db.close()
        self._process.communicate(timeout=120)


class Agent:
    """One agent process and its data."""

    def __init__(self, *args: str, binary: str = "", **env: str) -> None:
        self.binary = binary or program()
        self.dir = Path(tempfile.mkdtemp(prefix="fdbpy"))  # short: socket paths end at 107 bytes
        self.socket = self.dir / "d" / "agent.sock"
        self.args, self.env = args, env
        self.process: subprocess.Popen[bytes] | None = None
        self._reserved = reserve_port()  # also for the times when the agent is down
        self.tcp = f"127.0.0.1:{self._reserved.getsockname()[1]}"

    @property
    def addr(self) -> str:
        return f"unix://{self.socket}"

    def start(self) -> Agent:
        free = "127.0.0.1:0"
        env = {k: v for k, v in os.environ.items() if not k.startswith("FRAMEDB_")} | {
            "FRAMEDB_REDIS_PORT": "0",
            "FRAMEDB_RAFT_BIND": free,
            "FRAMEDB_GOSSIP_BIND": free,
            "FRAMEDB_STOP_PROCESSES_ON_EXIT": "true",
            **({"FRAMEDB_MARIADBD": mariadbd()} if self.binary == program() else {}),
            **self.env,
        }
        command = [self.binary, "agent", "--dev", "--data-dir", str(self.dir / "d"), "--listen", self.tcp, *self.args]
        with (self.dir / "log").open("ab") as log:
            self.process = subprocess.Popen(command, env=env, stdout=log, stderr=log, stdin=subprocess.DEVNULL)
        eventually(self._is_ready, "the agent is not ready")
        return self

    def _is_ready(self) -> bool:
        assert self.process
        assert self.process.poll() is None, f"the agent ended:\n{(self.dir / 'log').read_text()}"
        try:
            with socket.socket(socket.AF_UNIX) as s:
                s.connect(str(self.socket))
                s.sendall(b"GET /readyz HTTP/1.1\r\nHost: agent\r\nConnection: close\r\n\r\n")
                response = http.client.HTTPResponse(s)
                response.begin()
                return response.status == 200
        except OSError:
            return False

    def end(self, sig: signal.Signals = signal.SIGTERM) -> None:
        assert self.process
        self.process.send_signal(sig)
        self.process.wait(120)

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """Suspend the agent. Its threads work on until the one that takes the signal gets a core, so wait for all."""
        self.process.send_signal(signal.SIGSTOP)
        try:
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def remove(self) -> None:
        """Shut down the agent cleanly, which also stops its Redis processes."""
        if self.process and self.process.poll() is not None:
            self.start()  # only a clean shutdown stops Redis
        self.end()
        if self.process.returncode != 0:  # on busy cores, its time to stop the servers can run out
            self._kill_servers()
            eventually(lambda: not self._servers(), "the agent's servers do not end")
        self._reserved.close()
        shutil.rmtree(self.dir)

    def kill_redis(self) -> None:
        """Kill this agent's Redis servers. The agent restarts them without their data."""
        self._kill_servers(b"redis-server")

    def _kill_servers(self, name: bytes = b"") -> None:
        for pid in self._servers(name):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

    def _servers(self, name: bytes = b"") -> list[int]:
        """Return the processes whose command has this agent's directory, and a name."""
        pids = []
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                command = (process / "cmdline").read_bytes()
                if name in command and bytes(self.dir) in command:
                    pids.append(int(process.name))
        return pids

    def run(self, *command: str) -> str:
        """Run a command of the framedb program against the agent."""
        done = subprocess.run(
            [program(), *command], env={**os.environ, "FRAMEDB_ADDR": self.addr}, capture_output=True, text=True
        )
        assert done.returncode == 0, done.stderr
        return done.stdout
