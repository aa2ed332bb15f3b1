"""Reads one sheet of a workbook as records, which its header names."""

from __future__ import annotations

import itertools
import zipfile
import zlib
from collections.abc import Callable, Iterator
from typing import IO

from .._errors import InvalidArgumentError
from .lines import SKIPPED_RECORD, Record
from .workbook import MAIN_PART, SheetRow, Workbook

_MAX_TITLES = 10  # rows above the header
_DAMAGE = (ValueError, LookupError, OverflowError, EOFError, RuntimeError, zipfile.BadZipFile, zlib.error)


def read_sheet(file: IO[bytes], sheet: str, warn: Callable[[str], None]) -> Iterator[Record]:
    """Yield the records of a sheet, or of the only visible one. Raises InvalidArgumentError."""
    try:
        with zipfile.ZipFile(file) as archive:
            if MAIN_PART not in archive.namelist():
                remedy = "unpack it, or save it as .xlsx or CSV"
                raise InvalidArgumentError("it is an archive, or a workbook other than .xlsx", remedy=remedy)

            workbook = Workbook(archive)
            yield from _records(workbook.rows(_chosen(workbook, sheet)), warn)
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


def _records(rows: Iterator[SheetRow], warn: Callable[[str], None]) -> Iterator[Record]:
    first = list(itertools.islice(rows, _MAX_TITLES + 2))
    if not first:
        return

    titles = _count_titles(first)
    names, line = _names_of(first[titles]), first[titles].line
    if titles:
        warn(f"line {line} is taken for the header, and what is above it for a title")

    for row in itertools.chain(first[titles + 1 :], rows):
        yield from itertools.repeat(SKIPPED_RECORD, row.line - line - 1)
        line = row.line

        fields = {name: row.cells.pop(column, None) for column, name in names.items()}
        for column, value in row.cells.items():
            fields.setdefault(f"column_{column}", value)
        yield Record(None, line, row.fault) if row.fault else Record(fields, line)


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
