"""What the header of a picture says. The formats and rules are those of the Go package internal/lib/images."""

from __future__ import annotations

import re
import struct
from collections.abc import Iterator

PNG_START = b"\x89PNG\r\n\x1a\n"
EXIF_START = b"Exif\0\0"
ORIENTATION_TAG = 0x0112

_NO_FRAME_HEADER = (0xC4, 0xC8, 0xCC)  # JPEG markers in the range of SOF
_BMP_HEADERS = (40, 52, 56, 64, 108, 124)


class Header:
    """The start of a picture. `width` and `height` count the stored pixels, and are 0 if the header is broken."""

    width = height = 0
    orientation = 1  # of EXIF
    channels = 3  # 1 for gray, 4 with alpha
    maximum = 255  # of a sample
    start = 0  # the offset of the pixel data
    end = 0  # the length of the picture, if the header declares it

    def __init__(self, format: str) -> None:
        self.format = format

    def upright(self) -> tuple[int, int]:
        """Return width and height of the picture as it is shown."""
        return (self.height, self.width) if self.orientation >= 5 else (self.width, self.height)


def probe(data: bytes | memoryview) -> Header | None:
    """Return the header of the picture with which data begins, or None if it does not begin like one."""
    format = _format_of(bytes(data[:26])) if data and data[0] in b"\xff\x89GRBP" else ""
    if not format:
        return None
    header = Header(format)
    try:
        _READERS[format](data, header)
    except IndexError, ValueError, struct.error:
        return Header(format)
    return header if header.width > 0 and header.height > 0 else Header(format)


def is_whole(data: bytes | memoryview, header: Header) -> bool:
    """Report whether a picture has its end. Other data may follow it."""
    if not header.width:
        return False
    if header.format == "jpeg":
        return data[-2:] == b"\xff\xd9" or bool(re.compile(b"\xff\xd9").search(data, header.start))
    if header.format == "png":
        end = b"IEND\xae\x42\x60\x82"
        return data[-8:] == end or bool(re.compile(end).search(data, header.start))
    if header.format == "gif":
        return _has_gif_trailer(data, header.start)
    return header.end <= len(data)


def _format_of(head: bytes) -> str:
    if head.startswith(b"\xff\xd8\xff") and len(head) > 3 and head[3] >= 0xC0 and not 0xD0 <= head[3] <= 0xD9:
        return "jpeg"
    if head.startswith(PNG_START):
        return "png"
    if head.startswith((b"GIF87a", b"GIF89a")):
        return "gif"
    if head.startswith(b"RIFF") and head[8:12] == b"WEBP":
        return "webp"
    if head.startswith(b"BM") and len(head) == 26 and not any(head[6:10] + head[15:18]) and head[14] in _BMP_HEADERS:
        return "bmp"
    return "pnm" if re.match(rb"P[56]\s[\s#\d]", head) else ""


def _jpeg(data: bytes | memoryview, header: Header) -> None:
    offset, exif = 2, None
    while True:
        padding = offset + 16  # some cameras write zeros between segments
        while data[offset] == 0 and offset < padding:
            offset += 1
        if data[offset] != 0xFF:
            raise ValueError("no marker")
        while data[offset] == 0xFF:
            offset += 1
        marker = data[offset]
        if marker == 0x01:  # it has no segment
            offset += 1
            continue
        length = data[offset + 1] << 8 | data[offset + 2]
        body, offset = offset + 3, offset + 1 + length
        if marker < 0xC0 or 0xD0 <= marker <= 0xD9 or length < 2 or offset > len(data):
            raise ValueError("no segment")
        if marker == 0xDA:
            break
        if marker <= 0xCF and marker not in _NO_FRAME_HEADER:
            header.height, header.width, components = struct.unpack_from(">HHB", data, body + 1)
            header.channels = 1 if components == 1 else 3
        elif marker == 0xE1 and exif is None and data[body : body + 6] == EXIF_START:
            exif = data[body:offset]
    header.start = offset
    if exif:
        header.orientation = _orientation(exif)
    if not header.height and (lines := re.compile(b"\xff\xdc\0\4(..)", re.DOTALL).search(data, offset)):
        header.height = int.from_bytes(lines[1], "big")


def _png(data: bytes | memoryview, header: Header) -> None:
    kind, header.width, header.height, bits, color = struct.unpack_from(">4sIIBB", data, 12)
    if kind != b"IHDR":
        raise ValueError("no header")
    header.channels = {0: 1, 4: 4, 6: 4}.get(color, 3)
    header.maximum = 65535 if bits == 16 else 255
    offset, exif = 8, None
    while kind != b"IDAT":
        header.start = offset
        length, kind = struct.unpack_from(">I4s", data, offset)
        if not kind.isalpha():
            raise ValueError("no chunk")
        if kind == b"eXIf" and exif is None:
            exif = data[offset + 8 : offset + 8 + length]
        elif kind == b"tRNS" and color == 3:
            header.channels = 4
        offset += 12 + length
    if exif:
        header.orientation = _orientation(exif)


def _gif(data: bytes | memoryview, header: Header) -> None:
    header.width, header.height, flags = struct.unpack_from("<HHBxx", data, 6)
    header.start = 13 + _gif_colors(flags)


def _gif_colors(flags: int) -> int:
    return 6 << (flags & 7) if flags & 0x80 else 0


def _has_gif_trailer(data: bytes | memoryview, offset: int) -> bool:
    try:
        while data[offset] in b"!,":  # an extension, or an image
            offset += 2 if data[offset] == ord("!") else 11 + _gif_colors(data[offset + 9])
            while data[offset]:
                offset += 1 + data[offset]
            offset += 1
        return data[offset] == ord(";")
    except IndexError:
        return False


def _webp(data: bytes | memoryview, header: Header) -> None:
    length, kind, first = struct.unpack_from("<I4x4s4x10s", data, 4)
    header.end, alpha = 8 + length, 0
    if kind == b"VP8 " and first[3:6] == b"\x9d\x01\x2a":
        header.width, header.height = (n & 0x3FFF for n in struct.unpack("<HH", first[6:]))
    elif kind == b"VP8L":
        bits = int.from_bytes(first[1:5], "little")
        header.width, header.height, alpha = (bits & 0x3FFF) + 1, (bits >> 14 & 0x3FFF) + 1, bits >> 28 & 1
    elif kind == b"VP8X":
        header.width, header.height = (int.from_bytes(n, "little") + 1 for n in (first[4:7], first[7:]))
        alpha = first[0] & 0x10
    header.channels = 4 if alpha else 3
    header.orientation = _orientation(next((body for kind, body in _riff_chunks(data) if kind == b"EXIF"), b""))


def _riff_chunks(data: bytes | memoryview) -> Iterator[tuple[bytes, memoryview]]:
    rest = memoryview(data)[12:]
    while len(rest) >= 8:
        kind, length = struct.unpack_from("<4sI", rest)
        yield kind, rest[8 : 8 + length]
        rest = rest[8 + length + length % 2 :]


def _bmp(data: bytes | memoryview, header: Header) -> None:
    header.end, header.width, height = struct.unpack_from("<I12xii", data, 2)
    header.height = abs(height)  # negative if the top row comes first
    if header.end < 54 or max(header.width, header.height) >= 1 << 20:
        raise ValueError("no bitmap")


def _pnm(data: bytes | memoryview, header: Header) -> None:
    match = re.match(rb"P[56]" + rb"(?:\s|#[^\n]*\n)*(\d{1,7})\s" * 3, data[: 8 << 10])
    if not match or not 0 < int(match[3]) <= 65535:
        raise ValueError("no header")
    header.width, header.height, header.maximum = map(int, match.groups())
    header.channels, header.start = 1 if data[1] == ord("5") else 3, match.end()
    header.end = header.start + header.width * header.height * header.channels * (1 + (header.maximum > 255))


_READERS = {"jpeg": _jpeg, "png": _png, "gif": _gif, "webp": _webp, "bmp": _bmp, "pnm": _pnm}


def _orientation(exif: bytes | memoryview) -> int:
    """Return the orientation in the first directory of EXIF data, or 1."""
    tiff = exif[6:] if exif[:6] == EXIF_START else exif
    order = {b"II": "<", b"MM": ">"}.get(bytes(tiff[:2]))
    if not order:
        return 1
    try:
        (offset,) = struct.unpack_from(order + "I", tiff, 4)
        for n in range(struct.unpack_from(order + "H", tiff, offset)[0]):
            tag, kind, value = struct.unpack_from(order + "HH4xH2x", tiff, offset + 2 + 12 * n)
            if (tag, kind) == (ORIENTATION_TAG, 3) and 1 <= value <= 8:
                return int(value)
    except struct.error:
        pass
    return 1
