"""A worker's connection to its agent. One thread reads items ahead and sends results behind."""

from __future__ import annotations

import contextlib
import os
import selectors
import socket
import ssl
import threading
import time
from collections import OrderedDict, deque
from collections.abc import Callable
from dataclasses import dataclass
from itertools import islice, takewhile
from typing import cast

from ..._errors import Error
from ..._fork import register
from ..._transport.dead_peer import check_peer
from ..._transport.http import Agent
from ..._transport.upgrade import Answer, upgrade_headers
from ..bar import Bar
from ..directory import seen_files
from ..executor.signals import STOP_SIGNALS, Signals
from ..starter import PROGRESS, tell_starter
from ..wire import MAX_DATA, PROTOCOL, Message, Parser, encode, encode_start

MAX_BACKLOG = 64 << 20  # bytes of answers that wait to be sent. The agent bounds the items.

_PIECE = 256 << 10  # bytes in one system call
_TICK = 0.2  # seconds between two looks at signals and at the bar
_MAX_TICKS = 250  # a second, of all connections; thousands would fight for the interpreter's lock
_BYE_TIMEOUT = 40.0  # seconds without a sign of life; the agent may take 30 to store the last results
_WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
_NOTHING_RUNS = encode({"op": "start"})
_Selector = getattr(selectors, "PollSelector", selectors.SelectSelector)  # these have no descriptor to inherit


@dataclass(slots=True)
class Lease:
    """An item that the worker holds."""

    id: int
    fields: Message
    data: bytes
    is_alone: bool
    is_revoked: bool = False
    is_recalled: bool = False  # after it was taken
    seen: list[Message] | None = None  # its file at its first start, in a job on a directory

    @property
    def name(self) -> tuple[str, str]:
        """The same for all leases of an object."""
        return self.fields["bucket"], self.fields["key"]

    def describe_file(self) -> list[Message]:
        return seen_files([(self.id, self.fields["path"])])

    def has_changed(self) -> bool:
        """Report whether its file has got another size or time since its first start."""
        return self.seen is not None and self.seen != self.describe_file()


class Bell:
    """Wakes the connection's thread. A signal sends its number, and everything else a zero."""

    def __init__(self) -> None:
        self.reader, self.writer = socket.socketpair()
        self.reader.setblocking(False)
        self.writer.setblocking(False)

    def ring(self) -> None:
        """Wake the thread."""
        with contextlib.suppress(OSError):  # it is full, or another thread has closed it
            self.writer.send(b"\0")

    def close(self) -> None:
        """Release the descriptors."""
        self.reader.close()
        self.writer.close()


def upgrade(agent: Agent, target: str, timeout: float, warn: Callable[[str], None]) -> socket.socket:
    """Return a new connection for a worker, and pass the agent's warning to `warn`.

    Raises NoResponseError, and Error for a refusal.
    """
    connection, response = agent.open("GET", target, None, upgrade_headers(PROTOCOL), timeout, once=True)
    response.close()
    if not Answer(response.status, response.headers).accepts(PROTOCOL):
        connection.close()
        remedy = "is the address right?"
        raise Error(f"{agent.address} has answered {response.status}, which is not from FrameDB: {remedy}")

    if warning := response.headers.get("Framedb-Job-Warning"):
        warn(warning.encode("latin-1").decode(errors="replace"))  # it may have paths, in UTF-8

    return cast(socket.socket, connection.sock)


class Connection:
    """Only the worker's thread may take, start and answer. Once the connection has ended, the methods do nothing.

    The connection's own thread uses the socket. So no signal can cut a message, and TLS needs no lock. The exception
    is a start on an idle socket without TLS, because two changes of the thread cost more than a quick function.
    """

    def __init__(
        self,
        s: socket.socket,
        hello: Message,
        bell: Bell,
        signals: Signals,
        bar: Bar | None,
        refusal_of: Callable[[Message], Error | None] | None = None,
        connections: int = 1,
    ) -> None:
        self._tick = max(_TICK, connections / _MAX_TICKS)
        self._socket, self._bell, self._signals, self._bar = s, bell, signals, bar
        self._refusal_of = refusal_of  # the agent's message `changed`
        self._thread = threading.Thread(target=self._serve, name="framedb-job", daemon=True)
        self._active_at = time.monotonic()
        self.on_tick: Callable[[], None] | None = None  # is called in the connection's thread, and must not wait
        self.on_items: Callable[[], None] | None = None  # likewise
        self.on_stored: Callable[[Message], None] | None = None  # the same
        self.has_heard_stop = False
        self._left = 0  # objects of the job

        self._changed = threading.Condition()  # guards all below
        self.has_ended = False
        self.has_worked = False  # the agent has sent an item or the progress
        self.has_left = False  # `bye` is queued
        self.last: Message | None = None  # the agent's `end` or `error`
        self.error: BaseException | None = None  # why the connection has ended without one
        self._waiting: OrderedDict[int, Lease] = OrderedDict()  # in the order in which they are processed
        self._taken: dict[int, Lease] = {}  # until their answers
        self._expects_more = False
        self._answers: deque[bytes] = deque()
        self._backlog = 0  # bytes of the answers
        self._urgent = [encode({"op": "hello", "hello": hello})]  # these overtake a long backlog
        self._starts = self._sent_starts = 0
        self._is_running = False  # the agent would blame the items of the last start
        self._is_sending = False  # the connection's thread has bytes for the socket
        self._rest = b""  # what the socket has not taken from the worker's thread; it goes before all else

        s.setblocking(False)
        register(self)
        self._thread.start()

    def take(self, batch: int, is_called_off: Callable[[], bool]) -> list[Lease]:
        """Wait for the next items. There are none once the connection has ended, or the wait is called off."""
        with self._changed:
            if not (leases := self._next_batch(batch)):
                self._wait_idle(lambda: bool(self._next_batch(batch)) or is_called_off())
                leases = self._next_batch(batch)
            return self._take(leases)

    def take_more(self, count: int) -> list[Lease]:
        """Return up to so many of the items that have arrived. They end before the suspect of a crash."""
        with self._changed:
            return self._take(list(takewhile(lambda lease: not lease.is_alone, islice(self._waiting.values(), count))))

    def expects_more(self) -> bool:
        """Report whether `take_more` has items, or will have them at once."""
        with self._changed:
            first = next(iter(self._waiting.values()), None)
            return not first.is_alone if first else self._expects_more

    def start(self, leases: list[Lease]) -> bool:
        """Tell the agent which items the user's code has, and wait until that is sent. False means that it was not."""
        return self._start(encode_start([lease.id for lease in leases], _seen(leases)))

    def start_more(self, leases: list[Lease], on_crash: bytes = b"") -> bool:
        """Add items to those that have started. If the process dies, the agent saves `on_crash` for the first."""
        start = {"op": "start", "ids": [lease.id for lease in leases], "more": True, "seen": _seen(leases)}
        return self._start(encode(start, on_crash))

    def _start(self, message: bytes) -> bool:
        with self._changed:
            if self.has_left:
                return False

            self._urgent.append(message)
            self._is_running = True

            if not self._send_at_once():
                self._starts += 1
                self._wait(lambda: self._sent_starts == self._starts)
            return not self.has_ended

    def answer(self, message: Message, data: bytes | memoryview = b"") -> None:
        """Queue a message. It is sent when the worker next waits or starts. A full backlog makes this call wait."""
        if message["op"] == "result" and not message.get("more"):
            tell_starter(PROGRESS)

        encoded = encode(message, data)
        with self._changed:
            self._wait_idle(lambda: self._backlog < MAX_BACKLOG)
            self._queue(encoded)
            if message.get("more"):
                self._bell.ring()
            else:
                self._taken.pop(message["id"], None)

    def flush(self) -> None:
        """Send the answers. It does not wait."""
        if self._answers:
            self._bell.ring()

    def save(self, lease_id: int, answers: bytes, fields: Message) -> None:
        """Send answers for an item's parts. Any thread may call this. It does not wait; `await_room` does."""
        tell_starter(PROGRESS)
        with self._changed:
            for start in range(0, len(answers), MAX_DATA):
                message = {"op": "save", "id": lease_id, "more": start + MAX_DATA < len(answers), **fields}
                self._queue(encode(message, answers[start : start + MAX_DATA]))
            self._bell.ring()

    def count(self, lease_id: int, count: Message) -> None:
        """Queue the count of an item's parts. Any thread may call this, and it does not wait."""
        with self._changed:
            self._queue(encode({"op": "count", "id": lease_id, "count": count}))

    def await_room(self) -> None:
        """Wait while the backlog is full."""
        if self._backlog >= MAX_BACKLOG:
            with self._changed:
                self._wait(lambda: self._backlog < MAX_BACKLOG)

    def has_other_work(self, own: int = 1) -> bool:
        """Report whether the job has more objects left than the worker's own."""
        return self._left > own

    def blame_nothing(self) -> None:
        """Send the answers, and tell the agent that nothing runs. It does not wait."""
        with self._changed:
            self._blame_nothing()
            self._changed.notify_all()
            self._bell.ring()

    def say_bye(self) -> None:
        """Say goodbye after all answers. It does not wait."""
        with self._changed:
            if not self.has_left and not self.has_ended:
                self.blame_nothing()
                self._queue(encode({"op": "bye"}))
                self.has_left, self._active_at = True, time.monotonic()

    def leave(self) -> None:
        """Say goodbye, and wait until the agent has stored the results."""
        with self._changed:
            self.say_bye()
            self._wait(lambda: time.monotonic() - self._active_at > _BYE_TIMEOUT)

    def await_end(self, seconds: float) -> None:
        """Wait until the connection has ended, or for this long."""
        with self._changed:
            self._changed.wait_for(lambda: self.has_ended, max(seconds, 0))

    def close(self) -> None:
        """End the connection and its thread."""
        with self._changed:
            self.has_ended = True
        if self._thread.is_alive():
            self._bell.ring()
            self._thread.join()
        self._socket.close()

    def after_fork(self) -> None:
        """Close a child's copy of the connection. While that is open, the agent takes the worker for alive."""
        self._changed, self.has_ended = threading.Condition(), True
        with contextlib.suppress(OSError):
            os.close(self._socket.detach())

    def _next_batch(self, size: int) -> list[Lease]:
        """Return the items of the next call, or none while items that are on their way may still join it."""
        first = next(iter(self._waiting.values()), None)
        if first is None:
            return []
        if first.is_alone or size == 1:
            return [first]

        together = list(islice((lease for lease in self._waiting.values() if not lease.is_alone), size))
        return [] if self._expects_more and len(together) < size else together

    def _take(self, leases: list[Lease]) -> list[Lease]:
        if self.has_ended:
            return []

        for lease in leases:
            self._taken[lease.id] = self._waiting.pop(lease.id)
        return leases

    def _queue(self, encoded: bytes) -> None:
        if not self.has_ended and not self.has_left:
            self._answers.append(encoded)
            self._backlog += len(encoded)

    def _send_at_once(self) -> bool:
        """Send all that is queued from the worker's thread. False means that the other thread must send some of it."""
        is_idle = not self._is_sending and not self._rest and not self.has_ended
        if not is_idle or self._backlog > _PIECE or isinstance(self._socket, ssl.SSLSocket):
            return False

        data = b"".join((*self._answers, *self._urgent))
        self._answers.clear()
        self._urgent, self._backlog = [], 0

        try:
            self._rest = data[self._socket.send(data) :]
        except OSError:  # the other thread waits for room, or meets the error again
            self._rest = data
        except BaseException:  # from a signal's handler; nobody knows how much was sent
            self.has_ended = True
            raise
        return not self._rest

    def _blame_nothing(self) -> None:
        if self._is_running:
            self._is_running = False
            self._urgent.append(_NOTHING_RUNS)

    def _wait_idle(self, is_ready: Callable[[], bool]) -> None:
        """Wait while the function does not run, so that this time does not count towards its timeout."""
        if not is_ready():
            self._blame_nothing()
            self._wait(is_ready)

    def _wait(self, is_ready: Callable[[], bool]) -> None:
        if not self.has_ended:
            self._bell.ring()
        while not self.has_ended and not is_ready():
            self._signals.check()
            self._changed.wait(self._tick)

    # The rest runs in the connection's thread.

    def _serve(self) -> None:
        try:
            with _Selector() as selector:
                selector.register(self._socket, selectors.EVENT_READ)
                selector.register(self._bell.reader, selectors.EVENT_READ)
                self._exchange(selector)
        except BaseException as e:
            self.error = e
        finally:
            with self._changed:
                self.has_ended = True
                self._changed.notify_all()

    def _exchange(self, selector: selectors.BaseSelector) -> None:
        parser, unsent, starts = Parser(), memoryview(b""), 0

        while not self.has_ended:
            if not unsent:
                unsent, starts = self._next_to_send(starts)
            had_work = bool(unsent)
            unsent = self._send(unsent)

            selector.modify(self._socket, selectors.EVENT_READ | (selectors.EVENT_WRITE if unsent else 0))
            for key, events in selector.select(0 if had_work and not unsent else self._tick):
                if key.fileobj is self._bell.reader:
                    self._hear_bell()
                elif events & selectors.EVENT_READ:
                    self._receive(parser)
            check_peer(self._socket)
            if self._bar:
                self._bar.draw()
            if on_tick := self.on_tick:
                on_tick()

    def _next_to_send(self, sent_starts: int) -> tuple[memoryview, int]:
        """Return the next bytes, and the number of starts that will have been sent with them.

        Some answers go before a start, so that they are safe if the function then kills the process.
        """
        with self._changed:
            parts, size = [], 0
            while self._answers and size < MAX_DATA:
                parts.append(self._answers.popleft())
                size += len(parts[-1])
            parts += self._urgent
            self._urgent = []

            if sent_starts != self._sent_starts or self._backlog >= MAX_BACKLOG:
                self._changed.notify_all()
            self._sent_starts = sent_starts
            self._backlog -= size

            data, self._rest = b"".join((self._rest, *parts)), b""
            self._is_sending = bool(data)
            return memoryview(data), self._starts

    def _send(self, unsent: memoryview) -> memoryview:
        """Send what the socket takes now, and return the rest."""
        try:
            while unsent:
                unsent = unsent[self._socket.send(unsent[:_PIECE]) :]
                self._active_at = time.monotonic()
        except (*_WOULD_BLOCK, ConnectionError):  # the agent's last message may still wait to be read
            pass
        return unsent

    def _hear_bell(self) -> None:
        """Withdraw the blame at a signal, because the process may be killed before the function notices it."""
        numbers = self._bell.reader.recv(4096)
        if any(number in numbers for number in STOP_SIGNALS):
            self.has_heard_stop = True
            with self._changed:
                self._blame_nothing()
            self._signals.ensure_stop()

    def _receive(self, parser: Parser) -> None:
        try:
            piece = self._socket.recv(_PIECE)  # more than a record of TLS, so that nothing stays in its buffer
        except _WOULD_BLOCK:
            return
        if not piece:
            raise ConnectionResetError("the agent closed the connection")

        messages = self._up_to_refusal(parser.feed(piece))
        for message, _ in messages:
            if self._bar and "progress" in message:
                self._bar.update(message["progress"])
            if message["op"] == "stored" and self.on_stored:
                self.on_stored(message)

        with self._changed:
            for message, data in messages:
                self._handle(message, data)
            if all(message["op"] == "progress" for message, _ in messages):
                return  # each connection gets it often, and nobody waits for it
            self._changed.notify_all()
        if on_items := self.on_items:
            on_items()

    def _up_to_refusal(self, messages: list[tuple[Message, bytes]]) -> list[tuple[Message, bytes]]:
        """Turn a `changed` that the run refuses into an error of the agent, and drop the items after it."""
        for place, (message, _) in enumerate(messages):
            if message["op"] == "changed" and self._refusal_of and (refusal := self._refusal_of(message)):
                error = {"code": refusal.code, "message": refusal.message, "field": refusal.field}
                return [*messages[:place], ({"op": "error", "error": error}, b"")]
        return messages

    def _handle(self, message: Message, data: bytes) -> None:
        op = message["op"]
        self.has_worked |= op in ("item", "progress")
        if op == "progress":
            self._left = message["progress"].get("left", 0)

        if op == "item":
            fields = message["item"]
            self._waiting[message["id"]] = Lease(message["id"], fields, data, fields.get("alone", False))
            self._expects_more = message.get("more", False)
        elif op in ("recall", "revoke") and message["id"] in self._waiting:
            del self._waiting[message["id"]]
            self._urgent.append(encode({"op": "return", "id": message["id"]}))
        elif op == "recall" and message["id"] in self._taken:
            self._taken[message["id"]].is_recalled = True
        elif op == "revoke" and message["id"] in self._taken:
            self._revoke(message["id"])
        elif op in ("end", "error"):
            self.last, self.has_ended = message, True

    def _revoke(self, lease_id: int) -> None:
        self._taken[lease_id].is_revoked = True
        if all(lease.is_revoked for lease in self._taken.values()):
            self._signals.interrupt()


def _seen(leases: list[Lease]) -> list[Message]:
    """Describe the file of each lease, but only for its first start."""
    seen = []
    for lease in leases:
        if lease.seen is None and "path" in lease.fields:
            lease.seen = lease.describe_file()
            seen += lease.seen
    return seen
