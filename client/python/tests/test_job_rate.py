"""The rate that a job finds, against simulated APIs. Go runs the same cases, from client/testdata/rates.json."""

from __future__ import annotations

import heapq
import itertools
import json
import math
import random
from collections import deque
from pathlib import Path
from typing import Any

import pytest

from framedb._jobs.executor.rate import Call, Rate

LIMITS = json.loads((Path(__file__).parents[2] / "testdata" / "rates.json").read_text())
CASES = [{**case, "retry_after": is_sent} for case in LIMITS for is_sent in case["retry_after"]]
REFUSAL_TAKES = 0.02  # seconds


class Api:
    """Refuses what exceeds the limit of a case."""

    def __init__(self, case: dict[str, Any], chance: random.Random) -> None:
        self.case, self.chance = case, chance
        self.running = 0
        self.accepted: deque[float] = deque()
        self.tokens, self.filled = case.get("burst", 0), 0.0

    def duration(self) -> float:
        """Return how long an accepted call takes. `spread` is that of its logarithm."""
        spread = self.case.get("spread")
        return self.case["takes"] * (self.chance.lognormvariate(0, spread) if spread else self.chance.uniform(0.5, 1.5))

    def wait(self, now: float) -> float:
        """Return 0 for a call that is accepted, and otherwise the seconds until one would be."""
        kind, limit, period = self.case["kind"], self.case.get("limit", 0), self.case.get("period", 1)
        if kind == "random":
            return float(self.chance.random() < limit)
        if kind == "concurrent":
            return float(self.running >= limit)
        if kind == "outage":
            return float(1 < now < period)

        if kind == "bucket":
            self.tokens = min(self.tokens + (now - self.filled) * limit / period, self.case["burst"])
            self.filled = now
            if self.tokens < 1:
                return (1 - self.tokens) * period / limit
            self.tokens -= 1
            return 0

        while self.accepted and self.accepted[0] + period <= now:
            self.accepted.popleft()
        if len(self.accepted) >= limit:
            return self.accepted[0] + period - now
        self.accepted.append(now - now % period if kind == "fixed" else now)
        return 0


def simulate(case: dict[str, Any], seed: int) -> tuple[list[int], int]:
    """Return the successes of each program and all refusals, in the last three quarters of the time."""
    chance, order = random.Random(seed), itertools.count()
    api, rates = Api(case, chance), [Rate(case["workers"]) for _ in range(case.get("programs", 1))]
    running, successes, refusals = [0] * len(rates), [0] * len(rates), 0
    ends: list[tuple[float, int, int, Call, float]] = []

    now = 0.0
    while now < case["seconds"]:
        delays = [rate.delay(now) if running[i] < case["workers"] else math.inf for i, rate in enumerate(rates)]
        delay = min(delays)
        if not ends or now + delay < ends[0][0]:
            now, i = now + delay, delays.index(delay)
            wait = api.wait(now)
            takes = REFUSAL_TAKES if wait else api.duration()
            heapq.heappush(ends, (now + takes, next(order), i, rates[i].begin(now), wait))
            running[i] += 1
            api.running += not wait
            continue

        now, _, i, call, wait = heapq.heappop(ends)
        is_settled = now > case["seconds"] / 4
        running[i] -= 1
        rates[i].end()
        if wait:
            rates[i].note_refusal(call, now, math.ceil(wait) if case["retry_after"] else 0)
            refusals += is_settled
        else:
            rates[i].note_success(call, now)
            successes[i] += is_settled
            api.running -= 1
    return successes, refusals


@pytest.mark.parametrize("case", CASES, ids=[f"{case['name']}, Retry-After {case['retry_after']}" for case in CASES])
def test_rate_is_found(case: dict[str, Any]) -> None:
    successes, refusals = simulate(case, seed=1)

    assert sum(successes) / (0.75 * case["seconds"]) >= case["min_rate"]
    assert refusals / (refusals + sum(successes)) <= case["max_refused"]
    assert min(successes) >= case["seconds"] / 60, "a program gets too little to outlast max_outage"


def test_rate_honors_retry_after_once_refusals_are_frequent() -> None:
    rate = Rate(8)
    delays = []
    for call in [rate.begin(0) for _ in range(4)]:
        rate.end()
        rate.note_refusal(call, 1, 40)
        delays.append(rate.delay(1))

    assert (delays, rate.calls) == ([0, 0, 0, 40], 4)


@pytest.mark.parametrize(("is_lone", "calls"), [(True, 4), (False, 8)])
def test_lone_refusals_in_a_row_end_the_tolerance_of_random_ones(is_lone: bool, calls: int) -> None:
    rate = Rate(8)
    rate._tolerant_for = 500
    for _ in range(8):
        rate.note_refusal(Call(0, 0, is_lone), 0, 0)
    assert rate.calls == calls
