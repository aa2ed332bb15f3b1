"""The programs of examples/corpus, with a stand-in for their model. real_models.py has the real one."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from agents import Agent
from corpus_example import check_corpus

import framedb


def test_corpus_example_stores_the_vectors_of_each_file(
    agent: Agent, db: framedb.FrameDB, source: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).with_name("standin_models")), prepend=os.pathsep)
    check_corpus(agent, db, source, tmp_path)
