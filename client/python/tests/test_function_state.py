"""Functions that keep a state between calls, or change what they get."""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import pickle
import threading
from collections.abc import Callable, Container
from pathlib import Path
from typing import Any

import pytest
from jobs import Folder
from numbered import Numbered, RefusedError, answer
from test_checkpoint_dir import forget
from test_executor import only

import framedb


class FrameCounter:
    """Counts the frames of each thread since a restart, and raises an error once."""

    def __init__(self, error: type[BaseException] | None = None) -> None:
        self._thread, self._error = threading.local(), error

    def __call__(self, frame: framedb.JobFrame) -> dict[str, int]:
        self._thread.count = 1 if frame.restarted else getattr(self._thread, "count", 0) + 1
        if frame.number == 19 and (error := self._error):
            self._error = None
            raise error
        return {"n": self._thread.count}


@only("frames")
def test_ordered_frames_stay_on_one_thread(inputs: Numbered) -> None:
    inputs.fill(240, objects=8)
    inputs.run(FrameCounter(), workers=4, timeout=600)
    assert inputs.answers() == list(range(1, 31)) * 8


@only("frames")
@pytest.mark.parametrize("error", [ValueError, KeyboardInterrupt])
@pytest.mark.parametrize("resume", [True, False])
def test_counter_is_right_after_a_break(
    db: framedb.FrameDB, inputs: Numbered, error: type[BaseException], resume: bool, caplog: pytest.LogCaptureFixture
) -> None:
    inputs.fill(30)
    job, counter = db.job(inputs.folder.path, inputs.folder.name, fps=0, resume=resume), FrameCounter(error)
    with contextlib.suppress(KeyboardInterrupt):
        job.run(counter)
    job.run(counter)

    assert inputs.answers() == list(range(1, 31))
    assert "resume=False" not in caplog.text


@only("frames")
@pytest.mark.parametrize("options", [{}, {"batch": 4}, {"prepare": lambda x: x}, {"workers": 2, "timeout": 600}])
@pytest.mark.parametrize("failing", [[19], [29], range(10, 28)], ids=["once", "last", "outage"])
def test_video_begins_again_after_an_error(
    db: framedb.FrameDB, inputs: Numbered, tmp_path: Path, options: dict[str, Any], failing: Container[int]
) -> None:
    def function(given: Any) -> Any:
        if isinstance(given, list):
            return list(map(function, given))
        return 1 / 0 if next(calls) in failing else counter(given)

    counter, calls = FrameCounter(), itertools.count()
    inputs.fill(30)
    inputs.job = db.job(inputs.folder.path, inputs.folder.name, fps=0, checkpoint_dir=tmp_path / "checkpoints")
    inputs.run(function, **options)
    assert inputs.answers() == list(range(1, 31))

    forget(inputs.job)
    assert inputs.answers() == list(range(1, 31))


def breaking(counter: FrameCounter, errors: dict[int, type[BaseException]]) -> Callable[[framedb.JobFrame], Any]:
    """Return a function whose calls with these numbers raise an error."""
    calls = itertools.count()

    def function(frame: framedb.JobFrame) -> Any:
        if error := errors.get(next(calls)):
            raise error
        return counter(frame)

    return function


@only("frames")
@pytest.mark.parametrize("has_directory", [False, True])
@pytest.mark.parametrize("interrupted", range(5, 9))
def test_counter_is_right_after_an_interrupted_replay(
    db: framedb.FrameDB, inputs: Numbered, tmp_path: Path, interrupted: int, has_directory: bool
) -> None:
    inputs.fill(4)
    directory = tmp_path / "checkpoints" if has_directory else None
    inputs.job = db.job(inputs.folder.path, inputs.folder.name, fps=0, checkpoint_dir=directory)

    # The last frame fails once, so each frame has an answer when the replay begins with call 5.
    function = breaking(FrameCounter(), {3: ValueError, interrupted: KeyboardInterrupt})
    with pytest.raises(KeyboardInterrupt):
        inputs.run(function)
    inputs.run(function)
    assert inputs.answers() == [1, 2, 3, 4]

    if has_directory:
        forget(inputs.job)
        assert inputs.answers() == [1, 2, 3, 4]


@only("frames")
@pytest.mark.parametrize("failing", [0, 1])
@pytest.mark.parametrize("interrupted", [None, 3])
def test_counter_is_right_after_a_frame_has_failed_in_an_earlier_run(
    inputs: Numbered, failing: int, interrupted: int | None
) -> None:
    inputs.fill(4)
    counter = FrameCounter()
    inputs.run(lambda frame: 1 / 0 if frame.number == failing else counter(frame), errors="warn")

    function = breaking(counter, {interrupted: KeyboardInterrupt} if interrupted else {})
    with contextlib.suppress(KeyboardInterrupt):
        inputs.run(function)
    inputs.run(function)
    assert inputs.answers() == [1, 2, 3, 4]


@only("frames")
@pytest.mark.parametrize("limits", [[2, 2], [3, 1], [3, 3]])
def test_counter_is_right_after_runs_with_a_limit(inputs: Numbered, limits: list[int]) -> None:
    inputs.fill(4)
    for limit in limits:
        assert inputs.run(FrameCounter(), limit=limit).done == 0

    inputs.run(FrameCounter())
    assert inputs.answers() == [1, 2, 3, 4]


@only("frames")
@pytest.mark.parametrize("failing", [[2, 6], [3, 8, 9, 10]], ids=["once", "for good"])
def test_counter_is_right_after_an_error_in_a_replay(inputs: Numbered, failing: list[int]) -> None:
    inputs.fill(4)
    inputs.run(breaking(FrameCounter(), dict.fromkeys(failing, ValueError)))
    assert inputs.answers() == [1, 2, 3, 4]


@only("frames")
def test_video_fails_after_its_third_break_and_keeps_its_frames_meanwhile(inputs: Numbered) -> None:
    inputs.fill(4)
    function = breaking(FrameCounter(), dict.fromkeys([2, 6, 10], ValueError))
    with pytest.raises(framedb.JobFailedError, match="3 times in the middle of the video"):
        inputs.run(function)
    assert inputs.answers() == [1, 2, 1, 2]

    inputs.run(function)
    assert inputs.answers() == [1, 2, 3, 4]


@only("frames")
def test_video_begins_again_once_the_failed_frame_of_an_earlier_run_succeeds(inputs: Numbered) -> None:
    def function(frame: framedb.JobFrame) -> dict[str, Any]:
        calls.append(frame.number)
        return 1 / 0 if frame.number == 1 and calls.count(1) < 5 else {"restarted": frame.restarted}

    calls: list[int] = []
    inputs.fill(3)
    for _ in range(2):
        inputs.run(function, errors="warn")
    assert calls == [0, 1, 1, 1, 2, 1, 1, 0, 1, 2]


@only("frames")
def test_video_without_resume_ignores_saved_frames_and_fails_whole(db: framedb.FrameDB, inputs: Numbered) -> None:
    inputs.fill(4)
    inputs.run(answer, limit=2)
    job, calls = db.job(inputs.folder.path, inputs.folder.name, fps=0, resume=False), []

    with pytest.raises(framedb.JobFailedError, match="ZeroDivisionError"):
        job.run(lambda frame: calls.append(frame.number) or {"n": 1 / (frame.number - 2)}, keep_results=True)
    assert calls == [0, 1, 2] * 3

    with pytest.raises(framedb.InvalidArgumentError, match="give fps too"):
        framedb.job(inputs.folder.path, inputs.folder.name, resume=False)


@only("frames")
def test_limit_counts_the_failure_of_a_video_without_resume(db: framedb.FrameDB, inputs: Numbered) -> None:
    inputs.fill(2)
    job, calls = db.job(inputs.folder.path, inputs.folder.name, fps=0, resume=False), []

    with pytest.raises(framedb.JobFailedError, match="ZeroDivisionError"):
        job.run(lambda frame: calls.append(frame.number) or 1 / 0, limit=1)
    assert calls == [0]


@only("frames")
def test_refusal_is_no_restart_and_the_pixels_are_fresh(inputs: Numbered) -> None:
    inputs.fill(2)
    seen = []

    def function(frame: framedb.JobFrame) -> None:
        pixels = frame.numpy(copy=False)
        seen.append((frame.restarted, frame.position, pixels.any()))
        pixels[:], frame.position = 0, -1
        if len(seen) == 2:
            raise RefusedError

    inputs.run(function)
    assert seen == [(True, 0, True), (False, 0.04, True), (False, 0.04, True)]


@only("frames")
def test_resume_is_silent_if_the_function_ignores_restarted(inputs: Numbered, caplog: pytest.LogCaptureFixture) -> None:
    inputs.fill(4)
    inputs.run(answer, limit=2)
    inputs.run(answer)
    assert not caplog.text


@only("rows")
@pytest.mark.parametrize("error", [ValueError, RefusedError])
def test_row_is_fresh_for_each_attempt(inputs: Numbered, error: type[Exception]) -> None:
    inputs.folder.put({"a.jsonl": json.dumps({"messages": [{"text": "a"}]}).encode()})
    sent = []

    def function(row: framedb.JobRow) -> None:
        row["messages"][0]["text"] += "!"
        row["messages"].insert(0, "system")
        sent.append(f"{row}")
        if len(sent) == 1:
            raise error

    inputs.run(function)
    assert sent == [str({"messages": ["system", {"text": "a!"}]})] * 2


def test_pickled_row_does_not_carry_a_large_file(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    size = (tmp_path / "a.csv").write_text("text\n" + ("x" * 5000 + "\n") * 40)
    os.utime(tmp_path / "a.csv", (1e9, 1e9))  # a scan waits for a new file
    db.create_link(folder.path, tmp_path.resolve())
    pickles = []

    db.job(folder.path, folder.name, rows=True).run(lambda row: pickles.append(pickle.dumps(row)))
    assert max(map(len, pickles)) < 10_000

    source = pickle.loads(pickles[0]).source
    with contextlib.closing(source._client):
        assert len(source.read()) == size


@pytest.mark.parametrize("limits", [[None], [4, None]])
def test_source_counts_for_its_batch_and_the_later_rows(db: framedb.FrameDB, folder: Folder, limits: list[Any]) -> None:
    def function(rows: list[framedb.JobRow]) -> list[Any]:
        if not remembered:
            remembered.append(rows[-1].source.text())
        return [{"dose": remembered[0]}] * len(rows)

    step = db.job(folder.job, f"{folder.name}-next", rows=True)
    for dose in "50 mg", "5 mg":
        remembered: list[str] = []
        folder.put({"dose": dose.encode()})
        folder.job.run(lambda _: [{"n": n} for n in range(8)])

        for limit in limits:
            step.run(function, batch=4, limit=limit)
        assert step.table()["dose"].to_pylist() == [dose] * 8


@only("rows")
def test_number_counts_for_its_batch(inputs: Numbered) -> None:
    for lines in b"a\nb\nc\n", b"x\na\nb\nc\n":
        inputs.folder.put({"a.csv": b"text\n" + lines})
        inputs.run(lambda rows: [{"n": rows[0].number + i} for i in range(len(rows))], batch=4)
    assert inputs.answers() == [0, 1, 2, 3]
