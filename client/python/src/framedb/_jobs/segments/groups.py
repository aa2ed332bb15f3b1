"""What a checkpoint directory has for the rows or frames of one file, and the label that its result records."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from ..lines.hashtable import HashTable
from ..lines.saved_lines import hash_of
from ..wire import Message
from .block_index import BlockIndex
from .blocks import Block, Line, digest_of, encode_lines, name_of
from .checkpoint import content_of
from .spare_answers import group_of_table

_LABEL = re.compile(r"parts:([0-9a-f]{32}):([0-9a-f]*):([0-9a-f]*):([0-9]{1,18})")


class Label(NamedTuple):
    """Says what a result was made of. While its group gives the same label, nobody needs to read either."""

    group: str = ""
    cancellations: str = ""
    blocks: str = ""
    """Empty if the agent has had answers that the directory lacked."""
    answers: int = 0

    @classmethod
    def of(cls, result: Message) -> Label:
        found = _LABEL.fullmatch(result.get("user", {}).get("job-answer", ""))
        return cls(found[1], found[2], found[3], int(found[4])) if found else cls()

    def text(self) -> str:
        return f"parts:{self.group}:{self.cancellations}:{self.blocks}:{self.answers}"


def group_of(item: Message, key: str, frames: Message | None) -> str:
    """Return "" for a video whose true checksum the agent has not sent. `frames` is the field of a hello."""
    if frames is None:
        return group_of_table(key)

    content = content_of(item)
    return name_of("frames", content, float(frames["fps"]), frames["size"]) if content else ""


class Group:
    """The blocks of one group, for the file with this relative key. Its methods raise OSError."""

    def __init__(self, index: BlockIndex, name: str, key: str) -> None:
        self._index, self.name, self.key = index, name, key
        blocks = index.blocks(name)
        blocks = [one for one in reversed(blocks) if one.block.replay] + [one for one in blocks if not one.block.replay]
        self._found = sorted(blocks, key=lambda found: found.block.key != key)
        self._sizes = {found.block.block: found.size for found in self._found}
        self._has_copies = any(found.block.copies for found in self._found)
        self._cancelled = HashTable("B")  # by the digests of the lines that `lines` has left out
        self._first_cancellations = index.cancellations  # a label must not name those that came after `lines`

    def cancellations(self) -> str:
        """Return a text that changes whenever one of the group's answers is cancelled, or "" if none is."""
        cancellations = self._first_cancellations
        return cancellations.state if self._has_copies else cancellations.state_of(self.name)

    def label(self, answers: int) -> Label:
        return Label(self.name, self.cancellations(), name_of(*sorted(self._sizes.items())), answers)

    def lines(self) -> Iterator[Line]:
        """Yield the lines that hold for the file: its own first, and the oldest first except after a replay."""
        for line in self._index.lines(self._found):
            if line.head and self._index.cancellations.has(line):
                self._cancelled.set(self.digest(line.text), 1)
            elif line.block.key == self.key or not line.depends_on_key():
                yield line

    def is_of_other_inputs(self, line: Line) -> bool:
        return self._index.folder.inputs.is_other(line.block.folder)

    def has_other_inputs(self) -> bool:
        return any(self._index.folder.inputs.is_other(found.block.folder) for found in self._found)

    def digest(self, text: bytes) -> bytes:
        return digest_of(self.name, self.key, text)

    def is_cancelled(self, text: bytes) -> bool:
        """Report whether a line of the agent's equals a cancelled answer. It must follow `lines`."""
        digest = self.digest(text)
        return bool(self._cancelled.get(digest)) or self._index.cancellations.has_equal(self.name, digest)

    def is_cancelled_copy(self, spare: Line, text: bytes) -> bool:
        """Report whether the answer of another table, which has this text here, was cancelled for this one."""
        return self._index.cancellations.has_equal(self.name, self.digest(text), spare.origin().time)

    def new_block(
        self,
        lines: Iterable[bytes],
        function: str,
        *,
        copies: bool = False,
        is_import: bool = False,
        replay: bool = False,
    ) -> list[tuple[Message, bytes]]:
        """Return the records of a further block. Its ID begins with a count, which orders blocks of the same time."""
        data = encode_lines(lines)
        unique = hash_of(ascii(self.key).encode() + data) if is_import else os.urandom(12)
        name, now = f"{len(self._sizes):08x}{unique[:12].hex()}", 0 if is_import else self._index.cancellations.now()

        self._sizes[name] = len(data)
        self._has_copies |= copies
        return Block(now, name, self.name, self.key, function, copies, len(data), replay=replay).records(data)
