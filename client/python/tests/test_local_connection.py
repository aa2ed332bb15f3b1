"""Which calls take the local connection, and what it leaves in a program. test_local_faults.py breaks the agent."""

from __future__ import annotations

import asyncio
import contextlib
import gzip
import io
import multiprocessing
import os
import pickle
import random
import resource
import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import fsspec
import numpy as np
import pytest
from agents import descriptors
from jobs import BUCKET, Folder

import framedb
from framedb._dataset import ObjectDataset
from framedb._storage import connection
from framedb._transport import http, localconn, localpool
from framedb.fsspec import FrameDBFileSystem

DATA = random.Random(5).randbytes(3 << 20)
FILE = DATA[:300_000]  # a bucket keeps it in a file


@pytest.fixture
def bucket(db: framedb.FrameDB, job_bucket: None) -> framedb.Objects:
    return db.objects(BUCKET)


def idle(store: framedb.Objects) -> list[localconn.Connection]:
    return list(store._client.current().local._idle)


@pytest.mark.parametrize("size", [0, 1, 100_000, len(FILE), len(DATA)])
def test_calls_take_the_connection(
    db: framedb.FrameDB, instance: str, prefix: str, size: int, way: str, over_http: list[str]
) -> None:
    key, data, buffer = prefix + "é +%", DATA[:size], bytearray(size)

    assert db.objects(instance).put(key, data).size == size
    assert db.objects(instance).get(key) == data
    assert (db.objects(instance).get_into(key, buffer), buffer) == (size, data)
    assert db.objects(instance).get_many([key, key]) == [data, data]
    with pytest.raises(framedb.NotFoundError) as e:
        db.objects(instance).get(prefix + "none")

    assert e.value.field == "key"
    assert over_http == (["PUT", "GET", "GET", "POST", "GET"] if way == "http" else [])
    assert len(idle(db.objects(instance))) == (way == "connection")


def test_stat_exists_and_delete_take_the_connection(
    db: framedb.FrameDB, instance: str, prefix: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    store, key = db.objects(instance), prefix + "é +%"
    stored = store.put(key, b"1", content_type="text/x; a=é", ttl=600, meta={"By": "Zoë"})
    with monkeypatch.context() as patch:
        patch.setattr(connection, "stat", lambda *_: None)
        from_headers = store.stat(key)

    with monkeypatch.context() as patch:
        patch.setattr(store._client, "_refresh_at", float("inf"))
        patch.setattr(http.Agent, "open", None)
        assert (store.stat(key), store.exists(key)) == (from_headers, True)
        with pytest.raises(framedb.ConflictError):
            store.delete(key, if_match="0" * 32)
        store.delete(key, if_match=stored.checksum)

        assert not store.exists(key)
        for call in (store.stat, store.delete):
            with pytest.raises(framedb.NotFoundError) as e:
                call(key)
            assert e.value.field == "key"


def test_put_sends_its_options(db: framedb.FrameDB, instance: str, prefix: str, over_http: list[str]) -> None:
    store, key = db.objects(instance), prefix + "a"

    info = store.put(
        key, b"1", content_type="text/x; a=é", ttl=600, meta={"By": "Zoë", "n": 1, "e": ""}, if_absent=True
    )
    assert (info.content_type, info.meta) == ("text/x; a=é", {"by": "Zoë", "n": "1", "e": ""})
    assert info.expires > info.created
    assert info == next(store.list(prefix)) == framedb.ObjectInfo(**vars(info))
    assert set(vars(info)) == set(framedb.ObjectInfo.__dataclass_fields__)

    store.put(key, b"2", if_match=info.checksum)
    with pytest.raises(framedb.InvalidArgumentError, match="control characters"):
        store.put(key, b"3", meta={"a": "1\r\nIf-None-Match: *"})
    assert (store.get(key), over_http) == (b"2", [])


def test_put_sends_buffers_and_plain_files(
    bucket: framedb.Objects, prefix: str, tmp_path: Path, over_http: list[str]
) -> None:
    key, path = prefix + "a", tmp_path / "a"
    path.write_bytes(DATA)

    for content in (bytearray(DATA), np.frombuffer(DATA, "f4").reshape(3, -1), path):
        bucket.put(key, content)
        assert bucket.get(key) == DATA

    with path.open("rb") as buffered, path.open("rb", 0) as raw, (tmp_path / "b").open("w+b") as unflushed:
        unflushed.writelines([DATA[:-3], DATA[-3:]])
        for file in (buffered, raw, unflushed, io.BytesIO(DATA)):
            file.seek(0)
            file.read(7)
            bucket.put(key, file)
            assert (bucket.get(key), file.tell()) == (DATA[7:], len(DATA))
    assert over_http == []


def test_put_leaves_other_content_to_http(
    db: framedb.FrameDB, prefix: str, tmp_path: Path, over_http: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connection, "MAX_PUT", 1000)
    store, key, packed = db.objects("alpha"), prefix + "a", tmp_path / "a.gz"
    packed.write_bytes(gzip.compress(b"text"))

    with gzip.open(packed) as unpacked, io.BufferedReader(gzip.open(packed)) as wrapped:  # each has a fileno
        for content in (unpacked, wrapped, iter([b"text"])):
            store.put(key, content)
            assert store.get(key) == b"text"
    store.put(key, b"text", progress=lambda *_: None)
    store.put(key, bytes(1001))
    with pytest.raises(framedb.Error):
        store.put(key, b"text", replicas=1 << 20)
    assert over_http[:6] == ["PUT"] * 6


def test_put_reports_a_file_that_shrinks(bucket: framedb.Objects, prefix: str, tmp_path: Path) -> None:
    path = tmp_path / "a"
    path.write_bytes(DATA)
    bucket._check_cancelled = lambda: os.truncate(path, 1000)  # it runs after the file has been measured

    with pytest.raises(framedb.InvalidArgumentError, match="ended after 1000"):
        bucket.put(prefix + "a", path)
    assert not bucket.exists(prefix + "a")


@pytest.mark.usefixtures("way")
@pytest.mark.parametrize("key", ["", "a/../b", ".", "\udc80", "n" * 256, "n" * 70_000, b"a", None], ids=range(8))
def test_calls_refuse_a_bad_key(bucket: framedb.Objects, key: Any) -> None:
    calls = [bucket.get, bucket.view, bucket.stat, bucket.exists, bucket.delete]
    for call in (*calls, lambda k: bucket.get_into(k, bytearray(1)), lambda k: bucket.put(k, b"1")):
        with pytest.raises(framedb.Error) as e:
            call(key)
        assert e.value.field == "key" or len(key) == 70_000  # HTTP's own limit comes first


def test_get_many_asks_in_batches(folder: Folder, over_http: list[str]) -> None:
    files = {"small": b"1", "file": FILE}
    folder.put(files)
    names = [*(f"none-{i}" for i in range(127)), "file", "small", "file"]

    got = folder.objects.get_many([f"{folder.name}/{name}" for name in names])
    assert all(isinstance(error, framedb.NotFoundError) for error in got[:127])
    assert (got[127:], over_http) == ([FILE, b"1", FILE], [])


def test_get_reads_in_pieces_what_one_call_cannot(
    db: framedb.FrameDB, instance: str, prefix: str, over_http: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    preadv = os.preadv
    monkeypatch.setattr(os, "preadv", lambda file, targets, offset: preadv(file, [targets[0][:100_000]], offset))
    monkeypatch.setattr(localconn, "_LARGEST_READ", 1000)
    monkeypatch.setattr(localconn, "_LARGEST_RECEIVE", 1000)
    store, key, buffer = db.objects(instance), prefix + "a", bytearray(len(DATA))
    store.put(key, DATA)

    store.get_into(key, buffer)
    assert store.get_many([key]) == [store.get(key)] == [buffer] == [DATA]
    assert over_http == []


def test_fsspec_and_asyncio_take_the_connection(bucket: framedb.Objects, prefix: str, over_http: list[str]) -> None:
    fs: fsspec.AbstractFileSystem = FrameDBFileSystem(skip_instance_cache=True)
    with contextlib.closing(fs._client):
        fs.pipe_file(f"{BUCKET}/{prefix}a", FILE)
        assert fs.cat_file(f"{BUCKET}/{prefix}a") == FILE

    async def main() -> None:
        async with bucket as store:
            await store.put(prefix + "b", FILE)
            assert await store.get_many([prefix + "a"]) == [await store.get(prefix + "b")] == [FILE]

    asyncio.run(main())
    assert over_http == []


def read_without_http(data: ObjectDataset) -> list[bytes]:
    data._objects._client.current()
    http.Agent.open = None  # type: ignore[assignment,method-assign]
    return data.__getitems__([1, 0])


@pytest.mark.filterwarnings("ignore:.*fork")  # beside the threads of other tests
@pytest.mark.parametrize("start", ["fork", "spawn"])
def test_data_set_takes_the_connection_in_a_worker(folder: Folder, db: framedb.FrameDB, start: str) -> None:
    folder.put({"a": b"1", "b": FILE})
    data = ObjectDataset(folder.path, db=db)

    with ProcessPoolExecutor(1, multiprocessing.get_context(start)) as pool:
        assert pool.submit(read_without_http, data).result() == [FILE, b"1"]


@pytest.mark.filterwarnings("ignore:.*fork")
def test_forked_child_has_its_own_connection(bucket: framedb.Objects, prefix: str, over_http: list[str]) -> None:
    def read(name: str) -> None:
        assert all(bucket.get(prefix + name) == name.encode() for _ in range(100))
        assert over_http == []

    def child() -> None:
        assert (idle(bucket), in_use._socket.fileno(), kept._socket.fileno()) == ([], -1, -1)
        read("child")

    for name in ("parent", "child"):
        bucket.put(prefix + name, name.encode())
    agent = bucket._client.current()
    in_use = agent.local.take(bucket._base, agent)  # as by another thread
    read("parent")
    (kept,) = idle(bucket)

    process = multiprocessing.get_context("fork").Process(target=child)
    process.start()
    read("parent")
    process.join()
    assert (process.exitcode, idle(bucket)) == (0, [kept])


def test_pickled_objects_take_a_new_connection(bucket: framedb.Objects, prefix: str, over_http: list[str]) -> None:
    bucket.put(prefix + "a", b"1")
    copy = pickle.loads(pickle.dumps(bucket))
    with contextlib.closing(copy._client):
        assert (copy.get(prefix + "a"), over_http) == (b"1", [])


def test_threads_get_their_own_objects(bucket: framedb.Objects, prefix: str, over_http: list[str]) -> None:
    def work(n: int) -> None:
        key, data = f"{prefix}{n}", DATA[n : n + 20_000 * n]
        bucket.put(key, data)
        assert all(bucket.get(key) == data for _ in range(20))

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(work, range(16)))
    assert over_http == []


def test_idle_connections_are_bounded_and_closed() -> None:
    before = descriptors()
    with framedb.connect() as db:
        for n in range(localpool._MAX_IDLE + 5):
            with pytest.raises(framedb.NotFoundError):
                db.objects(f"missing-{n}").get("a")
        assert len(idle(db.objects("alpha"))) == localpool._MAX_IDLE
    assert descriptors() <= before


@pytest.mark.parametrize("count", [50, pytest.param(10_000, marks=pytest.mark.slow)])
def test_results_keep_no_descriptors(bucket: framedb.Objects, prefix: str, count: int) -> None:
    key, data = prefix + "a", FILE[: (128 << 10) + 1]
    bucket.put(key, data)
    bucket.view(key)
    before = descriptors()

    results: list[Any] = [bucket.view(key) for _ in range(count)]
    results += [bucket.get(key) for _ in range(50)] + bucket.get_many([key])
    assert bucket.get_into(key, bytearray(len(data)))
    with pytest.raises(framedb.InvalidArgumentError):
        bucket.get_into(key, bytearray(1))

    assert descriptors() <= before
    assert results[0] == results[-1] == data


def test_get_works_at_the_limit_of_descriptors(bucket: framedb.Objects, prefix: str, over_http: list[str]) -> None:
    bucket.put(prefix + "a", FILE)
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)

    with contextlib.ExitStack() as stack:
        resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors() + 10, limits[1]))
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        with contextlib.suppress(OSError):
            while True:
                stack.callback(os.close, os.dup(0))
        data = bucket.get(prefix + "a")
    assert (data, over_http) == (FILE, ["GET"])


@pytest.mark.parametrize("call", ["get", "get_many", "get_into"])
def test_flipped_bit_is_found_by_the_next_get(bucket: framedb.Objects, prefix: str, call: str) -> None:
    def read() -> Any:
        if call == "get_into":
            return buffer[: bucket.get_into(key, buffer)]
        result = bucket.get(key) if call == "get" else bucket.get_many([key])[0]
        if isinstance(result, framedb.Error):
            raise result
        return result

    key, buffer = prefix + "a", bytearray(len(FILE))
    bucket.put(key, FILE)
    assert read() == FILE

    with bucket.local(key, unguarded=True) as name:
        path = Path(name).resolve()
    stat = path.stat()
    path.chmod(0o600)
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), bytes([FILE[200_000] ^ 4]), 200_000)
    path.chmod(stat.st_mode)
    os.utime(path, ns=(stat.st_atime_ns, stat.st_mtime_ns))

    with pytest.raises(framedb.Error) as e:
        read()
    assert (e.value.code, [info.damaged for info in bucket.list(prefix)]) == ("corrupt", [True])
    bucket.delete(key)


def test_interrupted_calls_leak_nothing_and_mix_no_replies(bucket: framedb.Objects, prefix: str) -> None:
    """Raise KeyboardInterrupt after each call of C in turn, which is where Python runs a signal's handler."""
    contents = {prefix + "file": FILE, prefix + "row": b"row"}
    for key, data in contents.items():
        bucket.put(key, data)
    before = descriptors()

    def interrupt(frame: Any, event: str, _: Any) -> None:
        nonlocal left
        if event == "c_return" and frame.f_globals["__name__"].endswith(("localconn", "_storage.connection")):
            left -= 1
            if not left:
                raise KeyboardInterrupt

    for step in range(1, 1000):
        left = step
        sys.setprofile(interrupt)
        with contextlib.suppress(KeyboardInterrupt):
            bucket.get(prefix + "file")
            bucket.get_many(contents)
            bucket.put(prefix + "row", b"row")
        sys.setprofile(None)

        assert [bucket.get(key) for key in reversed(contents)] == [b"row", FILE]
        assert descriptors() <= before
        if left > 0:
            break
    assert 20 < step < 999


def test_signals_do_not_break_transfers(db: framedb.FrameDB, prefix: str) -> None:
    program = f"""
import os, signal, framedb
from framedb._transport.http import Agent
store, data = framedb.connect().objects("alpha"), os.urandom(3 << 20)
store._client.current()
store._client._refresh_at, Agent.open = float("inf"), None
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.0002, 0.0002)
for _ in range(10):
    store.put("{prefix}a", data)
    assert store.get("{prefix}a") == data
signal.setitimer(signal.ITIMER_REAL, 0)
"""
    subprocess.run([sys.executable, "-c", program], check=True)


@pytest.mark.parametrize("setup", ["import gevent.monkey; gevent.monkey.patch_all()", "sys.platform = 'darwin'"])
def test_other_platforms_use_http(prefix: str, setup: str) -> None:
    program = f"""
import sys, framedb
{setup}
store = framedb.connect().objects("alpha")
store.put("{prefix}a", b"1")
assert store.get("{prefix}a") == store.view("{prefix}a") == b"1"
assert not store._client.current().local._idle
"""
    subprocess.run([sys.executable, "-W", "ignore", "-c", program], check=True)
