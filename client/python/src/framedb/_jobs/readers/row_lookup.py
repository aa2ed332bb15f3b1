"""Walks a table, and finds the answer or the failure of each row by its hash, as a worker does."""

from __future__ import annotations

import contextlib
import functools
import io
import itertools
import json
import re
from collections.abc import Generator, Iterator
from typing import NamedTuple

from ..._encoding.answers import renumber
from ..._errors import ConflictError
from ..._storage.objects import Objects
from ..answers.hidden_columns import HiddenColumns
from ..answers.part_answers import Answers, Saver
from ..answers.source_identity import alias_of_source, identify_source
from ..executor.parts import Part, PartKind
from ..inputs.row_parts import RowParts
from ..lines.disk_table import disk_table
from ..lines.row_content import row_content
from ..lines.saved_lines import Earlier, Found, digest_in, hash_of, parse, with_call
from ..places import split_place
from ..segments.groups import Label
from ..wire import Message
from ..workers.part_crashes import KILLER, MAX_MARKS
from .results import ListedInput

_UNRECORDED = "an earlier version of FrameDB has not recorded the cause: run the job again"


class Outcome(NamedTuple):
    """What has become of a row. One that is left has neither a line nor a cause."""

    part: Part
    line: bytes = b""
    """Its answer, as a result has it."""
    cause: Message | None = None


class _Lookup(Answers):
    """A worker's answers, which save nothing. Without `fields`, they keep nothing in memory for a row."""

    _new_table = staticmethod(disk_table)

    def __init__(self, listed: ListedInput, kind: PartKind, where: Message) -> None:
        super().__init__(
            kind, functools.partial(identify_source, listed.item, listed.fields), Saver(lambda lines: None)
        )
        self.know_source_as(alias_of_source(listed.item, listed.fields))
        self.load(listed.item, where, listed.fields["version"])

        # A later step may have known its source only by the stamp that the result records.
        self._by_stamp = Earlier(self._lines, lambda: listed.result.get("user", {}).get("job-source", ""))
        self._by_stamp.identify_input = self._earlier.identify_input

    def parts(self, listed: ListedInput) -> Iterator[Part]:
        with contextlib.closing(self._kind.read(listed.item)) as parts:
            for index, part in enumerate(parts):
                part.index, part.digest = index, hash_of(self._kind.content(part))
                yield part

    def find(self, part: Part) -> Found | None:
        """Take the next part."""
        return self._look_up(part)[0]

    def confirms(self, part: Part, head: re.Match[bytes]) -> bool:
        """Take the next part in place of `find`, and report whether a line has its answer."""
        reads, digest = (head["reads"] or b"").decode(), digest_in(head, "hash")
        if self._has_hash(part, 0, reads, digest):
            return True
        return self._has_hash(part, 1 + self._equals.increment(part.digest), reads, digest)

    def _has_hash(self, part: Part, occurrence: int, reads: str, digest: bytes) -> bool:
        if digest == self._earlier.identity(part.digest, occurrence, part.place, reads):
            return True

        others = filter(None, (self._by_stamp, self._earlier.alias)) if "s" in reads else ()
        return any(digest == other.identity(part.digest, occurrence, part.place, reads) for other in others)


def outcomes(listed: ListedInput, kind: PartKind) -> Iterator[Outcome]:
    """Yield each row in its order.

    Raises InvalidArgumentError where the rest of the table cannot be read, and ConflictError at its end if the stored
    result has answers that no row has taken.
    """
    latest: list[bytes] = []
    numbered = renumber(iter(latest.pop, b""))

    for part, found in (_by_number if _is_from_checkpoints(listed, kind) else _found)(listed, kind):
        if found and found.is_answer:
            latest.append(kind.result_line(part.place, with_call(found.head, b"")))
            yield Outcome(part, next(numbered))
        else:
            yield Outcome(part, cause=_cause(part, found))


def check_hidden_columns(listed: ListedInput, kind: PartKind, parts: list[Part]) -> None:
    """Warn as a worker would for a table's first rows, from the first of its saved answers."""
    rows, hidden = {hash_of(row_content(part.row)): part.row for part in parts}, HiddenColumns(kind.calls)
    prefix = listed.fields["parts"].get("saved")

    for info, data in Objects(listed.item._client, listed.item.bucket).items(prefix) if prefix else ():
        if info.meta.get("job-version") == listed.fields["version"]:
            for head in filter(None, map(parse, itertools.islice(io.BytesIO(data), len(parts) + 1))):
                if row := rows.get(digest_in(head, "hash")):
                    hidden.check(row, head, bytes)
            return


def _is_from_checkpoints(listed: ListedInput, kind: PartKind) -> bool:
    """Report whether a worker with checkpoints has made the result, and has read the table as this reader does."""
    has_label = bool(Label.of(listed.result).group)
    return has_label and isinstance(kind, RowParts) and listed.result["user"].get("job-rows", "") == kind.options_text()


def _by_number(listed: ListedInput, kind: PartKind) -> Iterator[tuple[Part, Found | None]]:
    """Follow the result's numbers, because only the checkpoint directory may know why a row has taken a hash."""
    heads, is_whole = filter(None, map(parse, listed.lines())), listed.fields.get("done")
    where = {} if is_whole else {**listed.fields["parts"], "previous": listed.result["key"]}
    head = next(heads, None)

    with contextlib.closing(_Lookup(listed, kind, where)) as lookup:
        for part in lookup.parts(listed):
            found, (number, piece) = None if is_whole else lookup.find(part), split_place(part.place)

            # The pieces of a split row may have been counted anew, so in a partial result only their hashes tell.
            is_next = is_whole or piece is None or (head and found and found.head["hash"] == head["hash"])
            if head and is_next and head.string.startswith(b'{"row":%d,' % number):
                found, head = Found(0, head), next(heads, None)
            elif is_whole:
                raise _mismatch(listed)
            yield part, found

    if head:
        raise _mismatch(listed)


def _found(listed: ListedInput, kind: PartKind) -> Iterator[tuple[Part, Found | None]]:
    lines, passed = listed.lines(), 0
    if listed.fields.get("done"):
        stop = yield from _beside_result(listed, kind, lines)
        if stop is None:
            return
        passed = stop

    # The line at which a whole result has stopped counts, too.
    untaken = sum(1 for _ in lines) + listed.fields.get("done", False)
    where = listed.fields["parts"]
    if untaken:
        where = {"previous": listed.result["key"], **where}

    with contextlib.closing(_Lookup(listed, kind, where)) as lookup:
        for part in lookup.parts(listed):
            found = lookup.find(part)
            if part.index >= passed:
                untaken -= bool(found and found.is_answer)
                yield part, found

    if untaken > 0:
        raise _mismatch(listed)


def _mismatch(listed: ListedInput) -> ConflictError:
    remedy = "give framedb.job the rows= and fields= of the run, or redo that file"
    return ConflictError(f"the rows of {listed.item.key!r} are not those that have been answered", remedy=remedy)


def _beside_result(
    listed: ListedInput, kind: PartKind, lines: Iterator[bytes]
) -> Generator[tuple[Part, Found], None, int | None]:
    """Pair the rows with the lines of a whole result. Return where their hashes first differ, or None."""
    passed = 0
    with contextlib.closing(_Lookup(listed, kind, {})) as lookup:
        for part in lookup.parts(listed):
            head = parse(next(lines, b""))
            if not head or not lookup.confirms(part, head):
                return passed

            yield part, Found(0, head)
            passed += 1
    return passed if next(lines, None) else None


def _cause(part: Part, found: Found | None) -> Message | None:
    if part.fault:
        return {"message": part.fault}
    if not found:
        return None

    mark = json.loads(found.head.string)
    if "crashes" in mark:
        return {"message": KILLER, "crashes": mark["crashes"] + 1} if mark["crashes"] >= MAX_MARKS else None
    return {"message": mark.get("message") or _UNRECORDED, "traceback": mark.get("traceback", "")}
