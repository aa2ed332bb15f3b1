"""Waiting for the answer to an upload, which a bucket's store may take minutes to complete."""

from __future__ import annotations

import http.client
import io
import socket
import time
from collections.abc import Callable
from typing import Any

from .dead_peer import check_peer

LONGEST_WAIT = 11 * 60.0  # an agent gives a store ten minutes


class _PatientReader(io.RawIOBase):
    """Reads a socket past its timeouts, while the agent is alive. A file of `socket.makefile` ends at the first."""

    def __init__(self, sock: socket.socket, file: io.IOBase, is_alive: Callable[[], bool]) -> None:
        self._sock, self._is_alive = sock, is_alive
        self._file = file  # it keeps the socket open
        self._deadline = time.monotonic() + LONGEST_WAIT

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        while True:
            try:
                return self._sock.recv_into(buffer)
            except TimeoutError as e:
                is_lost = e.errno is not None  # the kernel has given the connection up
                if is_lost or time.monotonic() > self._deadline or not self._is_alive():
                    raise
                check_peer(self._sock)

    def close(self) -> None:
        self._file.close()
        super().close()


def patient_response(is_alive: Callable[[], bool]) -> Any:
    """Return a `response_class` for an HTTPConnection, which asks `is_alive` after each timeout."""

    def respond(sock: socket.socket, method: str | None = None) -> http.client.HTTPResponse:
        response = http.client.HTTPResponse(sock, method=method)
        response.fp = io.BufferedReader(_PatientReader(sock, response.fp, is_alive))
        return response

    return respond
