"""Reads XML as a stream of elements, with bounded memory whatever the file has."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import IO
from xml.parsers import expat

from .lines import MAX_ROW

_PIECE = 256 << 10  # bytes
_MAX_DEPTH = 32
_MAX_GAP = 4 * MAX_ROW  # bytes in which no element ends


@dataclass(slots=True)
class Element:
    """An element without its children. The names of elements have no prefix."""

    name: str
    parent: str
    attributes: dict[str, str]
    pieces: list[str] = field(default_factory=list)
    """The text after its last child."""


def elements(file: IO[bytes]) -> Iterator[Element]:
    """Yield each element at its end, so after its children. Raises ValueError."""
    opened = [Element("", "", {})]
    ended: list[Element] = []

    def start(name: str, attributes: dict[str, str]) -> None:
        if len(opened) > _MAX_DEPTH:
            raise ValueError("its XML is nested too deeply")
        opened[-1].pieces.clear()
        opened.append(Element(name.rpartition(":")[2], opened[-1].name, attributes))

    def refuse_entities(*_: object) -> None:
        raise ValueError("its XML has a document type")

    parser = expat.ParserCreate()
    parser.buffer_text = True
    parser.StartDoctypeDeclHandler = refuse_entities
    parser.StartElementHandler = start
    parser.EndElementHandler = lambda _: ended.append(opened.pop())
    parser.CharacterDataHandler = lambda text: opened[-1].pieces.append(text)

    gap = 0
    while gap <= _MAX_GAP:
        piece = file.read(_PIECE)
        try:
            parser.Parse(piece, not piece)
        except expat.ExpatError as e:
            raise ValueError(f"its XML is broken: {e}") from e

        gap = 0 if ended else gap + len(piece)
        yield from ended
        ended.clear()
        if not piece:
            return
    raise ValueError(f"its XML has an element of over {_MAX_GAP >> 20} MiB")
