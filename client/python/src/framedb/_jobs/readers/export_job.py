"""Chooses the form of a job's export, and keeps that apart from the job's inputs."""

from __future__ import annotations

import contextlib
import logging
import os
import re
from collections.abc import Callable, Generator, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlencode

from ..._errors import invalid
from ..._optional import required
from ..._transport.client import Client
from ..chain import first_key
from ..directory import name_below
from ..wire import Message
from .export import export
from .export_files import export_files, names_folder
from .flatten import FlatRows
from .reading import Reading
from .result_rows import Result, ResultRows

_log = logging.getLogger("framedb")

_START_OF_EXPORT = re.compile(rb'(\xef\xbb\xbf)?key[,\r]|\{"key":"|\Z')  # CSV, JSON lines, or those without a row


@dataclass(frozen=True)
class JobExport:
    """What an export needs of its job. `folder` and `selection` are those of the chain's first step."""

    client: Client
    route: str
    bucket: str
    directory: str
    folder: str
    selection: Message
    read: Callable[[Reading], Generator[Result, None, None]]

    def write(
        self,
        path: str | os.PathLike[str],
        columns: Sequence[str] | None,
        reading: Reading,
        flatten: bool,
        escape_formulas: bool,
    ) -> int:
        """Do the work of `Job.export`."""
        is_folder = names_folder(path)
        if is_folder and (columns is not None or flatten):
            remedy = "leave it out, or give a file such as results.csv"
            raise invalid("flatten" if flatten else "columns", f"a directory gets whole results: {remedy}")

        if not is_folder and isinstance(path, (str, os.PathLike)):
            self._refuse_original(Path(path).expanduser())

        reading.in_pieces = not is_folder
        with contextlib.closing(self.read(reading)) as results:
            if is_folder:
                return export_files(self._with_relative_paths(results), path, self._is_input)

            rows = (FlatRows if flatten else ResultRows)(results, self.bucket, columns, bool(self.directory))
            count = export(rows, path, reading, escape_formulas)

        written = Path(path).expanduser()
        if self._is_input(written):
            note = "the next run takes the export %r for an input: write it elsewhere, or give the job exclude=%r"
            _log.warning(note, str(written), name_below(self.directory, written))
        return count

    def _refuse_original(self, file: Path) -> None:
        """Never replace a user's own input. An earlier export may have become an input too, and is replaced."""
        if name_below(self.directory, file) and file.is_file() and not _is_export(file) and self._is_input(file):
            raise invalid("path", f"{str(file)!r} is an input of the job, and would be lost: give another path")

    def _with_relative_paths(self, results: Iterator[Result]) -> Iterator[tuple[str, str, bytes]]:
        folder = first_key(self.folder).removesuffix("/") + "/"

        for bucket, key, content_type, data in results:
            name = key if self.directory else first_key(key).removeprefix(folder)
            yield name if bucket == self.bucket else f"{bucket}/{name}", content_type, data

    def _is_input(self, file: Path) -> bool:
        """Report whether the next run would process a file. With an older agent, each one in the directory counts."""
        name = name_below(self.directory, file)
        if not name:
            return False

        query = urlencode({"counts": "false", "file": os.fsencode(name), **self.selection}, doseq=True)
        response = self.client.request("GET", f"{self.route}?{query}")
        return bool(response.json().get("selects_file")) or not response.headers.get("Framedb-Job-Features")


def _is_export(file: Path) -> bool:
    """Report whether a file's first column is `key`, as in each export of a directory."""
    with file.open("rb") as opened:
        head = opened.read(16)

    if head.startswith(b"PAR1"):
        with contextlib.suppress(OSError, ValueError):
            return bool(required("pyarrow.parquet").read_schema(file).names[:1] == ["key"])
    return bool(_START_OF_EXPORT.match(head))
