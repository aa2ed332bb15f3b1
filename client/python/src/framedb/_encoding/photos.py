"""A job's image files as a viewer shows them. Unlike live frames, they may have transparency, pages or HDR."""

from __future__ import annotations

import io
import re
from collections.abc import Callable
from typing import Any

from .._errors import InvalidArgumentError
from .._optional import installed, required
from .decode import decode
from .headers import Header, is_whole, probe
from .imagefiles import AVIF, HEIC, kind_of
from .pixels import from_pillow, on_white, to_bgr, upright
from .tiff import Tiff

# What a function cannot get of a file, and how to read that.
_ALL_IMAGES = "read them all with PIL.ImageSequence on item.open(), or only the first with PIL.Image.open"
_TO_SDR = "convert item.path to SDR, as with ffmpeg's filters zscale and tonemap, or take item.numpy(native=True)"
_SCALE = "read the samples with item.numpy(native=True) in a job without fps, and scale them yourself"
_UNSAFE = "is HEIC, and a crafted file can attack its decoder, libheif {}: pip install --upgrade 'pillow-heif>=1.7'"

_SAFE_LIBHEIF = (1, 23, 3)
_DIM_BELOW = 1 << 14  # sensors have up to 14 bits
_HEAD = 64 << 10  # bytes in which a file describes its colors
# The transfer function PQ or HLG: in a box of HEIC or AVIF, a chunk of PNG, or an ICC profile.
_HDR_MARKS = [
    re.compile(mark + rb"[\x10\x12]", re.DOTALL) for mark in (rb"colrnclx..\0", rb"\0\0\0\x04cICP.", rb"cicp\0{4}.")
]
_TURNS = {
    2: "FLIP_LEFT_RIGHT",
    3: "ROTATE_180",
    4: "FLIP_TOP_BOTTOM",
    5: "TRANSPOSE",
    6: "ROTATE_270",
    7: "TRANSVERSE",
    8: "ROTATE_90",
}

Warn = Callable[[str], None]
"""Gets the rest of a sentence that begins with the file's name. It is the same for all files of a kind."""


def decode_photo(data: memoryview, format: str, width: int, height: int, native: bool, warn: Warn) -> Any:
    """Return the array of `JobItem.numpy`. Raises InvalidArgumentError."""
    if format == "unknown" and kind_of(data) == HEIC:
        _warn_of_unsafe_decoder(warn)

    is_plain = format in ("npy", "jpeg")
    picture = decode(data, format, width, height, True, native or not is_plain)
    if format == "npy":
        return picture

    header = probe(data)
    _refuse_further_images(data, format)
    if not native and _is_hdr(data, header):
        raise InvalidArgumentError("it is HDR, and would get wrong colors", remedy=_TO_SDR)
    if is_plain:
        return picture

    if picture.dtype.kind != "u":
        if native:
            return picture
        raise InvalidArgumentError(f"its samples are {picture.dtype}, which have no fixed range", remedy=_SCALE)

    is_mask = native and format == "png" and picture.ndim == 2  # its transparent gray is one of its classes
    if picture.shape[2:] != (4,) and not is_mask and _may_hide_alpha(data, header):
        picture = _with_hidden_alpha(picture, data, header)

    if not native:
        maximum = header.maximum if header else 65535 if picture.dtype == "u2" else 255
        picture = on_white(picture, maximum)
        if maximum == 65535 and 0 < required("numpy").atleast_3d(picture)[:, :, :3].max() < _DIM_BELOW:
            raise InvalidArgumentError("it uses at most 14 of its 16 bits, and would be dark in 8 bits", remedy=_SCALE)
        picture = to_bgr(picture, maximum)
    return required("numpy").require(picture, requirements=["C", "W"])


def _warn_of_unsafe_decoder(warn: Warn) -> None:
    if heif := installed("pillow_heif"):
        version = heif.libheif_version()
        if tuple(map(int, re.findall(r"\d+", version))) < _SAFE_LIBHEIF:
            warn(_UNSAFE.format(version))


def _may_hide_alpha(data: memoryview, header: Header | None) -> bool:
    """Report whether `decode` may have dropped a file's transparency."""
    if header is None:
        return kind_of(data) not in (HEIC, AVIF)
    return header.format in ("gif", "bmp") or (header.format == "png" and b"tRNS" in bytes(data[: header.start]))


def _with_hidden_alpha(picture: Any, data: memoryview, header: Header | None) -> Any:
    """Return a picture as BGRA, if Pillow finds a transparent pixel in its file."""
    np, pillow = required("numpy"), installed("PIL.Image")
    if pillow is None:
        return picture

    try:
        image = pillow.open(io.BytesIO(data))
        if not image.has_transparency_data:
            return picture
        if picture.ndim == 2 and picture.dtype == "u2":  # Pillow would clip the grays before it compares them
            alpha = (picture != image.info.get("transparency")).astype(np.uint16) * 65535
            return np.dstack([picture, picture, picture, alpha])

        whole = upright(from_pillow(image.convert("RGBA")), header.orientation if header else 1)
    except OSError, ValueError, SyntaxError, pillow.DecompressionBombError:
        return picture

    if whole.shape[:2] != picture.shape[:2] or whole[:, :, 3].min() == 255:
        return picture
    if image.format == "BMP" and not whole[:, :, 3].any():  # programs leave that byte unused, as in screenshots
        return picture
    if picture.dtype == "u1":
        return whole

    return np.dstack([picture, whole[:, :, 3].astype(np.uint16) * 257])  # Pillow has only 8 bits of the colors


def _refuse_further_images(data: memoryview, format: str) -> None:
    if format == "unknown" and kind_of(data) == "TIFF" and Tiff(data).has_further_page():
        raise InvalidArgumentError("it has several pages, so it is not one image", remedy=_ALL_IMAGES)
    if _is_animated(data, format):
        raise InvalidArgumentError("it is animated, so it is not one image", remedy=_ALL_IMAGES)


def _is_animated(data: memoryview, format: str) -> bool:
    if format == "webp":
        return bytes(data[12:16]) == b"VP8X" and bool(data[20] & 2)
    if format == "png":
        return b"\0\0\0\x08acTL" in bytes(data[:_HEAD])
    if format == "gif":  # each frame has a graphic control extension
        return len(re.findall(rb"!\xf9\x04....\0[,!]", data, re.DOTALL)) > 1
    return bytes(data[4:12]) == b"ftypavis"


def _is_hdr(data: bytes | memoryview, header: Header | None) -> bool:
    head = bytes(data[: header.start if header and header.start else _HEAD])

    # With a gain map, the main image is SDR, and the mark belongs to another.
    return any(mark.search(head) for mark in _HDR_MARKS) and b"\0\0tmap" not in head


def jpeg_image(data: bytes, at_least: int | None) -> Any:
    """Return a usual JPEG as an upright RGB image of PIL, without an array. None leaves a file to `decode_photo`."""
    pillow, header = required("PIL.Image"), probe(data)
    if not header or header.format != "jpeg" or not is_whole(data, header) or _is_hdr(data, header):
        return None

    try:
        file = required("PIL.JpegImagePlugin").JpegImageFile(io.BytesIO(data))
        if at_least:
            file.draft(None, (at_least, at_least))  # 1/2, 1/4 or 1/8 of each side

        is_huge = pillow.MAX_IMAGE_PIXELS and file.width * file.height > pillow.MAX_IMAGE_PIXELS
        if is_huge or file.mode not in ("RGB", "L"):
            return None

        turn = _TURNS.get(header.orientation)
        image = file.transpose(pillow.Transpose[turn]) if turn else _without_file(file)
    except OSError, ValueError, SyntaxError:
        return None

    image.info = {}  # with its EXIF data, a library would turn it again
    return image if image.mode == "RGB" else image.convert("RGB")


def _without_file(file: Any) -> Any:
    """Return a plain image with a file's pixels. `copy()` does the same, but adds a quarter to the decoder's time."""
    file.load()
    return file._new(file.im) if hasattr(file, "_new") else file.copy()
