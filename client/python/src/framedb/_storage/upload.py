"""A put whose bytes the program hands over piece by piece. It needs no thread."""

from __future__ import annotations

import contextlib
import http.client
import io
import re
import ssl
import threading
from collections.abc import Callable, Iterator, Mapping

from .._errors import Error
from .._fork import register
from .._transport.client import Client, final_error
from .._transport.http import Agent, NoResponseError, Response
from .._transport.patience import patient_response
from .object_values import ObjectInfo
from .spool import Spool

_BUFFER_SIZE = 1 << 20
_NETWORK_ERRORS = (OSError, http.client.HTTPException)
_FINAL_STATUS = re.compile(rb"HTTP/1\.\d [2-5]")


class Upload:
    """Collects the bytes of one object. Once a call has failed, nothing is stored, and each later call fails too.

    An object that fits the buffer or the spool is an ordinary put, which can be repeated and may take any time to
    write. A larger one is streamed. `check_cancelled` is called before the stream's end, and may raise an error.
    """

    def __init__(
        self,
        put_whole: Callable[[bytes | io.FileIO], ObjectInfo],
        begin_stream: Callable[[], StreamedPut],
        check_cancelled: Callable[[], None],
        spool_limit: int,
    ) -> None:
        self._put_whole, self._begin_stream, self._check_cancelled = put_whole, begin_stream, check_cancelled
        self._lock = threading.RLock()
        self._buffer = bytearray()
        self._spool = Spool(spool_limit)
        self._stream: StreamedPut | None = None
        self._failure: Error | None = None
        self.size = 0
        self.is_over = False
        register(self)

    def has_room(self, size: int) -> bool:
        """Report whether a write of this size would only fill the buffer."""
        return len(self._buffer) + size <= _BUFFER_SIZE

    def write(self, data: memoryview) -> None:
        """Add bytes to the object."""
        with self._step():
            if not self.has_room(len(data)):
                self._pass_on(self._buffer)
                self._buffer = bytearray()

            if self.size + len(data) > _BUFFER_SIZE and len(data) >= _BUFFER_SIZE:
                self._pass_on(data)
            else:
                self._buffer += data
            self.size += len(data)

    def _pass_on(self, data: bytearray | memoryview) -> None:
        """Add bytes to the spool. Once that is full, the stream takes its place."""
        if self._stream is None:
            if not data or self._spool.add(data):
                return

            self._stream = self._begin_stream()
            if file := self._spool.file:
                file.seek(0)
                while piece := file.read(_BUFFER_SIZE):
                    self._stream.send(memoryview(piece))
            self._spool.close()

        self._stream.send(data)

    def finish(self) -> ObjectInfo:
        """Store the object."""
        with self._step(), contextlib.closing(self):
            if self.size == len(self._buffer):
                return self._put_whole(bytes(self._buffer))

            self._pass_on(self._buffer)
            if self._stream:
                self._check_cancelled()
                return self._stream.finish()

            assert self._spool.file is not None
            self._spool.file.seek(0)
            return self._put_whole(self._spool.file)

    def check(self) -> None:
        """Raise the error that has ended the upload."""
        if self.is_over:
            raise self._failure or Error("the upload was interrupted, or belongs to another process")

    def close(self) -> None:
        """Release the bytes and the connection. The agent drops a stream that has not had its end."""
        with self._lock:
            self.is_over = True
            self._buffer = bytearray()
            self._spool.close()
            if self._stream:
                self._stream.close()

    def after_fork(self) -> None:
        """Leave the upload to the parent."""
        self._lock = threading.RLock()
        self.close()

    @contextlib.contextmanager
    def _step(self) -> Iterator[None]:
        with self._lock:
            self.check()
            try:
                yield
            except BaseException as e:
                self._failure = e if isinstance(e, Error) else None
                self.close()
                raise


class StreamedPut:
    """One PUT with a chunked body, on a connection of its own."""

    def __init__(self, client: Client, agent: Agent) -> None:
        self._client, self._agent = client, agent
        try:
            self._socket = agent.dial(client.settings.timeout)
        except OSError as e:
            raise NoResponseError(agent, e, sent=False) from e
        self._response = patient_response(agent.is_alive)(self._socket, "PUT")

    @classmethod
    def begin(cls, client: Client, target: str, headers: Mapping[str, str]) -> StreamedPut:
        """Return a put that an agent has admitted. No byte is sent before that, so a busy agent can be asked again."""

        def attempt(agent: Agent) -> StreamedPut:
            put = cls(client, agent)
            try:
                put._ask(target, headers)
            except BaseException as e:
                put.close()
                if isinstance(e, Error) and e.code == "unauthorized" and agent.has_new_token():
                    return attempt(agent)
                raise
            return put

        return client.run(attempt)

    def _ask(self, target: str, headers: Mapping[str, str]) -> None:
        """Send the headers, and wait for "100 Continue". Raises the agent's refusal."""
        fields = {**self._agent.headers(), **headers, "Transfer-Encoding": "chunked", "Expect": "100-continue"}
        lines = [f"PUT {target} HTTP/1.1", *(f"{name}: {value}" for name, value in fields.items()), "", ""]
        try:
            self._socket.sendall("\r\n".join(lines).encode("latin-1"))
            start = self._response.fp.peek()  # http.client skips "100 Continue" when it reads the answer
        except OSError as e:
            raise NoResponseError(self._agent, e, sent=False) from e

        if not start or _FINAL_STATUS.match(start):
            raise self._refusal()

    def send(self, data: bytearray | memoryview) -> None:
        """Send the next bytes. Raises the agent's refusal, or UnavailableError."""
        if not data:  # an empty chunk would end the body
            return

        with self._failing(is_complete=False):
            self._send(b"%x\r\n" % len(data))
            for start in range(0, len(data), _BUFFER_SIZE):  # the timeout applies to each piece
                self._send(memoryview(data)[start : start + _BUFFER_SIZE])
            self._send(b"\r\n")

    def finish(self) -> ObjectInfo:
        """End the body, which stores the object."""
        with self._failing(is_complete=True):
            self._send(b"0\r\n\r\n")
            return ObjectInfo.of(self._answer().json())

    def close(self) -> None:
        """Close the connection."""
        self._response.close()
        self._socket.close()

    def _send(self, data: bytes | memoryview) -> None:
        try:
            self._socket.sendall(data)
        except ConnectionError, ssl.SSLError:
            raise self._refusal() from None  # the agent has closed the connection, and its answer says why
        except OSError as e:
            raise NoResponseError(self._agent, e, sent=True) from e

    def _answer(self) -> Response:
        try:
            self._response.begin()
            answer = Response(self._response)
            answer.body = self._response.read()
        except _NETWORK_ERRORS as e:
            raise NoResponseError(self._agent, e, sent=True) from e

        if answer.status >= 300:
            raise self._agent.decode_error(answer.status, answer.headers, answer.body)
        return answer

    def _refusal(self) -> Error:
        """Return the error in an answer that has come before the body's end."""
        try:
            answer = self._answer()
        except Error as e:
            return e
        return Error(f"{self._agent.address} answered {answer.status} before the upload's end: is the address right?")

    @contextlib.contextmanager
    def _failing(self, is_complete: bool) -> Iterator[None]:
        """Report a lost agent as other calls do. It can have stored the object only if the body was complete."""
        try:
            yield
        except NoResponseError as e:
            self._client.mark_failed(self._agent)
            raise final_error(e, uncertain=is_complete) from e
