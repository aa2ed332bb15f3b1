"""What an answer depends on if its call has read `source`."""

from __future__ import annotations

import functools
from hashlib import blake2b

from ..item import JobItem
from ..lines.saved_lines import Source
from ..wire import Message


def source_of(item: JobItem, fields: Message, has_checkpoints: bool = False) -> Source:
    """Describe the chain's first input. Its file is read only once a part needs that."""
    first = fields.get("source") or fields
    hashed = functools.cache(lambda: hash_file(item if first is fields else item.source))

    # Checkpoints know a file by the agent's checksum, so that they also fit a stored copy.
    if "content" in first and (has_checkpoints or first is not fields):
        return Source((lambda: first["content"], hashed), item._identify_input)
    if not first.get("linked"):
        aliases = (hashed,) if has_checkpoints and first is fields else ()
        return Source((lambda: first["checksum"], *aliases), item._identify_input)

    # A linked file's stamp also fits other bytes. Up to data format 11, a later step knew its source by that.
    stamps = () if first is fields else (lambda: first["checksum"],)
    return Source((hashed, *stamps), item._identify_input)


def hash_file(item: JobItem) -> str:
    digest = blake2b()
    with item._open_file() as file:
        while piece := file.read(1 << 20):
            digest.update(piece)
    return digest.hexdigest()
