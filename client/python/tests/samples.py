"""Pictures in every format that FrameDB knows, each with the arrays that it must give."""

from __future__ import annotations

import io
from dataclasses import dataclass
from typing import Any

import cv2
import numpy as np
from agents import ROOT
from PIL import Image, ImageOps

FILES = ROOT / "internal" / "lib" / "images" / "testdata"


@dataclass
class Sample:
    data: bytes
    format: str
    size: str
    bgr: np.ndarray
    native: np.ndarray | None = None  # if it differs from bgr
    error: int = 0  # the largest difference from them

    @property
    def is_raw(self) -> bool:
        return self.format not in ("jpeg", "png", "gif", "webp", "bmp", "pnm")


def blocks(width: int = 48, height: int = 32) -> np.ndarray:
    """Return six colors in blocks of 16 pixels, in BGR. No turn or mirror gives the same picture."""
    colors = np.array([[(200, 30, 40), (20, 180, 60), (50, 40, 220)], [(240, 240, 240), (10, 10, 10), (0, 200, 250)]])
    return colors.astype(np.uint8).repeat(16, axis=0).repeat(16, axis=1)[:height, :width]


BGR = blocks()
RGB = BGR[:, :, ::-1]
GRAY = BGR[:, :, 1]
ALPHA = 255 - BGR[:, :, 0] // 2
BGRA = np.dstack([BGR, ALPHA])
DEEP = BGRA.astype(np.uint16) * 256 + BGRA[::-1]  # the high bytes are BGRA


def three(gray: np.ndarray) -> np.ndarray:
    return np.dstack([gray] * 3)


def saved(image: Image.Image, format: str, **options: Any) -> bytes:
    out = io.BytesIO()
    image.save(out, format, **options)
    return out.getvalue()


def shown(data: bytes) -> np.ndarray:
    """Return a picture as Pillow's own functions show it."""
    return np.asarray(ImageOps.exif_transpose(Image.open(io.BytesIO(data))).convert("RGB"))[:, :, ::-1]


def exif(orientation: int) -> bytes:
    tags = Image.Exif()
    tags[0x010F], tags[0x0112] = "camera", orientation
    return tags.tobytes()


def _compressed() -> dict[str, Sample]:
    rgb, rgba = Image.fromarray(RGB), Image.fromarray(np.dstack([RGB, ALPHA]))
    gray, palette = Image.fromarray(GRAY), rgb.quantize(6)
    clear = np.dstack([BGR, np.where(np.asarray(palette) == 0, 0, 255).astype(np.uint8)])
    opaque = np.dstack([BGR, np.full_like(GRAY, 255)])
    exact = {"quality": 100, "subsampling": 0}
    jpeg, animation = saved(rgb, "JPEG", **exact), {"save_all": True, "append_images": [gray.convert("RGB")]}
    second_segment = 4 + jpeg[5]

    def sample(data: bytes, format: str, bgr: np.ndarray = BGR, native: Any = None, error: int = 0) -> Sample:
        return Sample(data, format, "48x32", bgr, native, error)

    def png(array: np.ndarray) -> bytes:
        return cv2.imencode(".png", array)[1].tobytes()

    samples = {
        "jpeg": sample(jpeg, "jpeg", error=2),
        "progressive jpeg": sample(saved(rgb, "JPEG", progressive=True, **exact), "jpeg", error=2),
        "padded jpeg": sample(jpeg[:second_segment] + b"\0\0\xff\xff" + jpeg[second_segment:], "jpeg", error=2),
        "gray jpeg": sample(saved(gray, "JPEG", quality=100), "jpeg", three(GRAY), GRAY, 1),
        "cmyk jpeg": sample(saved(rgb.convert("CMYK"), "JPEG", **exact), "jpeg", error=2),
        "png": sample(saved(rgb, "PNG"), "png"),
        "png with alpha": sample(saved(rgba, "PNG"), "png", BGR, BGRA),
        "gray png": sample(saved(gray, "PNG"), "png", three(GRAY), GRAY),
        "gray png with alpha": sample(
            saved(Image.merge("LA", (gray, Image.fromarray(ALPHA))), "PNG"),
            "png",
            three(GRAY),
            np.dstack([three(GRAY), ALPHA]),
        ),
        "png with a palette": sample(saved(palette, "PNG", transparency=0), "png", BGR, clear),
        "deep png": sample(png(DEEP[:, :, :3]), "png", BGR, DEEP[:, :, :3]),
        "deep png with alpha": sample(png(DEEP), "png", BGR, DEEP),
        "webp with alpha": sample(saved(rgba, "WEBP", lossless=True), "webp", BGR, BGRA),
        "animated webp": sample(saved(rgb, "WEBP", lossless=True, **animation), "webp", BGR, opaque),
        "gif": sample(saved(palette, "GIF", **animation), "gif"),
        "bmp": sample(saved(rgb, "BMP"), "bmp"),
        "ppm": sample(b"P6 # a comment\n48 32\n255\n" + RGB.tobytes(), "pnm"),
        "deep pgm": sample(
            b"P5 48 32 4095\n" + (GRAY.astype(np.uint16) * 16).astype(">u2").tobytes(),
            "pnm",
            three(GRAY),
            GRAY.astype(np.uint16) * 16,
        ),
    }
    for format, orientation in [("png", 8), ("webp", 6), *(("jpeg", n) for n in range(2, 9))]:
        data = saved(rgb, format, exif=exif(orientation), lossless=True)
        samples[f"{format} with orientation {orientation}"] = sample(data, format, shown(data))
    return samples


def _files() -> dict[str, Sample]:
    samples = {}
    for name in ("exif6.jpg", "webcam_no_dht.jpg", "ultrahdr.jpg", "trail_text.jpg", "w.webp", "depth16.png"):
        data = (FILES / name).read_bytes()
        image = Image.open(io.BytesIO(data))
        format = {"jpg": "jpeg"}.get(name.split(".")[1], name.split(".")[1])
        samples[name] = Sample(data, format, f"{image.width}x{image.height}", shown(data))
    depth = samples["depth16.png"]
    depth.native = np.asarray(image).astype(np.uint16)
    depth.bgr = three((depth.native // 256).astype(np.uint8))
    return samples


def _yuv(format: str, width: int, height: int) -> Sample:
    bgr = blocks(width, height)
    blue, green, red = np.moveaxis(blocks().astype(float), 2, 0)
    light = 0.299 * red + 0.587 * green + 0.114 * blue
    black, span, color_span = (0, 1, 1) if "j" in format else (16, 219 / 255, 224 / 255)
    across, down = (1, 1) if "444" in format else (2, 1) if "422" in format else (2, 2)
    y = np.rint(black + span * light).astype(np.uint8)
    u, v = (
        np.rint(128 + color_span * (c - light) / k).astype(np.uint8)[:height:down, :width:across]
        for c, k in ((blue, 1.772), (red, 1.402))
    )
    pairs = {"y": y[:height, : width + width % 2 : 2], "u": u, "v": v}
    if format in ("yuyv422", "uyvy422"):
        planes = [np.dstack([pairs[c] for c in format[:4]])]
    else:
        planes = [y[:height, :width], *{"nv12": [np.dstack([u, v])], "nv21": [np.dstack([v, u])]}.get(format, [u, v])]
    return Sample(b"".join(p.tobytes() for p in planes), format, f"{width}x{height}", bgr, error=2)


def _raw() -> dict[str, Sample]:
    planes = dict(zip("bgra", np.moveaxis(BGRA, 2, 0), strict=True)) | {"0": GRAY}
    samples = {}
    for format in ("bgr24", "rgb24", "bgra", "rgba", "argb", "abgr", "bgr0", "rgb0", "0rgb", "0bgr"):
        data = np.dstack([planes[c] for c in format.removesuffix("24")]).tobytes()
        samples[format] = Sample(data, format, "48x32", BGR, BGRA if "a" in format else None)
    for format, native, data in (
        ("gray", GRAY, GRAY),
        ("gray10le", DEEP[:, :, 1] >> 6, DEEP[:, :, 1] >> 6),
        ("gray12le", DEEP[:, :, 1] >> 4, DEEP[:, :, 1] >> 4),
        ("gray16le", DEEP[:, :, 1], DEEP[:, :, 1]),
        ("gray16be", DEEP[:, :, 1], DEEP[:, :, 1].astype(">u2")),
        ("bgr48le", DEEP[:, :, :3], DEEP[:, :, :3]),
        ("rgb48le", DEEP[:, :, :3], DEEP[:, :, 2::-1]),
    ):
        samples[format] = Sample(data.tobytes(), format, "48x32", three(GRAY) if "gray" in format else BGR, native)
    for format in ("nv12", "nv21", "yuv420p", "yuvj420p", "yuyv422", "uyvy422", "yuv422p", "yuvj422p", "yuv444p"):
        samples[format] = _yuv(format, 48, 32)
    for format in ("nv12", "yuv420p", "yuyv422"):
        samples[f"odd {format}"] = _yuv(format, 47, 31)
    for name, start in {"jpeg": b"\xff\xd8\xff\xe0", "gif": b"GIF89a", "bmp": b"BM"}.items():
        data = start + BGR.tobytes()[len(start) :]
        pixels = np.frombuffer(data, np.uint8).reshape(BGR.shape)
        samples[f"bgr24 that begins like {name}"] = Sample(data, "bgr24", "48x32", pixels)
    samples["rgb24 that begins like bmp"] = Sample(data, "rgb24", "48x32", pixels[:, :, ::-1])
    return samples


SAMPLES = _compressed() | _files() | _raw()
