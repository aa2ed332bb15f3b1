"""Tells the image files apart that FrameDB's headers do not cover: HEIC, AVIF, RAW, and those of other packages."""

from __future__ import annotations

import re
import struct
from typing import NamedTuple

HEIC, AVIF, RAW, THUMBNAIL = "HEIC", "AVIF", "a camera's RAW file", "a TIFF whose first page is a thumbnail"

_HEAD = 512  # bytes that the patterns get
# The first match counts: an AVIF has the brand `mif1` too. A brand is one of the words of four bytes after `ftyp`.
_STARTS = (
    (RAW, rb"....ftypcrx |II\*\0....CR|IIR[OS]|MMOR|IIU\0|FUJIFILMCCD-RAW|II....HEAPCCDR|FOVb|\0MRM"),
    (AVIF, rb"....ftyp(?:....){0,8}?avi[fs]"),
    (HEIC, rb"....ftyp(?:hei[cxms]|hev[cxms]|mif1|msf1)"),
    ("JPEG XL", rb"\xff\x0a|\0\0\0\x0cJXL "),
    ("OpenEXR", rb"v/1\x01"),
    ("DICOM", rb".{128}DICM"),
    ("PDF", rb"%PDF-"),
    ("PSD", rb"8BPS"),
    ("FITS", rb"SIMPLE  ="),
    ("SVG", rb"(?:\xef\xbb\xbf)?\s*(?:<[?!].*)?<svg[\s>]"),
    ("TIFF", rb"II[*+]\0|MM\0[*+]"),
)
REMEDIES = {
    HEIC: "pip install pillow-heif, which framedb[images] has",
    AVIF: "pip install 'pillow>=11.3', which framedb[images] has",
    RAW: 'read it with the package rawpy, or leave it out of the job with kind="image"',
    THUMBNAIL: "read it with the package tifffile",
    "JPEG XL": "pip install pillow-jxl-plugin, and import pillow_jxl",
    "OpenEXR": "read it with the package OpenEXR",
    "DICOM": "read it with the package pydicom",
    "PDF": "render its pages with the package pypdfium2",
    "PSD": "read it with the package psd-tools",
    "FITS": "read it with the package astropy",
    "SVG": "render it with the package resvg-py",
    "TIFF": "if it is whole, the packages tifffile and imagecodecs read more kinds",
}

# TIFF's tags
_SUBFILE_TYPE, _WIDTH, _PHOTOMETRIC, _SUB_PAGES, _DNG_VERSION = 254, 256, 262, 330, 50706
_OF_A_SENSOR = (32803, 34892)  # values of _PHOTOMETRIC: a color filter array, and linear RAW
_MAX_SUB_PAGES = 8


class _Page(NamedTuple):
    """An image file directory of a TIFF."""

    numbers: dict[int, tuple[int, ...]]  # the first values of the tags above
    next: int  # the offset of the next page, or 0

    def first(self, tag: int) -> int:
        return (self.numbers.get(tag) or (0,))[0]


def kind_of(data: bytes | memoryview) -> str:
    """Return a key of REMEDIES, or "" for other data."""
    head = bytes(data[:_HEAD])
    kind = next((kind for kind, start in _STARTS if re.match(start, head, re.DOTALL)), "")
    return _kind_of_tiff(data) if kind == "TIFF" and b"*" in head[:4] else kind


def _kind_of_tiff(data: bytes | memoryview) -> str:
    """Most RAW files are TIFFs. Their first page, which OpenCV and Pillow would read, is a thumbnail or a preview."""
    order = "<" if data[:2] == b"II" else ">"
    first = _page(data, order, int.from_bytes(data[4:8], "little" if order == "<" else "big"))
    others = [_page(data, order, offset) for offset in (*first.numbers.get(_SUB_PAGES, ()), first.next) if offset]

    if _DNG_VERSION in first.numbers or any(page.first(_PHOTOMETRIC) in _OF_A_SENSOR for page in (first, *others)):
        return RAW

    # A pyramid has its largest page first. A cut-off file may lack the page that its first one is a copy of.
    is_reduced = first.first(_SUBFILE_TYPE) & 1
    widths = [page.first(_WIDTH) for page in others]
    if _SUB_PAGES in first.numbers and (max(widths, default=0) > first.first(_WIDTH) or (is_reduced and 0 in widths)):
        return RAW
    return THUMBNAIL if is_reduced and max(widths, default=0) > first.first(_WIDTH) else "TIFF"


def _page(data: bytes | memoryview, order: str, offset: int) -> _Page:
    """Return as much of a page as the data has."""
    numbers: dict[int, tuple[int, ...]] = {}
    try:
        (count,) = struct.unpack_from(order + "H", data, offset)
        end = offset + 2 + 12 * count
        for entry in range(offset + 2, end, 12):
            tag, kind, length, place = struct.unpack_from(order + "HHII", data, entry)
            if tag in (_SUBFILE_TYPE, _WIDTH, _PHOTOMETRIC, _SUB_PAGES, _DNG_VERSION):
                values = struct.Struct(f"{order}{min(length, _MAX_SUB_PAGES)}{ {1: 'B', 3: 'H'}.get(kind, 'I') }")
                numbers[tag] = values.unpack_from(data, entry + 8 if values.size <= 4 else place)
        return _Page(numbers, struct.unpack_from(order + "I", data, end)[0])
    except struct.error:
        return _Page(numbers, 0)
