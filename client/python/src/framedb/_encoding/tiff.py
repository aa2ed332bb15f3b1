"""Reads the directories of a TIFF, for what OpenCV and Pillow get wrong or do not tell."""

from __future__ import annotations

import struct
from collections.abc import Iterator

_SUBFILE_TYPE, _BITS, _PHOTOMETRIC, _SAMPLES, _PLANAR, _SAMPLE_FORMAT = 254, 258, 262, 277, 284, 339
_EXTRA_SAMPLES, _ALPHAS = 338, (1, 2)
_OF_BLOCKS = (273, 279, 324, 325)  # the offsets and sizes of strips and tiles
_OF_ALL_PLANES = (256, 257, 259, 266, 274, 278, 317, 322, 323)  # sizes, compression and orientation
_TAGS = {_SUBFILE_TYPE, _BITS, _PHOTOMETRIC, _SAMPLES, _PLANAR, _SAMPLE_FORMAT, _EXTRA_SAMPLES}
_GRAY, _RGB, _SEPARATE = 1, 2, 2
_REDUCED_OR_MASK = 5
_SHORT, _LONG, _LONG8 = 3, 4, 16
_CODES = {_SHORT: "H", _LONG: "I", _LONG8: "Q"}

_Page = dict[int, tuple[int, ...]]


class Tiff:
    """A TIFF or a BigTIFF. What is damaged counts as missing."""

    def __init__(self, data: bytes | memoryview) -> None:
        self._data = data
        self._order = "<" if data[:2] == b"II" else ">"

        is_big = b"+" in bytes(data[2:4])
        self._offset_type = _LONG8 if is_big else _LONG
        self._offset = struct.Struct(self._order + _CODES[self._offset_type])
        self._count = struct.Struct(self._order + ("Q" if is_big else "H"))
        self._entry = struct.Struct(self._order + ("HHQ8s" if is_big else "HHI4s"))

    def has_further_page(self) -> bool:
        """Report whether a second image follows. The levels of a pyramid and masks do not count."""
        _, link = self._page(self._offset.size, _TAGS)
        second, _ = self._page(link, _TAGS)
        return bool(second) and not _first(second, _SUBFILE_TYPE) & _REDUCED_OR_MASK

    def deep_planes(self) -> Iterator[bytes]:
        """Yield a gray TIFF for red, green, blue and any alpha, if those are stored apart and have over 8 bits.

        The libraries take such planes for interleaved samples.
        """
        page, _ = self._page(self._offset.size, {*_TAGS, *_OF_BLOCKS, *_OF_ALL_PLANES})
        samples = _first(page, _SAMPLES)
        is_planar_rgb = _first(page, _PLANAR) == _SEPARATE and _first(page, _PHOTOMETRIC) == _RGB and samples >= 3
        if not is_planar_rgb or _first(page, _BITS) <= 8:
            return

        gray = {tag: page[tag][:1] for tag in (*_OF_ALL_PLANES, _BITS, _SAMPLE_FORMAT) if tag in page}
        gray |= {_PHOTOMETRIC: (_GRAY,), _SAMPLES: (1,)}
        for plane in range(4 if _first(page, _EXTRA_SAMPLES) in _ALPHAS else 3):
            for tag in page.keys() & _OF_BLOCKS:
                blocks = len(page[tag]) // samples
                gray[tag] = page[tag][plane * blocks : (plane + 1) * blocks]
            yield self._with_only(gray)

    def _page(self, link: int, tags: set[int]) -> tuple[_Page, int]:
        """Return some tags of the page whose offset is stored at `link`, and the link of the next page."""
        page: _Page = {}
        try:
            (start,) = self._offset.unpack_from(self._data, link)
            count = self._count.unpack_from(self._data, start)[0] if start else 0
            start += self._count.size
            end = start + count * self._entry.size

            for tag, kind, length, field in self._entry.iter_unpack(self._data[start:end]):
                if tag in tags and tag not in page and kind in (_SHORT, _LONG, self._offset_type):
                    values = struct.Struct(f"{self._order}{length}{_CODES[kind]}")
                    place = (field, 0) if values.size <= len(field) else (self._data, self._offset.unpack(field)[0])
                    page[tag] = values.unpack_from(*place)
        except struct.error, OverflowError:
            return {}, len(self._data)
        return page, end

    def _with_only(self, page: _Page) -> bytes:
        """Return a copy of the file that has only this page."""
        file = bytearray(self._data) + bytes(len(self._data) % 2)
        directory = self._count.pack(len(page))

        for tag, values in sorted(page.items()):
            field = b"".join(map(self._offset.pack, values))
            if len(values) > 1:
                file += field
                field = self._offset.pack(len(file) - len(field))
            directory += self._entry.pack(tag, self._offset_type, len(values), field)

        self._offset.pack_into(file, self._offset.size, len(file))
        return b"".join((file, directory, self._offset.pack(0)))


def _first(page: _Page, tag: int) -> int:
    return (page.get(tag) or (0,))[0]
