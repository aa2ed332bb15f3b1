"""`framedb://` passes fsspec's abstract suites, on a bucket and on a cluster.

The suites skip no test. fsspec's `abstract.mv` tests only its local file system.
"""

from __future__ import annotations

import contextlib
import os
import pickle
import posixpath
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import fsspec
import pytest
from agents import write_entry_points
from fsspec.tests import abstract
from jobs import BUCKET

import framedb
from framedb._transport.client import Client
from framedb.fsspec import FrameDBFileSystem

LARGE = bytes(range(256)) * (2 << 12)


@pytest.fixture
def fs() -> Iterator[FrameDBFileSystem]:
    fs = FrameDBFileSystem(skip_instance_cache=True)
    yield fs
    fs._client.close()


@pytest.fixture
def top(instance: str, prefix: str) -> str:
    return f"{instance}/{prefix[:-1]}"


class Fixtures(abstract.AbstractFixtures):
    @pytest.fixture
    def fs(self, fs: FrameDBFileSystem) -> FrameDBFileSystem:
        return fs

    @pytest.fixture
    def fs_path(self, top: str) -> str:
        return top

    @pytest.fixture
    def fs_join(self) -> Any:
        return posixpath.join

    @pytest.fixture
    def supports_empty_directories(self) -> bool:
        return True


@pytest.mark.slow
class TestCopy(abstract.AbstractCopyTests, Fixtures):
    pass


@pytest.mark.slow
class TestGet(abstract.AbstractGetTests, Fixtures):
    pass


@pytest.mark.slow
class TestPut(abstract.AbstractPutTests, Fixtures):
    pass


class TestOpen(abstract.AbstractOpenTests, Fixtures):
    pass


class TestPipe(abstract.AbstractPipeTests, Fixtures):
    pass


def test_entry_point_gives_fsspec_the_protocol(prefix: str, db: framedb.FrameDB, tmp_path: Path) -> None:
    program = "import fsspec, sys\nwith fsspec.open(sys.argv[1], 'w') as file: file.write('text')"
    env = os.environ | {"PYTHONPATH": os.pathsep.join([os.environ["PYTHONPATH"], write_entry_points(tmp_path)])}
    subprocess.run([sys.executable, "-c", program, f"framedb://alpha/{prefix}a #1?%41"], env=env, check=True)
    assert db.objects("alpha").get(prefix + "a #1?%41") == b"text"


@pytest.mark.parametrize(("module", "pauses"), [("pyarrow", 1), ("json", 0)])
def test_exit_waits_only_for_pyarrow(prefix: str, db: framedb.FrameDB, module: str, pauses: int) -> None:
    """Without the pause, some programs that end after `read_table` abort. Which ones do is a matter of timing."""
    db.objects("alpha").put(prefix + "a", b"1")
    program = f"""
import sys, time, {module}
from framedb.fsspec import FrameDBFileSystem

time.sleep = lambda seconds: print("pause")
for _ in range(2):
    FrameDBFileSystem().open(sys.argv[1]).close()
print("end")
"""

    output = subprocess.check_output([sys.executable, "-c", program, f"alpha/{prefix}a"], text=True)
    assert output.split() == ["end"] + ["pause"] * pauses


def test_only_a_missing_key_is_a_missing_file(fs: FrameDBFileSystem, top: str) -> None:
    calls = [fs.info, fs.ls, fs.cat, fs.open, fs.rm, fs.rm_file, lambda path: fs.cat_file(path, 1, 2)]
    calls += [lambda path: fs.cp(path, f"{top}/b"), lambda path: fs.mv(path, f"{top}/b")]
    for call in calls:
        with pytest.raises(FileNotFoundError):
            call(f"{top}/a")

    calls += [fs.exists, fs.isfile, fs.isdir, fs.find, lambda path: fs.glob(f"{path}/*"), fs.touch]
    for call in calls:
        for path in ("nowhere/a", "nowhere"):
            with pytest.raises(framedb.NotFoundError, match="nowhere"):
                call(path)


def test_refused_listing_is_no_empty_folder(fs: FrameDBFileSystem, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: Any, **__: Any) -> None:
        raise framedb.PermissionDeniedError("refused")

    monkeypatch.setattr(Client, "request", refuse)
    for call in (fs.exists, fs.isdir, fs.find, fs.open, lambda path: list(fs.walk(path))):
        with pytest.raises(PermissionError):
            call("alpha/a")


def test_folders_patterns_and_downloads_ask_only_for_what_they_need(
    fs: FrameDBFileSystem, top: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    names = ["a1", "a2/x", "b1", "b2", "b2/x", "c/a1"]
    fs.pipe({f"{top}/{name}": name.encode() for name in names})
    queries, request = [], fs._client.request

    def noting(method: str, target: str, **options: Any) -> Any:
        queries.append(dict(options.get("query") or {}))
        return request(method, target, **options)

    monkeypatch.setattr(fs._client, "request", noting)
    assert fs.isdir(top)
    assert queries[0]["limit"] == 1

    matches = {"a*": ["a1", "a2"], "a?/*": ["a2/x"], "b*/**": ["b2/x"], "d*": [], "\n*": [], "*/a*": ["c/a1"]}
    for pattern, want in matches.items():
        queries.clear()
        assert fs.glob(f"{top}/{pattern}") == [f"{top}/{name}" for name in want], pattern
        if pattern[0].isalpha():
            assert any(query.get("prefix", "").endswith(f"/{pattern[0]}") for query in queries), pattern

    queries.clear()
    fs.get_file(f"{top}/a1", str(tmp_path / "new" / "a1"))
    assert ((tmp_path / "new" / "a1").read_bytes(), queries) == (b"a1", [])

    fs.get(f"{top}/", f"{tmp_path}/all/", recursive=True)
    files = [file for file in (tmp_path / "all").rglob("*") if file.is_file()]
    assert sorted(file.read_text() for file in files) == [name for name in names if name != "b2"]


def test_cat_file_takes_the_bounds_of_a_slice(fs: FrameDBFileSystem, top: str) -> None:
    bounds = [None, 0, 2, 5, 9, -2, -9]
    for data in (b"", b"01234"):
        fs.pipe(f"{top}/a", data)
        for start, end in ((start, end) for start in bounds for end in bounds):
            assert fs.cat_file(f"{top}/a", start, end) == data[start:end], (start, end)


@pytest.mark.parametrize("name", ["a?", "a*", "a[b]"])
def test_key_with_wildcards_stands_for_itself(fs: FrameDBFileSystem, top: str, name: str, tmp_path: Path) -> None:
    fs.pipe({f"{top}/{name}": b"odd", f"{top}/ab": b"other"})
    assert fs.cat(f"{top}/{name}") == b"odd"
    fs.get(f"{top}/{name}", tmp_path / "got")
    assert (tmp_path / "got").read_bytes() == b"odd"

    fs.cp(f"{top}/{name}", f"{top}/copy")
    fs.mv(f"{top}/{name}", f"{top}/moved")
    fs.mv(f"{top}/moved", f"{top}/{name}")
    fs.rm(f"{top}/{name}")
    assert fs.cat(top + "/*") == {f"{top}/ab": b"other", f"{top}/copy": b"odd"}


def test_mv_moves_a_folder_with_its_markers(
    fs: FrameDBFileSystem, db: framedb.FrameDB, job_bucket: None, prefix: str
) -> None:
    cluster, bucket = db.objects("alpha"), db.objects(BUCKET)
    for name in ("old/a", "old/sub/b", "old/empty/"):
        cluster.put(prefix + name, b"")
    assert fs.ls(f"alpha/{prefix}old/empty") == []

    with pytest.raises(IsADirectoryError):
        fs.mv(f"alpha/{prefix}old", f"{BUCKET}/{prefix}new")
    fs.mv(f"alpha/{prefix}old", f"{BUCKET}/{prefix}new", recursive=True)
    assert [info.key.removeprefix(prefix) for info in bucket.list(prefix)] == ["new/a", "new/empty/", "new/sub/b"]
    assert not list(cluster.list(prefix))

    with pytest.raises(IsADirectoryError):
        fs.rm(f"{BUCKET}/{prefix}new")
    fs.rm(f"{BUCKET}/{prefix}new", recursive=True)
    assert not list(bucket.list(prefix))


@pytest.mark.parametrize("other", ["alpha", "framedb://alpha", "alpha-redis-node-0"])
def test_mv_refuses_overlapping_paths(fs: FrameDBFileSystem, prefix: str, other: str) -> None:
    files = {f"alpha/{prefix}{name}": name.encode() for name in ("d/a", "d/b", "d/sub/a")}
    fs.pipe(files)

    one, two = f"alpha/{prefix}", f"{other}/{prefix}"
    for source, target in (
        (one + "d/a", two + "d/a"),
        (one + "d/a", two + "d/"),
        (one + "d/", two + "d/"),
        (one + "d", two + "d/new"),
        (one + "d/sub/", two + "d/"),
        ([one + "d/a", one + "d/b"], [two + "d/b", two + "d/c"]),
    ):
        with pytest.raises(ValueError, match="overlaps"):
            fs.mv(source, target, recursive=True)
    assert fs.cat(fs.find(one)) == files


def test_mv_refuses_two_sources_for_one_target(fs: FrameDBFileSystem, top: str) -> None:
    files = {f"{top}/{name}": name.encode() for name in ("a/x", "b/x")}
    fs.pipe(files)

    for target in (f"{top}/new/", [f"{top}/new"] * 2):
        with pytest.raises(ValueError, match="both"):
            fs.mv(list(files), target)
    assert fs.cat(fs.find(top)) == files


def test_rmdir_deletes_only_the_marker_of_an_empty_folder(
    fs: FrameDBFileSystem, db: framedb.FrameDB, prefix: str
) -> None:
    folder = f"alpha/{prefix}d"
    db.objects("alpha").put(prefix + "d/", b"")
    fs.touch(f"{folder}/a")
    with pytest.raises(OSError, match="not empty"):
        fs.rmdir(folder)

    fs.rm(f"{folder}/a")
    assert fs.exists(folder)
    fs.rmdir(folder)
    assert not fs.exists(folder)


def test_made_folder_exists_until_it_is_removed(fs: FrameDBFileSystem, top: str) -> None:
    """Lightning's CSVLogger asks `isdir` after `makedirs`, and DuckDB lists its folder of partitions."""
    fs.makedirs(f"framedb://{top}/a/b/c/", exist_ok=True)
    assert (fs.isdir(f"{top}/a/b/c"), fs.ls(f"{top}/a/b/c"), fs.find(top)) == (True, [], [])
    assert fs.ls(f"{top}/a", detail=False) == [f"{top}/a/b"]
    fs.rm(f"{top}/a", recursive=True)
    assert not fs.exists(top)

    fs.mkdir(f"{top}/a")
    fs.rmdir(f"{top}/a")
    assert not fs.exists(top)


def test_listings_have_instances_and_no_frames(fs: FrameDBFileSystem, db: framedb.FrameDB, job_bucket: None) -> None:
    db.map("listed", cluster="alpha", groups=False, ref_count=1)
    frame = db.put("listed", b"frame")
    try:
        assert {"alpha", BUCKET} <= set(fs.ls("", detail=False))
        assert not [name for name in fs.find("alpha") + fs.ls("alpha", detail=False) if frame in name]
        assert list(db.objects("alpha").list(frame))
    finally:
        db.unmap("listed")

    with pytest.raises(ValueError, match="names no instance"):
        fs.rm("framedb://", recursive=True)


@pytest.mark.parametrize("data", [b"small", LARGE], ids=["buffered", "spooled"])
def test_file_appears_only_after_its_block_and_its_transaction(fs: FrameDBFileSystem, top: str, data: bytes) -> None:
    with contextlib.suppress(KeyError), fs.open(f"{top}/a", "wb") as file:
        file.write(data)
        raise KeyError
    with contextlib.suppress(KeyError), fs.transaction:
        fs.pipe(f"{top}/a", data)
        raise KeyError

    with fs.transaction:
        fs.open(f"{top}/aborted", "wb").abort()
        fs.pipe(f"{top}/b", data)
        assert not fs.exists(top)
    assert fs.cat(f"{top}/*") == {f"{top}/b": data}

    file = fs.open(f"{top}/c", "xb")
    file.write(data)
    fs.touch(f"{top}/c")
    with pytest.raises(FileExistsError):
        file.close()


def test_file_system_can_be_pickled_and_refuses_unknown_options(fs: FrameDBFileSystem, top: str) -> None:
    fs.pipe(f"{top}/a", b"data", content_type="text/plain")
    copy = pickle.loads(pickle.dumps(fs))
    with fsspec.core.OpenFile(copy, f"{top}/a") as file:
        assert (file.size, file.read()) == (4, b"data")
    assert copy.modified(f"{top}/a").tzinfo
    FrameDBFileSystem.clear_instance_cache()

    with pytest.raises(TypeError, match="adr"):
        FrameDBFileSystem(adr="misspelt")
