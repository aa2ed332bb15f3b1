"""The programs of examples/jobs, with stand-ins for their models. real_models.py has the real ones."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from job_examples import EXAMPLES, check_embed, check_tiles, transcribe
from jobs import Folder
from killed_examples import check_chunks, check_masks
from PIL import Image
from test_directory import home  # noqa: F401

import framedb


@pytest.fixture(autouse=True)
def stand_ins(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).with_name("standin_models")), prepend=os.pathsep)


def test_job_examples_have_at_most_20_lines() -> None:
    assert [len(path.read_text().splitlines()) <= 20 for path in EXAMPLES.glob("*.py")] == [True] * 6


@pytest.mark.slow
def test_embed_example_finds_similar_texts(folder: Folder) -> None:
    check_embed(folder)


@pytest.mark.slow
def test_tiles_example_describes_each_tile(folder: Folder) -> None:
    check_tiles(folder)


def test_transcribe_example_gives_the_model_the_sound(folder: Folder, tmp_path: Path) -> None:
    assert transcribe(folder, "sine=frequency=440:duration=2", tmp_path) == "440 Hz for 2 s"


@pytest.mark.slow
@pytest.mark.usefixtures("home")
def test_chunks_example_resumes_after_a_kill() -> None:
    with framedb.connect() as db:
        check_chunks(db)


@pytest.mark.slow
@pytest.mark.usefixtures("home")
def test_masks_example_resumes_after_a_kill() -> None:
    photos = ["2026/a.jpg", "2026/a.png", "IMG 1.JPG", "Kätzchen.png"]
    Path("photos/2026").mkdir(parents=True)
    Path("photos/notes.txt").write_text("sort these")
    for turns, name in enumerate(photos):
        Image.linear_gradient("L").rotate(90 * turns).convert("RGB").save(f"photos/{name}")

    with framedb.connect() as db:
        check_masks(db, photos)
