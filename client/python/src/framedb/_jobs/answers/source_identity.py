"""What an answer depends on if its call has read `source`."""

from __future__ import annotations

from collections.abc import Callable
from hashlib import blake2b

from ..item import JobItem
from ..wire import Message


def identify_source(item: JobItem, fields: Message, has_checkpoints: bool = False) -> str:
    """Return a checksum of the chain's first input. A linked file's stamp would also fit other bytes."""
    if source := fields.get("source"):  # it has `content` if the first step has recorded that
        is_unknown = source.get("linked") and "content" not in source
        return hash_file(item.source) if is_unknown else str(source.get("content") or source["checksum"])
    if not fields.get("linked"):
        return item.checksum

    # Without checkpoints, the agent knows the `content` of a large file in some runs only.
    return str(fields["content"]) if has_checkpoints and "content" in fields else hash_file(item)


def alias_of_source(item: JobItem, fields: Message, has_checkpoints: bool = False) -> Callable[[], str] | None:
    """Return a function that gives the other name by which earlier answers may know a linked source."""
    if not (source := fields.get("source")):
        return (lambda: hash_file(item)) if has_checkpoints else None
    if "content" in source:
        return lambda: hash_file(item.source)

    # Up to data format 11, a later step knew such a source by its stamp.
    return (lambda: str(source["checksum"])) if source.get("linked") else None


def hash_file(item: JobItem) -> str:
    digest = blake2b()
    with item._open_file() as file:
        while piece := file.read(1 << 20):
            digest.update(piece)
    return digest.hexdigest()
