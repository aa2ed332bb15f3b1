"""Jobs on folders as labelling tools, a NAS, git-annex and Hugging Face leave them."""

from __future__ import annotations

import io
import os
from collections import Counter
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest
from agents import eventually
from jobs import Folder
from PIL import Image
from test_directory import home  # noqa: F401

import framedb
from framedb import JobItem
from framedb._dataset import ObjectDataset


def jpeg() -> bytes:
    data = io.BytesIO()
    Image.new("RGB", (8, 6)).save(data, "JPEG")
    return data.getvalue()


def write(root: Path, files: Mapping[str, bytes], time: float = 1e9) -> Path:
    for name, data in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(data)
        os.utime(root / name, (time, time))  # a scan waits for a new file
    return root.resolve()


def width(item: JobItem) -> int:
    return int(item.image().width)


def test_first_run_finishes_the_images_among_annotations(
    db: framedb.FrameDB, folder: Folder, tmp_path: Path, caplog: Any
) -> None:
    files = {f"Annotations/{n}.xml": b"<annotation/>" for n in range(30)}
    files |= {f"JPEGImages/{n}.JPG": jpeg() for n in range(3)}
    files |= {f"labels/{n}.txt": b"0 0.5 0.5 1 1" for n in range(30)}
    files |= {"JPEGImages/@eaDir/0.JPG/SYNOPHOTO_THUMB_M.jpg": jpeg(), "JPEGImages/Icon\r": b""}
    db.create_link(folder.path, write(tmp_path, files))
    calls: Counter[str] = Counter()

    def counted(item: JobItem) -> int:
        calls[item.key] += 1
        return width(item)

    with pytest.raises(framedb.JobFailedError, match='kind="image"') as caught:
        folder.job.run(counted)
    assert (type(caught.value), caught.value.counts.done, caught.value.counts.failed) == (framedb.JobFailedError, 3, 60)
    assert set(calls.values()) == {1}

    images = db.job(folder.path, folder.name, kind="image", exclude="0 [1].JPG")
    caplog.clear()
    assert images.run(counted) == framedb.JobCounts(done=3)
    assert images.status().left_out == "30 .txt, 30 .xml, 2 system files or folders"
    assert caplog.messages == [
        f'job {folder.name}: the pattern "0 [1].JPG" of exclude matches nothing',
        f"job {folder.name} left out: {images.status().left_out}",
    ]
    assert len(images.sample()) == len(list(images.results())) == 3
    assert list(db.job(folder.path, folder.name, kind="video").results()) == []

    with pytest.raises(framedb.InvalidArgumentError, match='give "image", "video", "audio" or "table"'):
        db.job(folder.path, folder.name, kind="images")  # type: ignore[call-overload]


def test_error_after_a_caught_refusal_keeps_its_attempts(folder: Folder) -> None:
    folder.put({"a.xml": b"<annotation/>"})
    calls = []

    def function(item: JobItem) -> int:
        calls.append(item.key)
        try:
            return width(item)
        except framedb.Error:
            return 1 // (len(calls) - 1)

    assert (folder.job.run(function).done, len(calls)) == (1, 2)


def test_refusal_of_another_object_keeps_the_attempts(db: framedb.FrameDB, folder: Folder) -> None:
    folder.put({"a.jpg": jpeg(), "mask.xml": b"<annotation/>"})
    (mask,) = db.job(folder.path, folder.name, include="mask.xml").sample()
    calls = []

    def function(item: JobItem) -> int:
        calls.append(item.key)
        return width(mask if len(calls) == 1 else item)

    assert (db.job(folder.path, folder.name, kind="image").run(function).done, len(calls)) == (1, 2)


def test_typo_costs_few_calls_and_shows_in_the_status(folder: Folder) -> None:
    folder.fill(60)
    calls: set[str] = set()

    def function(item: JobItem) -> None:
        eventually(lambda: calls or folder.job.status().workers == 12, "not all threads have joined")
        calls.add(item.key)
        raise KeyError("lable")

    with pytest.raises(framedb.WorkerBroken):
        folder.job.run(function, workers=12)
    assert len(calls) == 25
    eventually(lambda: "KeyError: 'lable'" in folder.job.status().stopped, "the status lacks the cause")


@pytest.mark.parametrize("may_scan", [True, False])
def test_data_set_leaves_out_an_edited_file(
    db: framedb.FrameDB, folder: Folder, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, may_scan: bool
) -> None:
    def refuse(*_: object) -> None:
        raise framedb.PermissionDeniedError("it needs the role writer")

    if not may_scan:
        monkeypatch.setattr("framedb._dataset.run_work", refuse)

    db.create_link(folder.path, write(tmp_path, {"a": b"cat", "b": b"cat"}))
    folder.job.run(lambda item: item.text())
    write(tmp_path, {"b": b"dog"}, time=1e9 + 1)

    data = ObjectDataset(folder.path, labels=folder.job, partial=True)
    assert [data[i] for i in range(len(data))] == [(b"cat", "cat")]


def test_link_follows_into_a_cache(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    root = write(tmp_path, {"cache/1f0c": jpeg(), "data/Thumbs.db": b""})
    (root / "data/cat.jpg").symlink_to("../cache/1f0c")

    (link,) = db.create_link(folder.path, root / "data", follow_symlinks=root / "cache", default_excludes=False)
    assert (link.follow_symlinks, link.default_excludes) == ((str(root / "cache"),), False)

    folder.job.run(lambda item: Path(item.path).name)
    assert folder.results() == {"Thumbs.db": "Thumbs.db", "cat.jpg": "cat.jpg"}


@pytest.mark.slow
def test_personal_agent_follows_links_to_files(home: Path) -> None:  # noqa: F811
    write(home, {"repo/.git/annex/objects/1.jpg": jpeg(), ".cache/blobs/1f0c": jpeg()})
    (home / "empty").mkdir()

    with framedb.connect() as db:
        with pytest.raises(framedb.NotFoundError, match=f'"{home}/empty" has no files: check its path and its mount'):
            db.job("./empty", "sizes").run(width)

        own_file = next(path for path in (home / "data").rglob("*") if path.is_file())
        targets = {"annex.jpg": ".git/annex/objects/1.jpg", "hub.jpg": "../.cache/blobs/1f0c", "folder": "../docs"}
        for name, target in (targets | {"agent.jpg": str(own_file), "system.jpg": "/proc/self/environ"}).items():
            (home / "repo" / name).symlink_to(target)

        job = db.job("./repo", "sizes")
        job.run(width)
        assert dict(job.results()) == {"annex.jpg": 8, "hub.jpg": 8}
        assert job.status().left_out == "3 symbolic links, 1 hidden file or folder"
