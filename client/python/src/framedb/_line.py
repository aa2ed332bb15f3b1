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
from typing import Any, BinaryIO, TypeAlias, cast

from ._answer import decode_answer
from ._ends import Ends
from ._errors import UnavailableError, error_of
from ._http import Agent, NoAnswerError
from ._memory import Memory
from ._redis import read_exactly

_log = logging.getLogger("framedb")

Request: TypeAlias = dict[str, Any]
Delivered: TypeAlias = list[tuple[dict[str, Any], memoryview]]  # the description and data of each frame

_PROTOCOL = "framedb-consume"
_SPARE = 15.0  # seconds beyond the time that the agent was asked to wait
_DIAL = 5.0  # seconds
_TELL_WITHIN = 0.5  # seconds; the lock may be held by the code that a signal has interrupted
_MOST = 512 << 20
_encode = json.JSONEncoder(separators=(",", ":")).encode  # json.dumps would make an encoder for each request


class NoGroupsError(UnavailableError):
    """The agent has no consumer groups. `refusal` is its answer."""

    def __init__(self, agent: Agent, refusal: Exception) -> None:
        super().__init__(f"{agent.address} has no consumer groups: {refusal}")
        self.refusal = refusal


class Line:
    """One connection. Several threads may ask; each reads its own answer when its turn comes."""

    def __init__(self, agent: Agent, hello: Request, ends: Ends) -> None:
        """Connect. Raises Error for a refusal, NoGroupsError and NoAnswerError."""
        self.agent, self._ends = agent, ends
        self.broken = False
        self.heard = time.monotonic()  # when the agent last gave a sign of life
        self._writing = threading.Lock()
        self._owed = 0  # answers to `tell` that the next request has to skip
        self._lock = threading.RLock()  # for the fields below
        self._turn = threading.Condition(self._lock)
        self._asked = self._answered = 0  # answers come in the order of the requests
        self._users = 0  # threads that use the socket; the last one closes it
        self._ended = threading.Event()
        try:
            self._socket = agent.dial(_DIAL)
        except OSError as e:
            raise NoAnswerError(agent, e, sent=False) from e
        self._in = cast(BinaryIO, self._socket.makefile("rb", 64 << 10))
        self._memory: Memory | None = None
        try:
            self._upgrade()
            self._socket.settimeout(_SPARE)
            self._open_memory()
            self._send({**hello, "memory": self._memory.number} if self._memory else hello)
            self.answer = self._read_line()
            if self.answer.get("error"):
                raise error_of(self.answer["error"])
        except (OSError, json.JSONDecodeError, http.client.HTTPException) as e:
            self.close()
            raise NoAnswerError(agent, e, sent=True) from e
        except BaseException:
            self.close()
            raise

    def _open_memory(self) -> None:
        if not self.agent.address.socket:
            return
        try:
            self._memory = Memory(self.agent.address.socket, self.agent.token, _SPARE)
            self._memory.tidy_soon()
        except OSError as e:
            _log.debug("shared memory is unavailable, so frames are copied: %s", e)

    def _upgrade(self) -> None:
        self.agent.has_new_token()
        headers = {**self.agent.headers(), "Connection": "Upgrade", "Upgrade": _PROTOCOL}
        lines = [f"{name}: {value}" for name, value in headers.items()]
        self._socket.sendall("\r\n".join(["GET /v1/consume HTTP/1.1", *lines, "\r\n"]).encode())
        status = self._in.readline(1024).split()
        answered = http.client.parse_headers(self._in)
        if len(status) < 2 or status[1] != b"101":
            body = self._in.read(min(int(answered.get("Content-Length") or 0), 64 << 10))
            code = int(status[1]) if len(status) > 1 and status[1].isdigit() else 500
            refusal = self.agent.refusal(max(code, 400), answered, body)
            raise NoGroupsError(self.agent, refusal) if code in (404, 405) else refusal

    def _send(self, message: Request) -> None:
        self._socket.sendall(_encode(message).encode() + b"\n")

    def _read_line(self) -> dict[str, Any]:
        line = self._in.readline()
        if not line.endswith(b"\n"):
            raise ConnectionResetError("the agent closed the connection")
        self.heard = time.monotonic()
        answer = decode_answer(line)
        if "ended" in answer or "all_ended" in answer:
            self._ends.note(answer)
        return answer

    def ask(self, request: Request) -> Delivered:
        """Send a request, and return the frames of its answer.

        Raises Error for a refusal, and NoAnswerError if the connection breaks. After any other exception, such as
        Ctrl-C, the response may be partly read, so the caller must close the connection.
        """
        self._enter()
        try:
            with self._writing:
                mine, self._asked, owed, self._owed = self._asked, self._asked + 1, self._owed, 0
                self._send(request)
            if self._answered != mine:
                with self._turn:
                    self._turn.wait_for(lambda: self._answered == mine or self.broken)
            if self.broken:
                raise ConnectionResetError("the connection broke")
            timeout = (request.get("wait_ms", 0) + request.get("linger_ms", 0)) / 1000 + _SPARE
            if timeout != self._socket.gettimeout():  # setting it is a system call
                self._socket.settimeout(timeout)
            for _ in range(owed):
                self._read_line()
            answer = self._read_line()
            frames = self._frames(answer.get("frames") or [])
            with self._lock:
                self._answered += 1
                if self._users > 1:
                    self._turn.notify_all()
        except (OSError, ValueError) as e:
            self.close()
            raise NoAnswerError(self.agent, e, sent=True) from e
        finally:
            self._leave()
        if answer.get("error"):
            raise error_of(answer["error"])
        return frames

    def tell(self, request: Request) -> None:
        """Send a request that takes no frames, and do not wait for its answer. A failure closes the connection."""
        if not self._writing.acquire(timeout=_TELL_WITHIN):
            self.close()
            return
        self._enter()
        try:
            self._owed += 1
            self._send(request)
        except OSError:
            self.close()
        finally:
            self._writing.release()
            self._leave()

    def _frames(self, told: list[dict[str, Any]]) -> Delivered:
        """Read the frame data that follows the response, or locate it in shared memory."""
        memory, shared = self._memory, [t for t in told if "memory" in t]
        sent = [self._data(t) for t in told if "memory" not in t] if len(shared) < len(told) else []
        if not shared:
            return list(zip(told, sent, strict=True))
        if memory is None:
            raise ConnectionError("the agent named shared memory that was not asked for")
        lent, copies = iter(memory.frames(shared)), iter(sent)
        return [(t, next(lent if "memory" in t else copies)) for t in told]

    def _data(self, told: dict[str, Any]) -> memoryview:
        length = told["length"]
        if not 0 <= length <= _MOST:
            raise ConnectionError(f"invalid frame length {length}")
        return read_exactly(self._in, length)

    def lasts(self, seconds: float) -> bool:
        """Wait, and report whether the connection is still open. This notices its end between requests."""
        if not self._ended.wait(seconds) and self._writing.acquire(blocking=False):
            self._enter()
            try:
                if self._asked == self._answered and not self.broken and self._is_readable():
                    self._read_line()  # raises at the end of the connection
                    self._owed = max(0, self._owed - 1)
            except (OSError, ValueError):
                self.close()
            finally:
                self._writing.release()
                self._leave()
        return not self.broken

    def _is_readable(self) -> bool:
        with selectors.DefaultSelector() as selector:
            selector.register(self._socket, selectors.EVENT_READ)
            return bool(selector.select(0))

    def _enter(self) -> None:
        with self._lock:
            self._users += 1

    def _leave(self) -> None:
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
        self._ended.set()
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)  # ends what threads read and wait for
        self._leave()

    def forget(self) -> None:
        """Close a child process's copy of the connection, which its parent goes on to use."""
        self.broken = True
        with contextlib.suppress(OSError):
            os.close(self._socket.detach())
