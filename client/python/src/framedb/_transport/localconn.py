"""The messages of a local connection. internal/transfer/localconn/DESIGN.md has the protocol."""

from __future__ import annotations

import contextlib
import io
import itertools
import os
import select
import socket
import struct
from collections.abc import Callable
from typing import Any

from .._fork import register

GET, GET_MANY, PUT, BYTES, FILE, STORED, FAILED, USE_HTTP, STAT, DELETE, DELETED = range(1, 12)
MAX_KEY, MAX_EXTRA, MAX_PUT = 255, 64 << 10, 64 << 20  # bytes
MAX_KEYS = 64

HEAD = struct.Struct("<BBHIQ")  # kind, flags, length of the key, length of the extra, size

_REPLIES = frozenset((BYTES, FILE, STORED, FAILED, USE_HTTP, DELETED))
_DESCRIPTOR = struct.Struct("i")
_SEND_BUFFER = 1 << 20  # bytes; it lets a put finish without waiting for the agent
_FILE_PIECE = 256 << 10  # bytes that fit into a writable socket
_LARGEST_RECEIVE = 8 << 20  # a receive that ends early costs a copy of this many bytes
_LARGEST_READ = 1 << 30  # Linux reads less than 2 GiB at a time


class ProtocolError(ConnectionError):
    """A reply is malformed or incomplete."""


class Connection:
    """An upgraded socket for the objects of one instance. One thread uses it at a time.

    Each wait for the agent ends after `patience` seconds with TimeoutError. After any exception, the caller must
    close the connection.
    """

    def __init__(self, upgraded: socket.socket, instance: str, patience: float) -> None:
        self._socket, self.instance, self.patience = upgraded, instance, patience
        self._heads: list[Any] = []  # the result of the latest recvmsg, whose descriptor is open
        register(self)

        # With a timeout, Python would poll before each call, and MSG_WAITALL would have no effect.
        upgraded.settimeout(None)
        limit = struct.pack("ll", *divmod(max(int(patience * 1e6), 1), 1_000_000))
        upgraded.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, limit)
        upgraded.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, limit)
        upgraded.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, _SEND_BUFFER)

        # Waits use poll, because each signal would restart the time limit of a blocked call.
        self._readable, self._writable = select.poll(), select.poll()
        self._readable.register(upgraded, select.POLLIN)
        self._writable.register(upgraded, select.POLLOUT)

        # These flags are enums, whose operators are slow.
        self._send_flags = int(socket.MSG_DONTWAIT | socket.MSG_NOSIGNAL)
        self._head_arguments = [(HEAD.size, socket.CMSG_LEN(_DESCRIPTOR.size), int(socket.MSG_CMSG_CLOEXEC))]

    def send(self, message: bytes) -> None:
        """Send a request that has no object. It is at most 17 KiB, which the empty socket takes without a wait."""
        self._socket.sendall(message, self._send_flags)

    def send_bytes(self, message: bytes, data: bytes | memoryview, check: Callable[[], None]) -> None:
        """Send a request and its object. `check` is called after each wait, and may raise an error."""
        parts = [message, data]
        left = len(message) + len(data)
        while True:
            try:
                sent = self._socket.sendmsg(parts, (), self._send_flags)
            except BlockingIOError:
                sent = 0
            left -= sent
            if not left:
                return

            parts = [parts[0][sent:], memoryview(parts[1])[max(sent - len(parts[0]), 0) :]]
            self._wait(self._writable)
            check()

    def send_file(self, descriptor: int, start: int, size: int, check: Callable[[], None]) -> None:
        """Send the object of a request from a file. `check` is that of `send_bytes`."""
        end = start + size
        while start < end:
            self._wait(self._writable)
            check()

            sent = os.sendfile(self._socket.fileno(), descriptor, start, min(end - start, _FILE_PIECE))
            if not sent:
                raise OSError("the file has become shorter")
            start += sent

    def has_reply(self, seconds: float) -> bool:
        """Wait for a reply or the connection's end, and report whether one of them has come."""
        return bool(self._readable.poll(1000 * seconds))

    def receive(self) -> tuple[int, int, bytes]:
        """Return the kind, the size and the extra of the next reply. `read` or `read_into` then takes its object."""
        if not self._readable.poll(1000 * self.patience):
            raise TimeoutError("timed out")

        # No Python code runs between the call and the list, so a KeyboardInterrupt cannot lose the descriptor.
        self._heads.extend(itertools.starmap(self._socket.recvmsg, self._head_arguments))
        head, descriptors, _, _ = self._heads[0]
        if not descriptors:
            self._heads.clear()
        if len(head) < HEAD.size:
            head += self._receive_exactly(HEAD.size - len(head))

        kind, _, key_length, extra_length, size = HEAD.unpack(head)
        if kind not in _REPLIES or key_length or extra_length > MAX_EXTRA:
            raise ProtocolError("the reply is malformed")
        if (kind == FILE) != bool(descriptors):  # the kernel drops the descriptor if this process has too many
            raise ProtocolError("the reply and its descriptor do not match")
        return kind, size, self._receive_exactly(extra_length) if extra_length else b""

    def read(self, size: int) -> bytes:
        """Return the object of a reply of the kind BYTES or FILE."""
        if not self._heads:
            return self._receive_exactly(size) if size else b""

        is_one_read = size <= _LARGEST_READ
        data = os.pread(self._descriptor(), size, 0) if is_one_read else _collect(size, self._file_reader())
        self._close_file()

        if len(data) < size:
            raise ProtocolError("the object's file is too short")
        return data

    def read_into(self, target: memoryview) -> None:
        """Like `read`, for a target that has the object's size."""
        read_some = self._file_reader() if self._heads else self._receive_some
        done = 0
        while done < len(target):
            done += read_some(target[done:])
        self._close_file()

    def _receive_exactly(self, size: int) -> bytes:
        if size > _LARGEST_RECEIVE:
            return _collect(size, self._receive_some)

        data = self._socket.recv(size, socket.MSG_WAITALL)
        if len(data) < size:  # after a signal, the time limit or the connection's end
            data += _collect(size - len(data), self._receive_some)
        return data

    def _receive_some(self, target: memoryview) -> int:
        self._wait(self._readable)
        if count := self._socket.recv_into(target, 0, socket.MSG_WAITALL):
            return count
        raise ProtocolError("the agent has closed the connection")

    def _file_reader(self) -> Callable[[memoryview], int]:
        descriptor, offset = self._descriptor(), 0

        def read_some(target: memoryview) -> int:
            nonlocal offset
            count = os.preadv(descriptor, [target], offset)
            if not count:
                raise ProtocolError("the object's file is too short")
            offset += count
            return count

        return read_some

    def _wait(self, events: select.poll) -> None:
        if not events.poll(1000 * self.patience):
            raise TimeoutError("timed out")

    def _descriptor(self) -> int:
        _, _, data = self._heads[0][1][0]
        return int(_DESCRIPTOR.unpack(data)[0])

    def _close_file(self) -> None:
        if self._heads and self._heads[0][1]:
            descriptor = self._descriptor()
            self._heads = []
            os.close(descriptor)

    def abandon(self) -> bool:
        """Hang up, and report whether the agent has yet to read the last byte. If so, it will change nothing."""
        import fcntl
        import termios

        try:
            self._socket.shutdown(socket.SHUT_RDWR)
            unread = fcntl.ioctl(self._socket, termios.TIOCOUTQ, bytes(4))
        except OSError:
            return False
        return any(unread)

    def hang_up(self) -> None:
        """Close the connection so that the agent notices, even if a child process has a copy of it."""
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
        self.close()

    def close(self) -> None:
        """Close this process's descriptors."""
        self._socket.close()
        self._close_file()

    after_fork = __del__ = close


class _Source(io.RawIOBase):
    def __init__(self, read_some: Callable[[memoryview], int]) -> None:
        self._read_some = read_some

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        return self._read_some(buffer)


def _collect(size: int, read_some: Callable[[memoryview], int]) -> bytes:
    """Return the bytes of several reads. A BufferedReader reads straight into its result, which saves a copy."""
    return io.BufferedReader(_Source(read_some), buffer_size=1).read(size)
