"""The permits of a job's calls, and what counts as a refusal."""

from __future__ import annotations

import email.message
import email.utils
import math
import random
import threading
import time
import urllib.error
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any

import pytest
from agents import eventually

import framedb
from framedb._jobs.executor.limiter import Limiter, Permit
from framedb._jobs.executor.refusals import retry_after


def error_with(**fields: Any) -> Exception:
    error = Exception("refused")
    vars(error).update(fields)
    return error


def of_urllib(status: int, **headers: str) -> Exception:
    message = email.message.Message()
    for name, value in headers.items():
        message[name.replace("_", "-")] = value
    with urllib.error.HTTPError("http://api", status, "", message, None) as error:  # it warns unless it is closed
        return error


def caused_by(cause: Exception) -> Exception:
    error = RuntimeError("the call has failed")
    error.__cause__ = cause
    return error


class FalseResponse(SimpleNamespace):
    """As that of requests."""

    def __bool__(self) -> bool:
        return False


class HostileError(Exception):
    @property
    def response(self) -> None:
        raise RuntimeError


REFUSAL = error_with(status_code=429)


@pytest.mark.parametrize(
    ("error", "seconds"),
    [
        (of_urllib(429), 0),
        (of_urllib(503, Retry_After="7"), 7),
        (of_urllib(403, retry_after="2.5"), 2.5),
        (of_urllib(429, Retry_After="Wed, 21 Oct 2015 07:28:00 GMT"), 0),
        (of_urllib(500), None),
        (error_with(response=FalseResponse(status_code=429, headers={})), 0),  # httpx and requests
        (error_with(response=FalseResponse(status_code=400, headers={})), None),
        (error_with(response=None), None),
        (error_with(status=503, headers=None), 0),  # aiohttp
        (error_with(code="x", response=FalseResponse(headers={"retry-after": "1", "retry-after-ms": "250"})), 0.25),
        (caused_by(REFUSAL), 0),
        (ValueError("line 429"), None),
        (HostileError(), None),
        (framedb.UnavailableError("the agent is busy"), None),
    ],
)
def test_refusal_is_recognized(error: Exception, seconds: float | None) -> None:
    assert retry_after(error) == seconds


def test_refusal_may_name_a_date() -> None:
    seconds = retry_after(of_urllib(429, Retry_After=email.utils.formatdate(time.time() + 86400, usegmt=True)))
    assert seconds == pytest.approx(86400, abs=3600)


def test_refusal_with_any_header_has_a_finite_wait() -> None:
    words = ["nan", "inf", "-1", "1e999", "9" * 400, "Wed,", "21", "Oct", "99999999999", "07:28:00", "GMT", "+", "\0"]
    chance = random.Random(1)
    for _ in range(2000):
        text = " ".join(chance.choices(words, k=chance.randint(0, 6)))
        seconds = retry_after(error_with(headers={"Retry-After": text}))
        assert seconds is not None, text
        assert 0 <= seconds < math.inf, text


class Calls:
    """A limiter with a clock of its own."""

    def __init__(self, workers: int, max_outage: float = 120) -> None:
        self.now = 0.0
        self.limiter = Limiter(workers, max_outage, clock=lambda: self.now)

    def permit(self, name: object) -> Permit:
        while not (permit := self.limiter.try_acquire([name], bool)):
            self.now += 0.125
        return permit

    def succeed(self, name: object) -> None:
        permit = self.permit(name)
        self.now += 1
        permit.succeed()


def test_limiter_excuses_refusals_until_max_outage() -> None:
    calls, number = Calls(4, max_outage=300), 0
    while calls.permit(number).fail(REFUSAL):
        number += 1

    assert 300 <= calls.now <= 316
    assert number < 40
    assert calls.limiter.outage() == calls.now
    calls.succeed("good")
    assert calls.permit("next").fail(REFUSAL)


def test_limiter_stops_excusing_one_object_while_others_succeed() -> None:
    calls = Calls(4, max_outage=60)
    while calls.permit("too large").fail(REFUSAL):
        for number in range(10):
            calls.succeed(number)

    assert 60 <= calls.now <= 80
    assert calls.permit("another").fail(REFUSAL)


def test_limiter_lets_only_its_object_wait_for_a_rare_refusal() -> None:
    calls = Calls(4)
    assert calls.permit("a").fail(of_urllib(429, Retry_After="30"))
    calls.succeed("b")
    assert calls.now == 1

    calls.permit("a")
    assert calls.now == 30


@pytest.mark.parametrize("passes", [False, True])
def test_limiter_slows_down_for_errors_that_pass(passes: bool) -> None:
    calls = Calls(2)
    assert not calls.permit("a").fail(ConnectionError())
    calls.succeed("a" if passes else "b")
    for number in range(4):
        assert not calls.permit(number).fail(ConnectionError())

    calls.permit("first")
    assert (calls.limiter.try_acquire(["second"], bool) is None) == passes


def narrow_limiter() -> Limiter:
    """Return one that allows one call at a time."""
    limiter = Limiter(2)
    with limiter.acquire(["accepted"], bool):
        for number in range(4):
            limiter.acquire([number], bool).fail(REFUSAL)
    return limiter


def test_limiter_takes_the_place_of_a_call_that_is_unwanted() -> None:
    limiter, timed_out = narrow_limiter(), threading.Event()
    assert limiter.acquire(["hangs"], timed_out.is_set)
    assert not limiter.try_acquire(["next"], bool)
    assert not limiter.acquire(["next"], lambda: True)

    timed_out.set()
    assert limiter.acquire(["next"], bool)


def test_limiter_serves_calls_in_their_order() -> None:
    limiter, order = narrow_limiter(), []

    def call(number: int) -> None:
        with limiter.acquire([f"call {number}"], bool):
            order.append((number, limiter.calls_in_progress()))

    with ThreadPoolExecutor(3) as threads, limiter.acquire(["first"], bool):
        for number in range(3):
            threads.submit(call, number)
            eventually(lambda number=number: len(limiter._queue) > number, "the call does not wait")
    assert order == [(0, 1), (1, 1), (2, 1)]
