"""Reads the tar in which an agent sends a folder. internal/transfer/objecttar describes and writes it.

The module tarfile would take a tar that has broken off between two entries for complete, and keeps each entry's header.
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Callable, Iterator
from typing import Any

from .._errors import Error

_BLOCK = 512
_END = bytes(_BLOCK)
_MAX_RECORDS = 1 << 20
_OURS = "SCHILY.xattr.user.framedb."
_TEXTS = ("key", "checksum", "content_type", "created", "modified", "expires")

type Read = Callable[[int], bytes]
"""Returns the next bytes, or fewer if the connection has ended."""


class BrokenTarError(Exception):
    """The tar ends early.

    `fields` describes the object in which it ends, and `failure` is the cause if the agent has told it.
    """

    def __init__(self, failure: dict[str, Any] | None = None) -> None:
        self.failure = failure
        self.fields: dict[str, Any] | None = None


def read_objects(read: Read) -> Iterator[tuple[dict[str, Any], bytes]]:
    """Yield the fields, as in a listing, and the verified bytes of each object of a tar with CRCs.

    Raises BrokenTarError, and Error if it is not an agent's tar.
    """
    try:
        while header := _next_header(read):
            yield _read_object(read, *header)
    except (ValueError, KeyError) as e:
        raise Error(f"the answer is not an agent's tar ({e!r}): is the address right?", code="internal") from e


def _read_object(read: Read, records: dict[str, str], size: int) -> tuple[dict[str, Any], bytes]:
    fields: dict[str, Any] = {name: records[_OURS + name] for name in _TEXTS if _OURS + name in records}
    fields["size"], fields["linked"] = size, _OURS + "linked" in records
    if user := records.get(_OURS + "user"):
        fields["user"] = json.loads(user)
    key = fields["key"]

    try:
        data = _read_content(read, size)
        crc = records.get(_OURS + "crc32") or _read_crc_file(read)
    except BrokenTarError as e:
        e.fields = fields
        raise

    if zlib.crc32(data) != int(crc, 16):
        message = f"object {key!r} was damaged on its way: checksum mismatch"
        raise BrokenTarError({"code": "corrupt", "message": message, "key": key})
    return fields, data


def _read_crc_file(read: Read) -> str:
    if _next_header(read) != ({}, 8):
        raise ValueError("an object has no CRC")
    return _read_content(read, 8).decode()


def _next_header(read: Read) -> tuple[dict[str, str], int] | None:
    """Return the records and the size of the next entry, or None at the end."""
    records: dict[str, str] = {}
    while (block := _read_exactly(read, _BLOCK)) != _END:
        kind, size = block[156:157], int(records.get("size") or int(block[124:136].rstrip(b"\0 "), 8))
        if size < 0 or (kind in b"xg" and size > _MAX_RECORDS):
            raise ValueError(f"an entry has {size} bytes")
        if kind not in b"xg":
            return records, size

        records = _parse_records(_read_content(read, size))
        if kind == b"g":
            raise BrokenTarError(dict(json.loads(records["comment"])))
    return None


def _parse_records(text: bytes) -> dict[str, str]:
    """Parse lines "LENGTH NAME=VALUE". Neither keys nor metadata have line breaks."""
    records = {}
    for line in text.decode().split("\n")[:-1]:
        name, _, value = line.partition(" ")[2].partition("=")
        records[name] = value
    return records


def _read_content(read: Read, size: int) -> bytes:
    data = _read_exactly(read, size)
    _read_exactly(read, -size % _BLOCK)
    return data


def _read_exactly(read: Read, size: int) -> bytes:
    data = read(size) if size else b""
    if len(data) < size:
        raise BrokenTarError
    return data
