"""Frames that one process consumes and another one uses. They are acknowledged when the latter confirms them.

A confirmation is a datagram on the loopback interface. It covers all earlier frames, so a lost one does no harm.
"""

from __future__ import annotations

import atexit
import contextlib
import logging
import secrets
import socket
import struct
import sys
import threading
import weakref
from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

from ._errors import TooLargeError, UnavailableError
from ._frames.frame import Frame
from ._frames.loop_exit import reason_of
from ._frames.member import MAX_FRAMES, Member

_log = logging.getLogger("framedb")

_LOOPBACK = "127.0.0.1"
_CONFIRMATION = struct.Struct("<16sQ")  # the ledger's secret and a frame's number; 0 ends the ledger
_MIN_HELD = 64  # an agent lets a consumer hold this many frames, or four times as many as it asks for
_CLOSE_TIMEOUT = 2.0  # seconds


class Receipt(NamedTuple):
    """Lets any process of this machine confirm a ledger's frames, up to the one with this number."""

    port: int
    secret: bytes
    number: int

    def confirm(self) -> None:
        """Have the frames acknowledged. If that fails, they are delivered again."""
        with contextlib.suppress(OSError), socket.socket(type=socket.SOCK_DGRAM) as sender:
            sender.sendto(_CONFIRMATION.pack(self.secret, self.number), (_LOOPBACK, self.port))


class Ledger:
    """Holds a consumer's frames until they are confirmed. `close` returns the others as unused."""

    def __init__(self, member: Member) -> None:
        self._member = member
        self._lock = threading.RLock()
        self._pending: deque[tuple[int, str]] = deque()  # number and ID of each frame that was yielded
        self._finished = False
        self._socket = socket.socket(type=socket.SOCK_DGRAM)
        self._socket.bind((_LOOPBACK, 0))
        self._stop = Receipt(self._socket.getsockname()[1], secrets.token_bytes(16), 0)
        self._listener = threading.Thread(target=self._listen, daemon=True, name="framedb ledger")
        self._listener.start()
        _open.add(self)

    def frames(self, timeout: float | None) -> Iterator[tuple[Frame | None, Receipt]]:
        """Yield each frame with its receipt, until the ledger is closed or the consumer's sources have ended.

        After `timeout` seconds without a frame, yield None with the last receipt.
        """
        number = 0
        while self in _open:
            frames = self._take(timeout)
            if not frames and self._member.ended:
                return
            if not frames and timeout:
                yield None, self._stop._replace(number=number)

            for frame in frames:
                number += 1
                with self._lock:
                    self._pending.append((number, frame.id))
                yield frame, self._stop._replace(number=number)

    def _take(self, timeout: float | None) -> list[Frame]:
        """Take as few frames as the agent allows, because the others would grow old here."""
        held = len(self._member.session.held)
        try:
            return self._member.take(1 if held < _MIN_HELD else min(held // 3 + 1, MAX_FRAMES), timeout, 0.0)
        except TooLargeError:
            _log.warning("%d frames have not reached the program yet, so no more are taken for now", held)
            self._listener.join(1)
        except UnavailableError:
            if self in _open:
                raise
        return []

    def _listen(self) -> None:
        with self._socket:
            while not (self._finished and not self._pending):
                message = self._socket.recv(64)
                if len(message) != _CONFIRMATION.size or not secrets.compare_digest(message[:16], self._stop.secret):
                    continue
                _, number = _CONFIRMATION.unpack(message)
                if not number:
                    break
                with self._lock:
                    done = [self._pending.popleft()[1] for _ in range(sum(n <= number for n, _ in self._pending))]
                self._member.acknowledge(done)
        self._member.leave_group(True)

    def reject(self, first: Receipt, at_fault: bool) -> None:
        """Return the frames from this one on. If an error is their fault, the delivery of the last one counts."""
        with self._lock:
            ids = [self._pending.pop()[1] for _ in range(sum(n >= first.number for n, _ in self._pending))]
        self._member.return_frames(ids[:1], unused=not at_fault, reason=reason_of(sys.exc_info()[1]))
        self._member.return_frames(ids[1:], unused=True)

    def finish(self) -> None:
        """Take no more frames, and close when the pending ones are confirmed."""
        self._finished = True
        self._member.offer_sources()
        if not self._pending:
            self.close()

    def close(self) -> None:
        """Acknowledge what has been confirmed by now, and leave the group."""
        if self in _open and self._listener.is_alive():
            _open.discard(self)
            self._stop.confirm()
            self._listener.join(_CLOSE_TIMEOUT)
            self._member.leave_group(True)


_open: weakref.WeakSet[Ledger] = weakref.WeakSet()


@atexit.register
def close_ledgers() -> None:
    """Close all ledgers of a process that is about to exit."""
    for ledger in list(_open):
        ledger.close()
