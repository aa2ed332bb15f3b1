"""The checkpoints of one call of `run` on rows or frames."""

from __future__ import annotations

import functools
import re
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence

from ..._errors import ConflictError
from ..function.function_change import describe_change, other_functions
from ..lines.calls import Calls
from ..lines.hashtable import HashTable
from ..lines.saved_lines import FAILED, digest_in, parse
from ..lines.whole_videos import join_video
from ..segments.block_index import BlockIndex
from ..segments.blocks import MAX_BLOCK, Line, name_of
from ..segments.checkpoint import FileCalls, content_of
from ..segments.groups import Group, group_of
from ..segments.layouts import Layout
from ..segments.spare_answers import SpareAnswers
from ..segments.version_folder import explaining
from ..segments.writer import Entry, Writer
from ..wire import Message

_MAYBE_SPECIAL = re.compile(rb'",(?:"reads":"[a-z]*s|' + FAILED + b")")
_REJECTED = re.compile(rb'\{"rejected":"(?P<hash>[0-9a-f]{32})"\}\n')  # older readers take any `hash` for an answer


class OtherFolderError(ConflictError):
    """A row would take the answer of another folder. Its table gets no further attempt in this run."""


class PartCheckpoints:
    """`frames` is the field of the hello, or None for rows. Any thread may use it."""

    def __init__(
        self,
        index: BlockIndex,
        calls: FileCalls,
        frames: Message | None,
        function: Message | None,
        find_spares: Callable[[], SpareAnswers],
    ) -> None:
        self.index, self.calls, self.frames, self._function = index, calls, frames, function
        self.writer = Writer(index.folder.path, function, index.folder.inputs.path)
        self.spares = functools.cache(find_spares)
        self.has_blocks = bool(index.fingerprints)
        self.has_skipped = False
        """The agent has got or had an answer that the directory lacks."""
        self.shares_with_other_folders = True
        """A row may take the answer of an equal row in another folder. A run must ask for that."""

        self._lock = threading.Lock()  # guards all below
        self._unconfirmed: dict[tuple[str, str, str], Sequence[Entry]] = {}  # by the bucket, the key and the label
        self._opened = HashTable("B")
        self.restored = 0

    def change(self) -> Message | None:
        """Return what the agent's message `changed` would say of the directory's answers."""
        others = other_functions(self._function, self.index.fingerprints, self.index.parts)
        return describe_change(others, self.index.count_answers(set(others)))

    def open(self, item: Message, calls: Calls) -> ObjectCheckpoints | None:
        """Return None for a video without a true checksum. Raises Error if the directory cannot be read."""
        key = self.calls.relative(item["key"])
        if not (group := group_of(item, key, self.frames)):
            self.has_skipped = True
            return None

        with self._lock:
            is_first = not self._opened.set(bytes.fromhex(name_of(item["bucket"], key)), 1)

        with explaining():
            self.index.refresh_cancellations()
            if not is_first:  # as after a lost connection, when the agent may lack what this run has written
                self.writer.flush()
                self.index.refresh()
            return ObjectCheckpoints(self, Group(self.index, group, key), item, calls, is_first)

    def expect(self, item: Message, label: str, records: Sequence[Entry]) -> None:
        """Write these records once the agent has confirmed the label."""
        with self._lock:
            self._unconfirmed[item["bucket"], item["key"], label] = records

    def confirm(self, stored: Message) -> None:
        """Follow the agent's message `stored`. It does not wait."""
        with self._lock:
            records = self._unconfirmed.pop((stored["item"]["bucket"], stored["item"]["key"], stored["answer"]), ())
        self.writer.add(*records)

    def count_restored(self, answers: int) -> None:
        with self._lock:
            self.restored += answers

    def may_lack_results(self) -> bool:
        return self.has_skipped or bool(self._unconfirmed)


class ObjectCheckpoints:
    """For one lease. Only its worker's thread may use it, except for `save`."""

    def __init__(self, run: PartCheckpoints, group: Group, item: Message, calls: Calls, is_first: bool) -> None:
        self._run, self._group, self._item, self._calls, self._is_first = run, group, item, calls, is_first
        self.has_frames = run.frames is not None
        self.is_replay = False
        self.rejected = HashTable("B")
        """The hashes of the parts that have failed on some machine. `lines` fills it."""
        self._has_all = True
        self._other_folder, self._of_other_folder = "", HashTable("B")  # the latter has the hashes of its answers
        self._copies: list[bytes] = []
        self._size = 0  # of those
        self._lock = threading.Lock()  # guards the group's new blocks

    def lines(self) -> Iterator[Line]:
        with explaining():
            for line in self._group.lines():
                if line.head and not self.has_frames and self._group.is_of_other_inputs(line):
                    self._other_folder = line.block.folder
                    self._of_other_folder.set(digest_in(line.head, "hash"), 1)
                elif not line.head and (mark := _REJECTED.match(line.text)):
                    self.rejected.set(digest_in(mark, "hash"), 1)
                yield line

    def note_restored(self, head: re.Match[bytes]) -> None:
        """Follow a part that has taken one of the `lines`."""
        if self._other_folder and self._of_other_folder.get(digest_in(head, "hash")):
            self._check_other_folder(self._other_folder)

    def _check_other_folder(self, path: str) -> None:
        """Refuse, or warn. A row may name a file beside its table, so an equal row may have another answer."""
        if not self._run.shares_with_other_folders:
            message = f"its rows would take the answers of equal rows in the folder {path!r}"
            remedy = "give this job another name, or if that folder is a copy, give run() keep_results=True"
            raise OtherFolderError(message, remedy=remedy)

        note = "rows of %r take the answers of equal rows in the folder %r: %s"
        remedy = "unless that is a copy, give this job another name, because a row may name a file beside its table"
        self._run.index.folder.warn_once(note, self._group.key, path, remedy)

    def admits(self, text: bytes) -> bool:
        """Report whether an answer counts that only the agent has. It must follow `lines`."""
        # A frame that is found by its fingerprint has another hash than its cancelled line.
        if self._group.is_cancelled(text) or (self.has_frames and self._group.cancellations()):
            return False

        self._has_all, self._run.has_skipped = False, True
        return True

    def spares(self) -> SpareAnswers:
        with explaining():
            return self._run.spares()

    def copy(self, spare: Line, text: bytes) -> bool:
        """Save that a row takes the answer of an absent table. Return False if it was cancelled for that row."""
        if self._group.is_cancelled_copy(spare, text):
            return False
        if self._group.is_of_other_inputs(spare):
            self._check_other_folder(spare.block.folder)

        self._copies.append(spare.origin().before(text))
        self._size += len(text)
        if self._size >= MAX_BLOCK:
            self._save_copies()
        self._run.writer.catch_up()
        return True

    def _save_copies(self) -> None:
        if self._copies:
            self._run.writer.add(*self._new_block(self._copies, copies=True))
            self._copies, self._size = [], 0

    def _new_block(self, lines: list[bytes], copies: bool = False) -> Sequence[Entry]:
        self._run.has_blocks = True
        function = "" if copies else self._calls.function.decode()
        with self._lock:
            return self._group.new_block(lines, function, copies=copies, replay=self.is_replay)

    def save(self, lines: list[bytes]) -> Iterator[tuple[bytes, Message]]:
        """Take new lines, and yield the data and the fields of each `save` that the agent gets for them.

        A row names all that its answer depends on, unless its call has read the source. That answer and the answer
        for a frame wait until the agent has confirmed that the file is unchanged.
        """
        data = b"".join(lines)
        if not self.has_frames and not _MAYBE_SPECIAL.search(data):
            self._run.writer.add(*self._new_block(lines))
            yield data, {}
            return

        marks, bound, free = self._sort(lines)
        if free:
            self._run.writer.add(*self._new_block(free))
        if free or marks:
            yield b"".join(free + marks), {}
        if bound:
            yield b"".join(bound), self._await_confirmation(bound)
        self._save_rejected(marks)

    def _save_rejected(self, marks: list[bytes]) -> None:
        """Let the next machine tell bad parts from a broken function. A function that never worked leaves nothing."""
        heads = filter(None, map(parse, marks))
        lines = [
            b'{"rejected":"%s"}\n' % head["hash"] for head in heads if not self.rejected.get(digest_in(head, "hash"))
        ]
        if lines and self._run.has_blocks:
            self._run.writer.add(*self._new_block(lines))

    def _sort(self, lines: list[bytes]) -> tuple[list[bytes], list[bytes], list[bytes]]:
        """Return the marks of failures, the answers that depend on a file's bytes, and the other lines."""
        marks, bound, free = [], [], []
        for line in lines:
            head = parse(line)
            if head and line.startswith(FAILED, head.end()):
                marks.append(line)
            elif head and (self.has_frames or b"s" in (head["reads"] or b"")):
                bound.append(line)
            else:
                free.append(line)
        return marks, bound, free

    def _await_confirmation(self, lines: list[bytes]) -> Message:
        if not self.has_frames and not content_of(self._item.get("source", self._item)):
            return {}  # they name a stamp, which other bytes may have on another machine

        records = self._new_block(lines)
        label = records[0][0]["block"]
        self._run.expect(self._item, label, records)
        return {"answer": label, "read_source": not self.has_frames}

    def join(self, result: Iterable[bytes]) -> Sequence[Entry]:
        """Return the records for a video whose frames are not saved one by one."""
        return self._new_block([join_video(self._calls.describe(), result)])

    def label(self, answers: int) -> str:
        """Return what a result with so many answers records. All of them must have been saved."""
        self._save_copies()
        with self._lock:
            label = self._group.label(answers)
        return (label if self._has_all else label._replace(blocks="")).text()

    def finish(
        self, content_type: str, answers: int, result: Iterable[bytes], records: Sequence[Entry]
    ) -> Iterator[bytes]:
        """Pass on the pieces of a whole result. Its layout and the records are written once the agent has stored it."""
        layout = Layout(self._group, content_type, 0 if records else answers)
        for piece in result:
            layout.add(piece)
            yield piece

        with explaining():
            self._run.expect(self._item, self.label(answers), [*records, *layout.records(self._run.index)])

    def close(self, restored: int) -> None:
        self._save_copies()
        if self._is_first:  # later ones also find the answers of this run
            self._run.count_restored(restored)
