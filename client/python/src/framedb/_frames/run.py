"""Runs: finite sequences of frames that some groups get completely, and the ends that consumers learn."""

from __future__ import annotations

import contextlib
import logging
import os
import threading
import weakref
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from datetime import datetime
from types import TracebackType
from typing import Any, TypeVar

from .._errors import ConflictError, Error, OutcomeUnknownError, RunFailedError, UnavailableError
from .._transport.client import Backoff, Client, path
from .._values import Announcement
from . import relay

T = TypeVar("T")
Encode = Callable[[Any, str, int], tuple[dict[str, "bytes | memoryview"], str]]

_log = logging.getLogger("framedb")

# These are as in the Go client.
_WINDOW = 64  # unacknowledged frames at which the writer pauses, unless the agent says otherwise
_HEARTBEAT = 1.0  # seconds
_POLL_WAIT = 0.25  # seconds that an agent waits for the groups
_UNREACHABLE_TIMEOUT = 60.0  # seconds that a run outlasts the loss of all agents, or of its cluster
_PUT_TIMEOUT = 600.0  # seconds for which a frame is retried
_MAX_ERROR_BYTES = 1024  # bytes


def run_failure(source: str, reason: str) -> RunFailedError:
    """Return the exception for the error of an end."""
    return RunFailedError(f"source {source}: the run failed: {reason}")


class Run:
    """Writes frames at the pace of the groups that must get them all; see `FrameDB.run`.

    The end of `with` calls `finish`, or `abort` after an exception. One thread at a time may use a run.
    """

    def __init__(self, client: Client, source: str, wait_for: Sequence[str], encode: Encode) -> None:
        self._client, self._source, self._encode = client, source, encode
        self._request: dict[str, Any] = {"run": os.urandom(16).hex(), "wait_for": list(wait_for), "frames": 0}
        self._lock = threading.Lock()  # for _state
        self._state: dict[str, Any] = {}  # the latest answer, with the highest "done"
        self._ended = threading.Event()
        self._failure: Error | None = None  # why the run is over
        self._sizes: deque[int] = deque()  # of the last frames, which are not done
        self._attempts = 0

    @property
    def awaited(self) -> list[str]:
        """The groups that get every frame. It is empty until the run has started."""
        return list(self._state.get("awaited") or ()) if "clusters" in self._request else []

    def start(self) -> None:
        """Wait until each awaited group has a consumer. `with`, `put` and `finish` call this."""
        self._check()
        if "clusters" in self._request:
            return
        with self._aborting():
            self._update(0.0, retry_for=0.0)
            while self._state["state"] == "waiting":
                self._update(_POLL_WAIT)
            self._check()
        arguments = (weakref.ref(self), self._ended)
        threading.Thread(target=_send_heartbeats, args=arguments, daemon=True, name="framedb run").start()

    def put(
        self,
        images: Any,
        *,
        time: float | datetime | None = None,
        format: str = "",
        quality: int = 90,
        meta: Any = None,
    ) -> str:
        """Store a frame as `FrameDB.put` does, and return its key.

        It blocks while 64 frames are unacknowledged (more if the consumers' batches need that), or they fill the
        run's share of the memory. A frame that is refused does not end the run. Raises RunFailedError and
        UnavailableError, which do.
        """
        sizes, format = self._encode(images, format, quality)
        announcement, size = Announcement(time, format, meta), sum(len(data) for data in sizes.values())
        self.start()
        with self._aborting():
            while ahead := self._backlog_if_full(size):
                self._update(
                    _POLL_WAIT, until_done=self._state["done"] + 1 + ahead // 4
                )  # room for several saves requests
        self._attempts += 1
        frame_id = f"{self._request['run']}/{self._attempts}"
        with self._aborting(UnavailableError, KeyboardInterrupt, SystemExit):  # the frame may or may not be stored
            key = self._retry(
                lambda: relay.ingest(self._client, self._source, sizes, announcement, frame_id), _PUT_TIMEOUT
            )
        self._request["frames"] += 1
        self._sizes.append(size)
        return key

    def _backlog_if_full(self, size: int) -> int:
        """Return the number of frames that are not done, or 0 if there is room for another."""
        self._check()
        ahead: int = max(0, self._request["frames"] - self._state["done"])
        while len(self._sizes) > ahead:
            self._sizes.popleft()
        max_bytes = self._state.get("max_bytes")
        window = self._state.get("window", _WINDOW)
        return ahead if ahead >= window or (max_bytes and sum(self._sizes) + size > max_bytes) else 0

    def finish(self, error: str = "") -> None:
        """End the run, and wait until the awaited groups have finished. With `error`, the end has that error.

        Raises RunFailedError unless every frame was acknowledged and there is no `error`.
        """
        if not self._ended.is_set():
            self.start()
            self._request = {**self._request, "end": True, "error": _truncate(error)}
        with self._aborting():
            while not self._ended.is_set():
                self._update(_POLL_WAIT)
        if self._failure:
            raise self._failure

    def abort(self, error: str = "its writer was stopped") -> None:
        """End the run at once, unless it has ended. Its consumers get an end with this error."""
        if self._end(run_failure(self._source, error)) and self._state:
            with contextlib.suppress(Error):  # then the run fails when its heartbeat is missed
                body = {**self._request, "abort": True, "error": _truncate(error) or "its writer has failed"}
                self._client.request("PUT", path("runs", self._source), json_body=body, once=True)

    @contextlib.contextmanager
    def _aborting(self, *kinds: type[BaseException]) -> Iterator[None]:
        """Abort the run after an exception of the given kinds, or of any."""
        try:
            yield
        except BaseException as e:
            if not kinds or isinstance(e, kinds):
                self.abort(_reason(e))
            raise

    def _end(self, failure: Error | None) -> bool:
        """Record the run's result, and report whether it is the first."""
        with self._lock:
            if self._ended.is_set():
                return False
            self._failure = failure
            self._ended.set()
            return True

    def _check(self) -> None:
        if self._ended.is_set():
            raise self._failure or ConflictError("the run has ended", remedy="start another with db.run()")

    def _retry(self, call: Callable[[], T], retry_for: float) -> T:
        backoff = Backoff(retry_for)
        while True:
            try:
                return call()
            except UnavailableError as e:
                if self._failure:
                    raise self._failure from e
                if self._ended.is_set() or not backoff.wait(e.retry_after):
                    raise
                level = logging.INFO if e.code in ("overloaded", OutcomeUnknownError.code) else logging.WARNING
                _log.log(level, "the run of source %s pauses: %s", self._source, e)

    def _update(self, wait: float, retry_for: float = _UNREACHABLE_TIMEOUT, **extra: int) -> None:
        """Send the run's state and note the answer."""
        target, query, body = path("runs", self._source), {"wait": f"{wait}s"}, {**self._request, **extra}
        ask = self._client.request
        state = self._retry(lambda: ask("PUT", target, query=query, json_body=body, own_ids=True), retry_for).json()
        with self._lock:
            previous = self._state
            if previous.get("state") == "running":
                state["done"] = max(state["done"], previous["done"])
            self._state = state
        if state.get("clusters"):
            self._request.setdefault("clusters", state["clusters"])
        if state["state"] == "ended":
            self._end(run_failure(self._source, state["error"]) if state.get("error") else None)
        elif (not previous or previous.get("missing") != state.get("missing")) and (
            state.get("missing") or not state.get("awaited")
        ):
            groups = ", ".join(state.get("missing") or ["a named group"])
            _log.warning("the run of source %s waits for a consumer of %s", self._source, groups)

    def __enter__(self) -> Run:
        self.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, e: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if e is not None:
            self.abort(_reason(e))
        elif not self._ended.is_set() or self._state.get("state") == "ended":  # else the program has aborted it
            self.finish()

    async def __aenter__(self) -> AsyncRun:
        run = AsyncRun(self)
        await run._call(self.start)
        return run

    async def __aexit__(
        self, kind: type[BaseException] | None, e: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await AsyncRun(self)._call(lambda: self.__exit__(kind, e, traceback))


class AsyncRun:
    """A `Run` with awaitable methods, returned by `async with db.run(...)`. Cancelling a call aborts the run."""

    def __init__(self, run: Run) -> None:
        self._run = run

    async def put(
        self,
        images: Any,
        *,
        time: float | datetime | None = None,
        format: str = "",
        quality: int = 90,
        meta: Any = None,
    ) -> str:
        """Store a frame; see `Run.put`."""
        return await self._call(lambda: self._run.put(images, time=time, format=format, quality=quality, meta=meta))

    async def _call(self, call: Callable[[], T]) -> T:
        import asyncio  # it takes longer to import than this package

        try:
            return await asyncio.to_thread(call)
        except asyncio.CancelledError:
            await asyncio.to_thread(self._run.abort)  # which also ends the call
            raise


def _send_heartbeats(reference: weakref.ref[Run], ended: threading.Event) -> None:
    """Send heartbeats until the run is over, or the program has dropped it."""
    while not ended.wait(_HEARTBEAT) and (run := reference()):
        try:
            run._update(0.0)
        except Error as e:
            run._end(e)
        del run


def _reason(e: BaseException) -> str:
    return f"its writer has failed: {type(e).__name__}: {e}" if isinstance(e, Exception) else "its writer was stopped"


def _truncate(text: str) -> str:
    return text.encode(errors="replace")[:_MAX_ERROR_BYTES].decode(errors="ignore")
