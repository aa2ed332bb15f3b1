"""The class of the first FrameDB, as its page describes it."""

from __future__ import annotations

import io
import runpy
import subprocess
import sys
import threading
from pathlib import Path

import numpy as np
import pytest
from agents import eventually

import framedb
from framedb._frames.data import Data
from framedb_api.aios_logger import AIOSLogger
from framedb_api.env import Env
from framedb_api.framedb import FrameDB


@pytest.fixture
def compat() -> FrameDB:
    return FrameDB(svc_params={}, env=Env(), logger=AIOSLogger())


def connection(compat: FrameDB, source: str) -> object:
    success, connection = compat._FrameDB__handle_new_connection(source)
    assert success
    return connection


def test_documented_examples_run(db: framedb.FrameDB, compat: FrameDB, monkeypatch: pytest.MonkeyPatch) -> None:
    db.map("camera-001")
    written = {f"frame:cam001:0000{n}": f"frame {n}" for n in (1, 2, 5, 6)}
    assert compat.push_sync(connection(compat, "camera-001"), written)[0]  # type: ignore[arg-type]
    output = io.StringIO()  # capsys loses what a thread prints while it is read
    monkeypatch.setattr(sys, "stdout", output)

    names = runpy.run_path(str(Path(__file__).with_name("documented_class.py")))
    assert "Frames: [b'frame 1', b'frame 2']\n" in output.getvalue()
    want = "Received frames ['frame:cam001:00005', 'frame:cam001:00006']:\nb'frame 5'\nb'frame 6'\n"
    eventually(lambda: want in output.getvalue(), "nothing was called back")
    three_and_four = ["frame:cam001:00003", "frame:cam001:00004"]
    assert compat.get_frames_from("camera-001", three_and_four) == (True, [b"<binary-data-1>", b"<binary-data-2>"])
    compat.set_output_serializer(names["serialize_frames"])
    compat.push_sync(connection(compat, "camera-001"), {three_and_four[0]: b"text"})  # type: ignore[arg-type]
    assert compat.get_frames_from("camera-001", three_and_four[:1]) == (True, [b'"text"'])


def test_keys_without_a_size_are_read_in_the_required_sizes(db: framedb.FrameDB, compat: FrameDB, source: str) -> None:
    key = db.put(source, {"64x48": b"large", "32x24": b"small"})
    compat.set_required_sizes(["32x24", "64x48"])
    assert compat.get_frames_from(source, [key, f"{key}__64x48"]) == (True, [b"small", b"large", b"large"])


def test_shared_memory_serves_only_sources_of_large_frames(
    db: framedb.FrameDB, compat: FrameDB, source: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = []
    read_shared = Data._read_shared
    monkeypatch.setattr(Data, "_read_shared", lambda *arguments: asked.append(size) or read_shared(*arguments))

    for size in (100 << 10, 100 << 10, 1 << 20, 2 << 20):
        key = db.put(source, {"64x48": b"x" * size})
        assert compat.get_frames_from(source, [f"{key}__64x48"]) == (True, [b"x" * size])
    assert asked == [2 << 20]


def test_failures_are_returned_and_logged(compat: FrameDB, source: str, caplog: pytest.LogCaptureFixture) -> None:
    success, error = compat.get_frames_from("no-camera", ["a"])
    assert (success, "no-camera" in error) == (False, True)
    assert not compat._FrameDB__handle_new_connection("no-camera")[0]
    assert len(caplog.records) == 2
    assert compat.get_frames_from(source, ["none"]) == (True, [None])
    assert not compat.get_frames_async(source, ["a"], {}, print)[0]
    compat.set_output_serializer(lambda outputs: (False, outputs))
    assert not compat.push_sync(connection(compat, source), {"a": b"b"})[0]  # type: ignore[arg-type]


@pytest.mark.parametrize("value", [np.zeros(2000), {"boxes": [np.zeros(2000)]}, object(), io.BytesIO(b"pixels")])
def test_value_whose_text_lacks_its_data_is_refused(compat: FrameDB, source: str, value: object) -> None:
    outputs = {f"{source}:bytes": b"b", f"{source}:other": value}
    success, message = compat.push_sync(connection(compat, source), outputs)  # type: ignore[arg-type]
    assert (success, "set_output_serializer" in message) == (False, True)
    assert compat.get_frames_from(source, list(outputs)) == (True, [None, None])


def test_plain_values_are_stored_as_text(compat: FrameDB, source: str) -> None:
    outputs = {f"{source}:a": np.int64(2), f"{source}:b": 0.5, f"{source}:c": {"cars": [1, None, "x"]}}
    assert compat.push_sync(connection(compat, source), outputs)[0]  # type: ignore[arg-type]
    assert compat.get_frames_from(source, list(outputs)) == (True, [b"2", b"0.5", b"{'cars': [1, None, 'x']}"])


def test_callbacks_receive_caller_arguments(compat: FrameDB, source: str) -> None:
    got: list[tuple[object, ...]] = []
    done = threading.Event()

    def failing(*_: object, **__: object) -> None:
        raise RuntimeError("the program's own")

    def record(*args: object, **extra: object) -> None:
        got.append((*args, extra))
        done.set()

    assert compat.register_frames_channel(source, record)[0]
    assert not compat.register_frames_channel(source, record)[0]
    compat.get_frames_async(source, ["a"], {}, failing)
    compat.get_frames_async(source, ["b"], {"job_id": 7})
    assert done.wait(30)
    assert got == [(True, [None], ["b"], {"job_id": 7})]


COUNTS = """
import sys
from framedb_api.aios_logger import AIOSLogger
from framedb_api.env import Env
from framedb_api.framedb import FrameDB
db = FrameDB({}, Env(), AIOSLogger())
assert db.register_frame_delete_channel(sys.argv[1])[0]
assert not db.register_frame_delete_channel(sys.argv[1])[0]
for key in sys.argv[2:]:
    assert db.decr_batch_keys(sys.argv[1], {"ref__" + key: (1, ["1x1"])})[0]
"""


def test_delete_channel_decrements_frames(db: framedb.FrameDB, compat: FrameDB) -> None:
    source = db.map("old-counts", groups=False, ref_count=2).source
    keys = [db.put(source, {"1x1": b"x"}) for _ in range(3)]
    assert compat.decr_batch_keys(source, {f"ref__{key}": (1, ["1x1"]) for key in keys})[0]
    assert not compat.decr_batch_keys(source, {"frame:1": (1, [])})[0]
    assert [f.count for f in db.frames(source)] == [1, 1, 1]
    subprocess.run([sys.executable, "-c", COUNTS, source, *keys], check=True)  # the queue is flushed at exit
    assert list(db.frames(source)) == []
