"""The handshake that switches an HTTP/1.1 connection to one of the agent's own protocols."""

from __future__ import annotations

import http.client
from collections.abc import Mapping
from typing import BinaryIO, NamedTuple


class Answer(NamedTuple):
    """The head of the response. `status` is 0 if the connection has ended before it, and 500 if it is not HTTP."""

    status: int
    headers: http.client.HTTPMessage

    def accepts(self, protocol: str) -> bool:
        """Report whether the server has switched to the protocol."""
        return self.status == http.client.SWITCHING_PROTOCOLS and self.headers.get("Upgrade") == protocol


def upgrade_headers(protocol: str) -> dict[str, str]:
    """Return the headers that ask for a protocol."""
    return {"Connection": "Upgrade", "Upgrade": protocol}


def upgrade_request(target: str, protocol: str, headers: Mapping[str, str]) -> bytes:
    """Return the request for a socket that `http.client` does not manage."""
    fields = {**headers, **upgrade_headers(protocol)}
    lines = [f"GET {target} HTTP/1.1", *(f"{name}: {value}" for name, value in fields.items())]
    return "\r\n".join([*lines, "", ""]).encode("latin-1")


def read_answer(reader: BinaryIO) -> Answer:
    """Read the head of the response. The body of a refusal, or the protocol's first bytes, stay in the reader."""
    line = reader.readline(1024)
    headers = http.client.parse_headers(reader)
    if not line:
        return Answer(0, headers)

    words = line.split()
    return Answer(int(words[1]) if len(words) > 1 and words[1].isdigit() else 500, headers)
