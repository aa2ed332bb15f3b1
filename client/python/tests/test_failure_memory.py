"""An exception keeps the variables of each call in its traceback, and of their callers. No cycle may keep it alive.

The garbage collector is off during a test. test_executor.py has the usual failures of a function and of `prepare`.
"""

from __future__ import annotations

import contextlib
import threading
import weakref
from typing import Any

import pytest
from agents import eventually
from numbered import Numbered, answer

import framedb
from framedb._jobs.executor.pool import Pool
from framedb._jobs.executor.preparation import Preparation
from framedb._jobs.inputs.read_ahead import ReadAhead
from framedb._jobs.inputs.video import FrameParts
from framedb._jobs.workers.part_loop import PartLoop


class Tensor:
    pass


@pytest.mark.parametrize("inputs", ["frames"], indirect=True)
@pytest.mark.parametrize("is_damaged", [False, True])
def test_end_of_a_video_keeps_no_frame(inputs: Numbered, is_damaged: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    """The decoder's thread reaches the end between a frame's first failure and its second attempt."""
    inputs.fill(1)
    frames, has_failed = weakref.WeakSet(), threading.Event()
    read, take_failure = FrameParts.read, PartLoop.take_failure

    def read_with_late_end(kind: FrameParts, item: framedb.JobItem) -> Any:
        yield from read(kind, item)
        has_failed.wait(120)
        if is_damaged:
            raise framedb.InvalidArgumentError("the video is damaged")

    def take_failure_and_await_end(loop: PartLoop, part: Any, error: BaseException) -> None:
        if not has_failed.is_set():
            has_failed.set()
            eventually(part.owner._parts.is_ready, "the decoder does not reach the end")
        take_failure(loop, part, error)

    def prepare(frame: framedb.JobFrame) -> None:
        frames.add(frame)
        raise MemoryError

    monkeypatch.setattr(FrameParts, "read", read_with_late_end)
    monkeypatch.setattr(PartLoop, "take_failure", take_failure_and_await_end)
    with pytest.raises(framedb.JobFailedError, match="MemoryError"):
        inputs.run(dict, prepare=prepare)
    eventually(lambda: not frames, "only the garbage collector would free the frames")


def test_closed_decoder_keeps_no_frame() -> None:
    frames, has_ended = weakref.WeakSet(), threading.Event()

    def read() -> Any:
        for frame in [Tensor(), Tensor()]:
            frames.add(frame)
            yield frame
        has_ended.set()

    with contextlib.closing(ReadAhead(read(), lambda: 8, lambda: None)):
        assert has_ended.wait(120)
        assert len(frames) == 2
    assert len(frames) == 0


@pytest.mark.parametrize("inputs", ["files", "rows"], indirect=True)
def test_failed_coroutine_frees_its_memory(inputs: Numbered) -> None:
    inputs.fill(1)
    tensors, calls = weakref.WeakSet(), []

    async def function(given: Any) -> Any:
        tensor = Tensor()
        tensors.add(tensor)
        calls.append(1)
        if len(calls) == 1:
            raise MemoryError
        return answer(given)

    inputs.run(function)
    assert (len(calls), inputs.answers()) == (2, [0])
    eventually(lambda: not tensors, "only the garbage collector would free the tensor")


@pytest.mark.parametrize("times_out", [False, True])
def test_task_that_fails_after_it_was_given_up_frees_its_memory(times_out: bool) -> None:
    tensors, is_given_up = weakref.WeakSet(), threading.Event()

    def prepare(_: None) -> None:
        tensor = Tensor()
        tensors.add(tensor)
        is_given_up.wait(120)
        raise MemoryError

    with contextlib.closing(Pool(1, "test")) as pool:
        task = Preparation(prepare, None, timeout=0)
        pool.submit(task, task.notify)
        eventually(lambda: tensors, "the task does not begin")

        if times_out:
            pool.abandon_late_tasks()
        else:
            task.cancel(None)
        is_given_up.set()
        eventually(lambda: not tensors, "only the garbage collector would free the tensor")


@pytest.mark.parametrize(
    ("inputs", "yields"),
    [("files", False), ("files", True), ("rows", False), ("rows", True), ("frames", False)],
    indirect=["inputs"],
)
def test_result_that_cannot_be_stored_frees_its_memory(inputs: Numbered, yields: bool) -> None:
    inputs.fill(1)
    tensors = weakref.WeakSet()

    def function(_: Any) -> Any:
        tensor = Tensor()
        tensors.add(tensor)
        return {"vector": tensor}

    def generator(given: Any) -> Any:
        yield function(given)

    with pytest.raises(framedb.JobFailedError, match=r"cannot be stored.*Tensor"):
        inputs.run(generator if yields else function)
    eventually(lambda: not tensors, "only the garbage collector would free the tensor")
