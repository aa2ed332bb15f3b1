"""A consumer of a group: takes frames, acknowledges them, and keeps them when its agent goes away."""

from __future__ import annotations

import contextlib
import logging
import os
import secrets
import threading
import time
import weakref
from collections.abc import AsyncIterator, Callable, Iterator
from functools import partial
from types import TracebackType
from typing import TYPE_CHECKING, Any

from ._client import Client, Pauses, final
from ._errors import Error, UnavailableError, invalid
from ._fork import register
from ._frame import Frame
from ._http import NoAnswerError
from ._line import Line
from ._memory import Master

if TYPE_CHECKING:
    from ._aio import AsyncConsumer

_log = logging.getLogger("framedb")

_LONGEST_WAIT = 10.0  # seconds per request; distinguishes a silent agent from a silent camera
_MOST_FRAMES = 1000
_TRANSIENT = ("overloaded", "unavailable", "outcome_unknown", "disk_full", "no_leader")


class Consumer:
    """Gets the frames of a group, with `for`, `batches` or `take`.

    Each request acknowledges the frames of the previous one, unless `auto_ack=False`. Unacknowledged frames go to
    other consumers of the group after `close`, at the end of `with`, or when the program exits. Delivery is at
    least once: after a failure, a frame may arrive again with the same `id`.

    Only one thread at a time may request frames, but any thread may call `Frame.ack` and `Frame.nack`. After a
    fork, the child needs its own consumer.
    """

    def __init__(
        self,
        client: Client,
        spec: dict[str, Any],
        auto_ack: bool,
        master_of: Callable[[str], Master | None],
    ) -> None:
        self._master_of = master_of
        self._client, self._auto_ack = client, auto_ack
        self._spec: dict[str, Any] = {"consumer": secrets.token_hex(16), "client": f"pid {os.getpid()}", **spec}
        self._pid = os.getpid()
        self._closed = False
        self._connecting = threading.Lock()
        self._state = threading.Lock()  # for the fields below
        self._line: Line | None = None
        self._held: set[str] = set()  # frames that are not acknowledged
        self._last: list[str] = []  # those that the next request acknowledges
        self.notes: list[str] = []
        """Warnings from the agent, such as a pattern that matches no source yet."""
        self._trouble: Error | None = None  # why there is no connection
        self._end_frame = partial(_end, weakref.ref(self))
        register(self)
        if self._connect(time.monotonic() + client.settings.retry_for) is None:
            assert self._trouble is not None
            raise final(self._trouble, unsure=False)
        for note in self.notes:
            _log.warning("%s", note)

    def __iter__(self) -> Iterator[Frame]:
        """Yield frames. Leaving the loop early returns the current frame to the group."""
        for batch in self.batches(1):
            yield batch[0]

    def batches(self, n: int, linger: float = 0.0) -> Iterator[list[Frame]]:
        """Yield up to `n` frames at once, of several sources in turn.

        A batch is complete when it has `n` frames, or `linger` seconds after its first frame. It never waits for
        a particular source.
        """
        try:
            while True:
                batch = self._take(n, None, linger)
                yield batch
        finally:
            self._give_back()

    def _give_back(self) -> None:
        """Return the frames that the next request would have acknowledged."""
        with self._state:
            last, self._last = self._last, []
            self._held.difference_update(last)  # without an agent they go back with the next connection
        if last and not self._closed:
            with contextlib.suppress(Error):
                self._request({"nack": last}, time.monotonic() + 1)

    def take(self, n: int = 1, timeout: float | None = None) -> list[Frame]:
        """Return up to `n` waiting frames, or wait for the next one. Return [] after `timeout` seconds."""
        return self._take(n, timeout, 0.0)

    def _take(self, n: int, timeout: float | None, linger: float) -> list[Frame]:
        if not 1 <= n <= _MOST_FRAMES:
            raise invalid("n", f"{n} is out of range: give 1 to {_MOST_FRAMES}")
        if (timeout or 0) < 0 or linger < 0:
            raise invalid("timeout" if linger >= 0 else "linger", "it is negative: give 0 or more seconds")
        until = None if timeout is None else time.monotonic() + timeout
        while True:
            wait = _LONGEST_WAIT if until is None else min(_LONGEST_WAIT, max(0.0, until - time.monotonic()))
            with self._state:
                ack = list(self._last)
            request = {"ack": ack, "take": n, "wait_ms": round(wait * 1000), "linger_ms": round(linger * 1000)}
            frames = self._request(request, until)
            if frames or (until is not None and time.monotonic() >= until):
                return frames

    def _request(self, request: dict[str, Any], until: float | None) -> list[Frame]:
        """Retry a request until an agent answers. Return no frames after a timeout.

        Retries are safe, because an acknowledged frame is no longer held.
        """
        pauses = Pauses(None)
        while True:
            line = self._connect(until)
            if line is None:
                return []
            try:
                return self._note(request, line.ask(request))
            except NoAnswerError as e:
                _log.info("the consumer lost its agent and is reconnecting: %s", e)
                continue
            except Error as e:
                if e.code not in _TRANSIENT:
                    raise
                _log.warning("the consumer gets no frames for now: %s", e)
                if until is not None and time.monotonic() >= until:
                    return []
                pauses.wait(e.retry_after)
                continue
            except BaseException:  # after Ctrl-C, the frames may never be processed
                self._let_go()
                raise

    def _note(self, request: dict[str, Any], answer: list[tuple[dict[str, Any], memoryview]]) -> list[Frame]:
        """Remember what the consumer holds after a request."""
        frames = [Frame(told, data, self._end_frame) for told, data in answer]
        with self._state:
            self._held.difference_update(request.get("ack", ()), request.get("nack", ()))
            self._last = [i for i in self._last if i in self._held]
            self._held.update(frame.id for frame in frames)
            if self._auto_ack:
                self._last += [frame.id for frame in frames]
        return frames

    def _connect(self, until: float | None) -> Line | None:
        """Return the connection, connecting if needed. Return None after a timeout."""
        pauses = Pauses(None)
        while True:
            self._check()
            with self._connecting:
                if self._line and not self._line.broken:
                    return self._line
                try:
                    return self._dial()
                except NoAnswerError as e:
                    self._client.leave(e.agent)
                    self._trouble = e
                except Error as e:
                    if e.code not in _TRANSIENT:
                        raise
                    self._trouble = e
            _log.info("the consumer has no agent: %s", self._trouble)
            if until is not None and time.monotonic() >= until:
                return None
            pauses.wait()

    def _dial(self) -> Line:
        with self._state:
            hello = {**self._spec, "held": sorted(self._held)}
        line = Line(self._client.current(), hello, self._master_of)
        self.notes = line.answer.get("notes") or []
        with self._state:
            self._line, self._spec["resumed"] = line, True
        if self._closed:  # by another thread, while this one connected
            self._let_go()
        threading.Thread(target=_stay, args=(weakref.ref(self), line), daemon=True, name="framedb consumer").start()
        return line

    def _check(self) -> None:
        if self._pid != os.getpid():
            raise UnavailableError(
                f"this consumer belongs to process {self._pid}, from which this one was forked",
                remedy="call framedb.consume() in this process",
            )
        if self._closed:
            raise UnavailableError("the consumer is closed", remedy="call framedb.consume() again")

    def _let_go(self) -> None:
        """Close the connection: others of the group get the frames, and the sources. The next request joins again."""
        with self._state:
            line, self._line, self._held, self._last = self._line, None, set(), []
            self._spec["consumer"] = secrets.token_hex(16)  # the agent may end the former one after the next has joined
        if line:
            line.close()

    def close(self) -> None:
        """Close the consumer. Its unacknowledged frames go to other consumers of the group."""
        self._closed = True
        self._let_go()

    def after_fork(self) -> None:
        """Close the child's copy of the connection, so that the agent notices when the parent exits."""
        self._connecting, self._state = threading.Lock(), threading.Lock()
        if self._line:
            self._line.forget()
            self._line = None

    def __enter__(self) -> Consumer:
        return self

    def __exit__(self, kind: type[BaseException] | None, e: BaseException | None, at: TracebackType | None) -> None:
        self.close()

    async def __aenter__(self) -> AsyncConsumer:
        from ._aio import AsyncConsumer

        self._async = AsyncConsumer(self)
        return self._async

    async def __aexit__(
        self, kind: type[BaseException] | None, e: BaseException | None, at: TracebackType | None
    ) -> None:
        await self._async.close()

    def __aiter__(self) -> AsyncIterator[Frame]:
        from ._aio import AsyncConsumer

        return AsyncConsumer(self).until_left()

    def __del__(self) -> None:
        if hasattr(self, "_line"):
            self.close()


def _end(consumer: weakref.ref[Consumer], how: str, frame_id: str) -> None:
    """Acknowledge or reject a frame. A frame does not keep its consumer alive."""
    it = consumer()
    if it is None:
        raise UnavailableError("the frame's consumer is gone", remedy="keep the consumer for as long as its frames")
    it._request({how: [frame_id]}, None)


def _stay(consumer: weakref.ref[Consumer], line: Line) -> None:
    """Reconnect after a broken connection, even between requests, so that the consumer keeps its frames."""
    line.wait_broken()
    line.release()
    pauses = Pauses(None)
    while True:
        it = consumer()
        if it is None or it._closed or it._line is not line:
            return
        try:
            if it._connect(time.monotonic()):
                return
        except Error:
            return  # the next request finds out why
        del it
        pauses.wait()
