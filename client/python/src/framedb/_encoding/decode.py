"""Arrays from the data of frames.

OpenCV and Pillow only decompress. Orientation, depth and channels are handled here, so both give one result.
"""

from __future__ import annotations

import functools
import io
from typing import Any

from .._errors import InvalidArgumentError
from .._optional import installed, required
from .formats import is_raw
from .headers import ORIENTATION_TAG, Header, is_whole, probe
from .imagefiles import AVIF, HEIC, RAW, REMEDIES, THUMBNAIL, kind_of
from .pixels import from_pillow, from_raw, reorder, to_bgr, upright
from .tiff import Tiff


def decode(data: memoryview, format: str, width: int, height: int, copy: bool, native: bool) -> Any:
    """Return the array of `FrameData.numpy`."""
    np = required("numpy")
    if format == "npy":
        try:
            return np.load(io.BytesIO(data), allow_pickle=False)
        except (ValueError, EOFError, MemoryError) as e:
            raise _undecodable(data, format, str(e)) from e
    if not format and len(data) == 3 * width * height:
        format = "bgr24"
    if is_raw(format):
        (picture, maximum), orientation = from_raw(data, format, width, height), 1
    else:
        header = probe(data)
        picture, orientation = _decompress(data, format, header, native), header.orientation if header else 1
        maximum = header.maximum if header else 65535 if picture.dtype == np.uint16 else 255
    if not native and picture.dtype.kind != "u":
        raise _undecodable(data, format, f"its samples are {picture.dtype}, which needs native=True")
    picture = upright(picture if native else to_bgr(picture, maximum), orientation)
    is_view = is_raw(format) and not copy
    return np.require(picture, picture.dtype.newbyteorder("="), ["C"] if is_view else ["C", "W"])


def to_image(picture: Any) -> Any:
    """Return a picture of `decode` as an RGB picture of PIL."""
    if picture.dtype != "u1" or picture.ndim != 3 or picture.shape[2] != 3:
        message = f"it is an array of {picture.dtype} with the shape {picture.shape}, and not a picture"
        raise InvalidArgumentError(message, remedy="use numpy()")

    pixels = required("numpy").ascontiguousarray(picture)
    return required("PIL.Image").frombytes("RGB", picture.shape[1::-1], pixels, "raw", "BGR")


def _undecodable(data: memoryview, format: str, reason: str) -> InvalidArgumentError:
    return InvalidArgumentError(
        f"cannot decode the frame (format {format or 'unknown'}, {len(data)} bytes): {reason}",
        remedy="" if format else "use frame.data, or have the writer give its format; raw pixels must have no padding",
    )


def _decompress(data: memoryview, format: str, header: Header | None, native: bool) -> Any:
    """Return the stored pixels. `header` is None for formats that only the libraries know, such as TIFF."""
    np = required("numpy")
    if header and not is_whole(data, header):
        raise _undecodable(data, format, "the picture is cut off or broken")
    if header and header.format == "pnm":
        samples = np.frombuffer(data[header.start : header.end], ">u2" if header.maximum > 255 else np.uint8)
        return reorder(samples.reshape(header.height, header.width, -1), "y" if header.channels == 1 else "rgb")
    required("cv2", "PIL.Image")
    _keep_freed_pictures()
    if header is None and (kind := kind_of(data)):
        return _decompress_other(data, kind)
    channels = 0 if header is None else header.channels if native else 3
    picture = _with_opencv(data, channels)
    if picture is None:  # older versions of OpenCV read no GIF and no animated WebP
        picture = _with_pillow(data, header)
    if picture is None and format in ("gif", "webp") and not installed("PIL.Image"):
        raise _undecodable(data, format, "it is broken, or this version of OpenCV cannot read it: pip install pillow")
    if picture is None:
        raise _undecodable(data, format, "it is broken, or no picture that OpenCV or Pillow can read")
    if header is None or not native or channels == (picture.shape[2] if picture.ndim == 3 else 1):
        return picture
    if channels == 4:
        return np.dstack([to_bgr(picture), np.full(picture.shape[:2], 255, np.uint8)])
    return to_bgr(picture) if channels == 3 else picture[:, :, 0]


def _decompress_other(data: memoryview, kind: str) -> Any:
    """Return the upright pixels of a file that `kind_of` knows."""
    if kind in (RAW, THUMBNAIL):
        raise _unreadable(data, kind, "and OpenCV and Pillow cannot read the full image")

    if kind == "TIFF" and (planes := [_decompress_other(memoryview(gray), kind) for gray in Tiff(data).deep_planes()]):
        return reorder(required("numpy").dstack(planes), "rgba"[: len(planes)])

    picture = _heic(data) if kind == HEIC else _avif(data) if kind == AVIF else None
    if picture is None:
        picture = _with_opencv(data, 0)
    if picture is None:
        picture = _with_pillow(data, None)  # a program may have registered a plugin
    if picture is None:
        raise _unreadable(data, kind, "and no installed decoder reads it")
    return picture


def _unreadable(data: memoryview, kind: str, reason: str) -> InvalidArgumentError:
    error = _undecodable(data, "unknown", f"it is {kind}, {reason}")
    error.message, error.remedy = error.message.replace("format unknown, ", "", 1), REMEDIES[kind]
    return error


def _heic(data: memoryview) -> Any:
    """Return None without a decoder. libheif turns the picture upright, and Pillow gets no plugin."""
    heif = installed("pillow_heif")
    if heif is None:
        return None
    try:
        return from_pillow(heif.open_heif(io.BytesIO(data)).to_pillow())
    except (OSError, ValueError, SyntaxError, EOFError, RuntimeError) as e:
        raise _undecodable(data, "heic", f"it is cut off or broken, or has a codec other than HEVC: {e}") from e


def _avif(data: memoryview) -> Any:
    """Return None without a decoder. OpenCV may have one too, but that ignores the rotation."""
    pillow = installed("PIL.Image")
    if pillow is None or not installed("PIL._avif"):
        return None
    try:
        image = pillow.open(io.BytesIO(data))
        return upright(from_pillow(image), image.getexif().get(ORIENTATION_TAG, 1))
    except (OSError, ValueError, SyntaxError, EOFError, RuntimeError, pillow.DecompressionBombError) as e:
        raise _undecodable(data, "avif", f"it is cut off or broken: {e}") from e


@functools.cache
def _keep_freed_pictures() -> None:
    """Make glibc reuse the memory of pictures. Faulting it in again takes longer than decoding a JPEG.

    glibc returns free memory to the system above twice the largest block of at most 32 MiB that has been freed.
    Decoding frees two pictures at once, which exceeds that. This block is never touched.
    """
    required("numpy").empty(30 << 20, "u1")


def _with_opencv(data: memoryview, channels: int) -> Any:
    cv2 = installed("cv2")
    if cv2 is None or not data:
        return None
    as_stored = cv2.IMREAD_ANYDEPTH | cv2.IMREAD_IGNORE_ORIENTATION
    flags = {
        0: cv2.IMREAD_ANYDEPTH | cv2.IMREAD_ANYCOLOR,
        1: as_stored | cv2.IMREAD_GRAYSCALE,
        3: as_stored | cv2.IMREAD_COLOR,
        4: cv2.IMREAD_UNCHANGED,
    }
    try:
        return cv2.imdecode(required("numpy").frombuffer(data, "u1"), flags[channels])
    except cv2.error:
        return None


def _with_pillow(data: memoryview, header: Header | None) -> Any:
    pillow = installed("PIL.Image")
    if pillow is None:
        return None
    try:
        if header and header.maximum > 255 and header.channels > 1:
            return _deep_color_png(pillow, data)
        return from_pillow(pillow.open(io.BytesIO(data)))
    except OSError, ValueError, SyntaxError, pillow.DecompressionBombError:
        return None


def _deep_color_png(pillow: Any, data: memoryview) -> Any:
    """Return 16-bit colors. Pillow keeps one byte of each sample, so it is asked for each byte in turn."""
    np = required("numpy")

    def read(mode: str) -> Any:
        image = pillow.open(io.BytesIO(data))
        tile = image.tile[0]
        image.tile = [tile._replace(args=mode) if hasattr(tile, "_replace") else (*tile[:3], mode)]
        return np.asarray(image)

    mode = {2: "RGB", 4: "LA", 6: "RGBA"}[data[25]]  # the color type
    if mode == "LA":  # its four bytes pass as four channels
        return np.ascontiguousarray(read("RGBA")).view(">u2")[:, :, [0, 0, 0, 1]]
    return reorder(read(mode + ";16B").astype(np.uint16) << 8 | read(mode + ";16L"), mode.lower())
