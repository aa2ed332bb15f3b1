"""What `Job.export` writes, leaves alone and warns of."""

from __future__ import annotations

import io
import json
import tracemalloc
from pathlib import Path

import numpy as np
import pyarrow as pa
import pytest
from agents import Agent
from jobs import Folder
from PIL import Image
from test_job_export import BOX, FORMATS, read

import framedb
from framedb._jobs import rows
from framedb._jobs.readers.export_files import export_files


@pytest.mark.parametrize("format", FORMATS)
def test_export_without_rows_replaces_a_file_only_if_the_job_is_complete(
    format: str, folder: Folder, tmp_path: Path
) -> None:
    path = tmp_path / f"out.{format}"

    def is_kept() -> bool:
        path.write_text("former")
        try:
            assert folder.job.export(path) == 0
        except framedb.ConflictError:
            return path.read_bytes() == b"former"

        assert path.read_bytes() != b"former"
        return False

    folder.fill(1)
    folder.job.run(lambda item: [])
    assert not is_kept()

    folder.put({"left": b"1"})
    assert is_kept()
    assert (folder.job.export(tmp_path / f"new.{format}"), read(tmp_path / f"new.{format}")) == (0, [])

    for name in ("000", "left"):
        folder.objects.delete(f"{folder.name}/{name}")
    assert is_kept()


def test_export_names_the_option_for_its_apostrophes(
    folder: Folder, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    folder.fill(2)
    folder.job.run(lambda item: "-3+5")

    for options, want in (({}, "'-3+5"), ({"escape_formulas": False}, "-3+5")):
        folder.job.export(tmp_path / "out.csv", **options)
        assert [row["value"] for row in read(tmp_path / "out.csv")] == [want] * 2
        assert caplog.text.count("escape_formulas=False") == 1


def test_export_streams_the_rows_of_one_file(
    folder: Folder, agent: Agent, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(rows, "_MAX_MEMORY", 1)
    folder.fill(1)
    folder.job.run(lambda item: ({"n": n, "text": "x" * 20_000} for n in range(800)))
    path = tmp_path / "out.jsonl"

    with framedb.connect(agent.tcp) as remote:
        for job in (folder.job, remote.job(folder.path, folder.name)):
            tracemalloc.start()
            job.export(path)
            peak = tracemalloc.get_traced_memory()[1]
            tracemalloc.stop()

            assert [row["n"] for row in read(path)] == list(range(800))
            assert peak < 800 * 20_000 / 2
    assert len(folder.results()["000"]) == 800


@pytest.mark.parametrize("format", FORMATS)
def test_export_flattens_nested_dicts(format: str, folder: Folder, tmp_path: Path) -> None:
    values = [[BOX], pa.Table.from_pylist([BOX]), BOX | {"box": BOX["box"] | {"xmin": np.array(1)}}]
    folder.fill(3)
    folder.job.run(lambda item: values[int(item.text())])
    path = tmp_path / f"out.{format}"

    for columns, want in (
        (None, ["score", "label", *(f"box.{name}" for name in BOX["box"])]),
        [["box", "box.xmin"]] * 2,
    ):
        folder.job.export(path, columns, flatten=True)
        assert [(list(row), int(row["box.xmin"])) for row in read(path)] == [(["key", *want], 1)] * 3


def test_export_flattens_no_two_fields_into_one_column(folder: Folder, tmp_path: Path) -> None:
    folder.fill(1)
    folder.job.run(lambda item: {"a.b": 1, "a": {"b": 2}})
    with pytest.raises(framedb.InvalidArgumentError, match=r"column 'a\.b'"):
        folder.job.export(tmp_path / "out.csv", flatten=True)


def files_in(root: Path) -> list[str]:
    return sorted(str(path.relative_to(root)) for path in root.rglob("*") if path.is_file())


def test_export_to_a_directory_has_a_file_for_each_result(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    mask = Image.new("L", (2, 2))
    mask.save(jpeg := io.BytesIO(), "JPEG")
    values = {"a.jpg": mask, "b": jpeg.getvalue(), "c": BOX, "d": "text", "e": b"%PDF-1", "f": b"?", "g": None}
    folder.put({f"sub/{name}": b"1" for name in values})
    folder.job.run(lambda item: values[item.name])

    assert folder.job.export(f"{tmp_path}/out/") == 6
    assert files_in(tmp_path / "out/sub") == ["a.jpg.png", "b.jpg", "c.json", "d.txt", "e.pdf", "f.bin"]
    assert json.loads((tmp_path / "out/sub/c.json").read_text()) == BOX

    later = db.job(folder.job, f"{folder.name}-next", include="a.jpg")
    later.run(lambda item: np.ones(2))
    assert later.export(tmp_path / "out") == 1
    assert files_in(tmp_path / "out/sub")[:2] == ["a.jpg.npy", "a.jpg.png"]

    with pytest.raises(framedb.InvalidArgumentError, match=r"columns.*whole results"):
        later.export(tmp_path, ["value"])


def test_export_takes_no_broken_header_for_an_image(tmp_path: Path) -> None:
    export_files([("a", "application/octet-stream", b"\xff\xd8\xff" + bytes(40))], tmp_path, lambda *_: False)
    assert files_in(tmp_path) == ["a.bin"]


@pytest.mark.parametrize("name", ["../a", "b/../a", "b//a", "link/a", "file"])
def test_export_stays_within_its_directory(name: str, tmp_path: Path) -> None:
    (tmp_path / "out").mkdir()
    (tmp_path / "out/link").symlink_to(tmp_path)
    (tmp_path / "out/file.txt").symlink_to(tmp_path / "a.txt")

    with pytest.raises(framedb.InvalidArgumentError, match="no place within"):
        export_files([(name, "text/plain", b"")], tmp_path / "out", lambda *_: False)
    assert files_in(tmp_path) == []
