"""A consumer's connection to its agent: JSON lines, with frame data after each response."""

from __future__ import annotations

import contextlib
import http.client
import json
import logging
import os
import select
import socket
import threading
from collections.abc import Callable
from typing import Any, BinaryIO, cast

from ._errors import error_of
from ._http import Agent, NoAnswerError
from ._memory import TIDY, Master, Memory
from ._redis import read_exactly

_log = logging.getLogger("framedb")

_PROTOCOL = "framedb-consume"
_SPARE = 15.0  # seconds beyond the time that the agent was asked to wait
_DIAL = 5.0  # seconds
_MOST = 512 << 20


class Line:
    """One connection. Several threads may ask; each reads its own answer when its turn comes."""

    def __init__(
        self, agent: Agent, hello: dict[str, Any], master_of: Callable[[str], Master | None] = lambda _: None
    ) -> None:
        """Connect. Raises Error for a refusal, and NoAnswerError."""
        self.agent = agent
        self.broken = False
        self._writing = threading.Lock()
        self._turn = threading.Condition()
        self._asked = self._answered = 0  # answers come in the order of the requests
        try:
            self._socket = agent.dial(_DIAL)
        except OSError as e:
            raise NoAnswerError(agent, e, sent=False) from e
        self._in = cast(BinaryIO, self._socket.makefile("rb", 64 << 10))
        self._master_of = master_of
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
            self.release()
            raise NoAnswerError(agent, e, sent=True) from e
        except BaseException:
            self.release()
            raise

    def _open_memory(self) -> None:
        if not self.agent.address.socket or not hasattr(socket, "SOCK_SEQPACKET"):
            return
        try:
            self._memory = Memory(self.agent.address.socket, self.agent.token, _SPARE)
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
            raise self.agent.refusal(max(code, 400), answered, body)

    def _send(self, message: dict[str, Any]) -> None:
        self._socket.sendall(json.dumps(message, separators=(",", ":")).encode() + b"\n")

    def _read_line(self) -> dict[str, Any]:
        line = self._in.readline()
        if not line.endswith(b"\n"):
            raise ConnectionResetError("the agent closed the connection")
        return cast("dict[str, Any]", json.loads(line))

    def ask(self, request: dict[str, Any]) -> list[tuple[dict[str, Any], memoryview]]:
        """Send a request, and return the description and data of each frame.

        Raises Error for a refusal, and NoAnswerError if the connection breaks. After any other exception, such as
        Ctrl-C, the response may be partly read, so the caller must close the connection.
        """
        try:
            with self._writing:
                mine, self._asked = self._asked, self._asked + 1
                self._send(request)
            with self._turn:
                self._turn.wait_for(lambda: self._answered == mine or self.broken)
            if self.broken:
                raise ConnectionResetError("the connection broke")
            wait = (request.get("wait_ms", 0) + request.get("linger_ms", 0)) / 1000
            self._socket.settimeout(wait + _SPARE)
            answer = self._read_line()
            frames = self._frames(answer.get("frames") or [])
            with self._turn:
                self._answered += 1
                self._turn.notify_all()
        except (OSError, ValueError) as e:
            self.close()
            raise NoAnswerError(self.agent, e, sent=True) from e
        if answer.get("error"):
            raise error_of(answer["error"])
        return frames

    def _frames(self, told: list[dict[str, Any]]) -> list[tuple[dict[str, Any], memoryview]]:
        """Read the frame data that follows the response, or locate it in shared memory."""
        sent = iter([self._data(t) for t in told if "memory" not in t])
        shared = [t for t in told if "memory" in t]
        lent = iter(self._memory.frames(shared, self._master_of) if shared and self._memory else ())
        return [(t, next(lent if "memory" in t else sent)) for t in told]

    def _data(self, told: dict[str, Any]) -> memoryview:
        length = told["length"]
        if not 0 <= length <= _MOST:
            raise ConnectionError(f"invalid frame length {length}")
        return read_exactly(self._in, length)

    def wait_broken(self) -> None:
        """Wait until the connection closes. Meanwhile, report released views to the agent."""
        poll = select.poll()
        poll.register(self._socket, getattr(select, "POLLRDHUP", 0))  # other systems report POLLHUP
        while not poll.poll(TIDY * 1000 if self._memory else None):
            if self._memory:
                with contextlib.suppress(OSError):  # the next frame finds out
                    self._memory.tidy()

    def close(self) -> None:
        """Close the connection. The agent redelivers the unacknowledged frames."""
        with self._turn:
            self.broken = True
            self._turn.notify_all()
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)  # ends what threads read and wait for

    def release(self) -> None:
        """Close the descriptor. The thread in `wait_broken` calls this, because it uses the descriptor last."""
        self.close()
        self._in.close()
        self._socket.close()

    def forget(self) -> None:
        """Close a child process's copy of the connection, which its parent goes on to use."""
        self.broken = True
        with contextlib.suppress(OSError):
            os.close(self._socket.detach())
