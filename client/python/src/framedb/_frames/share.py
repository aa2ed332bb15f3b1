"""Writers put frames into the shared memory of this machine's agent, beside storing them in Redis.

The Go package internal/memory/sharedmem describes the packets. Whatever fails here, readers get the frame from Redis.

A mark is the number that identifies one write of a frame to its consumer groups, even if the key is reused.
A descriptor is a short record that Redis holds in place of the data of a local source's frame. It names the agent
whose shared memory has the data, and is not a file descriptor.
"""

from __future__ import annotations

import contextlib
import logging
import math
import mmap
import os
import socket
import struct
import sys
import time
import weakref
from collections.abc import Callable, Mapping
from typing import NamedTuple, TypeVar

from .._errors import Error, OutcomeUnknownError
from .._libc import HUGE_PAGE, create_memory_file, use_huge_pages
from .._transport.http import Agent
from .._transport.redis import FileCopy
from .memory import MAX_KEYS, Master, dial, pack_string

T = TypeVar("T")

_log = logging.getLogger("framedb")

FOR_READERS, FOR_CONSUMERS, FOR_LOCAL_SOURCE = 0, 1, 2  # purposes of an offer; sharedmem.Use in Go
# Kinds of packets.
_ANSWER, _OFFER, _COMMIT, _OFFER_WITH_PURPOSE, _DESCRIPTOR, _SIZES_REQUEST, _SIZES_RESPONSE = 4, 5, 6, 7, 8, 9, 10
_MAX_OFFERED = 64 << 20
_MIN_SENDFILE_BYTES = 512 << 10  # for smaller values, sendfile is no faster than an ordinary send
_MAX_RESPONSE = 16 << 10
_TIMEOUT = 0.1  # seconds for each wait, so that a frozen agent does not stop a camera
_DESCRIPTOR_TIMEOUT = 1.0  # seconds for the descriptor, for which the agent may have to allocate memory
_RETRY_AFTER = 1.0
_WANTED_TTL = 0.5  # seconds for which the wanted sizes are cached

# A Write stores a frame in Redis. Its arguments are the descriptor to store instead of the values, if there is one, the
# values by key that are best sent from the outbox, and a function that gets the frame's mark or 0. It calls that
# function before it waits for replicas, so that consumers do not wait for them.
type Write = Callable[[bytes, Mapping[str, FileCopy], Callable[[int], None]], None]


class Offer(NamedTuple):
    """What the agent is to do with values. Only FOR_READERS needs the master's address and `format_recorded`."""

    purpose: int
    master: Master
    format: str = ""
    format_recorded: bool = False  # whether the writer records a format with the values


class _Outbox:
    """A connection to the agent, and the memory file in which it passes values. For one thread at a time."""

    def __init__(self, agent: Agent) -> None:
        with contextlib.ExitStack() as opened:
            self._socket = dial(agent.address.socket, agent.token, 0, _TIMEOUT)
            opened.enter_context(self._socket)
            file = create_memory_file("framedb-outbox", _MAX_OFFERED)  # the agent maps only a file that cannot shrink
            opened.callback(os.close, file)
            self._memory = opened.enter_context(mmap.mmap(file, _MAX_OFFERED))
            self._file, self._agent_has_file = file, False
            self._huge_bytes = 0  # how much of the file was moved into huge pages
            self.close = weakref.finalize(self, opened.pop_all().close)

    def wanted(self, cluster: str, source: str) -> list[str]:
        self._socket.send(bytes([_SIZES_REQUEST]) + pack_string(cluster) + pack_string(source))
        response, offset, sizes = self._receive(_SIZES_RESPONSE), 3, []
        while offset < len(response):
            end = offset + 2 + int.from_bytes(response[offset : offset + 2], "little")
            sizes.append(response[offset + 2 : end].decode())
            offset = end
        return sizes

    def offer(self, offer: Offer, values: Mapping[str, bytes | memoryview]) -> bytes:
        """Send an offer. Return the descriptor, if the agent keeps the values."""
        self._reserve(sum(memoryview(value).nbytes for value in values.values()))
        self._memory.seek(0)
        lengths = [pack_string(key) + struct.pack("<I", self._memory.write(value)) for key, value in values.items()]
        cluster, host, port = offer.master
        kind = (
            bytes([_OFFER_WITH_PURPOSE, offer.purpose]) + pack_string(offer.format)
            if offer.purpose
            else bytes([_OFFER])
        )
        head = [kind, struct.pack("<Q", time.monotonic_ns()), pack_string(cluster), pack_string(host)]
        packet = b"".join([*head, struct.pack("<HH", port, len(values)), *lengths])
        if self._agent_has_file:
            self._socket.send(packet)
        else:
            socket.send_fds(self._socket, [packet], [self._file])
            self._agent_has_file = True
        if offer.purpose != FOR_LOCAL_SOURCE:
            return b""
        self._socket.settimeout(_DESCRIPTOR_TIMEOUT)
        descriptor = self._receive(_DESCRIPTOR)[3:]
        self._socket.settimeout(_TIMEOUT)
        return descriptor

    def _reserve(self, length: int) -> None:
        """Put the start of the file into huge pages, which are quicker to copy and to send."""
        if length >= HUGE_PAGE and length > self._huge_bytes:
            start, self._huge_bytes = self._huge_bytes, length + -length % HUGE_PAGE
            for offset in range(start, self._huge_bytes, HUGE_PAGE):
                self._memory[offset] = 0
            use_huge_pages(self._file, start, self._huge_bytes - start)

    def copies(self, values: Mapping[str, bytes | memoryview]) -> dict[str, FileCopy]:
        """Return where `offer` has put the large values."""
        copies, offset = {}, 0
        for key, value in values.items():
            length = memoryview(value).nbytes
            if length >= _MIN_SENDFILE_BYTES:
                copies[key] = FileCopy(value, self._file, offset)
            offset += length
        return copies

    def commit(self, offer: Offer, mark: int | None) -> None:
        stored = 0 if mark is None else 2 if offer.format_recorded else 1
        self._socket.send(struct.pack("<BBQ", _COMMIT, stored, mark or 0))
        if offer.purpose != FOR_LOCAL_SOURCE:
            self._receive(_ANSWER)  # the file is free again

    def _receive(self, kind: int) -> bytes:
        packet = self._socket.recv(_MAX_RESPONSE)
        if not packet or packet[0] != kind:
            raise ConnectionError("the agent closed the connection for shared memory")
        return packet


class Sharer:
    """Offers frames to the agent. Threads may share it; a forked child needs a new one."""

    def __init__(self) -> None:
        self._idle: list[_Outbox] = []
        self._retry_at = 0.0 if sys.platform == "linux" else math.inf
        self._wanted: dict[tuple[str, str], list[str]] = {}
        self._wanted_until = 0.0

    def wanted(self, agent: Agent, cluster: str, source: str) -> list[str]:
        """Return the sizes of a source that the consumers of this machine read."""
        if (now := time.monotonic()) > self._wanted_until:
            self._wanted, self._wanted_until = {}, now + _WANTED_TTL
        sizes = self._wanted.get((cluster, source))
        if sizes is None:
            sizes = []
            if result := self._with_outbox(agent, lambda outbox: outbox.wanted(cluster, source)):
                outbox, sizes = result
                self._idle.append(outbox)
            self._wanted[cluster, source] = sizes
        return sizes

    def share(self, agent: Agent, offer: Offer, values: Mapping[str, bytes | memoryview], write: Write) -> None:
        """Offer values while `write` stores them in Redis, or the descriptor if it gets one."""
        fits = len(values) <= MAX_KEYS and sum(memoryview(v).nbytes for v in values.values()) <= _MAX_OFFERED
        offered = self._with_outbox(agent, lambda outbox: outbox.offer(offer, values)) if fits else None
        if not offered:
            write(b"", {}, lambda mark: None)
            return
        outbox, descriptor = offered
        copies = {} if descriptor else outbox.copies(values)
        is_released = not copies  # until it is certain that Redis is done with the file; see FileCopy
        is_committed = is_broken = False

        def commit(mark: int | None) -> None:
            nonlocal is_committed, is_broken
            is_committed = True
            try:
                outbox.commit(offer, mark)
            except OSError as e:
                is_broken = True
                self._pause(e)

        try:
            write(descriptor, copies, commit)
            is_released = True
        except Error as e:
            is_released = is_released or not isinstance(e, OutcomeUnknownError)
            raise
        finally:
            if not is_committed:
                commit(None)
            if is_released and not is_broken:
                self._idle.append(outbox)
            else:
                outbox.close()  # the exception's traceback would keep it open

    def _with_outbox(self, agent: Agent, call: Callable[[_Outbox], T]) -> tuple[_Outbox, T] | None:
        """Call `call` with an outbox, which then belongs to the caller. Return None if the agent fails."""
        if time.monotonic() < self._retry_at:
            return None
        outbox = None
        try:
            try:
                outbox = self._idle.pop()
            except IndexError:
                outbox = _Outbox(agent)
            return outbox, call(outbox)
        except OSError as e:
            if outbox:
                outbox.close()
            self._pause(e)
            return None

    def _pause(self, error: OSError) -> None:
        _log.debug("frames are not put into shared memory: %s", error)
        self._idle, self._retry_at = [], time.monotonic() + _RETRY_AFTER
