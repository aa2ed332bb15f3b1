"""Reads one sheet of a workbook as records, which its header names."""

from __future__ import annotations

import itertools
import zipfile
import zlib
from collections.abc import Callable, Iterator
from typing import IO

from .._errors import InvalidArgumentError
from .dialect import Header, doubt_of_header, doubt_of_titles, is_headless, lines_above, looks_like_data
from .lines import SKIPPED_RECORD, Record
from .workbook import MAIN_PART, SheetRow, Workbook

_MAX_TITLES = 10  # rows above the header
_DAMAGE = (ValueError, LookupError, OverflowError, EOFError, RuntimeError, zipfile.BadZipFile, zlib.error)


def read_sheet(file: IO[bytes], sheet: str, header: Header, warn: Callable[[str], None]) -> Iterator[Record]:
    """Yield the records of a sheet, or of the only visible one. Raises InvalidArgumentError."""
    try:
        with zipfile.ZipFile(file) as archive:
            if MAIN_PART not in archive.namelist():
                remedy = "unpack it, or save it as .xlsx or CSV"
                raise InvalidArgumentError("it is an archive, or a workbook other than .xlsx", remedy=remedy)

            workbook = Workbook(archive)
            yield from _records(workbook.rows(_chosen(workbook, sheet)), header, warn)
    except InvalidArgumentError:
        raise
    except _DAMAGE as e:
        raise InvalidArgumentError(f"the workbook is damaged or cut off ({e!s:.200})") from e


def _chosen(workbook: Workbook, sheet: str) -> str:
    if sheet in workbook.sheets:
        return sheet
    if not sheet and len(workbook.visible) == 1:
        return workbook.visible[0]

    message = f"the workbook has no sheet {sheet!r}" if sheet else "the workbook has several sheets"
    raise InvalidArgumentError(message, remedy=f'give rows={{"sheet": NAME}} one of {list(workbook.sheets)!r:.400}')


def _records(rows: Iterator[SheetRow], header: Header, warn: Callable[[str], None]) -> Iterator[Record]:
    rows = itertools.dropwhile(lambda row: row.line <= lines_above(header), rows)
    first = list(itertools.islice(rows, _MAX_TITLES + 2))
    if not first:
        return

    if is_headless(header):
        width = max(first[0].cells, default=0)
        given = header if isinstance(header, tuple) else [f"column_{column + 1}" for column in range(width)]
        names, line = dict(enumerate(given, 1)), 0
    else:
        titles = _guess_titles(first, warn) if header is None else 0
        names, line, first = _names_of(first[titles]), first[titles].line, first[titles + 1 :]

    for row in itertools.chain(first, rows):
        yield from itertools.repeat(SKIPPED_RECORD, row.line - line - 1)
        line = row.line

        fields = {name: row.cells.pop(column, None) for column, name in names.items()}
        for column, value in row.cells.items():
            fields.setdefault(f"column_{column}", value)
        yield Record(None, line, row.fault) if row.fault else Record(fields, line)


def _guess_titles(rows: list[SheetRow], warn: Callable[[str], None]) -> int:
    header, *body = ([str(row.cells.get(column, "")) for column in rows[0].cells] for row in rows)
    if titles := _count_titles(rows):
        warn(doubt_of_titles(rows[titles].line))
    elif looks_like_data(header, body):
        warn(doubt_of_header(rows[0].line))
    return titles


def _count_titles(rows: list[SheetRow]) -> int:
    """Count the first rows that have one cell at the left, if a wider row of texts and mostly wide rows follow."""
    titles = next((index for index, row in enumerate(rows) if len(row.cells) != 1), 0)
    header, *body = rows[titles:]

    is_header = titles and header.cells and all(isinstance(value, str) for value in header.cells.values())
    is_wide = sum(len(row.cells) > 1 for row in body) > len(body) / 2
    return titles if is_header and is_wide and min(rows[0].cells) <= min(header.cells) else 0


def _names_of(header: SheetRow) -> dict[int, str]:
    names = {column: name for column, value in header.cells.items() if (name := str(value).strip())}
    fault = header.fault or ("it names a column twice" if len(set(names.values())) < len(names) else "")
    if fault:
        raise InvalidArgumentError(f"the header in line {header.line} cannot be read: {fault}")
    return names
