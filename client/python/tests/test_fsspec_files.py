"""The files of `framedb://` give what local files give, however libraries close, drop and share them."""

from __future__ import annotations

import contextlib
import gc
import io
import os
import pickle
import random
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import fsspec
import pandas
import pytest
from fsspec.implementations.cached import CachingFileSystem
from fsspec_openers import OPENERS, start
from jobs import BUCKET

import framedb
from framedb._storage.upload import StreamedPut
from framedb.fsspec import FrameDBFileSystem

DATA = random.Random(1).randbytes(3 << 20)


@pytest.fixture
def fs(job_bucket: None) -> Iterator[FrameDBFileSystem]:
    fsspec.register_implementation("framedb", FrameDBFileSystem, clobber=True)
    fs = FrameDBFileSystem(retry_for=120)
    yield fs
    FrameDBFileSystem.clear_instance_cache()
    fs._client.close()


@pytest.fixture
def top(prefix: str) -> str:
    return f"{BUCKET}/{prefix[:-1]}"


def unpacked(fs: Any, path: str) -> bytes:
    with fs.open(path, compression="infer") as file:
        return bytes(file.read())


def run(program: str, top: str) -> tuple[int, str]:
    """Run a program that has `start`, `fs`, `top` and `paths`, and return its exit status and what it reports."""
    head = "import io, sys, threading, framedb, framedb.fsspec\nfrom fsspec_openers import OPENERS, start\n"
    head += f"fs, top = framedb.fsspec.FrameDBFileSystem(), '{top}'\npaths = [top + '/' + name for name in OPENERS]\n"
    command = [sys.executable, "-c", head + program]
    done = subprocess.run(command, cwd=Path(__file__).parent, capture_output=True, text=True)
    return done.returncode, done.stderr


@pytest.mark.parametrize("name", OPENERS)
def test_file_is_stored_by_its_block_unless_an_exception_passes(fs: FrameDBFileSystem, top: str, name: str) -> None:
    fs.pipe(f"{top}/{name}", b"old")
    with contextlib.suppress(KeyError, framedb.Error), start(fs, f"{top}/{name}"):
        raise KeyError
    gc.collect()
    assert fs.cat(f"{top}/{name}") == b"old"

    with start(fs, f"{top}/{name}"):
        pass
    assert unpacked(fs, f"{top}/{name}") == b"new"


@pytest.mark.parametrize("name", ["a.csv", "a.csv.gz", "a.csv.zip", "a.csv.tar"])
def test_failed_to_csv_keeps_the_previous_table(fs: FrameDBFileSystem, top: str, name: str) -> None:
    class Unprintable:
        def __str__(self) -> str:
            raise KeyError

    fs.pipe(f"{top}/{name}", b"old")
    with pytest.raises(framedb.Error, match="not stored"):
        pandas.DataFrame({"a": [1, Unprintable()]}).to_csv(f"framedb://{top}/{name}", chunksize=1)
    assert fs.cat(f"{top}/{name}") == b"old"


@pytest.mark.filterwarnings("ignore:unclosed GzipFile:ResourceWarning")  # it is dropped on purpose
@pytest.mark.usefixtures("hooks")
@pytest.mark.parametrize("name", OPENERS)
def test_dropped_file_is_stored(fs: FrameDBFileSystem, top: str, name: str) -> None:
    start(fs, f"{top}/{name}")
    assert unpacked(fs, f"{top}/{name}") == b"new"


@pytest.fixture(params=["alone", "traced", "profiled", "traced and profiled"])
def hooks(request: pytest.FixtureRequest) -> Iterator[tuple[Any, Any]]:
    """Also runs a test under the hooks of debuggers, coverage tools and profilers."""
    tracer, profiler = sys.gettrace(), sys.getprofile()
    sys.settrace((lambda *_: None) if "traced" in request.param else tracer)
    sys.setprofile((lambda *_: None) if "profiled" in request.param else profiler)
    yield sys.gettrace(), sys.getprofile()
    sys.setprofile(profiler)
    sys.settrace(tracer)


@pytest.mark.parametrize("name", ["binary", "binary.gz"])
def test_file_is_not_stored_if_an_exception_drops_it(fs: FrameDBFileSystem, top: str, name: str, hooks: Any) -> None:
    def save_with_cleanup() -> None:
        try:
            pickle.dump([DATA[:200_000], sys.stdout], OPENERS[name](fs, path))
        except KeyError:
            pytest.fail("got KeyError, want TypeError")

    path = f"{top}/{name}"
    pickle.dump("old", OPENERS[name](fs, path))

    with pytest.raises(TypeError):
        pickle.dump([DATA[:200_000], sys.stdout], OPENERS[name](fs, path))
    with pytest.raises(ZeroDivisionError):
        (lambda: OPENERS[name](fs, path).write(bytes(1 // 0)))()
    with pytest.raises(TypeError):
        save_with_cleanup()
    assert (pickle.loads(unpacked(fs, path)), sys.gettrace(), sys.getprofile()) == ("old", *hooks)


@pytest.mark.usefixtures("hooks")
def test_file_is_stored_if_the_end_of_a_generator_drops_it(fs: FrameDBFileSystem, top: str) -> None:
    def write() -> Iterator[str]:
        file = start(fs, f"{top}/binary")
        yield file.mode

    steps = write()
    next(steps)
    with pytest.raises(StopIteration):
        next(steps)
    assert fs.cat(f"{top}/binary") == b"new"


# The program's own wrapper is not gzip's here: in a cycle, that of Python 3.14 loses its last bytes with any file.
@pytest.mark.parametrize("name", ["binary", "text", "buffered", "own.xz", "binary.gz", "text.bz2", "binary.zip"])
def test_file_in_a_cycle_is_stored_whenever_it_is_collected(fs: FrameDBFileSystem, top: str, name: str) -> None:
    cycle = [start(fs, f"{top}/{name}")]
    cycle.append(cycle)
    del cycle

    try:
        raise KeyError
    except KeyError:
        gc.collect()
    assert unpacked(fs, f"{top}/{name}") == b"new"


@pytest.mark.parametrize("name", ["binary", "text"])
def test_dropped_file_logs_its_error(fs: FrameDBFileSystem, name: str, caplog: pytest.LogCaptureFixture) -> None:
    start(fs, f"nowhere/{name}")
    assert [(record.levelname, "not stored" in record.message) for record in caplog.records] == [("ERROR", True)]


def test_compressed_file_raises_its_error(fs: FrameDBFileSystem) -> None:
    with pytest.raises(framedb.NotFoundError, match="nowhere"):
        start(fs, "nowhere/binary.gz").close()


@pytest.mark.slow
def test_open_files_are_stored_when_the_program_ends(fs: FrameDBFileSystem, top: str) -> None:
    assert run("files = [start(fs, path) for path in paths]", top) == (0, "")
    assert {name: unpacked(fs, f"{top}/{name}") for name in OPENERS} == dict.fromkeys(OPENERS, b"new")


@pytest.mark.slow
@pytest.mark.parametrize(
    "program",
    [
        "files = [start(fs, path) for path in paths]\nraise KeyError",
        "def save():\n files = [start(fs, path) for path in paths]\n raise KeyboardInterrupt\nsave()",
        "def save(path):\n file = start(fs, path)\n began.release()\n threading.Event().wait()\n"
        "began = threading.Semaphore(0)\n"
        "for path in paths:\n threading.Thread(target=save, args=[path], daemon=True).start()\n began.acquire()",
        "files = [start(fs, path) for path in paths]\nsys.exit(1)",
        "def save():\n files = [start(fs, path) for path in paths]\n sys.exit(1)\nsave()",
    ],
    ids=["globals", "locals", "threads", "globals at sys.exit", "locals at sys.exit"],
)
def test_open_files_are_not_stored_when_the_program_is_cut_short(fs: FrameDBFileSystem, top: str, program: str) -> None:
    status, reports = run(program, top)
    assert (status != 0, reports.count("was not stored"), fs.find(top)) == (True, len(OPENERS), [])


@pytest.mark.slow
@pytest.mark.parametrize(
    "program",
    [
        "start(fs, 'nowhere/binary')",
        "file = start(fs, 'nowhere/text')",
        "io.TextIOWrapper(framedb.connect().objects('nowhere').open('a', 'wb')).write('new')",
        "framedb.connect().objects('alpha').open('a', 'wb').write(b'new')",
        "file = framedb.connect().objects('alpha').open('a', 'wb')",
    ],
)
def test_program_fails_if_its_unclosed_file_is_missing(fs: FrameDBFileSystem, tmp_path: Path, program: str) -> None:
    status, reports = run(f"local = open('{tmp_path}/a', 'w')\nlocal.write('flushed')\n{program}", "")
    assert (status, reports.count("was not stored"), (tmp_path / "a").read_text()) == (120, 1, "flushed")


def test_program_keeps_its_status_if_its_files_are_closed(fs: FrameDBFileSystem, top: str) -> None:
    program = "start(fs, top + '/text').close()\nstart(fs, top + '/binary').abort()\nsys.exit(3)"
    assert (run(program, top), fs.find(top)) == ((3, ""), [f"{top}/text"])


def test_transaction_stores_what_wrappers_still_hold(fs: FrameDBFileSystem, top: str) -> None:
    with fs.transaction:
        files = [start(fs, f"{top}/{name}") for name in OPENERS]
        assert not fs.exists(top)
    assert {name: unpacked(fs, f"{top}/{name}") for name in OPENERS} == dict.fromkeys(OPENERS, b"new")
    assert all(file.closed for file in files)


def test_open_files_need_no_agent_until_they_are_closed(fs: FrameDBFileSystem, prefix: str) -> None:
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(fs.open(f"alpha/{prefix}{n}", "wb", ttl=600)) for n in range(16)]
        for file in files:
            file.write(DATA[:700_000])
            file.write(DATA[700_000:1_200_000])
            assert file._upload._stream is None
    assert set(fs.cat(f"alpha/{prefix}*").values()) == {DATA[:1_200_000]}
    fs.rm(f"alpha/{prefix}*")


@pytest.mark.parametrize(("limit", "folder", "streams"), [(3 << 20, ".", 0), (2 << 20, ".", 1), (3 << 20, "gone", 1)])
def test_file_streams_once_its_spool_has_no_room(
    fs: FrameDBFileSystem,
    top: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    limit: int,
    folder: str,
    streams: int,
) -> None:
    begun, begin = [], StreamedPut.begin
    monkeypatch.setattr(StreamedPut, "begin", lambda *arguments: begun.append(1) or begin(*arguments))
    monkeypatch.setattr("framedb._storage.fsspec_writer._SPOOL_LIMIT", limit)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / folder))

    with fs.open(f"{top}/a", "wb") as file:
        for first, end in ((0, 7), (7, 1_500_000), (1_500_000, 2_400_000), (2_400_000, None)):
            file.write(DATA[first:end])
    assert (fs.cat(f"{top}/a") == DATA, len(begun)) == (True, streams)


@pytest.mark.filterwarnings("ignore:.*multi-threaded")
def test_forked_child_leaves_a_spooled_file_to_its_parent(fs: FrameDBFileSystem, top: str) -> None:
    file = fs.open(f"{top}/a", "wb")
    file.write(DATA)
    file.write(b"more")
    if not (child := os.fork()):
        del file
        os._exit(0)

    os.waitpid(child, 0)
    assert not fs.exists(f"{top}/a")
    file.close()
    assert fs.cat(f"{top}/a") == DATA + b"more"


def test_append_keeps_bytes_and_metadata(
    fs: FrameDBFileSystem, db: framedb.FrameDB, instance: str, prefix: str
) -> None:
    store, path = db.objects(instance), f"{instance}/{prefix}log"
    with fs.open(path, "ab", content_type="text/csv", meta={"by": "été"}, ttl=3600) as file:
        file.write(DATA)
    with fs.open(path, "a", encoding="utf-8-sig") as text:
        text.write("end")

    info = store.stat(prefix + "log")
    assert (info.content_type, info.meta, bool(info.expires)) == ("text/csv", {"by": "été"}, True)
    assert fs.cat(path) == DATA + b"end"


@pytest.mark.parametrize("name", ["a.csv", "a.csv.gz"])
def test_append_serves_pandas(fs: FrameDBFileSystem, top: str, name: str) -> None:
    for number in range(3):
        pandas.DataFrame({"n": [number]}).to_csv(f"framedb://{top}/{name}", mode="a", header=not number, index=False)
    assert unpacked(fs, f"{top}/{name}") == b"n\n0\n1\n2\n"


@pytest.mark.parametrize("encoding", ["utf-16", "utf-32", "utf-8-sig"])
def test_text_has_one_byte_order_mark(fs: FrameDBFileSystem, top: str, encoding: str) -> None:
    table = pandas.DataFrame({"été": [1]})
    for mode in "wa":
        table.to_csv(f"framedb://{top}/a.csv", mode=mode, encoding=encoding, index=False)
        with fs.open(f"{top}/a.txt", mode, encoding=encoding) as text:
            text.write("été\n1\n")
    assert fs.cat(f"{top}/a.csv") == fs.cat(f"{top}/a.txt") == ("été\n1\n" * 2).encode(encoding)


@pytest.mark.filterwarnings("ignore:zip and tar do not support")
def test_append_to_an_archive_fails_with_its_cause(fs: FrameDBFileSystem, top: str) -> None:
    table, url = pandas.DataFrame({"a": [1]}), f"framedb://{top}/a.csv.zip"
    table.to_csv(url)
    before = fs.cat(url)
    with pytest.raises((framedb.Error, io.UnsupportedOperation), match="write a local file"):
        table.to_csv(url, mode="a")
    assert fs.cat(url) == before


def test_append_fails_if_another_write_came_first(fs: FrameDBFileSystem, top: str) -> None:
    for other in (b"created", b"replaced"):
        file = fs.open(f"{top}/a", "ab")
        file.write(b"mine")
        fs.pipe(f"{top}/a", other)
        with pytest.raises(framedb.ConflictError):
            file.close()
        assert fs.cat(f"{top}/a") == other


@pytest.mark.filterwarnings("ignore:.*multi-threaded")
def test_forked_reader_has_its_own_position(fs: FrameDBFileSystem, instance: str, prefix: str) -> None:
    fs.pipe(f"{instance}/{prefix}a", DATA)
    with fs.open(f"{instance}/{prefix}a") as file:
        assert file.read(10) == DATA[:10]
        if not (child := os.fork()):
            os._exit(file.read(1 << 20) != DATA[10:][: 1 << 20])

        assert os.waitpid(child, 0)[1] == 0
        assert file.read() == DATA[10:]


@pytest.mark.parametrize("cache_type", [None, "readahead"])
def test_pickled_reader_keeps_its_position_and_its_version(
    fs: FrameDBFileSystem, instance: str, prefix: str, cache_type: str | None
) -> None:
    path = f"{instance}/{prefix}a"
    fs.pipe(path, DATA)
    with fs.open(path, cache_type=cache_type) as file:
        file.read(10)
        pickled = pickle.dumps(file)
    with pickle.loads(pickled) as copy:
        assert copy.read() == DATA[10:]

    fs.pipe(path, b"other")
    with pytest.raises(framedb.ConflictError):
        pickle.loads(pickled)


def test_reader_of_a_linked_file_notices_a_change(
    fs: FrameDBFileSystem, db: framedb.FrameDB, top: str, tmp_path: Path
) -> None:
    original = tmp_path.resolve() / "a"
    original.write_bytes(DATA)
    os.utime(original, (1e9, 1e9))  # a scan waits for a new file
    db.create_link(f"{top}/", original.parent)

    with fs.open(f"{top}/a") as file:
        assert file.read(10) == DATA[:10]
        original.write_bytes(DATA[::-1])
        with pytest.raises(framedb.ConflictError):
            file.read()
    db.remove_link(f"{top}/")


@pytest.mark.filterwarnings("ignore:unclosed file:ResourceWarning")  # fsspec leaves that of its cache open
def test_blockcache_reads_an_object(fs: FrameDBFileSystem, top: str, tmp_path: Path) -> None:
    fs.pipe(f"{top}/a", DATA)
    for _ in range(2):
        with CachingFileSystem(fs=fs, cache_storage=str(tmp_path)).open(f"{top}/a", block_size=1 << 20) as file:
            file.seek(2_000_000)
            assert file.read(200_000) == DATA[2_000_000:2_200_000]


def test_info_has_an_etag_that_follows_the_bytes(fs: FrameDBFileSystem, top: str) -> None:
    etags = []
    for data in (b"one", b"two", b"one"):
        fs.pipe(f"{top}/a", data)
        etags.append(fs.info(f"{top}/a")["ETag"])
    assert etags[0] == etags[2] != etags[1]


def test_library_is_wrapped_once_and_only_for_our_urls(monkeypatch: pytest.MonkeyPatch) -> None:
    """real_libraries.py has the real `datasets`."""

    class DownloadManager:
        def __init__(self) -> None:
            self.download_config = SimpleNamespace(use_etag=False)

        def download(self, urls: object) -> bool:
            return bool(self.download_config.use_etag)

    original = DownloadManager.download
    monkeypatch.setitem(sys.modules, "datasets", SimpleNamespace(DownloadManager=DownloadManager))
    for _ in range(2):
        FrameDBFileSystem._get_kwargs_from_urls("framedb://a/b")

    assert DownloadManager.download.__wrapped__ is original
    assert [DownloadManager().download({"train": [url]}) for url in ("framedb://a/b", "s3://a/b")] == [True, False]
