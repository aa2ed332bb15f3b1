"""Frames through an agent, for programs that do not have the Redis password."""

from __future__ import annotations

import json
import os
from datetime import UTC, datetime, timedelta

from .._errors import NotFoundError, error_from_json
from .._transport.client import Client, path
from .._values import Announcement

_JOIN_BELOW = 512 << 10  # bytes; copying less is cheaper than another write


def ingest(
    client: Client,
    source: str,
    sizes: dict[str, bytes | memoryview],
    announcement: Announcement,
    run: str = "",
    ack: str = "",
) -> str:
    """Store a frame, and return the key that the agent gave it. `run` is the ID of a frame that must not be spooled."""
    parts = [{"size": size, "bytes": len(data)} for size, data in sizes.items()]
    fields = {
        "id": run or os.urandom(16).hex(),
        "sizes": parts,
        "time": _time(announcement),
        "format": announcement.format,
    }
    text = json.dumps({name: value for name, value in fields.items() if value})
    head = (f'{text[:-1]}, "meta": {announcement.meta}}}' if announcement.meta else text).encode()
    total = sum(len(data) for data in sizes.values())
    head = len(head).to_bytes(4, "big") + total.to_bytes(4, "big") + head
    body = (head, *sizes.values()) if total >= _JOIN_BELOW else b"".join([head, *sizes.values()])
    headers = {"Content-Type": "application/x-framedb-frames", "Content-Length": str(len(head) + total)}
    query = {"spool": "false" if run else "", "ack": ack}
    response = client.request("POST", path("ingest", source), query=query, body=body, headers=headers, own_ids=True)
    for line in response.body.splitlines():
        result = json.loads(line)
        failure = result.get("error") or (result.get("end") or {}).get("error")
        if failure:
            raise error_from_json(failure)
        if result.get("frame"):
            return str(result["frame"])
    raise error_from_json({"code": "outcome_unknown", "message": "the agent returned no result for the frame"})


def _time(announcement: Announcement) -> str:
    """Return the time in RFC 3339, or "" if there is none."""
    epoch = datetime(1970, 1, 1, tzinfo=UTC)
    return "" if announcement.time is None else (epoch + timedelta(milliseconds=announcement.time)).isoformat()


def get(client: Client, source: str, key: str, cluster: str = "") -> tuple[bytes, str] | None:
    """Return the value of a key with its recorded format, or None if it is missing. `cluster` is a previous one."""
    try:
        response = client.request("GET", path("frames", source, key), query={"cluster": cluster})
    except NotFoundError as e:
        if e.field:
            raise
        return None
    return response.body, response.headers.get("X-Framedb-Format", "")
