"""Videos whose pictures show their own number, as those of internal/test/testkit/videotest do."""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import Any

import numpy as np

BITS = 16
H265 = "-c:v libx265 -x265-params log-level=none:pools=none:frame-threads=1:scenecut=0:keyint=25"
B_FRAMES = "-preset veryfast -x264-params b-adapt=0:bframes=3:scenecut=0"
OPEN_GOP = B_FRAMES + ":open-gop=1"
NOISE = "noise=alls=20:allf=t"


def ffmpeg(*arguments: Any, given: bytes = b"") -> None:
    subprocess.run(["ffmpeg", "-v", "error", "-y", *map(str, arguments)], input=given, check=True)


def make(path: Path, options: str = "", filters: str = "null", frames: int = 50, first: int = 0) -> Path:
    """Write 128x72 at 25 fps, by default as H.264 with a keyframe each second."""
    bits = np.arange(first, first + frames)[:, None] >> np.arange(BITS) & 1
    pixels = (np.stack([bits, 1 - bits], 1) * 255).astype("u1").tobytes()

    source = f"-f rawvideo -pix_fmt gray -s {BITS}x2 -r 25 -i pipe:0"
    encoder = f"-fps_mode passthrough -c:v libx264 -preset ultrafast -threads 1 -g 25 {options}"
    scale = f"scale=128:72:flags=neighbor,format=yuv420p,{filters}"
    ffmpeg(*source.split(), *encoder.split(), "-vf", scale, path, given=pixels)
    return path


def number(picture: Any) -> int:
    """Return the number in an upright picture, or -1."""
    height, width = picture.shape[:2]
    upper, lower = picture[[height // 4, 3 * height // 4]][:, np.arange(1, 2 * BITS, 2) * width // (2 * BITS), 1] > 127
    return int(upper @ (1 << np.arange(BITS))) if (upper != lower).all() else -1
