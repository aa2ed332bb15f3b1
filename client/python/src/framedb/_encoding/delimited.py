"""Reads CSV and TSV as spreadsheets save them.

The module `csv` has one limit of a cell's size for the whole process, and loses all rows after an open quote.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from .._errors import InvalidArgumentError
from .lines import FENCE, MAX_ROW, SKIPPED_RECORD, TOO_LARGE, Lines, MalformedError, Record, has_undecoded_bytes

_DELIMITERS = ",;\t|"
_NO_DELIMITER = "\n"  # of a single column, whose cells a spreadsheet may leave without quotes
_SAMPLE_LINES, _SAMPLE_SIZE = 100, 1 << 20
_MAX_TITLES = 10  # rows above the header
_BLANK = " \t\n\xa0\ufeff\x1a"

_DECLARATION = re.compile(r'"?sep=(.)"?\n', re.IGNORECASE)  # Excel reads such a first line
_OPENING = re.compile(r' *"')
_QUOTED = re.compile(r'[^"]*(?:""[^"]*)*')
_SPACES = re.compile(" *")
_UNDECODED_WORD = re.compile("[\udc80-\udcff]{4}")  # Western languages have few letters beyond ASCII in a row


def split_cells(line: str, delimiter: str, read_line: Callable[[], str]) -> list[str]:
    """Return the cells of the row that begins with a line. Raises MalformedError."""
    if '"' not in line:
        return line.removesuffix("\n").split(delimiter)

    cells, start = [], 0
    while True:
        if opening := _OPENING.match(line, start):
            cell, line, end = _quoted_cell(line, opening.end(), read_line)
        else:
            end = line.find(delimiter, start)
            end = len(line.removesuffix("\n")) if end < 0 else end
            cell = line[start:end]

        cells.append(cell)
        if line[end : end + 1] in ("", "\n"):
            return cells
        if line[end] != delimiter:
            raise MalformedError('a cell goes on after its closing quote: write a quote within a cell as ""')
        start = end + 1


def _quoted_cell(line: str, start: int, read_line: Callable[[], str]) -> tuple[str, str, int]:
    """Return a cell's text, the line in which it ends, and the position after it."""
    pieces = []
    while True:
        end = _end_of(_QUOTED, line, start)
        pieces.append(line[start:end])
        if end < len(line):
            return "".join(pieces).replace('""', '"'), line, _end_of(_SPACES, line, end + 1)

        line, start = read_line(), 0
        if not line:
            raise MalformedError("a quote is not closed")


def _end_of(pattern: re.Pattern[str], line: str, start: int) -> int:
    match = pattern.match(line, start)
    return match.end() if match else start


def _filled(cells: list[str]) -> int:
    return sum(bool(cell.strip(_BLANK)) for cell in cells)


@dataclass(frozen=True)
class _Layout:
    delimiter: str
    titles: int = 0
    """The rows above the header, without empty ones."""
    agreement: float = 0
    """The share of the rows that have as many cells as the header."""
    width: int = 1


def _layout_with(delimiter: str, sample: list[str]) -> _Layout:
    rows, lines = [], iter(sample)
    for line in lines:
        try:
            cells = split_cells(line, delimiter, lambda: next(lines, ""))
        except MalformedError:
            cells = [line]
        if _filled(cells) and not FENCE.fullmatch(line):
            rows.append(cells)

    def below(titles: int) -> _Layout:
        header, *body = rows[titles:]
        agreement = sum(len(row) == len(header) for row in body) / len(body) if body else 1
        return _Layout(delimiter, titles, agreement, len(header))

    # A title has far fewer cells than the header. Rows of one column that happen to have commas do not all agree.
    for titles in range(1, min(len(rows) - 1, _MAX_TITLES + 1)):
        most = _filled(rows[titles]) // 2
        if all(row[0].strip(_BLANK) and _filled(row) <= most for row in rows[:titles]):
            is_padded = len(rows[0]) == len(rows[titles])
            if below(titles).agreement > 0.8 and (is_padded or len(rows) > titles + 2):
                return below(titles)
    return below(0) if rows else _Layout(delimiter)


def _find_layout(sample: list[str], delimiters: str) -> _Layout:
    layouts = [layout for delimiter in delimiters if (layout := _layout_with(delimiter, sample)).width > 1]
    return max(layouts, key=lambda one: (one.agreement, -one.titles, one.width), default=_Layout(_NO_DELIMITER))


class DelimitedReader:
    """Yields the records of one file. `warn` gets what it has had to guess."""

    def __init__(self, lines: Lines, is_tsv: bool, warn: Callable[[str], None]) -> None:
        self._lines, self._is_tsv, self._warn = lines, is_tsv, warn
        self._delimiter = _NO_DELIMITER
        self._line = 0  # in which the latest row begins
        self._may_be_windows = True  # no row has shown another encoding

    def __iter__(self) -> Iterator[Record]:
        header = self._read_header()
        names = self._names_of(header)
        is_spaced = len(header) > 1 and all(cell.startswith(" ") for cell in header[1:])  # as in "a, b, c"

        while names:
            try:
                cells = self._read_row(keep_empty=True)
                if not cells:
                    return
                if cells == [""] or (cells == header and len(header) > 1):  # the latter if files were joined
                    yield SKIPPED_RECORD
                    continue
                if is_spaced:
                    cells[1:] = [cell.removeprefix(" ") for cell in cells[1:]]
                record = Record(_fields(names, cells), self._line)
            except MalformedError as e:
                record = Record(None, self._line, str(e))
            yield record

    def _read_header(self) -> list[str]:
        sample = self._lines.peek(_SAMPLE_LINES, _SAMPLE_SIZE)
        delimiters = "\t" if self._is_tsv else _DELIMITERS
        if sample and (declared := _DECLARATION.fullmatch(sample[0])):
            self._lines.read()
            sample, delimiters = sample[1:], declared[1]

        layout = _find_layout(sample, delimiters)
        self._delimiter = layout.delimiter
        try:
            *titles, header = (self._read_row() for _ in range(layout.titles + 1))
        except MalformedError as e:
            raise InvalidArgumentError(f"the header in line {self._line} cannot be read: {e}") from None

        if titles:
            self._warn(f"line {self._line} is taken for the header, and what is above it for a title")
        return header

    def _names_of(self, header: list[str]) -> list[str]:
        names, seen = [cell.strip(_BLANK) for cell in header], set()
        for name in filter(None, names):
            if name in seen:
                message = f"the header in line {self._line} has the column {name!r:.100} twice"
                raise InvalidArgumentError(message, remedy="begin the file with a line that names each column once")
            seen.add(name)
        return names

    def _read_row(self, keep_empty: bool = False) -> list[str]:
        """Return the next row that is not empty, or no cells at the end.

        With `keep_empty`, a record of empty cells gives one empty cell. A blank line is no record, as in pandas.
        """
        while True:
            self._line = self._lines.number + 1
            line = self._lines.read()
            if not line:
                return []

            cells = self._split(line.removeprefix("\ufeff"))
            if FENCE.fullmatch(line):
                continue
            if (text := "".join(cells)).strip(_BLANK):
                return cells if text.isascii() else self._decoded(cells, text)
            if keep_empty and (len(cells) > 1 or line.strip(" \t\n")):
                return [""]

    def _split(self, line: str) -> list[str]:
        further: list[str] = []
        size = len(line)

        def read_line() -> str:
            nonlocal size
            further.append(self._lines.read())
            size += len(further[-1])
            if size > MAX_ROW:
                raise MalformedError(f"a quote is not closed, or {TOO_LARGE}")
            return further[-1]

        try:
            return split_cells(line, self._delimiter, read_line)
        except MalformedError:
            self._lines.put_back(further)  # they are probably rows of their own
            if not self._is_tsv and self._delimiter != "\t":
                raise
            return line.removesuffix("\n").split(self._delimiter)  # many programs write TSV without quoting

    def _decoded(self, cells: list[str], text: str) -> list[str]:
        """Read a row that is not UTF-8 as Excel writes it in Western Europe and the Americas."""
        if not has_undecoded_bytes(text):
            self._may_be_windows = False
            return cells

        self._may_be_windows &= not any(map(_UNDECODED_WORD.search, cells))
        if self._may_be_windows:
            with contextlib.suppress(UnicodeError):
                cells = [cell.encode(errors="surrogateescape").decode("cp1252") for cell in cells]
                self._warn("it is not UTF-8, so it is read as Windows-1252")
                return cells
        raise MalformedError('it is not UTF-8: save the file as "CSV UTF-8"')


def _fields(names: list[str], cells: list[str]) -> dict[str, str]:
    """Missing cells at the end are empty. A column without a name counts only where it has a text."""
    if len(cells) > len(names) and _filled(cells[len(names) :]):
        remedy = "put quotes around a cell that has the delimiter"
        raise MalformedError(f"it has {len(cells)} cells, but the header has {len(names)}: {remedy}")

    cells += [""] * (len(names) - len(cells))
    if all(names):
        return dict(zip(names, cells, strict=False))

    pairs = enumerate(zip(names, cells, strict=False), 1)
    return {name or f"column_{place}": cell for place, (name, cell) in pairs if name or cell}
