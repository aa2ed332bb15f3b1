"""A connection to Redis: commands as lists, replies as Python values, large values without a second copy."""

from __future__ import annotations

import os
import select
import socket
import ssl
from collections.abc import Sequence
from types import BuiltinFunctionType
from typing import Any, BinaryIO, NamedTuple, cast

from .settings import dial_unix
from .tls import Dialer

type Argument = str | int | bytes | bytearray | memoryview | FileCopy

_TIMEOUT = 5.0  # seconds for an answer
_LARGE_VALUE = 16 << 10  # values of this size or more are sent and received without a copy
_MAX_VALUE_BYTES = 512 << 20
_BYTES = (bytes, bytearray, memoryview)


class FileCopy(NamedTuple):
    """A value that a memory file holds too. Over a unix socket, Redis reads it straight from the file's pages.

    After an exception, Redis may do so at any later time, so that part of the file must never change again.
    """

    value: bytes | memoryview
    file: int
    offset: int


class RedisError(Exception):
    """Redis refused a command. `code` is the first word of its answer, such as READONLY."""

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.code = text.split(" ", 1)[0]


class Connection:
    """One connection to a Redis server. It is for one thread at a time."""

    def __init__(
        self, address: str | tuple[str, int], password: str = "", timeout: float = 0.0, dialer: Dialer | None = None
    ) -> None:
        timeout = timeout or _TIMEOUT
        self.address = address
        if isinstance(address, str):
            self._socket = dial_unix(address, timeout)
        else:
            self._socket = (dialer or Dialer()).dial(address)
            self._socket.settimeout(timeout)
        self._tls = isinstance(self._socket, ssl.SSLSocket)
        self._in = cast(BinaryIO, self._socket.makefile("rb", 64 << 10))
        self.sent = False  # whether the last pipeline left this program
        # Windows has no poll, and libraries of green threads replace it.
        self._poll = select.poll() if isinstance(getattr(select, "poll", None), BuiltinFunctionType) else None
        if self._poll:
            self._poll.register(self._socket, select.POLLIN)
        if password:
            try:
                self.execute("AUTH", *_auth_arguments(password))
            except BaseException:
                self.close()
                raise

    def execute(self, *command: Argument) -> Any:
        """Send one command and return its reply. Raises RedisError, and OSError for a broken connection."""
        (reply,) = self.pipeline([command])
        if isinstance(reply, RedisError):
            raise reply
        return reply

    def pipeline(self, commands: Sequence[Sequence[Argument]]) -> list[Any]:
        """Send commands at once and return their replies; a refusal is a RedisError among them."""
        self.sent = False
        buffer = bytearray()
        for command in commands:
            buffer += b"*%d\r\n" % len(command)
            for argument in command:
                if isinstance(argument, FileCopy):
                    self._send_file(buffer, argument)
                    buffer = bytearray(b"\r\n")
                    continue
                if not isinstance(argument, _BYTES):
                    text = str(argument).encode()
                    buffer += b"$%d\r\n%b\r\n" % (len(text), text)
                    continue
                size = argument.nbytes if isinstance(argument, memoryview) else len(argument)
                buffer += b"$%d\r\n" % size
                if size >= _LARGE_VALUE:
                    self._send_large(buffer, argument)
                    buffer = bytearray()
                else:
                    buffer += argument
                buffer += b"\r\n"
        self.sent = True
        self._socket.sendall(buffer)
        return [self._reply() for _ in commands]

    def _send_large(self, head: bytearray, value: bytes | bytearray | memoryview) -> None:
        """Send a large value with what precedes it, in one system call where that is possible."""
        done = self._socket.sendmsg((head, value)) if hasattr(self._socket, "sendmsg") and not self._tls else 0
        if done < len(head):
            self._socket.sendall(head[done:])
        if rest := memoryview(value).cast("B")[max(0, done - len(head)) :]:
            self._socket.sendall(rest)

    def _send_file(self, head: bytearray, copy: FileCopy) -> None:
        """Send what precedes a value, its length and the value."""
        value, sent = memoryview(copy.value).cast("B"), 0
        self._socket.sendall(head + b"$%d\r\n" % len(value))
        if isinstance(self.address, str) and self._poll:
            writable = select.poll()
            writable.register(self._socket, select.POLLOUT)
            while sent < len(value):
                if not writable.poll(1000 * (self._socket.gettimeout() or -1)):
                    raise TimeoutError("timed out")
                try:
                    sent += os.sendfile(self._socket.fileno(), copy.file, copy.offset + sent, len(value) - sent)
                except BlockingIOError:
                    continue
                except OSError:
                    break  # a sandbox forbids it, or sendall reports the error too
        if sent < len(value):
            self._socket.sendall(value[sent:])

    def get(self, keys: Sequence[str], batch_bytes: int = 1 << 20) -> list[Any]:
        """Return the reply to GET for each key, asking for `batch_bytes` or one value at a time.

        Redis counts unsent replies as used memory: large ones make it refuse writes or evict frames.
        """
        lengths = self.pipeline([["STRLEN", key] for key in keys]) if len(keys) > 1 else [0] * len(keys)
        batches: list[list[str]] = []
        total = 0
        for key, length in zip(keys, lengths, strict=True):
            size = length if isinstance(length, int) else 0  # GET reports the same error
            if not batches or total + size > batch_bytes:
                batches.append([])
                total = 0
            batches[-1].append(key)
            total += size
        return [reply for batch in batches for reply in self.pipeline([["GET", key] for key in batch])]

    def _reply(self) -> Any:
        line = self._in.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionResetError("Redis closed the connection")
        kind, rest = line[:1], line[1:-2]
        if kind == b"+":
            return rest.decode()
        if kind == b":":
            return int(rest)
        if kind == b"-":
            return RedisError(rest.decode(errors="replace"))
        if kind == b"$":
            return self._value(int(rest))
        if kind == b"*":
            n = int(rest)
            return None if n < 0 else [self._reply() for _ in range(n)]
        raise ConnectionError(f"not a Redis server: it sent {line[:20]!r}")

    def _value(self, size: int) -> bytes | memoryview | None:
        if size < 0:
            return None
        if size > _MAX_VALUE_BYTES:
            raise ConnectionError(f"invalid value length {size} in a Redis reply")
        value = read_exactly(self._in, size)
        self._in.read(2)
        return value if size >= _LARGE_VALUE else bytes(value)

    def is_idle(self) -> bool:
        """Report whether the connection can be used: Redis has not closed it meanwhile."""
        if self._poll:
            return not self._poll.poll(0)
        timeout = self._socket.gettimeout()
        self._socket.settimeout(0)
        try:
            self._socket.recv(1, 0 if self._tls else socket.MSG_PEEK)  # with any input, the connection is discarded
        except OSError as e:
            return isinstance(e, (BlockingIOError, ssl.SSLWantReadError))
        finally:
            self._socket.settimeout(timeout)
        return False

    def close(self) -> None:
        """Close the connection."""
        self._in.close()
        self._socket.close()

    def __del__(self) -> None:
        if hasattr(self, "_in"):
            self.close()


def read_exactly(stream: BinaryIO, size: int) -> memoryview:
    """Return a read-only view of the next bytes of a stream."""
    view = memoryview(bytearray(size))
    offset = 0
    while offset < size:
        n = stream.readinto(view[offset:])  # type: ignore[attr-defined]
        if not n:
            raise ConnectionResetError(f"the connection was closed after {offset} of {size} bytes")
        offset += n
    return view.toreadonly()


def _auth_arguments(password: str) -> list[str]:
    """Return the arguments of AUTH. "framedb-app <password>" selects the restricted user for applications."""
    words = password.split()
    return words[:2] if words[:1] == ["framedb-app"] else [password]
