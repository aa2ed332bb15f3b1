"""What an answer depends on if its call has read `source`."""

from __future__ import annotations

from hashlib import blake2b

from ..item import JobItem
from ..wire import Message


def identify_source(item: JobItem, fields: Message, has_checkpoints: bool = False) -> str:
    """Return a checksum of the chain's first input. A linked file's stamp would also fit other bytes."""
    if source := fields.get("source"):  # it has `content` if the first step has recorded that
        return str(source.get("content") or source["checksum"])
    if not fields.get("linked"):
        return item.checksum

    # Without checkpoints, the agent knows the `content` of a large file in some runs only.
    return str(fields["content"]) if has_checkpoints and "content" in fields else hash_file(item)


def hash_file(item: JobItem) -> str:
    digest = blake2b()
    with item._open_file() as file:
        while piece := file.read(1 << 20):
            digest.update(piece)
    return digest.hexdigest()
