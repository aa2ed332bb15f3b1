"""Walks a table, and finds the answer or the failure of each row by its hash, as a worker does."""

from __future__ import annotations

import contextlib
import itertools
import json
from collections.abc import Generator, Iterator
from typing import NamedTuple

from ..._encoding.answers import renumber
from ..._errors import ConflictError
from ..answers.loading import hashed_parts, load, saves_of
from ..answers.matcher import Matcher
from ..answers.source_identity import source_of
from ..executor.parts import Part, PartKind
from ..inputs.row_parts import RowParts
from ..lines.disk_table import disk_table
from ..lines.saved_lines import Found, Source, parse, with_call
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


@contextlib.contextmanager
def _loaded(listed: ListedInput, kind: PartKind, where: Message) -> Iterator[Matcher]:
    """Without `fields`, the matcher keeps nothing in memory for a row."""
    source = source_of(listed.item, listed.fields)
    with contextlib.closing(Matcher(kind.calls.fields, source, new_table=disk_table)) as matcher:
        load(matcher, kind, listed.item, where, listed.fields["version"])
        yield matcher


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
    _, lines = next(saves_of(listed.item, listed.fields["parts"].get("saved"), listed.fields["version"]), (None, ()))

    with contextlib.closing(Matcher(kind.calls.fields, Source(), warn=kind.calls.warn_once)) as matcher:
        for line in itertools.islice(lines, len(parts) + 1):
            matcher.add_saved(line, b"")
        matcher.reserve(parts)


def _is_from_checkpoints(listed: ListedInput, kind: PartKind) -> bool:
    """Report whether a worker with checkpoints has made the result, and has read the table as this reader does."""
    has_label = bool(Label.of(listed.result).group)
    return has_label and isinstance(kind, RowParts) and listed.result["user"].get("job-rows", "") == kind.options_text()


def _by_number(listed: ListedInput, kind: PartKind) -> Iterator[tuple[Part, Found | None]]:
    """Follow the result's numbers, because only the checkpoint directory may know why a row has taken a hash."""
    heads, is_whole = filter(None, map(parse, listed.lines())), listed.fields.get("done")
    where = {} if is_whole else {**listed.fields["parts"], "previous": listed.result["key"]}
    head = next(heads, None)

    with _loaded(listed, kind, where) as matcher:
        for part in hashed_parts(kind, listed.item):
            found, (number, piece) = None if is_whole else matcher.find(part)[0], split_place(part.place)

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

    with _loaded(listed, kind, where) as matcher:
        for part in hashed_parts(kind, listed.item):
            found, _ = matcher.find(part)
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
    # A later step may have known its source only by the stamp that the result records.
    (checksum, *aliases), identify_input = source_of(listed.item, listed.fields)
    source = Source((checksum, lambda: listed.result.get("user", {}).get("job-source", ""), *aliases), identify_input)

    passed = 0
    with contextlib.closing(Matcher(None, source, new_table=disk_table)) as matcher:
        for part in hashed_parts(kind, listed.item):
            head = parse(next(lines, b""))
            if not head or not matcher.confirms(part, found := Found(0, head)):
                return passed

            yield part, found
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
