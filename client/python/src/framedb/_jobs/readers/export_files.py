"""Writes each result of a job to a file of its own."""

from __future__ import annotations

import mimetypes
import os
import re
from collections.abc import Callable, Iterable
from pathlib import Path

from ..._encoding import forms
from ..._encoding.headers import probe
from ..._errors import invalid
from ..._storage.destination import replacing
from .export import make_parents

_OF_FORMS = {
    forms.form_of(forms.TEXT): ".txt",
    forms.JSON: ".json",
    forms.JSON5: ".json",
    forms.NPY: ".npy",
    forms.NPZ: ".npz",
    forms.PARQUET: ".parquet",
    forms.ROWS: ".jsonl",
    forms.FRAMES: ".jsonl",
    forms.ANSWERS: ".jsonl",
    forms.PARTS: ".jsonl",
}
# How the bytes of other files begin. The first match counts.
_STARTS = {
    ".tiff": rb"II[*+]\0|MM\0[*+]",
    ".avif": rb"....ftypavi[fs]",
    ".heic": rb"....ftyphei[cx]",
    ".m4a": rb"....ftypM4A ",
    ".mov": rb"....ftypqt  ",
    ".mp4": rb"....ftyp",
    ".webm": rb"\x1aE\xdf\xa3.*webm",
    ".mkv": rb"\x1aE\xdf\xa3",
    ".wav": rb"RIFF....WAVE",
    ".flac": rb"fLaC",
    ".ogg": rb"OggS",
    ".mp3": rb"ID3[\x02-\x04]",
    ".pdf": rb"%PDF-",
    ".npy": rb"\x93NUMPY",
    ".parquet": rb"PAR1",
    ".zip": rb"PK\x03\x04",
    ".gz": rb"\x1f\x8b",
}


def refuse_url(path: object) -> None:
    """Raise InvalidArgumentError for a URL, which as a path would create a local folder such as `s3:`."""
    if isinstance(path, str) and re.match(r"\w+://", path):
        raise invalid("path", f"{path!r:.200} is a URL: export to a local path, and upload that")


def names_folder(path: object) -> bool:
    """Report whether the path of an export is a directory. A `Path` loses its slash, so that must exist."""
    if isinstance(path, str):
        return path.endswith("/")
    return isinstance(path, os.PathLike) and Path(path).expanduser().is_dir()


def export_files(
    results: Iterable[tuple[str, str, bytes]], folder: str | os.PathLike[str], is_refused: Callable[[Path, bytes], bool]
) -> int:
    """Return the number of files. Each result has its input's relative path, its content type and its bytes."""
    root, count = Path(folder).expanduser().resolve(), 0

    for name, content_type, data in results:
        form = forms.form_of(content_type)
        if form in (forms.NOTHING, forms.SKIPPED):
            continue

        path = root / (name + _extension(form, data))
        if {"", ".", ".."} & set(name.split("/")) or not path.resolve().is_relative_to(root):
            remedy = "rename its input, or remove the symlink on its way"
            raise invalid("path", f"the result for {name!r} has no place within {str(root)!r}: {remedy}")
        if is_refused(path, data):
            remedy = "give a directory outside the job's, or leave it out with exclude="
            raise invalid("path", f"{str(path)!r} would be an input of the job: {remedy}")

        make_parents(path)
        with replacing(path) as file:
            file.write(data)
        count += 1
    return count


def _extension(form: str, data: bytes) -> str:
    if form in _OF_FORMS:
        return _OF_FORMS[form]
    if (header := probe(data)) and header.width:
        return ".jpg" if header.format == "jpeg" else f".{header.format}"
    if form != forms.BYTES and (declared := mimetypes.guess_extension(form)):
        return declared
    return next((ending for ending, start in _STARTS.items() if re.match(start, data[:64], re.DOTALL)), ".bin")
