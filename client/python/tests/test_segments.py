"""The files of a checkpoint directory: their merging, their faults, and their parser."""

from __future__ import annotations

import errno
import os
import random
from pathlib import Path
from typing import Any

import pytest

import framedb
from framedb._jobs.lines.hash_list import HashList
from framedb._jobs.segments import merger, segments
from framedb._jobs.segments.block_index import BlockIndex
from framedb._jobs.segments.blocks import name_of
from framedb._jobs.segments.checkpoint import Checkpoint
from framedb._jobs.segments.groups import Group
from framedb._jobs.segments.layouts import newest_results
from framedb._jobs.segments.segments import ANSWERS, CANCELLED, NewRecord, list_segments, write_segment
from framedb._jobs.segments.spare_answers import SpareAnswers, group_of_table
from framedb._jobs.segments.version_folder import KEEPER, Index, VersionFolder
from framedb._jobs.segments.writer import Writer

SEED, ROUNDS = (int(os.environ.get(f"FRAMEDB_TEST_{name}", "1")) for name in ("SEED", "ROUNDS"))


@pytest.fixture
def version(tmp_path: Path) -> VersionFolder:
    folder = VersionFolder(str(tmp_path), "job", "1")
    folder.prepare()
    return folder


def line(n: int) -> bytes:
    return b'{"hash":"%s","function":"f:1","used":"","value":%d}\n' % (name_of(n).encode(), n)


def table(index: BlockIndex) -> Group:
    return Group(index, group_of_table("a.csv"), "a.csv")


def answers(version: VersionFolder, n: int) -> list[tuple[dict[str, Any], bytes]]:
    """Return the records of a file and of two rows."""
    file = Checkpoint(name_of("id", n), name_of(n), "", n, "a", "f:1", "")
    return [(file._asdict(), b"%d" % n), *table(BlockIndex(version)).new_block([line(2 * n), line(2 * n + 1)], "f:1")]


def write_each(writer: Writer, version: VersionFolder, count: int) -> None:
    for n in range(count):
        writer.add(*answers(version, n))
        writer.flush()


def file_answer(index: Index, n: int) -> bytes | None:
    found = index.find({name_of(n)}, "a")
    return found[1].read(100) if found else None


def test_writer_merges_only_its_own_small_segments(version: VersionFolder, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(merger, "FAN_IN", 3)
    write_segment(version.path, ANSWERS, ())

    with Writer(version.path, {"fingerprint": "f:1", "parts": {"prompt": "1"}}) as writer:
        writer.add(({}, bytes(merger.SMALL)))
        writer.flush()
        others = set(list_segments(version.path, ANSWERS))

        write_each(writer, version, 9 + 3 + 2)
        assert len(list_segments(version.path, ANSWERS)) == len(others) + 1 + 1 + 2
        files, rows, listing = Index(version), table(BlockIndex(version)), version.records(ANSWERS)
        first = next(listing)

    assert len(others ^ set(list_segments(version.path, ANSWERS))) == 1
    assert [file_answer(files, n) for n in range(14)] == [b"%d" % n for n in range(14)]
    assert [found.text for found in rows.lines()] == list(map(line, range(28)))
    assert {record.head["time"] for _, record in (first, *listing) if "call" in record.head} == set(range(14))


@pytest.mark.parametrize("fault", ["full", "no deletion", "damage"])
def test_merge_that_fails_loses_nothing(version: VersionFolder, monkeypatch: pytest.MonkeyPatch, fault: str) -> None:
    def refuse(*_: Any) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    with Writer(version.path, None) as writer:
        write_each(writer, version, 2)
        before = set(list_segments(version.path, ANSWERS))
        if fault == "damage":
            min(before).write_bytes(min(before).read_bytes() + b"torn")
        else:
            monkeypatch.setattr(*((os, "fsync") if fault == "full" else (Path, "unlink")), refuse)

    assert len(before ^ set(list_segments(version.path, ANSWERS))) == (fault == "no deletion")
    assert [found.text for found in table(BlockIndex(version)).lines()] == list(map(line, range(4)))
    assert Index(version).functions == {"f:1": 2}


@pytest.mark.parametrize("number", [errno.ENOSPC, errno.EROFS])
def test_writer_keeps_its_answers_while_it_cannot_write(
    version: VersionFolder, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, number: int
) -> None:
    def refuse(_: int) -> None:
        raise OSError(number, os.strerror(number))

    writer = Writer(version.path, None)
    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", refuse)
        with pytest.raises(framedb.Error, match=f"{os.strerror(number)}.*free space of checkpoint_dir"), writer:
            write_each(writer, version, 2)
    assert (writer.has_room(), caplog.text.count("the job pauses")) == (False, 1)
    assert list(version.path.iterdir()) == [version.path / KEEPER]

    writer.flush()
    assert (writer.has_room(), file_answer(Index(version), 1)) == (True, b"1")


def test_index_does_not_take_a_vanished_directory_for_empty(version: VersionFolder) -> None:
    with Writer(version.path, None) as writer:
        write_each(writer, version, 1)
    files, blocks = Index(version), BlockIndex(version)
    version.path.rename(version.path.with_name("away"))

    for look_up in lambda: file_answer(files, 0), lambda: table(blocks):
        with pytest.raises(FileNotFoundError):
            look_up()


def test_index_prefers_the_own_answer_then_the_oldest_then_the_lowest_id(version: VersionFolder) -> None:
    saved = [("3", 1, "a"), ("2", 1, "b"), ("4", 1, "c"), ("1", 2, "own")]
    heads = (Checkpoint(digit * 32, name_of(0), "", time, key, "f:1", "")._asdict() for digit, time, key in saved)
    write_segment(version.path, ANSWERS, map(NewRecord, heads))

    assert [Index(version).find({name_of(0)}, key)[0].key for key in ("own", "new")] == ["own", "b"]


def test_cancellation_of_a_file_outlasts_any_damaged_byte(version: VersionFolder, tmp_path: Path) -> None:
    version.cancel([name_of(0)])
    (path,) = list_segments(version.path, CANCELLED)
    whole = path.read_bytes()

    for at in range(len(whole)):
        path.write_bytes(whole[:at] + bytes([whole[at] ^ 0x80]) + whole[at + 1 :])
        assert VersionFolder(str(tmp_path), "job", "1").cancelled == {name_of(0)}


def test_cancellation_of_rows_outlasts_any_damaged_byte(version: VersionFolder) -> None:
    with Writer(version.path, None) as writer:
        write_each(writer, version, 1)
    index = BlockIndex(version)
    index.cancellations.write(index.cancellations.collect([next(table(index).lines())]))

    (path,) = list_segments(version.path, CANCELLED)
    whole = path.read_bytes()
    for at in range(0, len(whole), 3):
        path.write_bytes(whole[:at] + bytes([whole[at] ^ 0x80]) + whole[at + 1 :])
        assert [found.text for found in table(BlockIndex(version)).lines()] == [line(1)]


def test_segment_skips_a_head_beyond_its_limits(version: VersionFolder, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(segments, "_to_json", lambda head: head["text"])
    texts = '{"a":"' + "x" * 70_000 + '"}', "[" * 60_000, "[]", '{"a":1}'
    records = [NewRecord({"text": "{}"}, 2**64 - 1), *(NewRecord({"text": text}) for text in texts)]

    write_segment(version.path, ANSWERS, records)
    assert [record.head for _, record in version.records(ANSWERS)] == [{"a": 1}]


def mutate_head(rng: random.Random, head: dict[str, Any]) -> dict[str, Any]:
    values = None, -1, 0, 2**70, 1.5, True, "", "\ud800", "0" * 32, [], {}, name_of("layout", "a.csv")
    names = [*head, "parts", "fingerprint", "compared", "cancel", "ids"]
    return {**head, rng.choice(names): rng.choice(values)} if rng.random() < 0.2 else head


def mutate_bytes(rng: random.Random, data: bytes) -> bytes:
    for _ in range(rng.randrange(4)):
        at, other, size = rng.randint(0, len(data)), rng.randint(0, len(data)), rng.choice([1, 8, 300, 5000])
        inserted = rng.choice([b"", rng.randbytes(size), b"\xff" * size, b"\n", data[other : other + size]])
        data = data[:at] + inserted + data[at + rng.choice([0, size]) :]
    return data


def test_segment_fuzz_gives_no_wrong_answer(version: VersionFolder, monkeypatch: pytest.MonkeyPatch) -> None:
    """Heads get wrong values under right CRCs, and bytes are replaced, moved and cut."""
    monkeypatch.setattr(os, "fsync", id)
    monkeypatch.setattr(VersionFolder, "warn_of_damage", lambda *_: None)
    rng, records = random.Random(SEED), [record for n in range(3) for record in answers(version, n)]

    for _ in range(150 * ROUNDS):
        for ending in ANSWERS, CANCELLED:
            changed = (NewRecord(mutate_head(rng, head), len(data), [data]) for head, data in records)
            path = write_segment(version.path, ending, changed)
            path.write_bytes(mutate_bytes(rng, path.read_bytes()))

        try:
            files, blocks = Index(version), BlockIndex(version)
        except framedb.ConflictError as e:
            assert "newer format" in str(e)  # noqa: PT017
        else:
            spares = SpareAnswers(blocks, lambda _: False, has_fields=False)
            assert {found.text for found in table(blocks).lines()} <= set(map(line, range(6)))
            keys = {found.block.key for found in blocks.all_blocks()}
            assert not list(newest_results(blocks, keys, lambda _: True))
            for n in range(3):
                assert file_answer(files, n) in (None, b"%d" % n)
                assert {found.text for found in spares.take(bytes.fromhex(name_of(n)))} <= {line(n)}

        for path in version.path.iterdir():
            path.unlink()


def test_hash_list_finds_each_position() -> None:
    rng, hashes = random.Random(SEED), HashList()
    known = [rng.randbytes(16) for _ in range(200)]
    added = rng.choices([b""] * 20 + known, k=500)
    for digest in added:
        hashes.append(digest)

    for digest in known:
        assert list(hashes.find(digest)) == [n for n in reversed(range(500)) if added[n] == digest]
    assert hashes.last(b"") == -1
