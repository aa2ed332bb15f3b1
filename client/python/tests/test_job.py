"""Jobs: what is processed, what the function gets, and the commands."""

from __future__ import annotations

import pickle
import random
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import pytest
from jobs import BUCKET, Folder

import framedb
from framedb import JobCounts, JobItem

LARGE = random.Random(1).randbytes(300_000)


def test_job_processes_only_what_has_no_result(folder: Folder) -> None:
    folder.put({"a": b"one", "b": b"two"})
    job = framedb.job(folder.path, folder.name)
    assert job.run(lambda item: item.text().upper()) == JobCounts(done=2, stored=2)

    folder.put({"a": b"one", "b": b"changed", "c": b"new"})
    assert job.run(lambda item: item.text(), keep_results=True) == JobCounts(done=3, stored=2)
    assert job.run(lambda item: 1 / 0, keep_results=True) == JobCounts(done=3)
    assert list(job.results()) == [(f"{folder.name}/{k}", v) for k, v in [("a", "ONE"), ("b", "changed"), ("c", "new")]]


def test_results_of_an_unfinished_job_need_partial(folder: Folder) -> None:
    folder.fill(2)
    folder.job.run(lambda item: 1, limit=1)

    with pytest.raises(framedb.ConflictError, match=r"unfinished.*\(1\)"):
        dict(folder.job.results())
    assert len(dict(folder.job.results(partial=True))) == 1


def test_job_version_supersedes_and_goes_back(db: framedb.FrameDB, folder: Folder) -> None:
    folder.put({"a.txt": b"", "b.png": b""})
    first, second = (db.job(folder.path, folder.name, version=n, include="*.txt") for n in (1, 2))
    first.run(lambda item: 1)
    second.run(lambda item: 2)
    assert folder.results() == {"a.txt": 2}

    with pytest.raises(framedb.ConflictError, match="superseded"):
        first.run(lambda item: 1)
    first.retry(version=1)
    first.run(lambda item: 1)
    assert (folder.results(), first.status().version) == ({"a.txt": 1}, "1")


def test_job_takes_the_results_of_another(db: framedb.FrameDB, folder: Folder) -> None:
    folder.put({"a": b"abc"})
    folder.job.run(lambda item: {"codes": np.frombuffer(item.read(), "u1")})

    later = db.job(f"{BUCKET}/results/{folder.name}/", f"{folder.name}-sum")
    later.run(lambda item: item.value()["codes"].sum())
    assert [value for _, value in later.results()] == [97 + 98 + 99]


def test_job_prune_and_remove(folder: Folder) -> None:
    folder.fill(3)
    folder.job.run(lambda item: None)
    folder.objects.delete(f"{folder.name}/001")

    assert folder.results() == {"000": None, "002": None}
    assert (folder.job.prune(), folder.job.status().done, folder.job.remove()) == (1, 2, 2)
    with pytest.raises(framedb.NotFoundError):
        folder.results()


def test_job_on_another_folder_neither_reads_nor_removes(folder: Folder) -> None:
    folder.fill(1)
    folder.job.run(lambda item: None)
    other = framedb.job(f"{BUCKET}/other/", folder.job.name)

    for call in (lambda: list(other.results()), other.status, other.retry, other.prune, other.remove):
        with pytest.raises(framedb.ConflictError, match=r"not .other/"):
            call()
    assert len(list(framedb.job(BUCKET, folder.job.name).results())) == 1


def test_job_batches_run_in_the_callers_thread(folder: Folder) -> None:
    texts, sizes = folder.fill(20), []

    def function(items: list[JobItem]) -> Any:
        assert threading.current_thread().name.startswith("caller")
        sizes.append(len(items))
        return np.array([[int(item.text())] for item in items])

    with ThreadPoolExecutor(1, "caller") as pool:
        pool.submit(folder.job.run, function, batch=8).result()
    assert (sum(sizes), max(sizes)) == (20, 8)
    assert {key: value.tolist() for key, value in folder.results().items()} == {key: [int(key)] for key in texts}


def test_job_follows_new_objects(folder: Folder) -> None:
    folder.put({"first": b""})

    def function(item: JobItem) -> None:
        if item.key.endswith("second"):
            raise SystemExit
        folder.put({"second": b""})

    with pytest.raises(SystemExit):
        folder.job.run(function, follow=True)
    assert (folder.results(), folder.job.status().failed) == ({"first": None}, 0)


@pytest.mark.parametrize("client", ["db", "remote"])
@pytest.mark.parametrize("size", [0, 1000, len(LARGE)])
def test_item_gives_its_bytes_in_each_way(folder: Folder, size: int, client: str, request: Any) -> None:
    data, kept = LARGE[:size], []
    folder.put({"a.bin": data})

    def function(item: JobItem) -> list[bool]:
        file = item.open()
        kept.extend([item, item.path, file])
        by_child = subprocess.run(["cat", item.path], capture_output=True, check=True).stdout
        ways = [item.read(), item.value(), file.read(), by_child, pickle.loads(pickle.dumps(item)).read()]
        return [item.size == size, item.path.endswith("a.bin"), *(way == data for way in ways)]

    request.getfixturevalue(client).job(folder.path, folder.name).run(function)
    assert folder.results() == {"a.bin": [True] * 7}

    item, path, file = kept
    assert not Path(path).parent.exists()
    assert file.closed or size < len(LARGE)
    with pytest.raises(framedb.ConflictError, match="within the function"):
        _ = item.path


def test_item_decodes_a_picture(folder: Folder) -> None:
    picture = np.random.default_rng(1).integers(0, 255, (4, 6, 3), np.uint8)
    folder.put({name: cv2.imencode(name, picture)[1].tobytes() for name in (".png", ".tiff")} | {"empty": b""})

    with pytest.raises(framedb.JobFailedError, match=r"empty: .*the file is empty"):
        folder.job.run(lambda item: item.numpy())
    assert [value.tolist() for value in folder.results().values()] == [picture.tolist()] * 2


def test_item_that_is_a_video_names_fps(folder: Folder) -> None:
    folder.objects.put(f"{folder.name}/a.mp4", b"not a picture", content_type="video/mp4")

    with pytest.raises(framedb.JobFailedError, match="a job with fps=1"):
        folder.job.run(lambda item: item.numpy())


@pytest.mark.parametrize(
    ("field", "arguments", "options"),
    [
        ("folder", {"folder": ""}, {}),
        ("folder", {"folder": [Path(__file__)]}, {}),
        ("name", {"name": "a/b"}, {}),
        ("name", {"name": "a b"}, {}),
        ("version", {"version": None}, {}),
        ("version", {"version": "a b"}, {}),
        ("include", {"include": [1]}, {}),
        ("exclude", {"exclude": [1]}, {}),
        ("workers", {}, {"workers": 0}),
        ("function", {}, {"function": "embed"}),
        ("batch", {}, {"batch": 0}),
        ("timeout", {}, {"timeout": float("nan")}),
    ],
)
def test_job_refuses_a_bad_argument(folder: Folder, field: str, arguments: Any, options: Any) -> None:
    with pytest.raises(framedb.InvalidArgumentError) as caught:
        framedb.job(**{"folder": folder.path, "name": "x", **arguments}).run(**{"function": print, **options})
    assert caught.value.field == field


@pytest.mark.parametrize("path", ["nowhere/docs/", f"{BUCKET}/nothing/"])
def test_job_names_a_wrong_folder(folder: Folder, path: str) -> None:
    with pytest.raises(framedb.NotFoundError, match=r"nowhere|nothing"):
        framedb.job(path, folder.name).run(print)


def test_selection_belongs_to_its_handle(db: framedb.FrameDB, folder: Folder, caplog: Any) -> None:
    folder.put(dict.fromkeys(("a.txt", "b.jpg", "c.jpg", "D.JPG"), b""))
    db.job(folder.path, folder.name, include="*.txt").run(lambda item: 1)

    pictures = db.job(folder.path, folder.name, include="*.jpg", exclude="c*")
    assert pictures.run(lambda item: 2).done == 1
    assert caplog.text.count("leaves out 1 objects only because of letter case") == 1
    assert [value for _, value in pictures.results()] == [2]
    assert folder.results() == {"a.txt": 1, "b.jpg": 2}


def test_sample_is_a_trial_that_stores_nothing(db: framedb.FrameDB, folder: Folder) -> None:
    texts = folder.fill(40)
    folder.put({"large.bin": bytes(200_000)})

    sample = db.job(folder.path, folder.name, exclude="*.bin").sample(5)
    names = [item.key.partition("/")[2] for item in sample]
    assert [item.text() for item in sample] == [texts[name] for name in names]
    assert len(set(names)) == 5
    assert sorted(names) != sorted(texts)[:5]
    assert [item.key for item in db.job(folder.path, "other", exclude="*.bin").sample(5)] == [i.key for i in sample]

    (large,) = db.job(folder.path, folder.name, include="*.bin").sample(5)
    assert Path(large.path).read_bytes() == bytes(200_000)
    assert not list(folder.objects.list(f"results/{folder.name}"))
    with pytest.raises(framedb.NotFoundError, match="no object"):
        db.job(folder.path, folder.name, include="*.jpg").sample()
    with pytest.raises(framedb.InvalidArgumentError, match="n: "):
        folder.job.sample(0)


def test_table_warns_of_objects_without_a_result(folder: Folder, caplog: pytest.LogCaptureFixture) -> None:
    folder.fill(2)
    folder.job.run(lambda item: {"n": 1})
    assert (len(folder.job.table()), caplog.text) == (2, "")

    folder.put({"late": b""})
    assert len(folder.job.table()) == 2
    assert "lack objects that are left or have failed (1)" in caplog.text


def test_table_of_an_unfinished_job_needs_partial(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    def count(item: framedb.JobItem) -> int:
        return len(item.text())

    folder.put({"a": b"1", "b": b"2", "c": b"\xff"})
    reader = db.job(folder.path, folder.name)
    folder.job.run(count, limit=1, errors="warn")
    for read in (folder.job.table, lambda: reader.export(tmp_path / "a.csv")):
        with pytest.raises(framedb.ConflictError, match=r"unfinished.*partial=True"):
            read()
    assert (len(reader.table(partial=True)), list(tmp_path.iterdir())) == (1, [])

    folder.job.run(count, errors="warn")
    assert len(reader.table()) == 2
