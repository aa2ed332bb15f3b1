"""Calls a job's function for the items that the agent sends, and decides what each outcome means."""

from __future__ import annotations

import contextlib
import logging
import math
import os
import socket
import threading
import time
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterable, Mapping, Set
from dataclasses import dataclass
from typing import Any

from ..._encoding.forms import BYTES, encode, is_file, table_library
from ..._errors import Error, InvalidArgumentError, UnavailableError, error_from_json
from ..._transport.client import Backoff, final_error, is_transient
from ..._transport.http import Agent, NoResponseError
from ..bad_input import is_bad_input
from ..bar import Bar, printable
from ..causes import TIMED_OUT, cause_of, clip
from ..executor.limiter import Permit
from ..executor.signals import Signals, Terminated, TimedOut
from ..item import JobItem
from ..rows import Rows, collect
from ..wire import MAX_DATA, Message
from .connection import Bell, Connection, Lease, upgrade
from .run import ProcessParts, ReorderedError, Run, check_order

_log = logging.getLogger("framedb")

_HOME_INTERVAL = 2.0  # seconds between two looks for the agent of this node
_TICK = 0.05  # seconds between two looks at a call that hangs
_CHANGED = ("precondition_failed", "not_found")


class Runner:
    """One worker, on one connection after the other. Only the one with the bar reports a lost agent."""

    def __init__(self, run: Run, bar: Bar | None) -> None:
        self._run, self._bar = run, bar
        self.connection: Connection | None = None  # the latest
        self._stored = 0  # on earlier connections
        self._lock = threading.Lock()  # no connection begins after `close`
        self._is_waiting = False  # the loss of the agent has been logged

    def serve(self, bell: Bell, signals: Signals) -> None:
        """Work until the agent ends the job, or the run stops. A lost connection is opened again."""
        client, backoff = self._run.client, self._new_backoff()

        while not self._run.stopping.is_set():
            try:
                agent, s = signals.call(client.run, self._upgrade)
            except Error as e:
                may_pass = isinstance(e, UnavailableError) or is_transient(e)
                if not may_pass or not self._is_patient():
                    raise
                signals.call(backoff.wait)
                continue

            connection = self._work(agent, s, bell, signals)
            if connection is None or self.end():
                return
            if connection.has_left:
                continue

            error = self._why_lost(agent, connection)
            if connection.has_worked and not connection.last:
                backoff = self._new_backoff()
            client.mark_failed(agent)
            if not signals.call(backoff.wait):
                raise final_error(error, uncertain=False)

    def end(self) -> Message | None:
        """Return the agent's `end`, unless that has only answered a goodbye."""
        connection = self.connection
        if connection and connection.last and connection.last["op"] == "end" and not connection.has_left:
            return connection.last
        return None

    def refusal(self) -> Error | None:
        """Return the agent's `error`, unless another connection may help."""
        last = self.connection.last if self.connection else None
        error = error_from_json(last["error"]) if last and last["op"] == "error" else None
        return error if error and not is_transient(error) else None

    def stored(self) -> int:
        """Return the number of its results, without those of a connection that was lost."""
        last = self.connection.last if self.connection else None
        return self._stored + int((last or {}).get("stored", 0))

    def close(self) -> None:
        """End the connection. The run must be stopping."""
        with self._lock:
            if self.connection:
                self.connection.close()

    def _upgrade(self, agent: Agent) -> tuple[Agent, socket.socket]:
        run = self._run
        return agent, upgrade(agent, run.target, run.hello(), run.client.settings.timeout, run.log_agent_warning)

    def _is_patient(self) -> bool:
        return self._run.first_agent is not None and self._run.client.settings.has_default_retry_for()

    def _new_backoff(self) -> Backoff:
        return Backoff(None if self._is_patient() else self._run.client.settings.retry_for)

    def _work(self, agent: Agent, s: socket.socket, bell: Bell, signals: Signals) -> Connection | None:
        """Return the connection once it has ended, or None if the run has stopped before it."""
        with self._lock:
            if self._run.stopping.is_set():
                s.close()
                return None
            self._stored = self.stored()
            connection = self.connection = Connection(
                s, self._run.hello(), bell, signals, self._bar, self._run.log_changed_function
            )

        self._run.first_agent = self._run.first_agent or agent
        with contextlib.closing(connection):
            _Worker(self._run, connection, signals, self._run.is_at_home(agent)).run()
        self._is_waiting &= not connection.has_worked
        return connection

    def _why_lost(self, agent: Agent, connection: Connection) -> Error:
        """Return why a connection has ended, or raise it if another one cannot help."""
        if refusal := self.refusal():
            raise refusal

        if connection.last:
            error = error_from_json(connection.last["error"])
        elif isinstance(connection.error, (OSError, ValueError)):
            error = NoResponseError(agent, connection.error, sent=True)
        else:
            raise connection.error or UnavailableError("the job belongs to the parent of this process")

        if self._bar and not self._is_waiting:
            self._is_waiting = True
            _log.warning("job %s has lost its agent, and waits for one: %s", self._run.name, printable(error.message))
        return error


@dataclass
class _FailedBatch:
    """A batch whose items are tried one by one. `open` has the IDs of those that have not succeeded yet."""

    size: int
    cause: str
    open: set[int]


class _Worker:
    """Processes the items of one connection."""

    def __init__(self, run: Run, connection: Connection, signals: Signals, is_at_home: bool) -> None:
        self._run, self._connection, self._signals = run, connection, signals
        self._failed_batch: _FailedBatch | None = None
        self._places = 0  # of the run's trial
        self._next_home_check = math.inf if is_at_home else time.monotonic() + _HOME_INTERVAL

    def run(self) -> None:
        """Return when the connection has ended. Any exception, such as Ctrl-C, makes the worker leave first."""
        connection, stopping = self._connection, self._run.stopping
        try:
            while not connection.has_ended and not stopping.is_set() and not self._is_home_back():
                if self._run.process_parts:
                    self._take_parts(self._run.process_parts)
                elif leases := connection.take(self._run.batch.size, self._has_other_business):
                    self._take_turn(leases)
        finally:
            self._give_back_places()
            connection.leave()

    def _take_parts(self, process: ProcessParts) -> None:
        """Process the next object of a job on rows or frames. Its parts wait for the limiter and the trial."""
        connection = self._connection
        if leases := connection.take(1, self._has_other_business):
            with self._run.turns.take(connection, leases):
                if not self._run.stopping.is_set() and connection.start(leases):
                    process(connection, self._signals, leases[0], self._answer_unread)

    def _take_turn(self, taken: list[Lease]) -> None:
        """Wait until the run allows a call, and make it."""
        connection, limiter, stopping = self._connection, self._run.limiter, self._run.stopping

        def is_unwanted() -> bool:
            return stopping.is_set() or connection.has_ended or all(lease.is_revoked for lease in taken)

        leases = self._within_limit(taken, is_unwanted) if self._run.trial else taken
        if not leases:
            return

        names = [lease.name for lease in leases]
        permit = limiter.try_acquire(names, is_unwanted)
        if not permit:
            connection.blame_nothing()
            permit = self._signals.call(limiter.acquire, names, is_unwanted)
        if not permit:
            self._return(leases)
            return

        with permit, self._run.turns.take(connection, leases):
            if not stopping.is_set() and connection.start(leases) and self._outwait_earlier_call(leases, is_unwanted):
                self._process(leases, permit)

    def _within_limit(self, leases: list[Lease], is_unwanted: Callable[[], bool]) -> list[Lease]:
        """Return the items for which the trial has places, and give up the others."""
        if not self._places and self._run.trial:
            self._connection.blame_nothing()
            self._places = self._signals.call(self._run.trial.take, len(leases), is_unwanted)

        self._return(leases[self._places :])
        return leases[: self._places]

    def _give_back_places(self) -> None:
        if self._places and self._run.trial:
            self._run.trial.give_back(self._places)
            self._places = 0

    def _note_outcome(self, item: JobItem, cause: Message | None) -> None:
        if cause:
            self._run.log_failure(item.key, cause)
        if self._places and self._run.trial:
            self._places -= 1
            self._run.trial.spend(item.key, cause)

    def _outwait_earlier_call(self, leases: list[Lease], is_unwanted: Callable[[], bool]) -> bool:
        """Let an attempt time out without a call, rather than lose a scarce thread to an object that hangs already."""
        run, connection = self._run, self._connection
        if not run.has_timeout or not run.turns.must_spare(connection, run.workers):
            return True

        while not is_unwanted():
            if not run.turns.must_spare(connection, run.workers):
                return connection.start(leases)
            time.sleep(_TICK)
        self._return(leases)
        return False

    def _return(self, leases: list[Lease]) -> None:
        for lease in leases:
            self._connection.answer({"op": "return", "id": lease.id})

    def _has_other_business(self) -> bool:
        self._give_back_places()  # it is asked while the worker has nothing to do
        return self._run.stopping.is_set() or time.monotonic() >= self._next_home_check

    def _is_home_back(self) -> bool:
        if time.monotonic() < self._next_home_check:
            return False

        self._connection.blame_nothing()
        is_back = self._run.go_home()
        self._next_home_check = time.monotonic() + _HOME_INTERVAL
        return is_back

    def _process(self, leases: list[Lease], permit: Permit) -> None:
        items = [JobItem(self._run.client, lease.fields, lease.data, self._run.prefix) for lease in leases]
        try:
            values = self._call(self._apply, items, leases, leases=leases)
        except TimedOut:
            self._return(leases)
        except ReorderedError:
            self._run.batch.end_batches()
            self._connection.try_alone(leases)
        except BaseException as e:
            self._raise_if_deliberate(e)
            if permit.fail(e):
                self._return(
                    [lease for lease, item in zip(leases, items, strict=True) if not self._answer_unread(lease, item)]
                )
            else:
                self._handle_error(leases, items, e)
        else:
            permit.succeed()
            self._note_success(leases)
            for lease, item, value in zip(leases, items, values, strict=True):
                self._handle_value(lease, item, value)
        finally:
            for item in items:
                item._release()

        if self._run.has_timeout and len(leases) == 1 and leases[0].is_revoked:
            self._note_outcome(items[0], TIMED_OUT)

    def _note_success(self, leases: list[Lease]) -> None:
        failed = self._failed_batch
        if failed is None or leases[0].id not in failed.open:
            self._run.batch.note_success(len(leases))
            return

        failed.open.remove(leases[0].id)
        if not failed.open:
            self._run.batch.halve(failed.size, failed.cause)

    def _call(self, function: Callable[..., Any], *arguments: Any, leases: list[Lease]) -> Any:
        """Call the user's code. If that has swallowed Ctrl-C, its value may be incomplete, and is dropped."""
        value = self._signals.call(function, *arguments, is_revoked=lambda: all(lease.is_revoked for lease in leases))
        self._raise_stop()
        return value

    def _raise_if_deliberate(self, error: BaseException) -> None:
        """Let a stop signal or an exit end the worker. Anything else, such as a library's panic, fails the object."""
        self._raise_stop()
        if isinstance(error, (KeyboardInterrupt, SystemExit, Terminated)):
            raise error

    def _raise_stop(self) -> None:
        if self._signals.stop:
            raise self._signals.stop

    def _resolve(self, value: Any, leases: list[Lease]) -> Any:
        """Return what a coroutine returns, or a plain generator for an asynchronous one."""
        if not isinstance(value, (Coroutine, AsyncGenerator)):
            return value

        from ..executor.tasks import iterate, wait_for

        def is_unwanted() -> bool:
            return self._connection.has_ended or all(lease.is_revoked for lease in leases)

        return wait_for(value, is_unwanted) if isinstance(value, Coroutine) else iterate(value, is_unwanted)

    def _apply(self, items: list[JobItem], leases: list[Lease]) -> list[Any]:
        """Return the function's value for each item."""
        if not self._run.has_batches:
            return [collect(self._resolve(self._run.function(items[0]), leases))]

        given = list(items)
        returned = self._resolve(self._run.function(given), leases)
        remedy = "with batch=, return a list with one result for each item, in their order"
        is_list = isinstance(returned, Iterable) and not isinstance(returned, (str, bytes, Mapping, Set))
        if not is_list or table_library(returned) or is_file(returned):
            message = f"the function has returned a value of the type {type(returned).__name__}"
            raise InvalidArgumentError(message, remedy=remedy)

        values = list(map(collect, returned))
        check_order(given, items)
        if len(values) != len(items):
            message = f"the function has returned {len(values)} results for {len(items)} items"
            raise InvalidArgumentError(message, remedy=remedy)
        return values

    def _handle_error(self, leases: list[Lease], items: list[JobItem], error: BaseException) -> None:
        if len(leases) == 1:
            self._fail(leases[0], items[0], error)
            return

        _log.info("a batch has failed, so its items are tried one by one: %r", error)
        self._failed_batch = _FailedBatch(len(leases), cause_of(error)["message"], {lease.id for lease in leases})
        pairs = zip(leases, items, strict=True)
        self._connection.try_alone([lease for lease, item in pairs if not self._answer_unread(lease, item)])

    def _handle_value(self, lease: Lease, item: JobItem, value: Any) -> None:
        if self._answer_unread(lease, item):
            return

        lease.has_read_source = item._has_read_source
        try:
            if is_file(value):
                self._send_file(lease, value)
            else:
                self._send_bytes(lease, *encode(value))
            self._run.has_succeeded = True
            if not lease.is_revoked:
                self._note_outcome(item, None)
        except TimedOut:
            self._connection.answer({"op": "return", "id": lease.id})
        except BaseException as e:
            self._raise_if_deliberate(e)
            self._fail(lease, item, e, is_final=isinstance(e, InvalidArgumentError))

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
        message: Message = {"op": "result", "id": lease.id, "content_type": content_type, "more": more}
        if lease.has_read_source:
            message["read_source"] = True
        self._connection.answer(message, data)

    def _fail(self, lease: Lease, item: JobItem, error: BaseException, is_final: bool = False) -> None:
        """`is_final` means that the call has succeeded, and another one would be wasted."""
        self._signals.call(item._read_error, True)
        if not self._answer_unread(lease, item):
            cause = cause_of(error)
            if is_bad_input(item, error):
                cause["bad_input"] = is_final = True
            answer = {"op": "fail", "id": lease.id, "final": is_final, "read_source": item._has_read_source}
            self._connection.answer({**answer, **cause, "outage_ms": round(1000 * self._run.limiter.outage())})
            self._note_outcome(item, cause)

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
            answer = {"op": "return", "message": clip(f"an object of bucket {item.bucket} cannot be read: {error}")}
        self._connection.answer({**answer, "id": lease.id, "read_source": item._has_read_source})
        return True
