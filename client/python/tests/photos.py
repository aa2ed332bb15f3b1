"""A folder of real photos, as phones, a NAS and a labelling tool leave it. The photos are those of scikit-image."""

from __future__ import annotations

import os
from importlib.metadata import distribution
from pathlib import Path

from PIL import Image
from test_image_files import HEIC, nef

# What a detector must find in each. The HEIC is drawn, because no encoder for it is installed.
PHOTOS = {"2026/IMG_0001.JPG": "person", "2026/IMG_0002.HEIC": None, "=1+1.png": "cup", "Kätzchen, klein.avif": "cat"}

# The photos of the manual's picture, which credits them. All are CC0 or in the public domain.
MANUAL_PHOTOS = {"astronaut.png": "person", "camera.png": "person", "chelsea.png": "cat", "coffee.png": "cup"}

_OTHER_FILES = {
    ".DS_Store": b"\0\0\0\1Bud1",
    "Icon\r": b"",
    "Thumbs.db": b"\xd0\xcf\x11\xe0",
    "2026/._IMG_0001.JPG": b"\0\5\x16\7",
    "2026/IMG_0001.xml": b"<annotation><filename>IMG_0001.JPG</filename></annotation>",
    "2026/IMG_0002.AAE": b"<plist/>",
    "2026/IMG_0002.MOV": b"\0\0\0\x14ftypqt  ",
    "2026/DSC_0003.NEF": nef(),
    "2026/@eaDir/IMG_0001.JPG/SYNOPHOTO_THUMB_M.jpg": b"\xff\xd8",
    "notes.txt": b"sort these",
}


def make_messy_folder(folder: Path) -> None:
    for name, data in {**_OTHER_FILES, "2026/IMG_0002.HEIC": HEIC}.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)

    sideways = Image.Exif()
    sideways[0x0112] = 6
    with _photo("astronaut.png") as astronaut, _photo("chelsea.png") as cat, _photo("coffee.png") as coffee:
        astronaut.rotate(90, expand=True).save(folder / "2026/IMG_0001.JPG", exif=sideways, quality=90)
        cat.rotate(90, expand=True).save(folder / "Kätzchen, klein.avif", exif=sideways, speed=10)
        coffee.save(folder / "=1+1.png")

    for path in folder.rglob("*"):
        os.utime(path, (1.7e9, 1.7e9))


def make_manual_folder(folder: Path) -> None:
    folder.mkdir()
    for name in MANUAL_PHOTOS:
        with _photo(name) as photo:
            photo.save(folder / name)
        os.utime(folder / name, (1.7e9, 1.7e9))


def _photo(name: str) -> Image.Image:
    return Image.open(distribution("scikit-image").locate_file(f"skimage/data/{name}"))
