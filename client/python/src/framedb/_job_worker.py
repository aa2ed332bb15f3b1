"""Calls a job's function for the items that the agent sends, and decides what each outcome means."""

from __future__ import annotations

import contextlib
import logging
import os
import traceback
from collections.abc import Callable, Iterable, Mapping, Set
from typing import Any

from ._client import Backoff, Client, final_error, is_transient
from ._errors import Error, InvalidArgumentError, UnavailableError, error_from_json
from ._http import NoResponseError
from ._job_bar import Bar
from ._job_connection import Bell, Connection, Lease, upgrade
from ._job_forms import BYTES, encode, is_file, table_library
from ._job_item import JobItem
from ._job_rows import Rows, collect
from ._job_signals import Signals, TimedOut
from ._job_wire import MAX_DATA, Message

_log = logging.getLogger("framedb")

_MAX_TEXT = 16 << 10  # characters of a message or a traceback; the agent keeps no more
_CHANGED = ("precondition_failed", "not_found")


def work(client: Client, target: str, name: str, hello: Message, function: Callable[[Any], Any]) -> Message:
    """Work until the agent ends the job, and return its `end`. A lost connection is opened again."""
    with (
        contextlib.closing(Bell()) as bell,
        Signals(bell.writer, can_time_out="timeout_ms" in hello) as signals,
        contextlib.closing(Bar(name)) as bar,
    ):
        backoff = Backoff(client.settings.retry_for)
        timeout = client.settings.timeout
        while True:
            agent, s = signals.call(client.run, lambda agent: (agent, upgrade(agent, target, hello, timeout)))
            with contextlib.closing(Connection(s, hello, bell, signals, bar)) as connection:
                _Worker(client, connection, signals, function, hello.get("batch")).run()

            if connection.last and connection.last["op"] == "end":
                return connection.last
            if connection.last:
                error = error_from_json(connection.last["error"])
            elif isinstance(connection.error, (OSError, ValueError)):
                error = NoResponseError(agent, connection.error, sent=True)
            else:
                raise connection.error or UnavailableError("the job belongs to the parent of this process")

            if not isinstance(error, NoResponseError) and not is_transient(error):
                raise error
            if connection.has_worked and not connection.last:
                backoff = Backoff(client.settings.retry_for)
            client.mark_failed(agent)
            if not signals.call(backoff.wait):
                raise final_error(error, uncertain=False)


class _Worker:
    """Processes the items of one connection."""

    def __init__(
        self,
        client: Client,
        connection: Connection,
        signals: Signals,
        function: Callable[[Any], Any],
        batch: int | None,
    ) -> None:
        self._client, self._connection, self._signals = client, connection, signals
        self._function, self._batch = function, batch

    def run(self) -> None:
        """Return when the connection has ended. Any exception, such as Ctrl-C, makes the worker leave first."""
        try:
            while leases := self._connection.take(self._batch or 1):
                if self._connection.start(leases):
                    self._process(leases)
        except BaseException:
            self._connection.leave()
            raise

    def _process(self, leases: list[Lease]) -> None:
        items = [JobItem(self._client, lease.fields, lease.data) for lease in leases]
        try:
            values = self._call(self._apply, items, leases=leases)
        except TimedOut:
            for lease in leases:
                self._connection.answer({"op": "return", "id": lease.id})
        except Exception as e:
            self._raise_stop()
            self._handle_error(leases, items, e)
        else:
            for lease, item, value in zip(leases, items, values, strict=True):
                self._handle_value(lease, item, value)
        finally:
            for item in items:
                item._release()

    def _call(self, function: Callable[[Any], Any], argument: Any, leases: list[Lease]) -> Any:
        """Call the user's code. If that has swallowed Ctrl-C, its value may be incomplete, and is dropped."""
        value = self._signals.call(function, argument, is_revoked=lambda: all(lease.is_revoked for lease in leases))
        self._raise_stop()
        return value

    def _raise_stop(self) -> None:
        if self._signals.stop:
            raise self._signals.stop

    def _apply(self, items: list[JobItem]) -> list[Any]:
        """Return the function's value for each item."""
        if self._batch is None:
            return [collect(self._function(items[0]))]

        returned = self._function(list(items))
        remedy = "with batch=, return a list with one result for each item, in their order"
        is_list = isinstance(returned, Iterable) and not isinstance(returned, (str, bytes, Mapping, Set))
        if not is_list or table_library(returned) or is_file(returned):
            message = f"the function has returned a value of the type {type(returned).__name__}"
            raise InvalidArgumentError(message, remedy=remedy)

        values = list(map(collect, returned))
        if len(values) != len(items):
            message = f"the function has returned {len(values)} results for {len(items)} items"
            raise InvalidArgumentError(message, remedy=remedy)
        return values

    def _handle_error(self, leases: list[Lease], items: list[JobItem], error: Exception) -> None:
        if len(leases) == 1:
            self._fail(leases[0], items[0], error)
            return

        _log.info("a batch has failed, so its items are tried one by one: %r", error)
        pairs = zip(leases, items, strict=True)
        self._connection.try_alone([lease for lease, item in pairs if not self._answer_unread(lease, item)])

    def _handle_value(self, lease: Lease, item: JobItem, value: Any) -> None:
        if self._answer_unread(lease, item):
            return

        try:
            if is_file(value):
                self._send_file(lease, value)
            else:
                self._send_bytes(lease, *encode(value))
        except TimedOut:
            self._connection.answer({"op": "return", "id": lease.id})
        except Exception as e:
            self._raise_stop()
            self._fail(lease, item, e)

    def _send_bytes(self, lease: Lease, content_type: str, data: bytes) -> None:
        rest = memoryview(data)
        while len(rest) > MAX_DATA:
            self._send_part(lease, content_type, rest[:MAX_DATA], more=True)
            rest = rest[MAX_DATA:]
        self._send_part(lease, content_type, rest, more=False)

    def _send_file(self, lease: Lease, value: Any) -> None:
        """Read a file to its end before the next call, which may write to it again, and close it."""
        file = open(value, "rb") if isinstance(value, os.PathLike) else value  # noqa: PTH123, SIM115
        with contextlib.closing(file) if hasattr(file, "close") else contextlib.nullcontext():
            if getattr(file, "closed", False):
                remedy = "return it outside a `with` statement, or return its Path"
                raise InvalidArgumentError("result cannot be stored: the file is closed", remedy=remedy)
            if getattr(file, "seekable", bool)():
                file.seek(0)  # a file that has just been written stands at its end

            content_type = file.content_type if isinstance(file, Rows) else BYTES
            part = self._read_part(lease, file)
            while part and (following := self._read_part(lease, file)) and not self._connection.has_ended:
                self._send_part(lease, content_type, part, more=True)
                part = following
            self._send_part(lease, content_type, part, more=False)

    def _read_part(self, lease: Lease, file: Any) -> bytes:
        part = self._call(file.read, MAX_DATA, leases=[lease])
        if not isinstance(part, bytes):
            raise InvalidArgumentError("result cannot be stored: the file gives no bytes", remedy="open it with 'rb'")
        return part

    def _send_part(self, lease: Lease, content_type: str, data: bytes | memoryview, more: bool) -> None:
        self._connection.answer({"op": "result", "id": lease.id, "content_type": content_type, "more": more}, data)

    def _fail(self, lease: Lease, item: JobItem, error: Exception) -> None:
        self._signals.call(item._read_error, True)
        if not self._answer_unread(lease, item):
            self._connection.answer({"op": "fail", "id": lease.id, **_cause(error)})

    def _answer_unread(self, lease: Lease, item: JobItem) -> bool:
        """Answer for an item that could not be read, whatever the function has made of that. Report if it is one."""
        error = item._read_error()
        if error is None:
            return False

        answer: Message
        if error.code in _CHANGED:
            answer = {"op": "return", "changed": True}
        elif error.code == "corrupt":
            answer = {"op": "fail", "message": f"the object is damaged: restore, replace or delete it ({error})"}
        else:
            answer = {"op": "return", "message": _clip(f"an object of bucket {item.bucket} cannot be read: {error}")}
        self._connection.answer({**answer, "id": lease.id})
        return True


def _cause(error: Exception) -> Message:
    """Return the message of an exception, and its traceback from the user's function on."""
    frames = error.__traceback__
    while frames and frames.tb_frame.f_globals.get("__package__") == __package__:
        frames = frames.tb_next

    try:
        text = str(error)
    except Exception:
        text = ""
    is_ours = isinstance(error, Error) and frames is None
    message = text if is_ours else f"{type(error).__name__}: {text}".removesuffix(": ")
    lines = traceback.format_exception(type(error), error, frames)
    return {"message": _clip(message), "traceback": _clip("".join(lines))}


def _clip(text: str) -> str:
    if len(text) <= _MAX_TEXT:
        return text
    return f"{text[: _MAX_TEXT // 2]} … {text[-_MAX_TEXT // 2 :]}"
