"""A checkpoint directory works on models of shared drives, and names the segments that a copy has lost."""

from __future__ import annotations

import contextlib
import errno
import itertools
import tracemalloc
from pathlib import Path
from typing import Any

import pytest
from numbered import Numbered, answer
from test_checkpoint_dir import calls_of, forget

import framedb
from framedb._jobs.segments import version_folder
from framedb._jobs.segments.block_index import BlockIndex
from framedb._jobs.segments.checkpoint import Checkpoint
from framedb._jobs.segments.groups import Group
from framedb._jobs.segments.segments import ANSWERS, NewRecord, list_segments, write_segment
from framedb._jobs.segments.version_folder import Index, VersionFolder

NAME = "a" * 32


@pytest.fixture
def saved(tmp_path: Path) -> VersionFolder:
    folder = VersionFolder(str(tmp_path), "job", "1")
    folder.prepare()
    return folder


def write_answers(folder: VersionFolder, lines: list[bytes]) -> Path:
    """Write a segment with the answer for a file, and a block."""
    records = Group(BlockIndex(folder), NAME, "key").new_block(lines, "", is_import=True)
    records.append((Checkpoint(NAME, NAME, "", 1, "key", "", "")._asdict(), b"answer"))
    return write_segment(folder.path, ANSWERS, [NewRecord(head, len(data), [data]) for head, data in records])


def merge(segment: Path, number: int) -> Path:
    """Give its records another file, whose name has the same marker."""
    return segment.rename(segment.with_name(f"{segment.name[:16]}{number:016x}{ANSWERS}"))


@pytest.mark.parametrize("vanishes", ["before it is read", "after it is read"])
def test_listing_ends_beside_endless_merges(
    saved: VersionFolder, vanishes: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def list_beside_merge(folder: Path, ending: str) -> list[Path]:
        number = next(listings)
        assert number < 20, "the listing does not end"
        (segment,) = list_segments(folder, ending)
        return [segment, folder / str(number)] if vanishes == "before it is read" else [merge(segment, number)]

    listings = itertools.count()
    write_answers(saved, [b"{}\n"])
    monkeypatch.setattr(version_folder, "list_segments", list_beside_merge)
    assert Index(saved).has(NAME)


@pytest.mark.parametrize("reader", ["listing", "file", "heads", "lines"])
def test_stale_segment_counts_as_merged(saved: VersionFolder, reader: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def open_on_nfs(path: Path, *arguments: Any) -> Any:
        if path == segment:
            merge(segment, 1)
            raise OSError(errno.ESTALE, "Stale file handle")
        return open_locally(path, *arguments)

    segment, open_locally = write_answers(saved, [b"{}\n"]), Path.open
    files, blocks = Index(saved), BlockIndex(saved)
    located = blocks.blocks(NAME)
    readers = {
        "listing": lambda: Index(saved).has(NAME),
        "file": lambda: files.find({NAME}, "key"),
        "heads": lambda: blocks.blocks(NAME),
        "lines": lambda: list(blocks.lines(located)),
    }

    monkeypatch.setattr(Path, "open", open_on_nfs)
    assert readers[reader]()


def test_folder_outlasts_its_probe_in_a_mounted_bucket(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def unlink_with_folder(path: Path) -> None:
        unlink(path)
        with contextlib.suppress(OSError):
            path.parent.rmdir()

    folder, unlink = VersionFolder(str(tmp_path), "job", "1"), Path.unlink
    monkeypatch.setattr(Path, "unlink", unlink_with_folder)
    folder.prepare()
    assert write_answers(folder, [b"{}\n"]).exists()


def test_large_block_is_read_in_pieces(saved: VersionFolder, request: pytest.FixtureRequest) -> None:
    text = b'{"a":"%s"}\n' % (b"a" * 100_000)
    write_answers(saved, [text] * 300)

    tracemalloc.start()
    request.addfinalizer(tracemalloc.stop)
    assert sum(line.text == text for line in Group(BlockIndex(saved), NAME, "key").lines()) == 300
    assert tracemalloc.get_traced_memory()[1] < 8 << 20


@pytest.mark.parametrize("inputs", ["files", "rows"], indirect=True)
@pytest.mark.parametrize("leave", [Path.touch, lambda path: path.symlink_to("nowhere")])
def test_lost_segments_warn_once(
    db: framedb.FrameDB, inputs: Numbered, tmp_path: Path, leave: Any, caplog: pytest.LogCaptureFixture
) -> None:
    inputs.fill(2)
    job = db.job(inputs.folder.path, inputs.folder.name, checkpoint_dir=tmp_path, **inputs._job_options)
    for _ in range(2):
        job.run(answer, limit=1)
    forget(job)

    for segment in list(tmp_path.rglob("*" + ANSWERS)):
        segment.unlink()
        leave(segment)
    assert (calls_of(job, answer), caplog.text.count("empty or a dangling symlink")) == (2, 1)


def test_directory_that_is_a_dangling_symlink_is_refused(db: framedb.FrameDB, tmp_path: Path) -> None:
    (tmp_path / "checkpoints").symlink_to("unmounted")
    with pytest.raises(framedb.InvalidArgumentError, match="dangling symlink"):
        db.job("jobs/docs/", "words", checkpoint_dir=tmp_path / "checkpoints")
