"""The package in programs that differ from the tests' own: other systems, other users, green threads."""

from __future__ import annotations

import subprocess
import sys

import pytest
from agents import Agent

USE = """
def use(**arguments):
    with framedb.connect(sys.argv[1], retry_for=120, **arguments) as db:
        with db.consume(sys.argv[2]) as frames:
            for data in (b"small", bytes(300_000)):
                key = db.put(sys.argv[2], {"1x1": data}, meta=1, share=True)
                assert [bytes(frame.data) for frame in frames.take(timeout=60)] == [data]
                assert db.get(key).data == data
        db.objects("alpha").put(sys.argv[2], data)
        assert db.objects("alpha").get(sys.argv[2]) == data
        return db._client.is_local()
"""

LIKE_WINDOWS = """
import os, select, socket, sys
sys.modules["fcntl"] = None
for module, names in {
    select: "poll epoll POLLIN POLLHUP POLLRDHUP",
    socket: "AF_UNIX send_fds recv_fds MSG_DONTWAIT",
    os: "fork register_at_fork",
}.items():
    for name in names.split():
        delattr(module, name)
socket.socket.sendmsg = property()  # reading it raises AttributeError
import framedb
"""


def run(program: str, agent: Agent, addr: str, source: str) -> None:
    command = [sys.executable, "-c", program, addr, source, (agent.dir / "d" / "password").read_text().strip()]
    done = subprocess.run(command, capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")


def test_client_works_without_poll_unix_sockets_and_fcntl(agent: Agent, source: str) -> None:
    checks = """
assert not use() and not use(password=sys.argv[3])
try:
    framedb.connect(retry_for=0).status()  # FRAMEDB_ADDR names a unix socket
    sys.exit("it connected")
except framedb.UnavailableError as e:
    assert "no unix sockets" in str(e), e
del os.environ["FRAMEDB_ADDR"]
assert not any(a.socket for a in framedb.connect()._client.settings.addresses)
"""
    run(LIKE_WINDOWS + USE + checks, agent, agent.tcp, source)


@pytest.mark.parametrize("arguments", ["", "password=sys.argv[3]"])
def test_client_works_without_access_to_agent_directory(agent: Agent, source: str, arguments: str) -> None:
    checks = f"""
assert use({arguments})  # this also imports what is needed, while the files can be read
if os.getuid() == 0:
    os.setuid(65534)
else:
    os.chmod({str(agent.dir)!r}, 0)
assert not use({arguments})
"""
    try:
        run("import framedb, os, sys" + USE + checks, agent, agent.tcp, source)
    finally:
        agent.dir.chmod(0o700)


@pytest.mark.slow
def test_closed_clients_leave_no_descriptors_under_gevent(agent: Agent, source: str) -> None:
    checks = """
def descriptors():
    return len(os.listdir("/proc/self/fd"))

gc.disable()
gevent.get_hub().threadpool.apply(int)
gevent.sleep(0)
before = descriptors()
for _ in range(10):
    use()
    assert framedb.connect(sys.argv[1]).objects("alpha").stat(sys.argv[2]).size  # never closed
until = time.monotonic() + 60
while descriptors() > before:
    assert time.monotonic() < until, [os.path.realpath(f.path) for f in os.scandir("/proc/self/fd")]
    gevent.sleep(0.02)
"""
    start = "import gevent.monkey; gevent.monkey.patch_all(); import framedb, gc, os, sys, time"
    run(start + USE + checks, agent, agent.addr, source)
