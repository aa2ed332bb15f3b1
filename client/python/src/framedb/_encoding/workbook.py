"""Reads the cells of an .xlsx workbook with the standard library, row by row."""

from __future__ import annotations

import array
import datetime
import itertools
import posixpath
import re
import zipfile
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from .._errors import InvalidArgumentError
from .lines import MAX_ROW, TOO_LARGE
from .xml_elements import Element, elements

MAIN_PART = "xl/workbook.xml"

_MAX_ROWS, _MAX_COLUMNS = 1 << 20, 1 << 14  # as in Excel
_MAX_SHARED = 16 * MAX_ROW  # bytes of a part that stays in memory, such as the texts that the sheets share
_MAX_SETTINGS = 1 << 20  # elements of a part without cells

_DATE_FORMATS = {*range(14, 23), *range(27, 37), *range(45, 48), *range(50, 59)}  # those that are built in
_DURATION_FORMAT = 46
_DURATION = re.compile(r"\[(h+|m+|s+)\]", re.IGNORECASE)
_LITERALS = re.compile(r'"[^"]*"|\[[^][]*\]|[\\_*].')
_ESCAPE = re.compile("_x(00[0-9A-Fa-f]{2})_")  # of a control character, or of the underscore


@dataclass
class SheetRow:
    """The cells that have a value, by their columns. Columns and `line` count from 1."""

    line: int = 0
    cells: dict[int, Any] = field(default_factory=dict)
    fault: str = ""


class Workbook:
    """An open workbook. Damage raises ValueError, LookupError, OverflowError or an error of `zipfile`."""

    def __init__(self, archive: zipfile.ZipFile) -> None:
        self._archive = archive
        self._parts: dict[str, str] = {}  # by the ID and by the type of their relationships
        for element in self._settings("xl/_rels/workbook.xml.rels"):
            if element.name == "Relationship" and not element.attributes["Type"].endswith("/chartsheet"):
                path = posixpath.normpath(posixpath.join("/xl", element.attributes["Target"])).lstrip("/")
                self._parts[element.attributes["Id"]] = path
                self._parts[posixpath.basename(element.attributes["Type"])] = path

        self.sheets: dict[str, str] = {}
        """The part of each name."""
        self.visible: list[str] = []
        self._is_1904 = False
        self._read_sheets()

        self._times = self._read_styles()
        self._texts, self._ends = bytearray(), array.array("L", [0])
        self._read_texts()

    def rows(self, sheet: str) -> Iterator[SheetRow]:
        """Yield the rows that have a value or a fault."""
        row, line, column, size = SheetRow(), 0, 0, 0
        pieces: list[str] = []
        has_formula = False

        for element in self._elements(self.sheets[sheet]):
            if element.name == "f":
                has_formula = True
            elif element.name == "v" or _is_text(element):
                size += sum(map(len, element.pieces))
                pieces += element.pieces if size <= MAX_ROW else ()
            elif element.name == "c":
                column = _column_of(element.attributes.get("r", ""), column)
                if pieces and size <= MAX_ROW:
                    value = row.cells[column] = self._value(element.attributes, "".join(pieces))
                    size += len(value) if element.attributes.get("t") == "s" else 0
                elif has_formula and element.attributes.get("t") != "str":
                    row.fault = "a formula has no saved value: open the file in a spreadsheet, and save it"
                pieces, has_formula = [], False
            elif element.name == "row" and element.parent == "sheetData":
                row.line = int(element.attributes.get("r", line + 1))
                if not line < row.line <= _MAX_ROWS:
                    raise ValueError(f"row {row.line} follows row {line}")

                row.cells = {column: value for column, value in row.cells.items() if value != ""}
                row.fault = TOO_LARGE if size > MAX_ROW else row.fault
                if row.cells or row.fault:
                    yield row
                row, line, column, size = SheetRow(), row.line, 0, 0

    def _value(self, attributes: dict[str, str], text: str) -> Any:
        kind = attributes.get("t", "n")
        if kind == "s":
            text = self._texts[self._ends[int(text)] : self._ends[int(text) + 1]].decode()
        if kind == "b":
            return text in ("1", "true")
        if kind != "n":
            return _ESCAPE.sub(lambda escape: chr(int(escape[1], 16)), text)

        number = int(text) if text.lstrip("-").isdecimal() else float(text)
        is_duration = self._times.get(int(attributes.get("s", 0)))
        try:
            return number if is_duration is None else self._time(number, is_duration)
        except OverflowError:
            return number

    def _time(self, days: float, is_duration: bool) -> Any:
        span = datetime.timedelta(milliseconds=round(days * 86_400_000))
        if is_duration:
            return span

        # Excel takes 1900 for a leap year.
        epoch = datetime.datetime(1904, 1, 1) if self._is_1904 else datetime.datetime(1899, 12, 30 + (0 < days < 60))
        return (epoch + span).time() if span.days == 0 else epoch + span

    def _read_sheets(self) -> None:
        for element in self._settings(MAIN_PART):
            attributes = {name.rpartition(":")[2]: value for name, value in element.attributes.items()}
            if element.name == "workbookPr":
                self._is_1904 |= attributes.get("date1904") in ("1", "true")
            elif element.name == "sheet" and attributes["id"] in self._parts:
                self.sheets[attributes["name"]] = self._parts[attributes["id"]]
                if attributes.get("state", "visible") == "visible":
                    self.visible.append(attributes["name"])

    def _read_styles(self) -> dict[int, bool]:
        """Return the styles that show a number as a time, and whether that is a duration."""
        formats = {number: number == _DURATION_FORMAT for number in _DATE_FORMATS}
        styles = []

        for element in self._settings(self._parts.get("styles", "")):
            if element.parent == "numFmts":
                number, code = int(element.attributes["numFmtId"]), element.attributes["formatCode"]
                formats.pop(number, None)
                if _DURATION.search(code) or re.search("[dmyhs]", _LITERALS.sub("", code).lower()):
                    formats[number] = bool(_DURATION.search(code))
            elif element.parent == "cellXfs":
                styles.append(int(element.attributes.get("numFmtId", 0)))
        return {style: formats[number] for style, number in enumerate(styles) if number in formats}

    def _read_texts(self) -> None:
        for element in self._kept(self._parts.get("sharedStrings", "")):
            if _is_text(element):
                self._texts += "".join(element.pieces).encode()
            elif element.name == "si":
                self._ends.append(len(self._texts))

    def _settings(self, part: str) -> Iterator[Element]:
        return itertools.islice(self._kept(part), _MAX_SETTINGS)

    def _kept(self, part: str) -> Iterator[Element]:
        """Return the elements of a part whose content stays in memory. A workbook need not have it."""
        if part and self._archive.getinfo(part).file_size > _MAX_SHARED:
            message = f"the workbook's part {part!r:.100} has over {_MAX_SHARED >> 20} MiB"
            raise InvalidArgumentError(message, remedy="save the sheet as CSV")
        return self._elements(part) if part else iter(())

    def _elements(self, part: str) -> Iterator[Element]:
        if self._archive.getinfo(part).compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
            raise ValueError("it has an unusual compression")  # which zipfile would unpack without a bound
        with self._archive.open(part) as file:
            yield from elements(file)


def _is_text(element: Element) -> bool:
    return element.name == "t" and element.parent != "rPh"  # the latter is a guide to its pronunciation


def _column_of(reference: str, previous: int) -> int:
    """Return the column of a cell such as "AB12". A cell without a reference follows the previous one."""
    column = 0
    for letter in reference.rstrip("0123456789")[:4]:
        column = 26 * column + ord(letter) - ord("A") + 1

    column = column or previous + 1
    if not 0 < column <= _MAX_COLUMNS:
        raise ValueError(f"{reference!r:.20} is not a cell")
    return column
