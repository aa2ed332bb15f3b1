"""Reads a table as a worker would, to find the checkpoints that its rows could take. It makes no call."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator

from ..._errors import InvalidArgumentError
from ..._transport.client import Client
from ..executor.parts import Part, PartKind
from ..item import JobItem
from ..lines.hashtable import HashTable
from ..lines.saved_lines import Found, digest_in, hash_of
from ..places import split_place
from ..segments.blocks import Line
from ..segments.groups import Group
from ..segments.spare_answers import SpareAnswers
from ..wire import Message
from .loading import hashed_parts, load
from .matcher import Matcher
from .source_identity import source_of


class DryRun:
    """For the rows with these numbers, or for all if `numbers` is None. Its methods raise OSError and Error."""

    def __init__(self, client: Client, fields: Message, kind: PartKind, numbers: set[int] | None) -> None:
        self._client, self._fields, self._kind, self._numbers = client, fields, kind, numbers

    def spares(self, spares: SpareAnswers) -> Iterator[Line]:
        """Yield the answers of absent tables."""
        for matcher, part in self._rows((), {}) if spares.reads else ():
            _, occurrence = matcher.find(part)
            if self._is_chosen(part) and not part.fault:
                yield from matcher.spares_for(part, occurrence, spares)

    def answers(self, lines: Iterable[Line], where: Message) -> Iterator[tuple[Part, Found | None]]:
        """Yield each row with its answer among these checkpoints, and among the agent's lines that `where` names."""
        for matcher, part in self._rows(lines, where):
            found, _ = matcher.find(part)
            yield part, found if found and found.is_answer else None

    def own(self, group: Group) -> Iterator[Line]:
        """Yield the rows' answers, and those for the same `fields` that no other row has.

        Also yield the answers that a row would take next, such as from before the job had `fields`.
        """
        doomed = HashTable("B")  # by the hash of a line

        def remaining() -> Iterator[Line]:
            return (line for line in group.lines() if not doomed.get(hash_of(line.text)))

        count = -1
        while count < len(doomed):
            count = len(doomed)
            for line in self._taken(remaining(), group):
                doomed.set(hash_of(line.text), 1)
                yield line

    def _taken(self, lines: Iterable[Line], group: Group) -> Iterator[Line]:
        chosen, others = HashTable("B"), HashTable("B")
        for part, found in self.answers(lines, {}):
            if not found:
                continue

            hashes = chosen if self._is_chosen(part) else others
            hashes.set(digest_in(found.head, "hash"), 1)
            if hashes is chosen and self._kind.calls.fields and found.head["fields"]:
                chosen.set(digest_in(found.head, "fields"), 1)

        for line in group.lines():
            if line.head:
                digest = digest_in(line.head, "hash")
                if chosen.get(digest) or (chosen.get(digest_in(line.head, "fields")) and not others.get(digest)):
                    yield line

    def _is_chosen(self, part: Part) -> bool:
        return self._numbers is None or split_place(part.place)[0] in self._numbers

    def _rows(self, lines: Iterable[Line], where: Message) -> Iterator[tuple[Matcher, Part]]:
        item = JobItem(self._client, self._fields, b"")
        matcher = Matcher(self._kind.calls.fields, source_of(item, self._fields, has_checkpoints=True))

        with contextlib.ExitStack() as stack, contextlib.suppress(InvalidArgumentError):  # no run gets further
            stack.callback(item._release)
            stack.callback(matcher.close)
            matcher.add_checkpoints(lines)
            load(matcher, self._kind, item, where, where.get("version", ""))
            yield from ((matcher, part) for part in hashed_parts(self._kind, item))
