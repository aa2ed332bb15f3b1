"""Notices that an agent's machine is gone, also behind a load balancer, where another agent answers each probe.

The kernel sends no keepalives while data is unacknowledged, and repeats that data for a quarter of an hour.
TCP_USER_TIMEOUT is no remedy, because it also ends the connection to an agent that is alive but does not read.
"""

from __future__ import annotations

import socket
import struct
import sys

LIMIT = 20  # seconds for which a machine may answer nothing

_PROBES = 5
_LOST_PACKETS = 3
_TCP_INFO = struct.Struct("2xBB52xI")  # of Linux: tcpi_retransmits, tcpi_probes and tcpi_last_ack_recv


def keep_alive(s: socket.socket) -> None:
    """Make an idle TCP connection fail after the limit."""
    s.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    options = {"TCP_KEEPIDLE": LIMIT // 2, "TCP_KEEPINTVL": LIMIT // 2 // _PROBES, "TCP_KEEPCNT": _PROBES}
    for name, value in options.items():
        if hasattr(socket, name):
            s.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


def check_peer(s: socket.socket) -> None:
    """Raise TimeoutError if the peer's kernel has answered neither data nor probes for the limit. It needs Linux."""
    if sys.platform == "linux" and s.family in (socket.AF_INET, socket.AF_INET6):
        info = s.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size)
        retransmits, probes, silent_ms = _TCP_INFO.unpack(info)
        if silent_ms >= 1000 * LIMIT and max(retransmits, probes) >= _LOST_PACKETS:
            raise TimeoutError(f"the agent's machine has answered nothing for {LIMIT} s")
