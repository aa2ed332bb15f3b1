"""The ways in which programs open a file of fsspec for writing."""

from __future__ import annotations

import gzip
import io
import lzma
from collections.abc import Callable
from typing import Any

from fsspec.core import OpenFile

# Each takes a file system and a path, and returns a file for text or bytes. The path's extension names its codec.
OPENERS: dict[str, Callable[[Any, str], Any]] = {
    "binary": lambda fs, path: fs.open(path, "wb"),
    "text": lambda fs, path: fs.open(path, "w"),
    "buffered": lambda fs, path: io.BufferedWriter(fs.open(path, "wb")),
    "own.gz": lambda fs, path: gzip.open(fs.open(path, "wb"), "wb"),  # noqa: SIM115
    "own-text.gz": lambda fs, path: gzip.open(fs.open(path, "wb"), "wt"),  # noqa: SIM115
    "own.xz": lambda fs, path: lzma.open(fs.open(path, "wb"), "wb"),  # noqa: SIM115
    "binary.gz": lambda fs, path: fs.open(path, "wb", compression="infer"),
    "text.bz2": lambda fs, path: fs.open(path, "w", compression="infer"),
    "binary.zip": lambda fs, path: fs.open(path, "wb", compression="infer"),
    "core-text.gz": lambda fs, path: OpenFile(fs, path, "w", compression="infer").open(),
    "core.xz": lambda fs, path: OpenFile(fs, path, "wb", compression="infer").open(),
}


def start(fs: Any, path: str) -> Any:
    """Return an open file with the text "new". The path's name chooses its opener."""
    file = OPENERS[path.rpartition("/")[2]](fs, path)
    file.write("new" if isinstance(file, io.TextIOBase) else b"new")
    return file
