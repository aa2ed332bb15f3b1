"""TCP connections to Redis and Sentinel, with or without TLS."""

from __future__ import annotations

import socket
import ssl
import time
from collections.abc import Callable

_SERVER_NAME = "framedb-redis"  # in the certificate of every server; addresses are not checked, because they change
_CONNECT_TIMEOUT = 1.0  # seconds
_CA_TTL = 60.0  # seconds for which the agent's CA certificates are trusted before it is asked again


class Dialer:
    """Connects to the servers of one cluster. `state` is the cluster's: "", "switching" or "on"."""

    def __init__(self, authority: Callable[[], str] = str) -> None:
        self.state = ""
        self._authority = authority  # returns the CA certificates in PEM format, or "" if no agent answers
        self._context: ssl.SSLContext | None = None
        self._expires = 0.0

    def dial(self, address: tuple[str, int]) -> socket.socket:
        """Connect without sending credentials. Falls back to plaintext only while the cluster is switching."""
        state, plain = self.state, _connect(address)
        if not state or (state == "switching" and _answers_plaintext(plain)):
            return plain
        if state == "switching":
            plain.close()
            plain = _connect(address)
        with plain:
            try:
                return self._tls_context().wrap_socket(plain, server_hostname=_SERVER_NAME)
            except ssl.SSLCertVerificationError:
                self._expires = 0.0  # the authority may have changed
                raise

    def _tls_context(self) -> ssl.SSLContext:
        if self._context is None or time.monotonic() >= self._expires:
            self._expires = time.monotonic() + _CA_TTL
            if pem := self._authority():
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
                context.load_verify_locations(cadata=pem)
                context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # the authority may be an intermediate one
                self._context = context
        if self._context is None:
            raise ConnectionError("the cluster uses TLS, but no agent has given its CA certificate")
        return self._context


def _connect(address: tuple[str, int]) -> socket.socket:
    plain = socket.create_connection(address, _CONNECT_TIMEOUT)
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return plain


def _answers_plaintext(plain: socket.socket) -> bool:
    """Send a PING and read the reply. A server that uses TLS closes the connection at once."""
    try:
        plain.sendall(b"PING\r\n")
        with plain.makefile("rb") as reply:
            return reply.readline(1024)[:1] in (b"+", b"-")
    except ConnectionError:
        return False
    except BaseException:
        plain.close()
        raise
