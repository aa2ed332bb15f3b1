"""What the last release without subpackages has pickled still loads."""

from __future__ import annotations

import os
import pickle
import subprocess
import sys
from pathlib import Path

import pytest
from agents import ROOT
from jobs import Folder
from videos import make

import framedb

RELEASE = "784e3b9b"

PROGRAM = """
import pickle, sys, framedb
from framedb._dataset import ObjectDataset
from framedb._shared_ends import SharedEnds

path, name, source = sys.argv[1:]
assert "_jobs" not in framedb.Job.__module__
db = framedb.connect()
job, video_job = db.job(path, name), db.job(path, name + "-video", fps=1)
with db.consume(source, group=name) as consumer:
    db.put(source, b"the frame")
    frame = consumer.take(1, 120)[0]
    values = {
        "public": {name: getattr(framedb, name) for name in framedb.__all__},
        "errors": [framedb._cluster.NoRouteError("a"), framedb._connection.NoGroupsError, framedb.NotFoundError("b")],
        "objects": db.objects("jobs"),
        "job": job,
        "video job": video_job,
        "item": job.sample(1)[0],
        "video frame": video_job.sample(1)[0],
        "frame": frame,
        "bucket": db.buckets("jobs")[0],
        "recording": db.recording(source),
        "data set": ObjectDataset(path),
        "ends": SharedEnds(),
    }
    pickle.dump(values, sys.stdout.buffer)
"""


@pytest.mark.slow
def test_pickles_of_a_release_load_and_work(folder: Folder, source: str, tmp_path: Path) -> None:
    archive = subprocess.check_output(["git", "archive", f"{RELEASE}:client/python/src"], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", tmp_path], input=archive, check=True)
    video, key = make(tmp_path / "v.mp4", "", "null").read_bytes(), f"{folder.name}/v.mp4"
    folder.put({"v.mp4": video})

    # That release cannot open a video with PyAV 19, which has no `metadata_errors`.
    patch = "import av; av.open = lambda *a, metadata_errors=None, _open=av.open, **k: _open(*a, **k)"
    command = [sys.executable, "-c", patch + PROGRAM, folder.path, folder.name, source]
    data = subprocess.check_output(command, env={**os.environ, "PYTHONPATH": str(tmp_path)})

    # In a new process, `pickle` itself has to import the package.
    subprocess.run([sys.executable, "-c", "import pickle, sys; pickle.load(sys.stdin.buffer)"], input=data, check=True)

    values = pickle.loads(data)
    assert all(value is getattr(framedb, name) for name, value in values["public"].items())
    assert isinstance(values["errors"][0], framedb.UnavailableError)
    assert values["objects"].get(key) == values["item"].read() == values["data set"][0] == video
    assert [item.key for item in values["job"].sample()] == [key]
    assert values["video frame"].numpy().shape == values["video job"].sample(1)[0].numpy().shape
    assert bytes(values["frame"].data) == b"the frame"
    with pytest.raises(framedb.UnavailableError, match="is a copy"):
        values["frame"].ack()
