"""Batches, by the cases that Go's worker follows too. client/job_batch_test.go describes their fields."""

from __future__ import annotations

import contextlib
import json
import socket
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from agents import ROOT

from framedb import JobItem
from framedb._jobs.executor.signals import Signals
from framedb._jobs.run import Run
from framedb._jobs.wire import Parser, encode
from framedb._jobs.workers.connection import Bell, Connection
from framedb._jobs.workers.file_loop import FileLoop
from framedb._jobs.workers.turns import Turns

CASES = json.loads((ROOT / "client" / "testdata" / "batches.json").read_text())
NO_CLIENT: Any = None  # the items bring their bytes


def act(action: str, items: list[JobItem]) -> list[bytes]:
    """Answer each item with its key."""
    if action.startswith("reverse"):
        items.reverse()
    if action.endswith("fail"):
        raise MemoryError
    if action == "return two":
        return [b"labels", b"scores"]

    results = [item.key.encode() for item in items]
    if action == "clear":
        items.clear()
    return results[:-1] if action == "omit" else results


def be_agent(s: socket.socket, case: dict[str, Any]) -> dict[int, str]:
    """Send the items of a case, and return the op and the data of all answers for each."""
    answers: dict[int, str] = {}
    parser, last = Parser(), 0

    with s:
        for count in case["arrivals"]:
            first, last = last + 1, last + count
            for n in range(first, last + 1):
                item = {"key": str(n), "size": 0, "bucket": "b", "checksum": "", "inline": True}
                item["alone"] = n in case.get("alone", [])
                s.sendall(encode({"op": "item", "id": n, "item": item, "more": n < last}))

            while len(answers) < last and (piece := s.recv(1 << 16)):
                for message, data in parser.feed(piece):
                    if "id" in message:
                        answers[message["id"]] = answers.get(message["id"], "") + message["op"] + data.decode()
        s.sendall(encode({"op": "end"}))
    return answers


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["name"])
def test_batches_follow_the_shared_cases(case: dict[str, Any], caplog: Any) -> None:
    calls = [call for call in case["calls"] for _ in range(call.get("times", 1))]
    got: list[list[int]] = []

    def function(items: list[JobItem]) -> list[bytes]:
        got.append([int(item.key) for item in items])
        return act(calls[len(got) - 1].get("does", ""), items)

    ours, theirs = socket.socketpair()
    run = Run(NO_CLIENT, "", "cases", {"batch": case["batch"]}, function)
    with contextlib.closing(Bell()) as bell, ThreadPoolExecutor() as threads:
        answers = threads.submit(be_agent, theirs, case)
        signals = Signals(bell.writer, can_time_out=False)
        with contextlib.closing(Connection(ours, run.hello(), bell, signals, None)) as connection:
            FileLoop(run, Turns(), connection, signals).run(is_at_home=True)

    assert [len(items) for items in got] == [call.get("size") or len(call["items"]) for call in calls]
    assert got == [call.get("items", items) for call, items in zip(calls, got, strict=True)]

    ids = range(1, sum(case["arrivals"]) + 1)
    assert answers.result() == {n: "fail" if n in case.get("failed", []) else f"result{n}" for n in ids}

    warnings = [text for text in caplog.messages if " has failed:\n" not in text]
    assert len(warnings) == len(case.get("warnings", []))
    assert all(words in text for words, text in zip(case.get("warnings", []), warnings, strict=True))


def test_batch_waits_for_more_although_a_suspect_fills_the_queue() -> None:
    ours, theirs = socket.socketpair()

    def send(n: int, more: bool) -> None:
        theirs.sendall(encode({"op": "item", "id": n, "item": {"alone": n == 2}, "more": more}))

    with theirs, contextlib.closing(Bell()) as bell:
        signals = Signals(bell.writer, can_time_out=False)
        with contextlib.closing(Connection(ours, {}, bell, signals, None)) as connection:
            for n in (1, 2, 3):
                send(n, more=True)
            theirs.sendall(encode({"op": "progress", "progress": {"left": 4}}))
            assert connection.take(3, connection.has_other_work) == []

            send(4, more=False)
            assert [lease.id for lease in connection.take(3, lambda: False)] == [1, 3, 4]
