"""Writers put frames into the shared memory of this machine's agent, beside storing them in Redis.

The Go package client/sharedmem describes the packets. Whatever fails here, readers get the frame from Redis.
"""

from __future__ import annotations

import contextlib
import logging
import mmap
import os
import socket
import struct
import time
import weakref
from collections.abc import Callable, Mapping

from ._memory import MAX_KEYS, WITH_FORMATS, Master, dial, text

_log = logging.getLogger("framedb")

_OFFER, _COMMIT = 5, 6  # kinds of packets
_MAX_OFFERED = 64 << 20
_WITHIN = 0.1  # seconds for each wait, so that a frozen agent does not stop a camera
_RETRY_AFTER = 1.0


class _Outbox:
    """A connection to the agent, and the memory file in which it passes values. For one thread at a time."""

    def __init__(self, agent_socket: str, token: str) -> None:
        with contextlib.ExitStack() as opened:
            self._socket, self._version = dial(agent_socket, token, 0, _WITHIN)
            opened.enter_context(self._socket)
            self._file = os.memfd_create("framedb-outbox")
            opened.callback(os.close, self._file)
            os.ftruncate(self._file, _MAX_OFFERED)  # only pages that are written take memory
            self._memory = opened.enter_context(mmap.mmap(self._file, _MAX_OFFERED))
            weakref.finalize(self, opened.pop_all().close)

    def offer(self, master: Master, values: Mapping[str, bytes | memoryview]) -> None:
        self._memory.seek(0)
        lengths = [text(key) + struct.pack("<I", self._memory.write(value)) for key, value in values.items()]
        head = struct.pack("<BQ", _OFFER, time.monotonic_ns()) + text(master.cluster) + text(master.host)
        socket.send_fds(self._socket, [head, struct.pack("<HH", master.port, len(values)), *lengths], [self._file])

    def commit(self, mark: int | None, formatted: bool) -> None:
        stored = 0 if mark is None else 2 if formatted and self._version >= WITH_FORMATS else 1
        self._socket.send(struct.pack("<BBQ", _COMMIT, stored, mark or 0))
        if not self._socket.recv(64):  # the answer to the offer: the file is free again
            raise ConnectionError("the agent closed the connection for shared memory")


class Sharer:
    """Offers frames to the agent. Threads may share it; a forked child needs a new one."""

    def __init__(self) -> None:
        self._idle: list[_Outbox] = []
        self._retry_at = 0.0

    def share(
        self,
        agent_socket: str,
        token: str,
        master: Master,
        values: Mapping[str, bytes | memoryview],
        write: Callable[[], int],
        formatted: bool,
    ) -> None:
        """Offer values while `write` stores them in Redis. It returns the frame's mark, or 0.

        `formatted` says that it records a format with them.
        """
        outbox, mark = self._offer(agent_socket, token, master, values), None
        try:
            mark = write()
        finally:
            if outbox:
                self._commit(outbox, mark, formatted)

    def _offer(
        self, agent_socket: str, token: str, master: Master, values: Mapping[str, bytes | memoryview]
    ) -> _Outbox | None:
        fits = len(values) <= MAX_KEYS and sum(memoryview(v).nbytes for v in values.values()) <= _MAX_OFFERED
        if not fits or time.monotonic() < self._retry_at or not hasattr(os, "memfd_create"):
            return None
        try:
            try:
                outbox = self._idle.pop()
            except IndexError:
                outbox = _Outbox(agent_socket, token)
            outbox.offer(master, values)
        except OSError as e:
            self._pause(e)
            return None
        return outbox

    def _commit(self, outbox: _Outbox, mark: int | None, formatted: bool) -> None:
        try:
            outbox.commit(mark, formatted)
        except OSError as e:
            self._pause(e)
        else:
            self._idle.append(outbox)

    def _pause(self, error: OSError) -> None:
        _log.debug("frames are not put into shared memory: %s", error)
        self._idle, self._retry_at = [], time.monotonic() + _RETRY_AFTER
