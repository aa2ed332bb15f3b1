"""A consumer's connection to its agent: JSON lines, with frame data after each response."""

from __future__ import annotations

import contextlib
import http.client
import json
import logging
import os
import selectors
import socket
import threading
import time
from collections.abc import Sequence
from typing import Any, BinaryIO, cast

from .._errors import InvalidArgumentError, UnavailableError, error_from_json
from .._transport.http import Agent, NoResponseError
from .._transport.redis import read_exactly
from .._transport.upgrade import read_answer, upgrade_request
from .memory import Memory
from .response import decode_response
from .run_ends import RunEnds

_log = logging.getLogger("framedb")

type Request = dict[str, Any]
type Delivered = list[tuple[dict[str, Any], memoryview]]  # the description and data of each frame

_MAX_ERROR = 64 << 10  # bytes that are read of a refusal
_PROTOCOL = "framedb-consume"
_TIMEOUT_MARGIN = 15.0  # seconds beyond the time that the agent was asked to wait
_DIAL_TIMEOUT = 5.0  # seconds
_NOTIFY_TIMEOUT = 0.5  # seconds; the lock may be held by the code that a signal has interrupted
_MAX_FRAME_BYTES = 512 << 20
# json.dumps would make an encoder for each request. Escapes would count against the limit of a forwarded meta.
_encode = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False).encode


def _encode_request(request: Request) -> str:
    """Return a request as JSON. The meta of a forwarded frame is JSON already."""
    forward = request.get("forward")
    if not isinstance(forward, dict) or "meta_text" not in forward:
        return _encode(request)

    fields = dict(forward)
    meta = fields.pop("meta_text")
    others = {key: value for key, value in request.items() if key != "forward"}
    unclosed = _encode({**others, "forward": fields}).removesuffix("}}")
    return f'{unclosed},"meta":{meta}}}}}'


class NotAdmittedError(UnavailableError):
    """The consumer has to wait, as when a former version of its program is still connected."""


class ConsumerConnection:
    """One connection. Several threads may ask; each reads its own answer when its turn comes."""

    def __init__(self, agent: Agent, hello: Request, ends: RunEnds) -> None:
        """Connect. Raises Error for a refusal, and NoResponseError."""
        self.agent, self._ends = agent, ends
        self.broken = False
        self.last_seen = time.monotonic()  # when the agent last gave a sign of life
        self._write_lock = threading.Lock()
        self._unread = 0  # answers to `notify` that the next request has to skip
        self._lock = threading.RLock()  # for the fields below
        self._turn = threading.Condition(self._lock)
        self._requests = self._responses = 0  # answers come in the order of the requests
        self._users = 0  # threads that use the socket; the last one closes it
        self._closed = threading.Event()
        try:
            self._socket = agent.dial(_DIAL_TIMEOUT)
        except OSError as e:
            raise NoResponseError(agent, e, sent=False) from e
        self._in = cast(BinaryIO, self._socket.makefile("rb", 64 << 10))
        self._memory: Memory | None = None
        try:
            self._upgrade()
            self._socket.settimeout(_TIMEOUT_MARGIN)
            self._open_memory()
            self._send({**hello, "memory": self._memory.number} if self._memory else hello)
            self.greeting = self._read_line()
            if self.greeting.get("wait"):
                raise NotAdmittedError(self.greeting["error"]["message"])
            if self.greeting.get("error"):
                raise error_from_json(self.greeting["error"])
        except (OSError, json.JSONDecodeError, http.client.HTTPException) as e:
            self.close()
            raise NoResponseError(agent, e, sent=True) from e
        except BaseException:
            self.close()
            raise

    def _open_memory(self) -> None:
        if not self.agent.address.socket:
            return
        try:
            self._memory = Memory(self.agent.address.socket, self.agent.token, _TIMEOUT_MARGIN)
            self._memory.start_flushing()
        except OSError as e:
            _log.debug("shared memory is unavailable, so frames are copied: %s", e)

    def _upgrade(self) -> None:
        self.agent.has_new_token()
        self._socket.sendall(upgrade_request("/v1/consume", _PROTOCOL, self.agent.headers()))
        answer = read_answer(self._in)
        if not answer.accepts(_PROTOCOL):
            ends_by_closing = answer.headers.get("Connection") == "close"  # as the refusal of plain HTTP does
            length = int(answer.headers.get("Content-Length") or (_MAX_ERROR if ends_by_closing else 0))
            body = self._in.read(min(length, _MAX_ERROR))
            error = self.agent.decode_error(max(answer.status or 500, 400), answer.headers, body)
            if getattr(error, "field", "") == "source":  # the agent took the request for one of plain HTTP
                raise InvalidArgumentError(
                    f"a proxy at {self.agent.address} has dropped the header Upgrade",
                    remedy="let it pass Upgrade and Connection, as docs/consumer-protocol.md shows for nginx",
                )
            raise error

    def _send(self, message: Request, payload: Sequence[memoryview] = ()) -> None:
        try:
            self._socket.sendall(_encode_request(message).encode(errors="backslashreplace") + b"\n")
            for part in payload:
                sent = 0
                while sent < len(part):  # with `sendall`, the socket's timeout would bound the whole transfer
                    sent += self._socket.send(part[sent:])
        except BaseException:
            if payload:  # the agent would take the next request for the rest of the data
                self.close()
            raise

    def _read_line(self) -> dict[str, Any]:
        line = self._in.readline()
        if not line.endswith(b"\n"):
            raise ConnectionResetError("the agent closed the connection")
        self.last_seen = time.monotonic()
        response = decode_response(line)
        if "ended" in response or "all_ended" in response:
            self._ends.record(response)
        return response

    def request(self, request: Request, payload: Sequence[memoryview] = ()) -> Delivered:
        """Send a request with the bytes that follow its line, and return the frames or the named data of its answer.

        Raises Error for a refusal, and NoResponseError if the connection breaks. After any other exception, such as
        Ctrl-C, the response may be partly read, so the caller must close the connection.
        """
        self._retain()
        try:
            with self._write_lock:
                ticket, self._requests, unread, self._unread = self._requests, self._requests + 1, self._unread, 0
                self._send(request, payload)
            if self._responses != ticket:
                with self._turn:
                    self._turn.wait_for(lambda: self._responses == ticket or self.broken)
            if self.broken:
                raise ConnectionResetError("the connection broke")
            timeout = (request.get("wait_ms", 0) + request.get("linger_ms", 0)) / 1000 + _TIMEOUT_MARGIN
            if timeout != self._socket.gettimeout():  # setting it is a system call
                self._socket.settimeout(timeout)
            for _ in range(unread):
                self._read_line()
            response = self._read_line()
            frames = self._frames([response["data"]] if "data" in response else response.get("frames") or [])
            with self._lock:
                self._responses += 1
                if self._users > 1:
                    self._turn.notify_all()
        except (OSError, ValueError) as e:
            self.close()
            raise NoResponseError(self.agent, e, sent=True) from e
        finally:
            self._release()
        for note in response.get("notes", ()):
            _log.warning("%s", note)
        if response.get("error"):
            raise error_from_json(response["error"])
        return frames

    def notify(self, request: Request) -> None:
        """Send a request that takes no frames, and do not wait for its answer. A failure closes the connection."""
        if not self._write_lock.acquire(timeout=_NOTIFY_TIMEOUT):
            self.close()
            return
        self._retain()
        try:
            self._unread += 1
            self._send(request)
        except OSError:
            self.close()
        finally:
            self._write_lock.release()
            self._release()

    def _frames(self, descriptions: list[dict[str, Any]]) -> Delivered:
        """Read the frame data that follows the response, or locate it in shared memory."""
        memory, shared = self._memory, [d for d in descriptions if "memory" in d]
        sent = [self._data(d) for d in descriptions if "memory" not in d] if len(shared) < len(descriptions) else []
        if not shared:
            return list(zip(descriptions, sent, strict=True))
        if memory is None:
            raise ConnectionError("the agent named shared memory that was not asked for")
        views, copies = iter(memory.frames(shared)), iter(sent)
        return [(d, next(views if "memory" in d else copies)) for d in descriptions]

    def _data(self, description: dict[str, Any]) -> memoryview:
        length = description["length"]
        if not 0 <= length <= _MAX_FRAME_BYTES:
            raise ConnectionError(f"invalid frame length {length}")
        return read_exactly(self._in, length)

    def stays_open(self, seconds: float) -> bool:
        """Wait, and report whether the connection is still open. This notices its end between requests."""
        if not self._closed.wait(seconds) and self._write_lock.acquire(blocking=False):
            self._retain()
            try:
                if not self.is_waiting() and not self.broken and self._is_readable():
                    self._read_line()  # raises at the end of the connection
                    self._unread = max(0, self._unread - 1)
            except OSError, ValueError:
                self.close()
            finally:
                self._write_lock.release()
                self._release()
        return not self.broken

    def is_waiting(self) -> bool:
        """Report whether a request waits for its answer."""
        return self._requests != self._responses

    def _is_readable(self) -> bool:
        with selectors.DefaultSelector() as selector:
            selector.register(self._socket, selectors.EVENT_READ)
            return bool(selector.select(0))

    def _retain(self) -> None:
        with self._lock:
            self._users += 1

    def _release(self) -> None:
        with self._lock:
            self._users -= 1
            if self.broken and not self._users:
                self._in.close()
                self._socket.close()
                self._memory = None  # it stays open while its views exist

    def close(self) -> None:
        """Close the connection. The agent redelivers the unacknowledged frames."""
        with self._lock:
            self._users += 1
            self.broken = True
            self._turn.notify_all()
        self._closed.set()
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)  # ends what threads read and wait for
        self._release()

    def forget(self) -> None:
        """Close a child process's copy of the connection, which its parent goes on to use."""
        self.broken = True
        with contextlib.suppress(OSError):
            os.close(self._socket.detach())
