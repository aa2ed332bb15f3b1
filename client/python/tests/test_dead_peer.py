"""Connections to an agent whose machine is gone, while its address still answers."""

from __future__ import annotations

import contextlib
import ctypes
import socket
import struct
from collections.abc import Iterator

import pytest

from framedb._jobs.executor.signals import Signals
from framedb._jobs.workers.connection import Bell, Connection
from framedb._transport import dead_peer
from framedb._transport.patience import patient_response

pytestmark = pytest.mark.slow

SO_ATTACH_FILTER = 26
BPF_RET = 6


@pytest.fixture
def lost(monkeypatch: pytest.MonkeyPatch) -> Iterator[socket.socket]:
    """A connection whose other end drops all packets."""
    monkeypatch.setattr(dead_peer, "LIMIT", 1)
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as ours:
        theirs, _ = server.accept()
        with theirs:
            drop = ctypes.create_string_buffer(struct.pack("HBBI", BPF_RET, 0, 0, 0))
            theirs.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(drop)))
            yield ours


def test_upload_ends_if_its_machine_is_gone(lost: socket.socket) -> None:
    lost.settimeout(0.1)
    lost.sendall(b"the upload")
    answers = iter([True] * 600)

    response = patient_response(lambda: next(answers, False))(lost)
    with contextlib.closing(response), pytest.raises(TimeoutError, match="machine has answered nothing"):
        response.begin()


def test_worker_leaves_an_agent_whose_machine_is_gone(lost: socket.socket) -> None:
    with contextlib.closing(Bell()) as bell:
        signals = Signals(bell.writer, can_time_out=False)
        with contextlib.closing(Connection(lost, {}, bell, signals, None)) as connection:
            connection.await_end(60)
            assert "machine has answered nothing" in str(connection.error)
