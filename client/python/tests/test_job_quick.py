"""Jobs whose function is so quick that many items are ahead of it."""

from __future__ import annotations

import os
import socket
import threading
from pathlib import Path
from types import MappingProxyType
from typing import Any

import numpy as np
import pytest
from agents import Agent, eventually
from jobs import Folder, link_texts

from framedb._encoding.forms import encode
from framedb._jobs.executor.signals import Signals
from framedb._jobs.wire import Parser
from framedb._jobs.workers.connection import Bell, Connection, Lease


def test_quick_worker_that_is_killed_repeats_no_call(folder: Folder) -> None:
    texts = folder.fill(120)
    worker = folder.start('job.run(lambda item: item.text() if item.text() != "100" else os.kill(os.getpid(), 9))')
    assert worker.wait(120) == -9
    eventually(lambda: not folder.job.status().workers, "the job still has a worker")

    called: list[str] = []
    folder.job.run(lambda item: called.append(item.text()) or item.text(), keep_results=True)
    assert (sorted(called), folder.results()) == (list(texts)[100:], texts)


@pytest.mark.parametrize(("workers", "is_inline"), [(1, True), (65, False)])
def test_linked_file_comes_with_its_item_within_the_budget(
    agent: Agent, folder: Folder, tmp_path: Path, workers: int, is_inline: bool
) -> None:
    (path := tmp_path.resolve() / "a").write_bytes(bytes(1 << 20))
    os.utime(path, (1e9, 1e9))
    link_texts(folder, tmp_path, 0)

    folder.job.run(lambda item: [item._data is not None, len(item.read()), item.path], workers=workers)
    assert folder.results() == {"a": [is_inline, 1 << 20, str(path)]}
    agent.run("bucket", "unlink", folder.path)


def test_connection_keeps_the_order_of_messages_that_the_socket_takes_in_pieces() -> None:
    ours, theirs = socket.socketpair()
    ours.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
    sizes = [0, 10, 100_000, 10, 10, 5000, 300_000, 10] * 5
    received = bytearray()

    def receive() -> None:
        while piece := theirs.recv(1000):
            received.extend(piece)

    reader, bell = threading.Thread(target=receive), Bell()
    reader.start()
    connection = Connection(ours, {}, bell, Signals(bell.writer, False), None)
    for number, size in enumerate(sizes):
        assert connection.start([Lease(number, {}, b"", False)])
        connection.answer({"op": "result", "id": number}, bytes([number]) * size)
    connection.start([])

    connection.close()
    reader.join()
    theirs.close()
    bell.close()

    messages = Parser().feed(bytes(received))
    assert [message["op"] for message, _ in messages] == ["hello", *["start", "result"] * len(sizes), "start"]
    assert [data for _, data in messages[2::2]] == [bytes([number]) * size for number, size in enumerate(sizes)]


@pytest.mark.parametrize(
    "value",
    [
        {"vector": np.arange(256, dtype="f4")},
        {"a": np.ones((2, 3), ">i2"), "größe": np.ones((3, 2)).T, "none": np.ones(0, bool), "one": np.array(1)},
        {"a b": np.ones(1), "c": np.ones(1)},
        {"text": np.array(["a"])},
    ],
)
def test_dict_of_arrays_has_the_bytes_of_any_other_mapping(value: dict[str, Any]) -> None:
    assert encode(value) == encode(MappingProxyType(value))
