"""The data of a frame from what programs pass to `put`: bytes, arrays and Pillow images."""

from __future__ import annotations

import io
import logging
import os
import re
import struct
import zlib
from collections.abc import Mapping
from typing import Any

from .._errors import TooLargeError, invalid
from .._optional import required
from .._values import check_format, check_sizes, whole_number
from .formats import PICTURES, dimensions, identify, is_raw
from .headers import EXIF_START, ORIENTATION_TAG, PNG_START, is_whole, probe
from .pixels import from_pillow, reorder, to_bgr, upright

_log = logging.getLogger("framedb")

_NO_SIZE = "data"  # the name of the size of what is no picture
_MAX_BYTES = 64 << 20  # of one size; agents do not read more
# The starts of the files that cv2.imencode writes beyond FrameDB's pictures: TIFF, JPEG 2000 and XL, AVIF, Sun raster,
# Radiance, OpenEXR, and the other kinds of PNM.
_OTHER_FILES = rb"II\*\0|MM\0\*|\0\0\0\x0c(jP  |JXL )|\0\0\0.ftyp|\x59\xa6\x6a\x95|#\?R|v/1\x01|P[1-47Ff]\n"
# The formats in which arrays can be stored, each with the (bytes of a sample, channels) that it takes.
_ARRAY_LAYOUTS = {
    "jpeg": {(1, 1), (1, 3), (1, 4)},
    "png": {(1, 1), (1, 3), (1, 4), (2, 1), (2, 3), (2, 4)},
    "bgr24": {(1, 1), (1, 3), (1, 4)},
    "bgra": {(1, 4)},
    "gray": {(1, 1)},
    "gray16le": {(2, 1)},
}


def encode(images: Any, format: str, quality: Any) -> tuple[dict[str, bytes | memoryview], str]:
    """Return the data of each size, and their format if the data cannot reveal it."""
    check_format(format)
    quality = whole_number("quality", quality, 1, 100)
    by_size = images if isinstance(images, Mapping) else {"": images}
    if not by_size:
        raise invalid("images", "it is empty: give at least one size")
    check_sizes([size for size in by_size if size != ""])
    sizes: dict[str, bytes | memoryview] = {}
    announced = ""
    for size, value in by_size.items():
        field = f"images[{size!r}]" if size else "images"
        name, data, size_format = _encode_size(field, size, value, format, quality)
        if len(data) > _MAX_BYTES:
            raise TooLargeError(f"{field}: it has {len(data)} bytes: at most {_MAX_BYTES}", field=field)
        if name in sizes:
            raise invalid(field, f"the size {name} comes twice")
        sizes[name] = data
        if size_format and (size_format != "npy" or len(by_size) == 1):
            announced = size_format
    return sizes, announced


def _encode_size(field: str, size: str, value: Any, format: str, quality: int) -> tuple[str, bytes | memoryview, str]:
    """Return the name, the data and the format to announce."""
    if isinstance(value, (bytes, bytearray, memoryview)):
        return _from_bytes(field, size, value, format)
    if isinstance(value, (str, os.PathLike)):
        raise invalid(field, "it is a text or a file name: give bytes, an array or a Pillow image")
    np = required("numpy")
    if hasattr(value, "getexif"):  # of Pillow
        array = from_pillow(value)
        orientation = value.getexif().get(ORIENTATION_TAG)
        format = format or ("png" if array.dtype == np.uint16 else "")
        return _from_array(field, size, array, format, quality, int(orientation) if orientation in range(9) else 1)
    try:
        array = np.asarray(value)
    except (TypeError, ValueError, RuntimeError) as e:
        raise invalid(field, f"it cannot be converted to an array: {e}") from e
    if array.dtype.hasobject:
        raise invalid(
            field, f"{type(value).__name__} holds Python objects: give bytes, an array of numbers or an image"
        )
    if array.dtype == np.uint8 and array.shape[1:] in ((), (1,)) and array.ndim and _is_buffer(array, format):
        return _from_bytes(field, size, memoryview(array), format)
    return _from_array(field, size, array, format, quality, 1)


def _is_buffer(array: Any, format: str) -> bool:
    """Report whether a vector of bytes holds a file, as that of cv2.imencode, or data in a format of the caller."""
    if format == "npy":
        return False
    head = array[:32].tobytes()
    is_described = array.ndim == 1 and format not in ("", "jpeg", "png")
    return is_described or probe(head) is not None or re.match(_OTHER_FILES, head, re.DOTALL) is not None


def _from_bytes(field: str, size: str, value: Any, format: str) -> tuple[str, bytes | memoryview, str]:
    view = memoryview(value)
    if not view.nbytes and size == _NO_SIZE:  # a file may be empty, but a picture may not
        return size, b"", ""
    if not view.nbytes:
        raise invalid(field, "it has 0 bytes")
    data = view.cast("B") if view.c_contiguous and not isinstance(value, bytes) else bytes(value)
    format = "" if format == "jpeg" else format  # programs pass it for any bytes, because it is the default for arrays
    found, _, _, header = identify(data, format, *dimensions(size))
    if header and found and not is_raw(found) and (found in PICTURES or header.width):
        if not is_whole(data, header):
            _log.warning("%s: the %s picture of %d bytes is cut off or broken", field, header.format, len(data))
        if header.width:
            return size or f"{header.width}x{header.height}", data, ""
    if not size and is_raw(found):
        raise invalid(field, f'raw pixels ({found}) do not tell their size: give {{"<width>x<height>": data}}')
    return size or _NO_SIZE, data, "npy" if found == "npy" else format


def _from_array(
    field: str, size: str, array: Any, format: str, quality: int, orientation: int
) -> tuple[str, bytes | memoryview, str]:
    np = required("numpy")
    channels = 1 if array.ndim == 2 else array.shape[2] if array.ndim == 3 else 0
    kind = (array.dtype.itemsize, channels) if array.dtype.kind == "u" and array.size else None
    format = format or ("jpeg" if kind in _ARRAY_LAYOUTS["jpeg"] else "npy")
    if format == "npy":
        out = io.BytesIO()
        np.save(out, np.asarray(upright(array, orientation), order="C"), allow_pickle=False)
        return size or _NO_SIZE, out.getvalue(), format
    if format not in _ARRAY_LAYOUTS:
        raise invalid(
            "format", f"cannot store an array as {format!r}: give bytes, or one of {', '.join(_ARRAY_LAYOUTS)}, npy"
        )
    if kind not in _ARRAY_LAYOUTS[format]:
        fitting = [name for name, kinds in _ARRAY_LAYOUTS.items() if kind in kinds]
        raise invalid(
            field,
            f"{format} cannot hold an array of {array.dtype} with shape {array.shape}: "
            f"give the format {' or '.join([*fitting, 'npy'])}",
        )
    array = array.reshape(array.shape[:2]) if channels == 1 else array
    if orientation > 1 and is_raw(format) and dimensions(size) in ((0, 0), upright(array, orientation).shape[1::-1]):
        array = upright(array, orientation)  # raw pixels cannot carry the orientation
    name = f"{array.shape[1]}x{array.shape[0]}"
    if size not in ("", name):
        raise invalid(field, f"the array has {name}: resize it, or name that size")
    if format == "bgr24" or (format == "jpeg" and channels == 4):
        array = to_bgr(array)
    array = np.ascontiguousarray(array, f"<u{array.dtype.itemsize}")
    if is_raw(format):
        return name, memoryview(array.reshape(-1).view(np.uint8)), format
    return name, _with_orientation(_compress(field, array, format, quality), orientation), ""


def _compress(field: str, array: Any, format: str, quality: int) -> bytes:
    if format == "jpeg" and max(array.shape) > 65500:
        raise invalid(field, f"an array with shape {array.shape} is too large for jpeg: give the format png or npy")
    codec = required("cv2", "PIL.Image")
    if codec.__name__ == "cv2":
        ok, data = codec.imencode("." + format, array, [codec.IMWRITE_JPEG_QUALITY, quality] * (format == "jpeg"))
        if not ok:
            raise invalid(field, f"OpenCV cannot encode an array with shape {array.shape} as {format}")
        return bytes(data.tobytes())
    if array.ndim == 3:  # swapping red and blue is its own inverse
        array = reorder(array, "rgba"[: array.shape[2]])
    if array.ndim == 3 and array.dtype.itemsize == 2:
        return _deep_color_png(array)
    out = io.BytesIO()
    codec.fromarray(array).save(out, format.upper(), quality=quality)
    return out.getvalue()


def _deep_color_png(array: Any) -> bytes:
    """Return a PNG with 16-bit RGB or RGBA, which Pillow cannot write."""
    height, width, channels = array.shape
    rows = b"".join(b"\0" + row.tobytes() for row in array.astype(">u2"))
    header = struct.pack(">IIBB3x", width, height, 16, 2 if channels == 3 else 6)
    return PNG_START + _chunk(b"IHDR", header) + _chunk(b"IDAT", zlib.compress(rows, 1)) + _chunk(b"IEND", b"")


def _chunk(kind: bytes, body: bytes) -> bytes:
    return struct.pack(">I", len(body)) + kind + body + struct.pack(">I", zlib.crc32(kind + body))


def _with_orientation(data: bytes, orientation: int) -> bytes:
    """Add an EXIF orientation behind the first segment of a JPEG, or the first chunk of a PNG."""
    if orientation <= 1:
        return data
    exif = struct.pack(">2sHIHHHIH6x", b"MM", 42, 8, 1, ORIENTATION_TAG, 3, 1, orientation)
    if data.startswith(PNG_START):
        return data[:33] + _chunk(b"eXIf", exif) + data[33:]
    offset = 4 + int.from_bytes(data[4:6], "big")
    return data[:offset] + struct.pack(">HH", 0xFFE1, 8 + len(exif)) + EXIF_START + exif + data[offset:]
