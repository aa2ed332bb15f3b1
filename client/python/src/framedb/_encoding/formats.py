"""The formats of frames: which one some data has, and how Redis records one that the data cannot reveal."""

from __future__ import annotations

import re
from functools import lru_cache

from .headers import Header, probe

NPY_START = b"\x93NUMPY"

# Raw formats, by ffmpeg's names. Packed ones have the order of their channels and the bits of a sample.
PACKED = {
    **{name: (name.removesuffix("24"), 8) for name in ("bgr24", "rgb24", "bgra", "rgba", "argb", "abgr")},
    **{name: (name, 8) for name in ("bgr0", "rgb0", "0rgb", "0bgr")},
    "gray": ("y", 8),
    "gray10le": ("y", 10),
    "gray12le": ("y", 12),
    "gray16le": ("y", 16),
    "gray16be": ("y", 16),
    "rgb48le": ("rgb", 16),
    "bgr48le": ("bgr", 16),
}
# YUV formats have the width and height of the block of pixels that shares one color.
YUV = {
    **dict.fromkeys(("nv12", "nv21", "yuv420p", "yuvj420p"), (2, 2)),
    **dict.fromkeys(("yuyv422", "uyvy422", "yuv422p", "yuvj422p"), (2, 1)),
    **dict.fromkeys(("yuv444p", "yuvj444p"), (1, 1)),
}
PICTURES = ("jpeg", "png", "gif", "webp", "bmp", "pnm")

_SIZE = re.compile(r"([0-9]{1,6})x([0-9]{1,6})")
_FORMAT_EPOCH = 5_000_000_000_000  # see format.go in the Go package internal/memory/framewrite


@lru_cache
def dimensions(size: str) -> tuple[int, int]:
    """Return width and height of a size's name, 0 and 0 if it has another form."""
    match = _SIZE.fullmatch(size)
    return (int(match[1]), int(match[2])) if match else (0, 0)


def is_raw(format: str) -> bool:
    """Report whether a format is one of raw pixels that this package can convert."""
    return format in PACKED or format in YUV


def raw_length(format: str, width: int, height: int) -> int:
    """Return the bytes of a raw picture without padding."""
    if format in PACKED:
        order, bits = PACKED[format]
        return width * height * len(order) * (1 + (bits > 8))
    across, down = YUV[format]
    colors = -(-width // across) * -(-height // down)
    return 4 * colors if format in ("yuyv422", "uyvy422") else width * height + 2 * colors


def identify(data: bytes | memoryview, format: str, width: int, height: int) -> tuple[str, int, int, Header | None]:
    """Return the format of data, width and height as it is shown, and the header with which it begins.

    The arguments are what the writer and the size's name say. A frame has one format for all its sizes, and raw
    pixels may begin like a picture, so a header counts only if the data is not raw pixels of these dimensions.
    """
    raw = is_raw(format)
    if raw and len(data) == raw_length(format, width, height):
        return format, width, height, None
    header = probe(data)
    if header is None and (not format or raw) and data[:6] == NPY_START:
        return "npy", width, height, None
    is_named = header is not None and (width, height) in ((header.width, header.height), header.upright())
    if not is_named and len(data) == 3 * width * height:
        return "" if format in PICTURES else format, width, height, header
    if header is None or not header.width:
        return format or (header.format if header else ""), width, height, header
    return header.format if raw or not format else format, *header.upright(), header


def needs_record(data: bytes | memoryview, size: str, format: str) -> bool:
    """Report whether readers by key need a record of the format. They assume bgr24 for data of that length."""
    return format not in ("", "bgr24", "npy") and identify(data, format, *dimensions(size))[0] == format


@lru_cache
def expiry_of(format: str) -> int:
    """Return the expiry time that records a format at a data key."""
    return _FORMAT_EPOCH + int("1" + (format if re.fullmatch("[a-z0-9]{1,8}", format) else "unknown"), 36)


def recorded_format(expiry: int) -> str:
    """Return the format that a data key's expiry time records, or ""."""
    number, name = expiry - _FORMAT_EPOCH, ""
    while number >= 36:
        number, digit = divmod(number, 36)
        name = "0123456789abcdefghijklmnopqrstuvwxyz"[digit] + name
    return name if number == 1 and len(name) <= 8 else ""
