"""Pictures as bytes and as arrays. numpy, and OpenCV or Pillow, are imported when they are needed."""

from __future__ import annotations

import importlib
import re
from typing import Any

from ._errors import Error, invalid

_SIZE = re.compile(r"(\d{1,5})x(\d{1,5})")
_RAW_CHANNELS = {"bgr24": 3, "rgb24": 3, "gray": 1, "bgra": 4, "rgba": 4}  # ffmpeg's names
_YUV = {"nv12": "COLOR_YUV2BGR_NV12", "nv21": "COLOR_YUV2BGR_NV21", "yuv420p": "COLOR_YUV2BGR_I420"}
_JPEG_NO_SIZE = (0xC4, 0xC8, 0xCC)  # in the range of SOF markers, but not frame headers


def optional(*names: str) -> Any:
    """Import the first installed module, or raise an Error that says what to install."""
    for name in names:
        try:
            return importlib.import_module(name)
        except ImportError:
            continue
    packages = {"numpy": "numpy", "cv2": "opencv-python-headless", "PIL.Image": "pillow"}
    raise Error(
        f"this needs {' or '.join(names)}, which is not installed",
        code="unavailable",
        remedy=f"pip install {packages.get(names[0], names[0])}",
    )


def dimensions(size: str) -> tuple[int, int]:
    """Return width and height of a size's name, 0 and 0 if it has another form."""
    match = _SIZE.fullmatch(size)
    return (int(match[1]), int(match[2])) if match else (0, 0)


def describe(data: bytes | memoryview) -> tuple[str, int, int]:
    """Return format, width and height of a JPEG or PNG picture, and "", 0, 0 for anything else."""
    head = bytes(data[:32])
    if head.startswith(b"\x89PNG\r\n\x1a\n") and len(head) >= 24:
        return "png", int.from_bytes(head[16:20], "big"), int.from_bytes(head[20:24], "big")
    if not head.startswith(b"\xff\xd8\xff"):
        return "", 0, 0
    at = 2
    while at + 9 <= len(data) and data[at] == 0xFF:
        marker, length = data[at + 1], int.from_bytes(data[at + 2 : at + 4], "big")
        if 0xC0 <= marker <= 0xCF and marker not in _JPEG_NO_SIZE:
            return "jpeg", int.from_bytes(data[at + 7 : at + 9], "big"), int.from_bytes(data[at + 5 : at + 7], "big")
        at += 2 + length
    return "jpeg", 0, 0


def decode(data: memoryview, format: str, width: int, height: int, copy: bool) -> Any:
    """Return a picture as an array, height x width x 3, BGR as in OpenCV."""
    np = optional("numpy")
    flat = np.frombuffer(data, np.uint8)
    if not format and len(flat) == width * height * 3:
        format = "bgr24"
    if format in _RAW_CHANNELS:
        return _raw(flat, format, width, height, copy)
    if format in _YUV:
        cv2 = optional("cv2")
        return cv2.cvtColor(flat.reshape(height * 3 // 2, width), getattr(cv2, _YUV[format]))
    codec = optional("cv2", "PIL.Image")
    is_cv2 = codec.__name__ == "cv2"
    picture = codec.imdecode(flat, codec.IMREAD_COLOR) if is_cv2 else _with_pillow(codec, data)
    if picture is None:
        raise Error(
            f"cannot decode the frame as a picture (format {format or 'unknown'}, {len(flat)} bytes)",
            code="invalid_argument",
            remedy="use frame.data, or have the writer give its format",
        )
    return picture


def _raw(flat: Any, format: str, width: int, height: int, copy: bool) -> Any:
    channels = _RAW_CHANNELS[format]
    if len(flat) != width * height * channels:
        raise Error(
            f"the frame has {len(flat)} bytes, and {width}x{height} in {format} are {width * height * channels}",
            code="invalid_argument",
        )
    picture = flat.reshape(height, width, channels)
    if format == "bgr24":
        return picture.copy() if copy else picture
    if format == "gray":
        return picture.repeat(3, axis=2)
    order = [0, 1, 2] if format == "bgra" else [2, 1, 0]
    return picture[:, :, order]


def _with_pillow(pillow: Any, data: memoryview) -> Any:
    import io

    np = optional("numpy")
    try:
        picture = pillow.open(io.BytesIO(data)).convert("RGB")
    except OSError:  # UnidentifiedImageError is one
        return None
    return np.ascontiguousarray(np.asarray(picture)[:, :, ::-1])


def encode(field: str, picture: Any, format: str) -> tuple[bytes | memoryview, int, int]:
    """Return a picture's bytes, width and height. Bytes stay as they are, arrays get the format."""
    if isinstance(picture, (bytes, bytearray, memoryview)):
        view = memoryview(picture)
        if not view.nbytes:
            raise invalid(field, "it has 0 bytes")
        data = view.cast("B") if view.c_contiguous and not isinstance(picture, bytes) else bytes(picture)
        return data, *describe(data)[1:]
    np = optional("numpy")
    if hasattr(picture, "convert"):  # of Pillow
        picture = np.asarray(picture.convert("RGB"))[:, :, ::-1]
    array = np.ascontiguousarray(picture)
    if array.dtype != np.uint8 or array.ndim not in (2, 3) or (array.ndim == 3 and array.shape[2] != 3):
        raise invalid(
            field,
            f"an array of {array.dtype} with shape {array.shape} is not a picture: "
            "give bytes, or uint8 of height x width x 3 (BGR) or height x width",
        )
    height, width = array.shape[:2]
    if format == "bgr24":
        array = array if array.ndim == 3 else np.repeat(array[:, :, None], 3, axis=2)
        return memoryview(array).cast("B"), width, height
    if format not in ("jpeg", "png"):
        raise invalid("format", f'cannot encode an array as {format!r}: give "jpeg", "png" or "bgr24", or bytes')
    return _compress(array, format), width, height


def _compress(array: Any, format: str) -> bytes:
    codec = optional("cv2", "PIL.Image")
    if codec.__name__ == "cv2":
        done, data = codec.imencode("." + format, array)
        if not done:
            raise Error(f"OpenCV cannot encode the array as {format}")
        return data.tobytes()  # type: ignore[no-any-return]
    import io

    out = io.BytesIO()
    codec.fromarray(array[:, :, ::-1] if array.ndim == 3 else array).save(out, format.upper())
    return out.getvalue()
