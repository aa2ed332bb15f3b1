"""The programs of examples/jobs, with stand-ins for their models. real_models.py has the real ones."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from job_examples import EXAMPLES, check_embed, check_tiles, transcribe
from jobs import Folder


@pytest.fixture(autouse=True)
def stand_ins(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).with_name("standin_models")), prepend=os.pathsep)


def test_job_examples_have_at_most_20_lines() -> None:
    assert [len(path.read_text().splitlines()) <= 20 for path in EXAMPLES.glob("*.py")] == [True] * 4


@pytest.mark.slow
def test_embed_example_finds_similar_texts(folder: Folder) -> None:
    check_embed(folder)


@pytest.mark.slow
def test_tiles_example_describes_each_tile(folder: Folder) -> None:
    check_tiles(folder)


def test_transcribe_example_gives_the_model_the_sound(folder: Folder, tmp_path: Path) -> None:
    assert transcribe(folder, "sine=frequency=440:duration=2", tmp_path) == "440 Hz for 2 s"
