from __future__ import annotations

import atexit
import contextlib
import gc
import itertools
import os
import signal
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import time_limits
from agents import ROOT, Agent, Machine
from jobs import BUCKET, Folder, new_folder
from numbered import KINDS, Numbered

import framedb
from framedb._jobs.workers import part_health
from framedb._storage import unstored
from framedb._transport import http, localpool

_SOURCE = str(ROOT / "client" / "python" / "src")
_REAL_LIMITS = time_limits.extend()

# For the programs that tests start. The second directory extends their time limits.
os.environ["PYTHONPATH"] = os.pathsep.join([_SOURCE, str(Path(time_limits.__file__).parent)])
os.environ["OPENBLAS_NUM_THREADS"] = os.environ["OPENCV_FOR_THREADS_NUM"] = "1"  # idle threads of these pools spin
signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell ignores it for jobs in the background
atexit.unregister(unstored.fail_at_exit)  # tests drop files on purpose
_numbers = itertools.count(1)


def pytest_collection_finish() -> None:
    """Exclude the objects of the imported modules from the garbage collection after each test."""
    gc.collect()
    gc.freeze()


def pytest_deselected(items: list[pytest.Item]) -> None:
    """Tell the first process how many tests a worker of xdist leaves out, because xdist does not."""
    if items and hasattr(items[0].config, "workeroutput"):
        items[0].config.workeroutput.setdefault("deselected", []).extend(item.nodeid for item in items)


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any) -> None:
    """Count them in pytest's last line. Each worker leaves out the same tests."""
    if deselected := getattr(node, "workeroutput", {}).get("deselected"):
        node.config.pluginmanager.get_plugin("terminalreporter").stats["deselected"] = deselected


@pytest.fixture(scope="session")
def agent() -> Iterator[Agent]:
    """One agent with a cluster, for all tests that do not break it. Some run as another user."""
    agent = Agent(FRAMEDB_SHARED_MEMORY_BYTES=str(256 << 20), FRAMEDB_ANONYMOUS_ROLE="admin")
    try:
        agent.start()
        with framedb.connect(agent.addr) as db:
            db.create_cluster("alpha")
        yield agent
    finally:
        agent.remove()


@pytest.fixture(scope="module", autouse=True)
def no_groups_left(agent: Agent) -> Iterator[None]:
    """Remove the named groups of a file's tests. They would stay for ten minutes, and slow down each `db.groups()`."""
    yield
    with framedb.connect(agent.addr, retry_for=120) as db:
        for record in db._client.request("GET", "/v1/groups").json().get("records") or ():
            with contextlib.suppress(framedb.ConflictError, framedb.NotFoundError):  # it has a consumer, or has ended
                db.remove_group(record["group"])


@pytest.fixture(autouse=True)
def environment(agent: Agent, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let programs find the agent through the environment."""
    monkeypatch.setenv("FRAMEDB_ADDR", agent.addr)


@pytest.fixture(autouse=True)
def garbage() -> Iterator[None]:
    """Collect cycles between tests only. At other times a socket may be finalized before its owner, and warn."""
    gc.disable()
    yield
    gc.collect()


@pytest.fixture
def real_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give a test that waits for a time limit those that users have."""
    monkeypatch.setenv("PYTHONPATH", _SOURCE)
    for namespace, name, value in _REAL_LIMITS:
        monkeypatch.setitem(namespace, name, value)


@pytest.fixture
def db(environment: None) -> Iterator[framedb.FrameDB]:
    with framedb.connect(retry_for=120) as db:
        yield db


@pytest.fixture
def remote(agent: Agent) -> Iterator[framedb.FrameDB]:
    """A client on another machine, without the Redis password."""
    with framedb.connect(agent.tcp, retry_for=120) as db:
        db._client._discover = lambda _: None
        yield db


@pytest.fixture(params=["connection", "http"])
def way(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    """How gets and puts on the agent's socket travel: on a local connection where they can, or all over HTTP."""
    if request.param == "http":
        monkeypatch.setattr(localpool.Pool, "take", lambda *_: None)
    return request.param


@pytest.fixture
def over_http(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The methods of the gets, batches and puts that this process sends over HTTP."""
    methods, send = [], http.Agent.open

    def record(agent: http.Agent, method: str, target: str, *arguments: Any) -> Any:
        if method in ("GET", "POST", "PUT") and ("/objects/" in target or target.endswith("/get-many")):
            methods.append(method)
        return send(agent, method, target, *arguments)

    monkeypatch.setattr(http.Agent, "open", record)
    return methods


@pytest.fixture(scope="module")
def laptop() -> Iterator[framedb.FrameDB]:
    """A client of a personal agent, for jobs on directories."""
    with contextlib.closing(Machine()) as machine:
        yield machine.db


@pytest.fixture
def source(db: framedb.FrameDB) -> str:
    """A source of the test's own, for consumer groups."""
    return db.map(f"camera-{next(_numbers)}").source


@pytest.fixture
def sources(db: framedb.FrameDB) -> Callable[[int], list[str]]:
    """Create sources with a common prefix that no other test uses."""

    def make(n: int) -> list[str]:
        start = f"hall-{next(_numbers)}"
        return [db.map(f"{start}-{i}").source for i in range(n)]

    return make


@pytest.fixture
def group() -> str:
    """A consumer group that no other test uses."""
    return f"group-{next(_numbers)}"


@pytest.fixture(scope="session")
def job_bucket(agent: Agent) -> None:
    with framedb.connect(agent.addr, retry_for=120) as db:
        db.create_bucket(BUCKET)


@pytest.fixture(params=[BUCKET, "alpha"], ids=["bucket", "cluster"])
def instance(request: pytest.FixtureRequest, job_bucket: None) -> str:
    """The ID of a bucket, and of a cluster."""
    return request.param


@pytest.fixture
def prefix() -> str:
    """A folder that no other test uses."""
    return f"own-{next(_numbers)}/"


@pytest.fixture
def folder(db: framedb.FrameDB, job_bucket: None) -> Iterator[Folder]:
    """A folder of the test's own in a bucket, with its job."""
    with new_folder(db) as folder:
        yield folder


@pytest.fixture(params=KINDS)
def inputs(
    request: pytest.FixtureRequest, db: framedb.FrameDB, folder: Folder, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Numbered:
    """A job of each kind, whose rows and frames are tried again without a pause."""
    monkeypatch.setattr(part_health, "RESTS", (0.0, 0.0))
    monkeypatch.setattr(part_health, "FIRST_PROBE_PAUSE", 0.0)
    return Numbered(db, folder, request.param, tmp_path)
