"""HEIC and AVIF are read upright, a RAW file gives no thumbnail, and a format without a decoder is named."""

from __future__ import annotations

import base64
import io
import random
import sys
from types import SimpleNamespace
from typing import Any

import numpy as np
import pillow_heif
import pytest
import tifffile
from PIL import Image

import framedb
from framedb._encoding.imagefiles import REMEDIES, kind_of
from framedb._jobs.caveats import forget_caveats
from framedb._jobs.frames import read_frames

# Red and green above blue and white. A camera that is held upright stores its pixels so, and notes a quarter turn.
STORED = np.uint8([[(255, 0, 0), (0, 255, 0)], [(0, 0, 255), (255, 255, 255)]]).repeat(32, 0).repeat(64, 1)
UPRIGHT = np.rot90(STORED, -1)

# STORED with the box `irot` and the EXIF orientation 6, as an iPhone writes both.
HEIC = base64.b64decode(
    "AAAAHGZ0eXBoZWljAAAAAG1pZjFoZWljbWlhZgAAAaFtZXRhAAAAAAAAACFoZGxyAAAAAAAAAABwaWN0AAAAAAAAAAAAAAAAAAAAADRpbG9jAAAA"
    "AERAAAIAAQAAAAABxQABAAAAAAAAAK8AAgAAAAACdAABAAAAAAAAACQAAAA4aWluZgAAAAAAAgAAABVpbmZlAgAAAAABAABodmMxAAAAABVpbmZl"
    "AgAAAQACAABFeGlmAAAAAA5waXRtAAAAAAABAAAA4GlwcnAAAADAaXBjbwAAAHhodmNDAQNwAAAAkAAAAAAAHvAA/P34+AAADwNgAAEAGEABDAH/"
    "/wNwAAADAJAAAAMAAAMAHroCQGEAAQArQgEBA3AAAAMAkAAAAwAAAwAeoBAgQWW6kkprm4CGgwIAAAMAMgAAAwACEGIAAQAHRAHBcrAiQAAAABNj"
    "b2xybmNseAABAA0ABoAAAAAUaXNwZQAAAAAAAACAAAAAQAAAABBwaXhpAAAAAAMICAgAAAAJaXJvdAMAAAAYaXBtYQAAAAAAAAABAAEFgQIDBIUA"
    "AAAaaXJlZgAAAAAAAAAOY2RzYwACAAEAAQAAANttZGF0AAAAqygBrwT42/LpOu3/5MP///5Xruy/yYmknz+KD/TAaUv+oxL//9zcQDESA7n/Z6ut"
    "ezT+c0m0RRjpB8MUOPhSjakvPAy8mVbRovYpTGVmqU5rjsdqE/kqDTrmJVe/CTO5/8bUEY+E2zr4APBukhv3BzFdThEDKrv+6v4HZf8qXPMeuWtS"
    "9lgco9CZTZ+yiaf/SPy//5LA5oMdYv9Y1yT/lpA//5Vwi/D/6Fx/gAAAAAZFeGlmAABNTQAqAAAACAABARIAAwAAAAEABgAAAAAAAA=="
)


def item_of(data: bytes) -> framedb.JobItem:
    fields = {"key": "a", "size": len(data), "bucket": "b", "checksum": "", "inline": True}
    return framedb.JobItem(None, fields, data)


def avif() -> bytes:
    exif = Image.Exif()
    exif[0x0112] = 6
    Image.fromarray(STORED).save(out := io.BytesIO(), "AVIF", exif=exif, quality=90, speed=10)
    return out.getvalue()


def tiff(first: dict[str, Any], second: dict[str, Any], sizes: tuple[int, int] = (16, 64), order: str = "<") -> bytes:
    with tifffile.TiffWriter(out := io.BytesIO(), byteorder=order) as file:
        file.write(np.zeros((sizes[0], sizes[0], 3), np.uint8), metadata=None, **first)
        file.write(np.zeros((sizes[1], sizes[1]), np.uint16), metadata=None, **second)
    return out.getvalue()


def nef(order: str = ">") -> bytes:
    return tiff({"subfiletype": 1, "subifds": 1}, {"photometric": "cfa"}, order=order)


@pytest.mark.parametrize("data", [HEIC, avif()], ids=["heic", "avif"])
def test_photos_of_phones_are_upright(data: bytes) -> None:
    image, bgr = item_of(data).image(), item_of(data).numpy()

    assert (image.mode, image.size) == ("RGB", (64, 128))
    assert np.array_equal(bgr[:, :, ::-1], image)
    assert np.abs(np.asarray(image, int) - UPRIGHT)[32::64, 16::32].max() < 16

    with pytest.raises(framedb.InvalidArgumentError, match="cut off or broken"):
        item_of(data[:-40]).numpy()


@pytest.mark.parametrize(("version", "warnings"), [("1.23.0", 1), ("1.9.9", 1), ("1.23.3", 0)])
@pytest.mark.parametrize("read", [framedb.JobItem.image, lambda item: next(read_frames(item, 1, "")).numpy()])
def test_heic_warns_once_before_an_unsafe_decoder_gets_it(
    version: str, warnings: int, read: Any, monkeypatch: pytest.MonkeyPatch, caplog: Any
) -> None:
    def open_heif(file: io.BytesIO) -> Any:
        logged.append(caplog.text.count("pillow-heif>=1.7"))
        return pillow_heif.open_heif(file)

    logged: list[int] = []
    decoder = SimpleNamespace(open_heif=open_heif, libheif_version=lambda: version)
    monkeypatch.setitem(sys.modules, "pillow_heif", decoder)
    forget_caveats()

    for _ in range(2):
        read(item_of(HEIC))
    assert logged == [warnings] * 2


def test_heic_without_its_decoder_names_the_package(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "pillow_heif", None)

    with pytest.raises(
        framedb.InvalidArgumentError, match=r"the object \(\d+ bytes\): it is HEIC.*pip install pillow-heif"
    ):
        item_of(HEIC).image()


@pytest.mark.parametrize(
    ("data", "wanted"),
    [
        (b"\0\0\0\x0cJXL \r\n\x87\n", "JPEG XL.*pillow-jxl-plugin"),
        (bytes(128) + b"DICM", "DICOM.*pydicom"),
        (b"%PDF-1.7\n", "PDF.*pypdfium2"),
        (b'<?xml version="1.0"?>\n<svg width="1"/>', "SVG.*resvg"),
        (b"<annotation><svg_path/></annotation>", "broken, or no picture"),
    ],
)
def test_format_without_a_decoder_is_named(data: bytes, wanted: str) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match=wanted):
        item_of(data).numpy()


@pytest.mark.parametrize(
    ("data", "wanted"),
    [
        (b"version https://git-lfs.github.com/spec/v1\noid sha256:1f0c\nsize 12\n", "Git LFS.*git lfs pull"),
        (b"/annex/objects/SHA256E-s12--1f0c.jpg\n", "git-annex.*git annex get"),
        (b"", "the file is empty"),
    ],
)
def test_placeholder_is_not_called_broken(data: bytes, wanted: str) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match=wanted):
        item_of(data).numpy()
    with pytest.raises(framedb.InvalidArgumentError, match=wanted):
        next(read_frames(item_of(data), 1, ""))


RAW_FILES = {
    "nef": nef(),
    "arw": nef("<"),
    "cut-off nef": nef()[: nef().rindex(b"\x01\x00\x00\x04") - 2],
    "a larger page below the first": tiff({"subifds": 1}, {}),
    "dng": tiff({"extratags": [(50706, "B", 4, (1, 4, 0, 0))]}, {}, (64, 16)),
    "cr2": b"II*\0\x10\0\0\0CR\2\0",
    "cr3": b"\0\0\0\x18ftypcrx \0\0\0\1crx isom",
    "raf": b"FUJIFILMCCD-RAW 0201",
    "orf": b"IIRO\x08\0\0\0",
    "rw2": b"IIU\0\x18\0\0\0",
}


@pytest.mark.parametrize("name", RAW_FILES)
def test_raw_file_gives_no_thumbnail(name: str) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match=r"RAW file.*rawpy"):
        item_of(RAW_FILES[name]).image()


def test_tiff_gives_its_first_page_unless_that_is_a_thumbnail() -> None:
    pyramid = tiff({"subifds": 1}, {"subfiletype": 1}, (64, 16))
    assert item_of(pyramid).image().size == (64, 64)

    with pytest.raises(framedb.InvalidArgumentError, match="several pages"):
        item_of(tiff({}, {})).image()

    with pytest.raises(framedb.InvalidArgumentError, match=r"first page is a thumbnail.*tifffile"):
        item_of(tiff({"subfiletype": 1}, {})).image()


def test_kind_of_a_file_survives_any_damage() -> None:
    whole = nef()
    for rng in map(random.Random, range(2000)):
        data = bytearray(whole[: rng.choice([rng.randrange(1, 1400), len(whole)])])
        for _ in range(rng.randrange(8)):
            data[rng.randrange(min(len(data), 1400))] = rng.choice([0, 1, 255, rng.randrange(256)])
        assert kind_of(memoryview(data)) in ("", *REMEDIES)
