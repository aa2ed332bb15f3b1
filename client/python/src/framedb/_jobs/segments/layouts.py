"""A layout says which answers a whole result had, so that it can be rebuilt when its file is gone.

It is a block in a group of its own for each key, and its `block` is the hash of its data.
Its first line describes the result. For rows, the beginning of each of the result's lines follows, up to its
hash.
"""

from __future__ import annotations

import contextlib
import json
import re
import time
from collections.abc import Callable, Iterator
from typing import Any

from ..._encoding.forms import FRAMES
from ..lines.saved_lines import HASH_SIZE, Earlier, Source, digest_in, hash_of_pieces
from ..lines.whole_videos import WHOLE_VIDEO, split_video
from ..rows import Rows
from ..wire import Message
from .block_index import BlockIndex, Located
from .blocks import Block, name_of
from .groups import Group
from .segments import PIECE

_BEGINNING = re.compile(rb'\n(\{"row":[^h]*hash":"[0-9a-f]{32})')


class Layout:
    """Takes the lines of one result. `answers` also counts the frames that have no line there."""

    def __init__(self, group: Group, content_type: str, answers: int) -> None:
        self._key, self._data = group.key, Rows()
        first = {"group": group.name, "content_type": content_type, "answers": answers if content_type == FRAMES else 0}
        self._data.add(json.dumps(first).encode() + b"\n")

    def add(self, lines: bytes) -> None:
        self._data.add(b"\n".join([*_BEGINNING.findall(b"\n" + lines), b""]))

    def records(self, index: BlockIndex, is_import: bool = False) -> list[tuple[Message, Rows]]:
        """Return none if the key's newest layout is the same. Raises OSError."""
        digest, group = hash_of_pieces(self._data.pieces(PIECE)).hex(), name_of("layout", self._key)

        known = [found.block.block for found in index.blocks(group) if found.size == found.block.size]
        if digest in (known if is_import else known[-1:]):
            return []

        block = Block(time.time_ns() // 10**6, digest, group, self._key, "", False, self._data.size())
        return [(block._asdict(), self._data)]


def is_layout(block: Block) -> bool:
    return block.group == name_of("layout", block.key)


def newest_results(index: BlockIndex, keys: set[str], is_own: Callable[[str], bool]) -> Iterator[tuple[str, str, Rows]]:
    """Yield the relative key, the content type and the bytes of each key's newest result, in the order of the keys.

    Only the layouts count whose folder `is_own` accepts.
    It leaves out a result of which an answer is cancelled or lost. Raises OSError.
    """
    for key in sorted(keys):
        layouts = [found for found in index.blocks(name_of("layout", key)) if is_own(found.block.folder)]
        if layouts and (result := _rebuild(index, layouts[-1])):
            yield key, result.content_type, result


def _rebuild(index: BlockIndex, layout: Located) -> Rows | None:
    if hash_of_pieces(index.stored_lines(layout)).hex() != layout.block.block:
        index.folder.warn_of_damage(layout.path)
        return None

    beginnings = index.stored_lines(layout)
    first = json.loads(next(beginnings))
    group, result = Group(index, first["group"], layout.block.key), Rows(first["content_type"])

    with contextlib.closing(Rows()) as lines:
        earlier, frames = Earlier(lines, Source()), []
        for line in group.lines():
            if line.head and not earlier.get(digest := digest_in(line.head, "hash")):
                earlier.add(line.head, b"")
                if result.content_type == FRAMES:
                    frames.append(digest)

        if result.content_type == FRAMES:
            return result if _add_frames(result, earlier, frames, first["answers"]) else None
        return result if all(_add_row(result, earlier, beginning[:-1]) for beginning in beginnings) else None


def _add_row(result: Rows, earlier: Earlier, beginning: bytes) -> bool:
    if found := earlier.get(bytes.fromhex(beginning[-2 * HASH_SIZE :].decode())):
        result.add(beginning + found.head.string[found.head.end("hash") :])
    return found is not None


def _add_frames(result: Rows, earlier: Earlier, frames: list[bytes], count: int) -> bool:
    def value_of(digest: bytes) -> bytes:
        found = earlier.get(digest)
        assert found
        return found.head.string[found.head.end() + len(b'"value":') : -len(b"}\n")]

    def position_of(digest: bytes) -> Any:
        return json.loads(value_of(digest))["position"]

    if whole := earlier.get(WHOLE_VIDEO):
        result.add(b"".join(split_video(whole.head)))
        return True

    for digest in sorted((digest for digest in frames if value_of(digest) != b"null"), key=position_of):
        result.add(value_of(digest) + b"\n")
    return len(frames) == count > 0
