"""What a run learns while parts are queued, or while calls are in progress."""

from __future__ import annotations

import math
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from agents import eventually
from numbered import Numbered, answer, number

from framedb._jobs.workers import part_loop


@pytest.mark.parametrize("inputs", ["rows"], indirect=True)
def test_estimate_does_not_wait_for_the_queued_rows(inputs: Numbered, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(part_loop, "_READING_TIME", math.inf)
    turns, job, has_begun = threading.Semaphore(0), inputs.job, threading.Event()

    def step(given: Any) -> Any:
        has_begun.set()
        turns.acquire()
        return answer(given)

    inputs.fill(100)
    with ThreadPoolExecutor() as pool:
        run = pool.submit(inputs.run, step)
        try:
            has_begun.wait()
            eventually(lambda: job.status().parts, "nothing is counted")
            turns.release()
            eventually(lambda: job.status().parts.left == 99, "the rows are not estimated")
        finally:
            turns.release(100)
        run.result()


@pytest.mark.parametrize("inputs", ["rows"], indirect=True)
def test_batch_in_progress_does_not_fit_by_chance(inputs: Numbered) -> None:
    pair_has_begun, count_is_known = threading.Event(), threading.Event()

    def function(batch: list[Any]) -> list[Any]:
        if len(batch) == 1:
            count_is_known.set()
            return [answer(batch[0])]

        if number(batch[0]) == 0:
            pair_has_begun.wait()
        else:
            pair_has_begun.set()
            count_is_known.wait()
        return [answer(batch[0])] * 2

    inputs.fill(6)
    inputs.run(function, batch=4, workers=2)
    assert inputs.answers() == list(range(6))
