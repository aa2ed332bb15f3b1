"""Compares the agent's answers for the rows or frames of one file with its checkpoints, and saves the missing ones."""

from __future__ import annotations

import json
import math
import re
from collections.abc import Callable, Iterator

from ..answers.loading import saves_of, skipping_lost
from ..item import JobItem
from ..lines.hashtable import HashTable
from ..lines.saved_lines import FAILED, call_of, digest_in, hash_of, parse, with_call
from ..lines.whole_videos import WHOLE_VIDEO, join_video
from ..rows import Rows
from ..segments.blocks import MAX_BLOCK, Line
from ..segments.checkpoint import content_of
from ..segments.groups import Group, Label
from ..wire import Message
from .agent_job import AgentJob

_MAX_TIME = 1 << 62  # which fits a table
_MAX_FUNCTIONS = 100  # of a block, whose head names them


class PartImport:
    """The agent's lines have no IDs. One is known if the directory has an equal line for its file.

    `save` gets the records of each new block. `rivals` is that of `find_rivals`, and is read only if needed.
    """

    def __init__(
        self,
        group: Group,
        item: Message,
        has_frames: bool,
        save: Callable[..., None] | None,
        rivals: Iterator[tuple[bytes, bytes]],
    ) -> None:
        self._group, self._item, self._has_frames, self._save = group, item, has_frames, save
        self._rivals = rivals
        self.has_cancelled = False
        """The agent has an answer that is cancelled."""
        self.has_unsaved = False
        """Without `save`, the agent has an answer that the directory lacks."""
        self.differing = bytearray()
        """The digests of the agent's answers for which the directory has another one, their *rival*."""
        self.oldest_rival = math.inf
        """In milliseconds since 1970."""
        self._times, self._values = HashTable("Q"), HashTable("B")  # of the file's own answers; each time plus 1
        self._known, self._frames = HashTable("B"), HashTable("B")
        self._missing: list[bytes] = []
        self._size = 0  # of those
        self._functions: set[bytes] = set()

        for line in group.lines():
            self._known.set(group.digest(line.text), 1)
            if line.head and has_frames:
                self._frames.set(digest_in(line.head, "hash"), 1)
            if line.head and line.block.key == group.key:
                self._note_own(line, line.head)

    def _note_own(self, line: Line, head: re.Match[bytes]) -> None:
        # An equal row of another folder may name another file, so its answer never counts as newer.
        is_doubtful = not self._has_frames and self._group.is_of_other_inputs(line)
        part = digest_in(head, "hash")

        self._values.set(hash_of(part + line.text[head.end() :]), 1)
        if not self._times.get(part):
            self._times.set(part, 1 if is_doubtful else 1 + min((line.copied or line.block).time, _MAX_TIME))

    def _has_rival(self, part: bytes, value: bytes) -> bool:
        for own, rival in self._rivals if len(self._times) else ():
            if time := self._times.get(own) or self._times.get(rival):
                self._times.set(own, time)

        if not (time := self._times.get(part)) or self._values.get(hash_of(part + value)):
            return False

        self.oldest_rival = min(self.oldest_rival, time - 1)
        return True

    def differs(self) -> bool:
        return self.oldest_rival < math.inf

    def take_saved(self, agent: AgentJob, version: str) -> None:
        """Only a result proves that the source of a row was unchanged during its call."""
        item = JobItem(agent.client, self._item, b"")
        with skipping_lost():
            for info, lines in saves_of(item, self._item["parts"].get("saved"), version):
                if not self._has_frames or info.meta.get("job-input") == item.checksum:
                    call = call_of(info.meta.get("job-function"))
                    for text in lines:
                        self._take(text, call, trusts_source=False)

    def take_rows(self, result: Message, data: Rows) -> None:
        call, source = call_of(result["user"].get("job-function")), self._item.get("source")
        for text in lines_of(data):
            self._take(text, call, trusts_source=not source or bool(content_of(source)))

    def take_video(self, result: Message, data: Rows) -> None:
        for line in lines_of(data) if len(self._times) else ():
            frame = hash_of(b"%d" % round(1000 * json.loads(line)["position"]))
            self._has_rival(frame, b'"value":%s}\n' % line[:-1])

        has_all = self._frames.get(WHOLE_VIDEO) or 0 < Label.of(result).answers <= len(self._frames)
        if self._times.get(WHOLE_VIDEO) or not (has_all or self.differs()):
            self._take(join_video(call_of(result["user"].get("job-function")), lines_of(data)), b"", trusts_source=True)

    def _take(self, text: bytes, default_call: bytes, trusts_source: bool) -> None:
        head = parse(text)
        if not text.endswith(b"}\n") or (head and text.startswith(FAILED, head.end())):
            return
        if head:
            text = with_call(head, head["call"] or default_call)

        digest = self._group.digest(text)
        if self._known.get(digest):
            return

        if self._group.is_cancelled(text):
            self.has_cancelled = True
        elif head and self._has_rival(digest_in(head, "hash"), head.string[head.end() :]):
            self.differing += digest
        elif not self._save:
            self.has_unsaved |= head is not None
        elif trusts_source or not head or b"s" not in (head["reads"] or b""):
            self._known.set(digest, 1)
            self._add(text)

    def _add(self, text: bytes) -> None:
        if head := parse(text):
            self._functions.update((head["function"] or b"").split(b","))
            if self._has_frames:
                self._frames.set(digest_in(head, "hash"), 1)

        self._missing.append(text)
        self._size += len(text)
        if self._size >= MAX_BLOCK or len(self._functions) >= _MAX_FUNCTIONS:
            self.flush()

    def flush(self) -> None:
        if self._missing and self._save:
            functions = b",".join(sorted(self._functions)).decode()
            self._save(*self._group.new_block(self._missing, functions, is_import=True))
            self._missing, self._size, self._functions = [], 0, set()


def lines_of(data: Rows | None) -> Iterator[bytes]:
    """Yield the lines of a result, without an unfinished last one."""
    rest = b""
    for piece in data.pieces(MAX_BLOCK) if data else ():
        *lines, rest = (rest + piece).split(b"\n")
        yield from (line + b"\n" for line in lines)
