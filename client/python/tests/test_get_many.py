"""The batch get, and the data set on top of it. tests/real_models.py has the data set in the real DataLoader."""

from __future__ import annotations

import http.client
import logging
import multiprocessing
import pickle
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from jobs import BUCKET, Folder, link_texts

import framedb
from framedb._dataset import ObjectDataset
from framedb._storage import get_many

pytestmark = pytest.mark.usefixtures("way")


def outcomes(results: list[bytes | framedb.Error]) -> list[Any]:
    return [result.code if isinstance(result, framedb.Error) else result for result in results]


@pytest.fixture
def singles(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The keys that get a request of their own."""
    keys, get = [], framedb.Objects.get
    monkeypatch.setattr(framedb.Objects, "get", lambda objects, key: keys.append(key) or get(objects, key))
    return keys


def test_get_many_answers_each_key_in_its_place(folder: Folder, singles: list[str], way: str) -> None:
    files = {"a": b"1\n2", "ü + %": b"", "body": bytes(200_000), "huge": bytes((4 << 20) + 1)}
    folder.put(files)
    names = ["body", "none", "a", "..", "\udc80", "n" * 300, "huge", "ü + %", "a"]

    got = folder.objects.get_many(f"{folder.name}/{name}" for name in names)
    assert outcomes(got) == [
        files["body"],
        "not_found",
        b"1\n2",
        *["invalid_argument"] * 3,
        files["huge"],
        b"",
        b"1\n2",
    ]
    assert isinstance(got[1], framedb.NotFoundError)
    assert singles == ([f"{folder.name}/huge"] if way == "http" else [])
    assert folder.objects.get_many([]) == []


def test_get_many_splits_a_long_list_and_keeps_its_connection(folder: Folder, singles: list[str]) -> None:
    folder.put({"a": b"1"})
    idle = folder.objects._client.current()._idle
    folder.objects.get_many([f"{folder.name}/a"])
    kept = list(idle)

    got = folder.objects.get_many([*(f"../{i}" for i in range(1000)), f"{folder.name}/a"])
    assert outcomes(got) == ["invalid_argument"] * 1000 + [b"1"]
    assert not singles
    assert kept
    assert idle == kept


@pytest.mark.parametrize("way", ["http"], indirect=True)
def test_get_many_gets_what_a_broken_answer_lacks(
    folder: Folder, singles: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    keys = [f"{folder.name}/{name}" for name in folder.fill(3)]
    entries = get_many._entries

    def cut_in_the_second(response: http.client.HTTPResponse) -> Any:
        read = response.read
        response.read = lambda size=None: read(size).replace(b"001", b"0")  # type: ignore[method-assign]
        return entries(response)

    monkeypatch.setattr(get_many, "_entries", cut_in_the_second)
    assert folder.objects.get_many(keys) == [b"000", b"001", b"002"]
    assert singles == keys[1:]


def test_get_many_raises_what_concerns_all_keys(db: framedb.FrameDB) -> None:
    with pytest.raises(framedb.NotFoundError, match="nothing"):
        db.objects("nothing").get_many(["a"])
    for keys in ("a.jpg", [1], None):
        with pytest.raises(framedb.InvalidArgumentError, match="keys: "):
            db.objects("nothing").get_many(keys)


def test_data_set_has_a_folder_by_its_indices(folder: Folder, singles: list[str]) -> None:
    folder.put({"b.jpg": b"b", "a.jpg": b"a", "sub/c.jpg": b"c", "sub/": b"", "notes.txt": b"n"})
    folder.objects.put(f"{folder.name}x/a.jpg", b"of another folder")

    data = ObjectDataset(folder.path.rstrip("/"), include="*.jpg", transform=bytes.upper)
    assert (len(data), data[-1], data.key(2)) == (3, b"C", f"{folder.name}/sub/c.jpg")
    assert data.__getitems__([2, 0, 2]) == [b"C", b"A", b"C"]
    assert list(data) == list(pickle.loads(pickle.dumps(data))) == [b"A", b"B", b"C"]
    assert list(ObjectDataset(folder.path, include=["*/*", "[^ab]*.txt"])) == [b"n", b"c"]
    assert not singles

    folder.objects.delete(data.key(1))
    with pytest.raises(framedb.NotFoundError, match=r"b\.jpg"):
        data.__getitems__([0, 1])


def test_data_set_of_a_bucket_leaves_out_only_our_objects(db: framedb.FrameDB, folder: Folder) -> None:
    folder.fill(1)
    folder.job.run(lambda item: item.text())
    theirs = [f"recordings/{folder.name}/talk.wav", f"results/my-{folder.name}.json", f"results/my-{folder.name}/a"]
    for key in (*theirs, f"recordings/{folder.name}/2026-12-25/10/00-07.120.ts"):
        folder.objects.put(key, b"{}")

    data = ObjectDataset(folder.objects.id, db=db)
    keys = [data.key(index) for index in range(len(data))]
    assert [key for key in keys if folder.name in key and key.startswith("re")] == theirs
    assert f"results/{folder.job.name}.json" not in keys


def test_data_set_leaves_out_what_its_job_does_not_select(
    db: framedb.FrameDB, folder: Folder, caplog: pytest.LogCaptureFixture
) -> None:
    folder.fill(3)
    job = db.job(folder.path, folder.name, include="001")
    job.run(lambda item: item.text())

    with caplog.at_level(logging.WARNING):
        assert list(ObjectDataset(folder.path, labels=job)) == [(b"001", "001")]
    assert f"without a result of job {folder.name} (2)" in caplog.text


def test_data_set_pairs_objects_with_results(folder: Folder) -> None:
    folder.fill(3)
    folder.job.run(lambda item: {"n": int(item.text())})
    folder.put({"001": b"changed", "new": b""})

    with pytest.raises(framedb.ConflictError, match=r"unfinished.*\(2\)"):
        ObjectDataset(folder.path, labels=folder.job)
    assert len(ObjectDataset(folder.path, labels=folder.job, include="000")) == 1
    data = ObjectDataset(folder.path, labels=folder.job, partial=True)
    assert list(data) == [(b"000", {"n": 0}), (b"002", {"n": 2})]

    with pytest.raises(framedb.NotFoundError, match="has no result"):
        ObjectDataset(folder.path, labels=folder.job, include="new")

    whole = ObjectDataset(BUCKET)
    assert not any(whole.key(i).startswith(f"results/{folder.job.name}/") for i in range(len(whole)))


@pytest.mark.filterwarnings("ignore:.*fork")  # beside the threads of other tests
@pytest.mark.parametrize("start", ["fork", "spawn"])
def test_data_set_reads_linked_files_in_a_worker(folder: Folder, tmp_path: Path, start: str) -> None:
    link_texts(folder, tmp_path, 3)
    data = ObjectDataset(folder.path, transform=int)
    assert data[0] == 0  # a forked worker inherits this connection

    with ProcessPoolExecutor(1, multiprocessing.get_context(start)) as pool:
        assert pool.submit(data.__getitems__, [2, 1]).result() == [2, 1]
    assert data[1] == 1


def test_data_set_calls_the_method_of_a_subclass(folder: Folder) -> None:
    class Doubled(ObjectDataset):
        def __getitem__(self, index: int) -> Any:
            return 2 * super().__getitem__(index)

    folder.put({"a": b"a"})
    assert Doubled(folder.path).__getitems__([0]) == [b"aa"]


@pytest.mark.parametrize(
    ("options", "field"),
    [
        ({"folder": "/photos"}, "folder"),
        ({"labels": "shapes"}, "labels"),
        ({"transform": 1}, "transform"),
        ({"include": "**/*.jpg"}, "include"),
        ({}, "folder"),
    ],
)
def test_data_set_names_a_bad_argument(folder: Folder, options: dict[str, Any], field: str) -> None:
    with pytest.raises(framedb.Error) as refusal:
        ObjectDataset(**{"folder": folder.path} | options)
    assert refusal.value.field == field
