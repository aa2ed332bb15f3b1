"""A job's function gets an image as a viewer shows it, or an error."""

from __future__ import annotations

import io
import random
import struct
import sys
from typing import Any

import cv2
import numpy as np
import pytest
import tifffile
from jobs import Folder
from PIL import Image, ImageOps, PngImagePlugin
from test_image_files import HEIC, STORED, item_of, tiff

import framedb
from framedb._encoding.decode import decode
from framedb._encoding.tiff import Tiff
from framedb._jobs.caveats import forget_caveats
from framedb._jobs.frames import read_frames

STROKES = Image.fromarray(np.uint8([[(0, 0, 0, 255), (0, 0, 0, 0)]]).repeat(32, 0).repeat(16, 1))
DEEP = np.random.default_rng(1).integers(0, 65536, (40, 24, 3), np.uint16)
PHOTO = Image.fromarray(STORED)


def saved(image: Image.Image, format: str, **options: Any) -> bytes:
    image.save(out := io.BytesIO(), format, **options)
    return out.getvalue()


def rgb_tiff(pixels: Any, **options: Any) -> bytes:
    tifffile.imwrite(out := io.BytesIO(), pixels, photometric="rgb", **options)
    return out.getvalue()


def planar(pixels: Any, **options: Any) -> bytes:
    return rgb_tiff(pixels.transpose(2, 0, 1), planarconfig="separate", **options)


@pytest.fixture(params=["both", "pillow"])
def decoders(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    if request.param == "pillow":
        monkeypatch.setitem(sys.modules, "cv2", None)


TRANSPARENT = {
    **{format: saved(STROKES, format) for format in ("PNG", "WEBP", "GIF", "TIFF", "AVIF")},
    "gray": saved(STROKES.convert("LA"), "PNG"),
    "palette": saved(STROKES.quantize(), "PNG"),
    "color key": saved(STROKES.getchannel("A").point(lambda alpha: int(not alpha)), "PNG", transparency=1),
    "deep PNG": cv2.imencode(".png", np.uint16(STROKES) * 257)[1].tobytes(),
    "deep TIFF": rgb_tiff(np.uint16(STROKES) * 257),
    "planar": planar(np.uint16(STROKES) * 257),
}


@pytest.mark.usefixtures("decoders")
@pytest.mark.parametrize("name", TRANSPARENT)
def test_image_with_transparency_is_put_on_white(name: str) -> None:
    item = item_of(TRANSPARENT[name])
    for pixels in (item.numpy(), np.asarray(item.image())):
        assert np.allclose(pixels[0, [0, -1]], [[0] * 3, [255] * 3], atol=3)
    if name != "color key":
        assert (item.numpy(native=True)[0, [0, -1], 3] > 127).tolist() == [True, False]


@pytest.mark.usefixtures("decoders")
@pytest.mark.parametrize("depth", [np.uint8, np.uint16])
def test_gray_mask_with_a_transparent_class_keeps_its_classes(depth: Any) -> None:
    mask = np.arange(64, dtype=depth).reshape(8, 8)
    item = item_of(saved(Image.fromarray(mask), "PNG", transparency=0))
    assert np.array_equal(item.numpy(native=True), mask)


@pytest.mark.usefixtures("decoders")
@pytest.mark.parametrize("transparent", range(4))
def test_deep_gray_has_only_its_transparent_value_on_white(transparent: int) -> None:
    values = [0, 255, 100 * 257, 100 * 257 + 1]
    item = item_of(saved(Image.fromarray(np.uint16([values])), "PNG", transparency=values[transparent]))

    wanted = [0, 1, 100, 100]
    wanted[transparent] = 255
    for pixels in (item.numpy(), np.asarray(item.image())):
        assert np.allclose(pixels[0].T, [wanted] * 3, atol=1)


@pytest.mark.usefixtures("decoders")
@pytest.mark.parametrize(("other_alpha", "expected"), [(0, [20, 50, 100]), (255, [255, 255, 255])])
def test_bmp_is_opaque_if_all_its_alpha_is_zero(other_alpha: int, expected: list[int]) -> None:
    header = struct.pack("<IiiHHI20x4I68x", 124, 2, 1, 1, 32, 3, 0xFF0000, 0xFF00, 0xFF, 0xFF000000)
    data = struct.pack("<2sI4xI", b"BM", 146, 138) + header + bytes([20, 50, 100, 0, 0, 0, 0, other_alpha])
    assert item_of(data).numpy()[0, 0].tolist() == expected


def test_png_without_any_opaque_pixel_is_white() -> None:
    assert item_of(saved(Image.new("L", (2, 2)), "PNG", transparency=0)).numpy().min() == 255


@pytest.mark.usefixtures("decoders")
@pytest.mark.parametrize("write", [rgb_tiff, planar])
def test_tiff_with_an_infrared_band_has_its_colors(write: Any) -> None:
    pixels = np.full((8, 8, 4), (100, 50, 20, 128), np.uint16) * 257
    assert item_of(write(pixels, extrasamples=["unspecified"])).numpy()[0, 0].tolist() == [20, 50, 100]


def test_image_blends_with_white_unless_it_is_a_live_frame() -> None:
    data = saved(Image.new("RGBA", (1, 1), (200, 100, 0, 128)), "PNG")
    assert [frame.numpy().tolist() for frame in read_frames(item_of(data), 0, "")] == [[[[127, 177, 227]]]]
    assert decode(memoryview(data), "png", 1, 1, True, False).tolist() == [[[0, 100, 200]]]


@pytest.mark.usefixtures("decoders")
@pytest.mark.parametrize(
    "options",
    [{}, {"byteorder": ">", "rowsperstrip": 7}, {"bigtiff": True}, {"tile": (16, 16), "compression": "zlib"}],
    ids=str,
)
def test_tiff_with_deep_planes_has_its_colors(options: dict[str, Any]) -> None:
    item = item_of(planar(DEEP, **options))
    assert np.array_equal(item.numpy(native=True), DEEP[:, :, ::-1])
    assert np.array_equal(item.image(), DEEP >> 8)


def test_tiff_of_floats_needs_native() -> None:
    item = item_of(saved(Image.new("F", (2, 2), 0.5), "TIFF"))
    assert item.numpy(native=True).tolist() == [[0.5, 0.5]] * 2
    with pytest.raises(framedb.InvalidArgumentError, match=r"float32.*item\.numpy\(native=True\)"):
        item.image()


def test_tiff_parser_gets_no_other_format(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(Tiff, "deep_planes")
    assert item_of(TRANSPARENT["AVIF"]).image().size == STROKES.size


def test_tiff_directories_survive_any_damage() -> None:
    files = [planar(DEEP[:2, :2], bigtiff=is_big) for is_big in (False, True)]
    for rng in map(random.Random, range(2000)):
        data = bytearray(rng.choice(files)[: rng.randrange(5, 2000)])
        for _ in range(rng.randrange(6)):
            data[rng.randrange(4, len(data))] = rng.choice([0, 1, 16, 255])

        Tiff(data).has_further_page()
        assert not any(list(Tiff(plane).deep_planes()) for plane in Tiff(data).deep_planes())


def hdr_png() -> bytes:
    chunks = PngImagePlugin.PngInfo()
    chunks.add(b"cICP", bytes([9, 16, 0, 1]))
    return saved(PHOTO, "PNG", pnginfo=chunks)


SEVERAL = {"save_all": True, "append_images": [PHOTO.rotate(180)], "duration": 100}
REFUSED = [
    ("several pages", saved(PHOTO.copy(), "TIFF", **SEVERAL)),
    *(("animated", saved(PHOTO.copy(), format, **SEVERAL)) for format in ("WEBP", "GIF", "PNG")),
    ("HDR", HEIC.replace(b"nclx\0\1\0\x0d", b"nclx\0\x09\0\x12")),
    ("HDR", hdr_png()),
    ("HDR", saved(PHOTO, "JPEG", comment=b"colrnclx\0\x09\0\x10")),
    ("dark", saved(Image.fromarray(DEEP[:, :, 0] >> 4), "PNG")),
    ("dark", rgb_tiff(DEEP >> 4)),
]
ACCEPTED = [
    saved(PHOTO, "JPEG", comment=b"colrnclx\0\x09\0\x10 \0\0tmap"),  # the marks of a gain map
    *(saved(PHOTO, format) for format in ("JPEG", "WEBP", "GIF", "PNG", "TIFF")),
    HEIC,
    rgb_tiff(DEEP),
    tiff({}, {"subfiletype": 1}, (64, 16)),
]


@pytest.mark.parametrize(("words", "data"), REFUSED, ids=[words for words, _ in REFUSED])
def test_image_refuses_a_file_that_it_would_not_give_whole(words: str, data: bytes) -> None:
    for read in (item_of(data).image, item_of(data).numpy):
        with pytest.raises(framedb.InvalidArgumentError, match=words):
            read()


@pytest.mark.parametrize("data", ACCEPTED, ids=range(len(ACCEPTED)))
def test_image_takes_other_files_without_a_warning(data: bytes, caplog: pytest.LogCaptureFixture) -> None:
    forget_caveats()
    item_of(data).image()
    assert caplog.messages == []


def test_image_warning_comes_once_in_each_run(
    db: framedb.FrameDB, folder: Folder, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("framedb._encoding.photos._SAFE_LIBHEIF", (99,))
    folder.put({f"{n}.heic": HEIC for n in "ab"})
    for version in (1, 2):
        job = db.job(folder.path, folder.name, fps=0, version=version)
        job.run(lambda frame: {"n": frame.number})
        assert job.table()["n"].to_pylist() == [0] * 2
        assert caplog.text.count("can attack its decoder") == version


@pytest.mark.parametrize("mode", ["RGB", "L"])
@pytest.mark.parametrize("orientation", range(1, 9))
def test_image_of_a_jpeg_needs_no_array(mode: str, orientation: int, monkeypatch: pytest.MonkeyPatch) -> None:
    exif = Image.Exif()
    exif[0x0112] = orientation
    item = item_of(saved(PHOTO.convert(mode), "JPEG", exif=exif))

    with monkeypatch.context() as without:
        without.setitem(sys.modules, "numpy", None)
        image = item.image()
    assert np.array_equal(ImageOps.exif_transpose(image), item.numpy()[:, :, ::-1])


def test_image_of_a_cmyk_jpeg_equals_its_array() -> None:
    item = item_of(saved(Image.new("CMYK", (8, 8), (100, 50, 20, 90)), "JPEG"))
    assert np.array_equal(item.image(), item.numpy()[:, :, ::-1])


def test_image_refuses_a_cut_jpeg_that_pillow_would_pad(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("PIL.ImageFile.LOAD_TRUNCATED_IMAGES", True)
    with pytest.raises(framedb.InvalidArgumentError, match="cut off"):
        item_of(saved(PHOTO, "JPEG")[:-20]).image()


def test_image_keeps_at_least_the_given_pixels() -> None:
    data = saved(PHOTO, "JPEG")
    assert [item_of(data).image(at_least=n).height for n in (1, 16, 17, 33, 500)] == [8, 16, 32, 64, 64]
    assert item_of(saved(PHOTO, "PNG")).image(at_least=1).size == PHOTO.size

    with pytest.raises(framedb.InvalidArgumentError, match="at_least"):
        item_of(data).image(at_least=0)
    with pytest.raises(framedb.InvalidArgumentError, match="cut off"):
        item_of(data[:-20]).image(at_least=1)
