"""Frames in the shared memory of this machine's agent.

The agent answers on a second socket, where each message is one packet, and passes descriptors of sealed memory
files. Numbers are little endian; the Go package internal/memory/sharedmem describes the packets.

A frame that a consumer was given lies in such a file until it is acknowledged. Arrays may live longer, so the
agent keeps a large frame until it also learns that the last view is gone. A small one is copied, which is quicker.
"""

from __future__ import annotations

import contextlib
import mmap
import os
import queue
import random
import socket
import struct
import threading
import time
import weakref
from collections import deque
from functools import lru_cache
from typing import Any, NamedTuple

from .._fork import register
from .pin import Pin

_VERSION = 2
_FEATURE_WRITERS, _FEATURE_KEEP = 1 << 8, 1 << 9  # features, which are added to the version
_RELEASE = 11  # a kind of packet
_MAX_PACKET = 64 << 10
MAX_KEYS = 128
_MAX_RELEASED = 1024
_MAX_DESCRIPTORS = 253
_TIMEOUT = 1.0  # seconds for an answer, where the caller can read from Redis instead
_IN_MEMORY, _MISSING = 1, 2  # statuses of a key
_FRESH = 1  # request flag: bypass the agent's cache, which may be 0.6 s old
_FORMATS = 2  # request flag: add _FORMATTED to the status of keys that may have a recorded format
_FORMATTED = 128
_COPY_BELOW = 256 << 10  # bytes; the protocol's limit for _FEATURE_KEEP
_REPORT_THRESHOLD = 2 << 20  # bytes of frames without views that are worth a packet
_SEGMENT_CHECK_INTERVAL = 10.0  # seconds after which the agent is asked which segments it has closed
_FLUSH_INTERVAL = 0.5  # seconds until an idle connection reports released views


class Location(NamedTuple):
    """The location of a frame in shared memory."""

    segment: int
    offset: int
    length: int


class Master(NamedTuple):
    """The Redis server that has a frame. The agent returns no frames from another server."""

    cluster: str
    host: str
    port: int


def dial(agent_socket: str, token: str, number: int, timeout: float) -> socket.socket:
    """Connect as the reader with this number. Raises OSError."""
    if not hasattr(socket, "AF_UNIX") or not hasattr(socket, "SOCK_SEQPACKET"):
        raise ConnectionError("this system has no sockets for shared memory")
    connection = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    try:
        connection.settimeout(timeout)
        connection.connect(agent_socket + ".shm")
        version = _VERSION | _FEATURE_WRITERS | _FEATURE_KEEP
        connection.send(struct.pack("<BHQ", 1, version, number) + pack_string(token))
        welcome = connection.recv(_MAX_PACKET)
        if not welcome or welcome[0] != 2:
            raise ConnectionError("shared memory is unavailable")
        (length,) = struct.unpack_from("<H", welcome, 3)
        if length:
            raise ConnectionError(f"shared memory is unavailable: {welcome[5:].decode(errors='replace')}")
    except BaseException:
        connection.close()
        raise
    return connection


class Memory:
    """A connection for shared memory. It stays open while any of its views exists."""

    def __init__(self, agent_socket: str, token: str, timeout: float = 0.0) -> None:
        """Connect. Raises OSError when shared memory is unavailable."""
        timeout = timeout or _TIMEOUT
        self.number = random.SystemRandom().getrandbits(63) + 1
        self._lock = threading.Lock()
        self._segments: dict[int, mmap.mmap] = {}
        self._released: deque[int] = deque()
        self._finished: deque[Location] = deque()
        self._finished_bytes = 0
        self._flush_due: queue.SimpleQueue[None] = queue.SimpleQueue()  # unlike an Event, safe in finalizers
        self._last_request = time.monotonic()
        self._failed = False
        self._socket = dial(agent_socket, token, self.number, timeout)
        register(self)

    def frames(self, descriptions: list[dict[str, Any]]) -> list[memoryview]:
        """Return the data of a consumer's new frames. A view stays valid while it or a derived view exists."""
        if self._finished_bytes >= _REPORT_THRESHOLD:
            self._report()
        return [
            self._view_of_loan(Location(d["memory"]["segment"], d["memory"]["offset"], d["length"]))
            for d in descriptions
        ]

    def _view_of_loan(self, location: Location) -> memoryview:
        data = self._slice(location)
        if location.length < _COPY_BELOW:
            return memoryview(bytes(data))
        pinned = Pin(self._finish, location, data)
        view = pinned.view()
        return memoryview(bytes(data)) if view is None else view

    def _finish(self, location: Location) -> None:
        """Note that the last view of a consumer's frame is gone. The garbage collector may call this at any moment."""
        self._finished.append(location)
        self._finished_bytes += location.length  # a race only delays the report
        self._flush_soon()

    def _report(self) -> None:
        """Tell the agent of the consumer's frames that have no views. It does not answer."""
        with self._lock:
            self._finished_bytes = 0
            while self._finished and not self._failed:
                batch = [self._finished.popleft() for _ in range(min(len(self._finished), _MAX_RELEASED))]
                locations = [struct.pack("<QQQ", *location) for location in batch]
                self._socket.send(b"".join([struct.pack("<BH", _RELEASE, len(batch)), *locations]))

    def get(self, master: Master, keys: list[str]) -> dict[str, memoryview | None]:
        """Return the values of keys, None for those that Redis does not have now.

        A key is missing in the answer if the agent cannot give it. Views stay valid as in `frames`.
        """
        views: dict[str, memoryview | None] = {}
        for start in range(0, len(keys), MAX_KEYS):
            batch = keys[start : start + MAX_KEYS]
            for key, (status, pin, location) in zip(batch, self._request(batch, master, [], _FRESH), strict=True):
                if status in (_IN_MEMORY, _MISSING):
                    views[key] = self._view_of_pin(pin, location) if status == _IN_MEMORY else None
        return views

    def read(self, master: Master, key: str) -> tuple[memoryview, bool] | None:
        """Return the value of a key that is written once, or None if the agent cannot give it.

        The value may be up to 0.6 s old. The flag says whether the key had an expiry time, which may record a format.
        """
        ((status, pin, location),) = self._request([key], master, [], _FORMATS)
        if status & ~_FORMATTED != _IN_MEMORY:
            return None
        return self._view_of_pin(pin, location), status >= _FORMATTED

    def _view_of_pin(self, pin: int, location: Location) -> memoryview:
        pinned = Pin(self.release, pin, self._slice(location))
        view = pinned.view() if location.length >= _COPY_BELOW else None
        return memoryview(bytes(self._slice(location))) if view is None else view

    def _slice(self, location: Location) -> memoryview:
        if location.segment not in self._segments:
            self._request([], None, [location.segment])
        start, end = location.offset, location.offset + location.length
        memory = self._segments[location.segment]
        if not 0 <= start <= end <= len(memory):
            raise ConnectionError(f"frame at {start} to {end} is outside its segment of {len(memory)} bytes")
        return memoryview(memory)[start:end]

    def _request(
        self, keys: list[str], master: Master | None, segments: list[int], flags: int = 0
    ) -> list[tuple[int, int, Location]]:
        """Send a request, and return status, pin and place of each key."""
        with self._lock:
            if self._failed:
                raise ConnectionError("shared memory is no longer available")
            self._failed = True  # until the response is read; closing instead would drop the pins
            released = [self._released.popleft() for _ in range(min(len(self._released), _MAX_RELEASED))]
            request = [struct.pack(f"<BBH{len(released)}I", 3, flags, len(released), *released)]
            request += (
                [pack_string(master.cluster), pack_string(master.host)]
                if master
                else [pack_string(""), pack_string("")]
            )
            request.append(struct.pack("<HH", master.port if master else 0, len(keys)))
            request += map(pack_string, keys)
            request.append(struct.pack(f"<H{len(segments)}Q", len(segments), *segments))
            self._socket.send(b"".join(request))
            packet, descriptors, _, _ = socket.recv_fds(self._socket, _MAX_PACKET, _MAX_DESCRIPTORS)
            try:
                found = self._read(packet, descriptors)
            finally:
                for descriptor in descriptors:
                    os.close(descriptor)
            self._failed, self._last_request = False, time.monotonic()
            return found

    def _read(self, packet: bytes, descriptors: list[int]) -> list[tuple[int, int, Location]]:
        if not packet or packet[0] != 4:
            raise ConnectionError("the agent closed the connection for shared memory")
        offset, (n,) = 3, struct.unpack_from("<H", packet, 1)
        if n != len(descriptors):
            raise ConnectionError(f"{n} segments came with {len(descriptors)} descriptors")
        for descriptor in descriptors:
            segment, size = struct.unpack_from("<QQ", packet, offset)
            offset += 16
            flags = mmap.MAP_SHARED | getattr(mmap, "MAP_POPULATE", 0)
            self._segments[segment] = mmap.mmap(descriptor, size, flags, mmap.PROT_READ)
        (n,) = struct.unpack_from("<H", packet, offset)
        for segment in struct.unpack_from(f"<{n}Q", packet, offset + 2):
            self._segments.pop(segment, None)  # its memory is free when no view is left
        offset += 2 + 8 * n
        (n,) = struct.unpack_from("<H", packet, offset)
        found = struct.iter_unpack("<BIQQQ", packet[offset + 2 : offset + 2 + 29 * n])
        return [(status, pin, Location(*location)) for status, pin, *location in found]

    def release(self, pin: int) -> None:
        """Release a pin with the next request. The garbage collector may call this at any moment."""
        self._released.append(pin)
        self._flush_soon()

    def _flush_soon(self) -> None:
        if self._flush_due.empty():
            self._flush_due.put(None)

    def flush(self) -> None:
        """Report the released pins and the finished frames to the agent."""
        self._report()
        while self._released or (self._segments and time.monotonic() - self._last_request > _SEGMENT_CHECK_INTERVAL):
            self._request([], None, [])

    def start_flushing(self) -> None:
        """Call `flush` whenever it is due, in a thread that ends with the last user of this connection."""
        threading.Thread(
            target=_flush_when_due, args=(weakref.ref(self), self._flush_due), daemon=True, name="framedb memory"
        ).start()

    def __del__(self) -> None:
        if hasattr(self, "_socket"):
            self._socket.close()
            self._flush_soon()  # ends the thread

    def after_fork(self) -> None:
        """Close a child process's copy of the connection, which its parent goes on to use."""
        self._failed, self._lock, self._segments = True, threading.Lock(), {}
        self._socket.close()


def _flush_when_due(reference: weakref.ref[Memory], due: queue.SimpleQueue[None]) -> None:
    while memory := reference():
        with contextlib.suppress(OSError):  # the next request finds out
            memory.flush()
        del memory
        with contextlib.suppress(queue.Empty):
            due.get(timeout=_SEGMENT_CHECK_INTERVAL)
        time.sleep(_FLUSH_INTERVAL)


@lru_cache  # every request repeats the cluster and the host
def pack_string(value: str) -> bytes:
    """Encode a string for a packet."""
    data = value.encode()
    return struct.pack("<H", len(data)) + data
