"""Reads CSV and TSV as spreadsheets save them.

The module `csv` has one limit of a cell's size for the whole process, and loses all rows after an open quote.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from .._errors import InvalidArgumentError
from .dialect import Dialect, doubt, doubt_of_header, doubt_of_titles, is_headless, lines_above, looks_like_data
from .lines import (
    FENCE,
    MAX_ROW,
    SKIPPED_RECORD,
    TOO_LARGE,
    UNDECODED,
    Lines,
    MalformedError,
    Record,
    SkippedRecord,
    has_undecoded_bytes,
)

_DELIMITERS = ",;\t|"
_NO_DELIMITER = "\n"  # of a single column, whose cells a spreadsheet may leave without quotes
_SAMPLE_LINES, _SAMPLE_SIZE = 100, 1 << 20
_MAX_TITLES = 10  # rows above the header
_GOOD_AGREEMENT = 0.8
_BLANK = " \t\n\xa0\ufeff\x1a"

_DECLARATION = re.compile(r'"?sep=(.)"?\n', re.IGNORECASE)  # Excel reads such a first line
_OPENING = re.compile(r' *"')
_QUOTED = re.compile(r'[^"]*(?:""[^"]*)*')
_SPACES = re.compile(" *")
_ANY_SPACES = re.compile("[ \xa0\udca0]*")  # with the no-break space, also if it is not decoded


def split_cells(
    line: str, delimiter: str, read_line: Callable[[], str], spaces: re.Pattern[str] = _SPACES
) -> list[str]:
    """Return the cells of the row that begins with a line. `spaces` may follow a quote. Raises MalformedError."""
    if '"' not in line:
        return line.removesuffix("\n").split(delimiter)

    cells, start = [], 0
    while True:
        if (opening := _OPENING.match(line, start)) and line[start] != delimiter:
            cell, line, end = _quoted_cell(line, opening.end(), read_line)
            if not line.startswith(delimiter, end):
                end = _end_of(spaces, line, end)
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


def _split_plainly(line: str, delimiter: str) -> list[str]:
    return line.removesuffix("\n").split(delimiter)


def _quoted_cell(line: str, start: int, read_line: Callable[[], str]) -> tuple[str, str, int]:
    """Return a cell's text, the line in which it ends, and the position after it."""
    pieces = []
    while True:
        end = _end_of(_QUOTED, line, start)
        pieces.append(line[start:end])
        if end < len(line):
            return "".join(pieces).replace('""', '"'), line, end + 1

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
    rows: Sequence[list[str]] = ()
    """Those of the sample, from the header on."""

    def has_many_short_rows(self) -> bool:
        """Rows with too many cells do not count, because each of them fails by itself."""
        body = self.rows[1:]
        return bool(body) and sum(len(row) >= self.width for row in body) / len(body) <= _GOOD_AGREEMENT


def _layout_with(delimiter: str, sample: list[str], dialect: Dialect) -> _Layout:
    rows, lines = [], iter(sample)
    for line in lines:
        try:
            if dialect.quoting is False:
                cells = _split_plainly(line, delimiter)
            else:
                cells = split_cells(line, delimiter, lambda: next(lines, ""))
        except MalformedError:
            cells = [line]
        if _filled(cells) and not FENCE.fullmatch(line):
            rows.append(cells)

    def below(titles: int) -> _Layout:
        header, *body = rows[titles:]
        agreement = sum(len(row) == len(header) for row in body) / len(body) if body else 1
        return _Layout(delimiter, titles, agreement, len(header), rows[titles:])

    # A title has far fewer cells than the header. Rows of one column that happen to have commas do not all agree.
    most_titles = _MAX_TITLES if dialect.header is None else 0
    for titles in range(1, min(len(rows) - 1, most_titles + 1)):
        most = _filled(rows[titles]) // 2
        if all(row[0].strip(_BLANK) and _filled(row) <= most for row in rows[:titles]):
            is_padded = len(rows[0]) == len(rows[titles])
            if below(titles).agreement > _GOOD_AGREEMENT and (is_padded or len(rows) > titles + 2):
                return below(titles)
    return below(0) if rows else _Layout(delimiter)


def _find_layout(sample: list[str], delimiters: str, dialect: Dialect) -> _Layout:
    if dialect.delimiter is not None:
        return _layout_with(dialect.delimiter or _NO_DELIMITER, sample, dialect)

    layouts = [_layout_with(delimiter, sample, dialect) for delimiter in delimiters]
    has_one_name = isinstance(dialect.header, tuple) and len(dialect.header) == 1
    if (wide := [layout for layout in layouts if layout.width > 1]) and not has_one_name:
        return max(wide, key=lambda one: (one.agreement, -one.titles, one.width))
    return _layout_with(_NO_DELIMITER, sample, dialect)


class DelimitedReader:
    """Yields the records of one file. `warn` gets what it has had to guess."""

    def __init__(self, lines: Lines, is_tsv: bool, dialect: Dialect, warn: Callable[[str], None]) -> None:
        self._lines, self._is_tsv, self._dialect, self._warn = lines, is_tsv, dialect, warn
        self._delimiter, self._width = _NO_DELIMITER, 1
        self._may_be_unquoted = False  # many programs write TSV without quoting
        self._line = 0  # in which the latest row begins

    def __iter__(self) -> Iterator[Record]:
        layout = self._read_layout()
        if is_headless(self._dialect.header):
            header, names = [], self._names_without_header()
        else:
            header = self._read_header(layout)
            names = self._names_of(header)
        is_spaced = len(header) > 1 and all(cell.startswith(" ") for cell in header[1:])  # as in "a, b, c"
        repeated_header = SkippedRecord({name: name for name in names if name})

        while names:
            try:
                cells = self._read_row(keep_empty=True)
                if not cells:
                    return
                if cells == [""] or (cells == header and len(header) > 1):  # the latter if files were joined
                    yield SKIPPED_RECORD if cells == [""] else repeated_header
                    continue
                if is_spaced:
                    cells[1:] = [cell.removeprefix(" ") for cell in cells[1:]]
                record = Record(_fields(names, cells), self._line)
            except MalformedError as e:
                record = Record(None, self._line, str(e))
            yield record

    def _read_layout(self) -> _Layout:
        dialect = self._dialect
        for _ in range(lines_above(dialect.header)):
            with contextlib.suppress(MalformedError):
                if not self._lines.read():
                    break

        sample = self._lines.peek(_SAMPLE_LINES, _SAMPLE_SIZE)
        delimiters = "\t" if self._is_tsv else _DELIMITERS
        if sample and (declared := _DECLARATION.fullmatch(sample[0])):
            self._lines.read()
            sample, delimiters = sample[1:], declared[1]

        layout = _find_layout(sample, delimiters, dialect)
        self._delimiter, self._width = layout.delimiter, layout.width
        self._may_be_unquoted = dialect.quoting is None and (self._is_tsv or layout.delimiter == "\t")

        is_guess = dialect.delimiter is None and len(delimiters) > 1 and layout.width > 1
        if is_guess and (layout.delimiter == "|" or layout.has_many_short_rows()):
            advice = '"delimiter": "" reads one column, and a character splits at that'
            self._warn(doubt(f"its rows are split at {layout.delimiter!r}, which may be a part of their text", advice))
        return layout

    def _names_without_header(self) -> list[str]:
        given = self._dialect.header
        return list(given) if isinstance(given, tuple) else [f"column_{place + 1}" for place in range(self._width)]

    def _read_header(self, layout: _Layout) -> list[str]:
        try:
            *titles, header = (self._read_row() for _ in range(layout.titles + 1))
        except MalformedError as e:
            raise InvalidArgumentError(f"the header in line {self._line} cannot be read: {e}") from None

        if titles:
            self._warn(doubt_of_titles(self._line, '; "delimiter": "" reads one column'))
        elif self._dialect.header is None and layout.rows and looks_like_data(layout.rows[0], layout.rows[1:]):
            self._warn(doubt_of_header(self._line))
        return header

    def _names_of(self, header: list[str]) -> list[str]:
        names, seen = [cell.strip(_BLANK) for cell in header], set()
        for name in filter(None, names):
            if name in seen:
                message = f"the header in line {self._line} has the column {name!r:.100} twice"
                remedy = 'name each column once, or give rows={"header": False} if the file has no header'
                raise InvalidArgumentError(message, remedy=remedy)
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
                if not text.isascii() and has_undecoded_bytes(text):
                    raise MalformedError(UNDECODED)
                return cells
            if keep_empty and (len(cells) > 1 or line.strip(" \t\n")):
                return [""]

    def _split(self, line: str) -> list[str]:
        if '"' not in line or self._dialect.quoting is False:
            return _split_plainly(line, self._delimiter)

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
            cells = split_cells(line, self._delimiter, read_line, _SPACES if self._may_be_unquoted else _ANY_SPACES)
        except MalformedError as e:
            self._lines.put_back(further)  # they are probably rows of their own
            if not self._may_be_unquoted:
                raise MalformedError(
                    f'{e}; if quotes are ordinary characters, give rows={{"quoting": False}}'
                ) from None

            self._doubt_quotes(f"line {self._line} keeps its stray quotes, but other cells lose the quotes around them")
            return _split_plainly(line, self._delimiter)

        if self._dialect.quoting is None and (further or len(cells) < self._width):
            self._check_merge([line, *further])
        return cells

    def _check_merge(self, lines: list[str]) -> None:
        """Warn if each line would be a whole row without its quotes. In CSV, a text with one comma often looks so."""
        is_telling = self._may_be_unquoted or (self._width > 1 and self._width * len(lines) > 4)
        if is_telling and all(len(_split_plainly(line, self._delimiter)) == self._width for line in lines):
            self._doubt_quotes(f"a quote in line {self._line} joins what looks like several rows or cells")

    def _doubt_quotes(self, guess: str) -> None:
        self._warn(doubt(guess, '"quoting": False makes quotes ordinary characters, and True encloses cells in them'))


def _fields(names: list[str], cells: list[str]) -> dict[str, str]:
    """Missing cells at the end are empty. A column without a name counts only where it has a text."""
    if len(cells) > len(names) and _filled(cells[len(names) :]):
        remedy = 'put quotes around a cell that has the delimiter, or give rows={"delimiter": …}'
        raise MalformedError(f"it has {len(cells)} cells, but the header has {len(names)}: {remedy}")

    cells += [""] * (len(names) - len(cells))
    if all(names):
        return dict(zip(names, cells, strict=False))

    pairs = enumerate(zip(names, cells, strict=False), 1)
    return {name or f"column_{place}": cell for place, (name, cell) in pairs if name or cell}
