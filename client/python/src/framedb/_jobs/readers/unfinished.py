"""Gives an unfinished object the result that its saved answers make, and lists what has failed in it."""

from __future__ import annotations

import contextlib
import dataclasses
import logging
import re
from collections.abc import Generator, Iterable, Iterator

from ..._encoding.forms import PARTS
from ..._errors import Error, InvalidArgumentError
from ..answers.loading import saves_of
from ..bar import printable
from ..executor.parts import PartKind
from ..lines.saved_lines import Found, parse
from ..places import split_place
from ..rows import Rows
from ..wire import Message
from .result_rows import Result
from .results import ListedInput
from .row_lookup import outcomes

_log = logging.getLogger("framedb")

_PIECE = 256 << 10
_POSITION = re.compile(rb'\{"position":([-+.e\d]+)')


class _Lines:
    """The lines of a result, which can be read several times."""

    def __init__(self) -> None:
        self._spool, self.count = Rows(), 0

    def extend(self, lines: Iterable[bytes]) -> None:
        for line in lines:
            self._spool.add(line)
            self.count += 1

    def pieces(self) -> Iterator[bytes]:
        """Yield whole lines."""
        rest = b""
        for piece in self._spool.pieces(_PIECE):
            lines, end, rest = (rest + piece).rpartition(b"\n")
            yield lines + end


def with_saved(
    found: Generator[Result | ListedInput, None, Message], kind: PartKind, in_pieces: bool
) -> Generator[Result, None, Message]:
    """Replace each unfinished input by its saved answers, and pass on all else."""
    with contextlib.closing(found):
        while True:
            try:
                result = next(found)
            except StopIteration as end:
                return dict(end.value)

            yield from _saved_results(result, kind, in_pieces) if isinstance(result, ListedInput) else [result]


def _saved_results(listed: ListedInput, kind: PartKind, in_pieces: bool) -> Iterator[Result]:
    """Yield all that is saved for an object, and at least its stored partial result."""
    item, stored, saved = listed.item, _Lines(), _Lines()
    stored.extend(listed.lines())
    listed = dataclasses.replace(listed, pieces=stored.pieces())

    try:
        if kind.survives_changes:
            saved.extend(outcome.line for outcome in outcomes(listed, kind) if outcome.line)
        else:
            saved.extend(_saved_frames(listed, kind))
    except Error as e:
        if not (isinstance(e, InvalidArgumentError) and "failure" in listed.fields):  # the run has said so
            _log.warning("saved answers for %s may be missing: %s", printable(item.key), printable(str(e)))

    best = saved if saved.count >= stored.count else stored
    if best.count or listed.result["checksum"]:
        content_type = PARTS if kind.survives_changes else kind.content_type
        for piece in best.pieces() if in_pieces else [b"".join(best.pieces())]:
            yield item.bucket, item.key, content_type, piece


def _saved_frames(listed: ListedInput, kind: PartKind) -> Iterator[bytes]:
    """Order the answers by their own positions, so that the video need not be decoded."""
    with contextlib.closing(Rows()) as spool:
        offsets: dict[float, int] = {}
        for lines in _lines_of_saves(listed, kind), listed.lines():
            for position in filter(None, map(_POSITION.match, lines)):
                offsets[float(position[1])] = spool.add(position.string)

        yield from (spool.line_at(offsets[position]) for position in sorted(offsets))


def _lines_of_saves(listed: ListedInput, kind: PartKind) -> Iterator[bytes]:
    for info, lines in saves_of(listed.item, listed.fields["parts"].get("saved"), listed.fields["version"]):
        if info.meta.get("job-input") == listed.item.checksum:
            heads = filter(None, map(parse, lines))
            yield from (kind.result_line(0, head.string) for head in heads if Found(0, head).is_answer)


def failures_of(listed: ListedInput, kind: PartKind | None) -> Iterator[Message]:
    """Yield the fields of a `JobFailure` for each failed row. The object's own follows, unless those explain it."""
    failure, is_explained = listed.fields.get("failure", {}), False
    origin = {"key": listed.item.key, "bucket": listed.item.bucket}

    try:
        for part, _, cause in outcomes(listed, kind) if kind and kind.survives_changes else ():
            if cause:
                is_explained = True
                yield {**failure, "traceback": "", "crashes": 0, **cause, **origin, "row": split_place(part.place)[0]}
    except Error as e:
        if not is_unreadable(e, listed):
            raise
        is_explained = False

    if failure and not is_explained:
        yield {**failure, **origin}


def is_unreadable(error: Error, listed: ListedInput) -> bool:
    """Report whether an error is the fault of an unfinished object alone, so that a reader goes on with the others."""
    return not listed.fields.get("done") and error.code in ("invalid_argument", "corrupt", "forbidden")
