"""Replies on a local connection that a real agent cannot be made to give. HTTP still leads to the real one."""

from __future__ import annotations

import asyncio
import contextlib
import json
import random
import select
import socket
import tempfile
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from agents import descriptors

import framedb
from framedb._storage import connection
from framedb._transport.http import Agent
from framedb._transport.localconn import BYTES, DELETED, FAILED, FILE, HEAD, STORED, USE_HTTP, Connection

Serve = Callable[[socket.socket], object]


def reply(kind: int, size: int = 0, extra: Any = None) -> bytes:
    text = b"" if extra is None else json.dumps(extra).encode()
    return HEAD.pack(kind, 0, 0, len(text), size) + text


def read_request(peer: socket.socket) -> None:
    _, _, key, extra, size = HEAD.unpack(peer.recv(HEAD.size, socket.MSG_WAITALL))
    peer.recv(key + extra + size, socket.MSG_WAITALL)


def answer(message: bytes) -> Serve:
    return lambda peer: (read_request(peer), peer.sendall(message))


def await_hangup(peer: socket.socket) -> None:
    events = select.poll()
    events.register(peer, select.POLLRDHUP)
    events.poll(120_000)


@contextlib.contextmanager
def fake(store: framedb.Objects, serve: Serve, patience: float = 120) -> Iterator[None]:
    """Give the next call a connection whose other end is `serve`. That end is closed afterwards."""

    def run() -> None:
        with peer, contextlib.suppress(ConnectionError):
            serve(peer)

    own, peer = socket.socketpair()
    pool = store._client.current().local
    pool.keep(Connection(own, store._base, patience))
    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        pool.close()
        thread.join()


@pytest.fixture
def store(db: framedb.FrameDB) -> framedb.Objects:
    return db.objects("alpha")


def random_replies(chance: random.Random) -> tuple[list[Any], list[tuple[bytes, bytes | None]]]:
    """Return some results, and for each its message and the content of its file."""
    results: list[Any] = []
    messages = []
    for _ in range(chance.randint(1, 6)):
        kind, data = chance.choice([BYTES, FILE, FAILED, USE_HTTP]), chance.randbytes(chance.choice([0, 1, 16, 300]))
        extra = {"code": "not_found"} if kind == FAILED else chance.choice([None, {"size": len(data)}])
        results.append({FAILED: "not_found", USE_HTTP: None}.get(kind, data))
        messages.append(
            (reply(kind, len(data), extra) + (data if kind == BYTES else b""), data if kind == FILE else None)
        )
    return results, messages


def parse(messages: list[tuple[bytes, bytes | None]], chance: random.Random) -> list[Any]:
    """Send the messages in random pieces, and return what the client makes of them before a failure."""

    def send() -> None:
        with peer, contextlib.suppress(ConnectionError):
            for message, content in messages:
                cut = chance.randint(1, len(message) or 1)
                with tempfile.TemporaryFile(buffering=0) as file:
                    file.write(content or b"")
                    socket.send_fds(peer, [message[:cut]], [] if content is None else [file.fileno()])
                peer.sendall(message[cut:])

    own, peer = socket.socketpair()
    thread = threading.Thread(target=send)
    thread.start()

    results, buffer = [], memoryview(bytearray(1 << 16))
    with contextlib.closing(Connection(own, "", 120)) as client, contextlib.suppress(ConnectionError):
        for i in range(len(messages)):
            result = connection._receive_object(client, buffer if i % 2 else None)
            results.append(bytes(buffer[:result]) if isinstance(result, int) else getattr(result, "code", result))
    thread.join()
    return results


def test_replies_are_read_however_they_are_split() -> None:
    for seed in range(300):
        chance = random.Random(seed)
        results, messages = random_replies(chance)
        assert parse(messages, chance) == results, f"seed {seed}"


def test_reply_that_is_cut_short_gives_no_result() -> None:
    before = descriptors()
    for seed in range(300):
        chance = random.Random(seed)
        results, messages = random_replies(chance)
        message, content = messages.pop()
        if content and chance.random() < 0.5:
            messages.append((message, content[:-1]))
        else:
            messages.append((message[: chance.randrange(len(message))], content))
        assert parse(messages, chance) == results[:-1], f"seed {seed}"
    assert descriptors() <= before


def test_damaged_reply_raises_only_connection_errors_and_leaks_nothing() -> None:
    before = descriptors()
    for seed in range(500):
        chance = random.Random(seed)
        results, messages = random_replies(chance)
        message, content = messages.pop()
        damaged = bytearray(message)
        position = chance.choice([i for i in range(len(message)) if not 10 <= i < 16])  # the size stays below 64 KiB
        damaged[position] = chance.choice([chance.randrange(9), chance.randrange(256)])
        messages.append((bytes(damaged), chance.choice([content, None, b"stray"])))
        assert parse(messages, chance)[: len(results) - 1] == results[:-1], f"seed {seed}"
    assert descriptors() <= before


@pytest.mark.parametrize(
    "message",
    [
        b"",
        reply(USE_HTTP),
        reply(BYTES, 5) + b"wro",
        reply(FILE, 4),
        reply(STORED),
        reply(99),
        reply(DELETED),
        reply(FAILED, extra=[]),
        HEAD.pack(BYTES, 0, 1, 0, 4) + b"kwron",
    ],
)
def test_get_is_repeated_over_http(store: framedb.Objects, prefix: str, message: bytes, over_http: list[str]) -> None:
    key, buffer = prefix + "a", bytearray(5)
    store.put(key, b"right")

    with fake(store, answer(message)):
        assert store.get(key) == b"right"
    with fake(store, answer(message)):
        assert (store.get_into(key, buffer), buffer) == (5, b"right")
    with fake(store, answer(reply(BYTES, 4) + b"fake" + message)):
        assert store.get_many([prefix + "first", key]) == [b"fake", b"right"]
    assert over_http == ["GET", "GET", "POST"]


@pytest.mark.parametrize("start", [b"", reply(BYTES, 5), reply(BYTES, 5) + b"wro"])
def test_get_uses_http_for_a_while_after_a_timeout(
    store: framedb.Objects, prefix: str, start: bytes, over_http: list[str]
) -> None:
    store.put(prefix + "a", b"right")

    with fake(store, lambda peer: (peer.sendall(start), await_hangup(peer)), patience=0.01):
        assert store.get(prefix + "a") == b"right"
    assert store.get(prefix + "a") == b"right"
    assert over_http == ["GET", "GET"]

    store._client.current().local._paused[store._base] = 0.0
    assert (store.get(prefix + "a"), len(over_http)) == (b"right", 2)


@pytest.mark.parametrize(
    ("serve", "size"),
    [
        (answer(reply(USE_HTTP)), 1),
        (lambda peer: None, 8 << 20),  # the last byte cannot be written
        (lambda peer: peer.recv(1), 1),  # the read fails with ECONNRESET
    ],
    ids=["use HTTP", "unwritten", "reset"],
)
def test_conditional_put_is_repeated_if_it_was_not_stored(
    store: framedb.Objects, prefix: str, serve: Serve, size: int, over_http: list[str]
) -> None:
    with fake(store, serve):
        assert store.put(prefix + "a", bytes(size), if_absent=True).size == size
    assert over_http == ["PUT"]


@pytest.mark.parametrize("is_read", [False, True])
def test_conditional_put_leaves_a_silent_agent_only_with_unread_bytes(
    store: framedb.Objects, prefix: str, is_read: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    is_silent, has_ended = threading.Event(), threading.Event()

    def serve(peer: socket.socket) -> None:
        if is_read:
            read_request(peer)
        is_silent.set()
        has_ended.wait(120)

    def time_out_once(*_: object) -> bool:
        patch.undo()
        return not is_silent.wait(120)

    monkeypatch.setattr(Agent, "is_alive", lambda _: False)
    with fake(store, serve), monkeypatch.context() as patch, contextlib.ExitStack() as stack:
        stack.callback(has_ended.set)
        patch.setattr(Connection, "has_reply", time_out_once)
        with pytest.raises(framedb.OutcomeUnknownError) if is_read else contextlib.nullcontext():
            store.put(prefix + "a", b"1", if_absent=True)
    assert store.exists(prefix + "a") != is_read


@pytest.mark.parametrize(
    "message", [b"", reply(STORED, extra={})[:-1], reply(BYTES), reply(FAILED, extra={"code": "outcome_unknown"})]
)
def test_put_that_may_be_stored_is_repeated_only_without_a_condition(
    store: framedb.Objects, prefix: str, message: bytes
) -> None:
    with fake(store, answer(message)), pytest.raises(framedb.OutcomeUnknownError):
        store.put(prefix + "a", b"1", if_absent=True)
    assert not store.exists(prefix + "a")

    with fake(store, answer(message)):
        store.put(prefix + "a", b"2")
    assert store.get(prefix + "a") == b"2"


@pytest.mark.parametrize("message", [b"", reply(BYTES), reply(FAILED, extra={"code": "outcome_unknown"})])
def test_delete_that_may_be_applied_is_not_repeated(store: framedb.Objects, prefix: str, message: bytes) -> None:
    store.put(prefix + "a", b"1")
    with fake(store, answer(message)), pytest.raises(framedb.OutcomeUnknownError):
        store.delete(prefix + "a")
    assert store.exists(prefix + "a")


@pytest.mark.parametrize("serve", [answer(reply(USE_HTTP)), lambda peer: peer.recv(1)], ids=["use HTTP", "reset"])
def test_stat_and_untried_delete_are_repeated_over_http(store: framedb.Objects, prefix: str, serve: Serve) -> None:
    store.put(prefix + "a", b"1")
    with fake(store, serve):
        assert store.stat(prefix + "a").size == 1
    with fake(store, serve):
        store.delete(prefix + "a")
    assert not store.exists(prefix + "a")


@pytest.mark.parametrize("is_read", [False, True])
def test_delete_over_http_leaves_a_kept_connection_only_before_it_is_sent(
    store: framedb.Objects, prefix: str, is_read: bool
) -> None:
    store.put(prefix + "a", b"1")
    agent = store._client.current()
    agent.request("GET", "/readyz")
    kept = agent._idle[-1]
    kept.sock.close()
    kept.sock, peer = socket.socketpair()

    thread = threading.Thread(target=lambda: (is_read and peer.recv(1 << 16), peer.close()))
    thread.start()
    if not is_read:
        thread.join()

    with pytest.raises(framedb.OutcomeUnknownError) if is_read else contextlib.nullcontext():
        store.delete(prefix + "a", replicas=0)
    thread.join()
    assert store.exists(prefix + "a") == is_read


def test_put_raises_a_final_error(store: framedb.Objects, prefix: str) -> None:
    failure = {"code": "disk_full", "message": "no room", "field": "size"}
    with fake(store, answer(reply(FAILED, extra=failure))), pytest.raises(framedb.UnavailableError) as e:
        store.put(prefix + "a", b"1")
    assert (e.value.code, e.value.message, e.value.field) == ("disk_full", "no room", "size")
    assert not store.exists(prefix + "a")


def test_put_waits_past_its_timeout_for_an_agent_that_is_alive(
    store: framedb.Objects, monkeypatch: pytest.MonkeyPatch
) -> None:
    probes, has_reply = threading.Semaphore(0), Connection.has_reply
    monkeypatch.setattr(Connection, "has_reply", lambda c, _: has_reply(c, 0.01))
    monkeypatch.setattr(Agent, "is_alive", lambda _: probes.release() or True)

    def serve(peer: socket.socket) -> None:
        read_request(peer)
        if probes.acquire(timeout=60) and probes.acquire(timeout=60):
            peer.sendall(reply(STORED, extra={"key": "slow", "size": 1}))

    with fake(store, serve):
        assert store.put("never", b"1", if_absent=True).key == "slow"


@pytest.mark.parametrize("kind", ["bytes", "path"])
def test_cancelled_put_withholds_its_last_byte(store: framedb.Objects, prefix: str, tmp_path: Path, kind: str) -> None:
    data, began, go_on, received = bytes(8 << 20), threading.Event(), threading.Event(), []
    (tmp_path / "a").write_bytes(data)

    def serve(peer: socket.socket) -> None:
        peer.recv(1)
        began.set()
        go_on.wait(120)
        received.append(len(peer.recv(len(data), socket.MSG_WAITALL)))

    async def main() -> None:
        async with store as calls:
            put = asyncio.create_task(calls.put(prefix + "a", data if kind == "bytes" else tmp_path / "a"))
            await asyncio.to_thread(began.wait)
            put.cancel()
            await asyncio.wait([put])
            go_on.set()
        calls._threads.shutdown()

    with fake(store, serve):
        asyncio.run(main())
    assert received[0] < len(data)
    assert not store.exists(prefix + "a")
