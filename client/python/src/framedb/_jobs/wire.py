"""The messages of docs/job-protocol.md: a line of JSON, and the data that its field `bytes` announces."""

from __future__ import annotations

import json
from typing import Any

type Message = dict[str, Any]

PROTOCOL = "framedb-job"
MAX_BATCH = 1024
MAX_DATA = 1 << 20
MAX_LINE = 1 << 20

_to_json = json.JSONEncoder(separators=(",", ":")).encode
_from_json = json.JSONDecoder().raw_decode


def encode(message: Message, data: bytes | memoryview = b"") -> bytes:
    """Return a message as it is sent."""
    if data:
        message = {**message, "bytes": len(data)}
    return _to_json(message).encode() + b"\n" + data


def encode_start(ids: list[int], seen: list[Message] | None = None) -> bytes:
    """Return a `start` as `encode` does, in a fraction of its time."""
    if seen:
        return encode({"op": "start", "ids": ids, "seen": seen})
    return f'{{"op":"start","ids":{ids}}}\n'.encode()


class Parser:
    """Finds the messages in the pieces of a stream."""

    def __init__(self) -> None:
        self._pieces: list[bytes] = []  # of a message that is not complete
        self._size = 0  # of those
        self._needed = 0  # the size of that message with its data, once its line is complete

    def feed(self, piece: bytes) -> list[tuple[Message, bytes]]:
        """Return the messages that this piece completes, with their data. Raises ValueError for anything else."""
        self._pieces.append(piece)
        self._size += len(piece)
        is_waiting = self._size < self._needed if self._needed else b"\n" not in piece and self._size < MAX_LINE
        if is_waiting:
            return []

        buffer, found = b"".join(self._pieces), []
        start = self._needed = 0
        while (end := buffer.find(b"\n", start, start + MAX_LINE)) >= 0:
            message = _parse(buffer[start:end].decode())
            stop = end + 1 + message.get("bytes", 0)
            if stop > len(buffer):
                self._needed = stop - start
                break

            found.append((message, buffer[end + 1 : stop]))
            start = stop

        self._pieces, self._size = [buffer[start:]], len(buffer) - start
        if not self._needed and self._size >= MAX_LINE:
            raise ValueError(f"a line has more than {MAX_LINE} bytes")
        return found


def _parse(line: str) -> Message:
    try:
        message, end = _from_json(line)  # `json.loads` takes twice as long
    except RecursionError as e:
        raise ValueError("a line is nested too deeply") from e

    if end != len(line) or type(message) is not dict or type(message.get("op")) is not str:
        raise ValueError("a line has no op")
    size = message.get("bytes", 0)
    if type(size) is not int or not 0 <= size <= MAX_DATA:
        raise ValueError(f"a message announces {size!r:.40} bytes")
    return message
