"""The messages of docs/job-protocol.md: a line of JSON, and the data that its field `bytes` announces."""

from __future__ import annotations

import http.client
import json
from typing import Any, TypeAlias

from .._errors import ConflictError

Message: TypeAlias = dict[str, Any]

PROTOCOL = "framedb-job"
MAX_BATCH = 1024
MAX_DATA = 1 << 20
MAX_LINE = 1 << 20

_to_json = json.JSONEncoder(separators=(",", ":")).encode


def has_feature(response: http.client.HTTPResponse, feature: str) -> bool:
    """Report whether an agent confirms a feature. An older one ignores the fields that it does not know."""
    return feature in response.headers.get("Framedb-Job-Features", "").split(",")


def confirm(hello: Message, response: http.client.HTTPResponse) -> None:
    """Raise ConflictError if the agent that has answered an upgrade would ignore a field that the hello needs."""
    if hello.get("exclude") and not has_feature(response, "selection"):
        raise older_agent("exclude")
    if hello.get("kind") and not has_feature(response, "kind"):
        raise older_agent("kind")
    if "frames" in hello and not has_feature(response, "frames"):
        raise older_agent("fps")
    if hello.get("no_prefetch") and not has_feature(response, "prefetch"):
        raise older_agent("prefetch")


def older_agent(field: str) -> ConflictError:
    """Return the error for a field that an agent has not confirmed."""
    return ConflictError(f"this agent is too old for the option {field}", field=field, remedy="upgrade all agents")


def encode(message: Message, data: bytes | memoryview = b"") -> bytes:
    """Return a message as it is sent."""
    if data:
        message = {**message, "bytes": len(data)}
    return _to_json(message).encode() + b"\n" + data


def encode_start(ids: list[int]) -> bytes:
    """Return a `start` as `encode` does, in a fraction of its time."""
    return f'{{"op":"start","ids":{ids}}}\n'.encode()


class Parser:
    """Finds the messages in the pieces of a stream."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._searched = 0  # the buffer has no line break before this position
        self._message: Message | None = None  # its data is not complete

    def feed(self, piece: bytes) -> list[tuple[Message, bytes]]:
        """Return the messages that this piece completes, with their data. Raises ValueError for anything else."""
        self._buffer += piece
        found = []

        while message := self._message or self._next_line():
            size = message.get("bytes", 0)
            if len(self._buffer) < size:
                self._message = message
                break

            found.append((message, bytes(self._buffer[:size])))
            del self._buffer[:size]
            self._message = None
        return found

    def _next_line(self) -> Message | None:
        end = self._buffer.find(b"\n", self._searched, MAX_LINE)
        if end < 0 and len(self._buffer) >= MAX_LINE:
            raise ValueError(f"a line has more than {MAX_LINE} bytes")
        if end < 0:
            self._searched = len(self._buffer)
            return None

        try:
            message = json.loads(self._buffer[:end].decode())
        except RecursionError as e:
            raise ValueError("a line is nested too deeply") from e
        del self._buffer[: end + 1]
        self._searched = 0

        if not isinstance(message, dict) or not isinstance(message.get("op"), str):
            raise ValueError("a line has no op")
        size = message.get("bytes", 0)
        if type(size) is not int or not 0 <= size <= MAX_DATA:
            raise ValueError(f"a message announces {size!r:.40} bytes")
        return message
