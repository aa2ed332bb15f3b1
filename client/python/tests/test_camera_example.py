"""The programs of examples/cameras, with stand-ins for their models. real_models.py has the real ones."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import numpy as np
import pytest
from agents import Agent
from camera_example import check_one_person, run_stages

pytestmark = pytest.mark.slow


def test_camera_example_embeds_what_it_has_detected(
    agent: Agent, source: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).with_name("standin_models")), prepend=os.pathsep)
    video, scene = str(tmp_path / "gate.mkv"), "color=blue:320x180:rate=1,drawbox=200:100:60:60:red:fill"
    subprocess.run(["ffmpeg", "-v", "error", "-f", "lavfi", "-i", scene, "-frames", "4", video], check=True)

    results = run_stages(agent, source, video, detectors=2)
    check_one_person(results)
    for _, vectors in results:
        np.testing.assert_allclose(vectors[0, :3], (255, 0, 0), atol=30)
