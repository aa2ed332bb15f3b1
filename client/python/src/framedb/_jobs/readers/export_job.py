"""Chooses the form of a job's export, and keeps that apart from the job's inputs."""

from __future__ import annotations

import contextlib
import functools
import os
from collections.abc import Callable, Generator, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlencode

from ..._errors import ConflictError, Error, PermissionDeniedError, invalid
from ..._transport.client import Client
from ..._transport.client import path as route_of
from ..chain import first_key
from ..directory import name_below
from ..wire import Message
from .earlier_export import is_earlier_export
from .export import export
from .export_files import export_files, names_folder
from .flatten import FlatRows
from .reading import Reading
from .result_rows import Result, ResultRows
from .results import ListedInput


@dataclass(frozen=True)
class JobExport:
    """What an export needs of its job. The fields from `folder` to `list_inputs` are those of the first step."""

    client: Client
    route: str
    bucket: str
    directory: str
    folder: str
    selection: Message
    list_inputs: Callable[[Reading], Iterator[ListedInput]]
    read: Callable[[Reading], Generator[Result]]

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
            self._refuse_input(Path(path).expanduser(), may_be_export=True)

        reading.in_pieces = not is_folder
        with contextlib.closing(self.read(reading)) as results:
            if is_folder:
                return self._write_files(results, Path(path).expanduser())

            rows = (FlatRows if flatten else ResultRows)(results, self.bucket, columns, bool(self.directory))
            return export(rows, path, reading, escape_formulas)

    def write_inputs(self, path: str | os.PathLike[str], rows: ResultRows, reading: Reading, escapes: bool) -> int:
        """Do the work of `Job.export` with `inputs=True`."""
        if names_folder(path):
            raise invalid("inputs", "a directory gets whole results: leave it out, or give a file such as results.csv")

        if isinstance(path, (str, os.PathLike)):
            self._refuse_input(Path(path).expanduser())
        return export(rows, path, reading, escapes)

    def _write_files(self, results: Iterator[Result], folder: Path) -> int:
        exists = os.path.lexists(folder)
        symlinks = self._symlinks_into(folder) if exists else {}

        def is_refused(file: Path, data: bytes) -> bool:
            if self._is_input(file):
                return True
            if self.directory:
                return self._is_behind_symlink(file, symlinks)

            # Writing the same bytes again loses nothing, so a narrow token may repeat its export.
            if not file.is_file() or _has_content(file, data):
                return False
            with _refusing_unless_listed(file):
                return self._is_linked_input(file)

        return export_files(self._with_relative_paths(results), folder, is_refused)

    def _refuse_input(self, file: Path, may_be_export: bool = False) -> None:
        """Refuse a file that is an input, or that the next run would process and add to the results."""
        self._refuse_original(file, may_be_export)
        if self._is_input(file):
            raise invalid("path", f"{str(file)!r} would be an input of the job: {self._remedy(file)}")

    def _refuse_original(self, file: Path, may_be_export: bool) -> None:
        if not os.path.isfile(file):  # noqa: PTH113
            return

        def is_export() -> bool:
            return may_be_export and is_earlier_export(file, self._keys_of_results())

        is_input = False
        with _refusing_unless_listed(file, is_export):
            if self.directory:
                is_input = self._is_input(file) or self._is_behind_symlink(file, self._symlinks_into(file))
            else:
                is_input = self._is_linked_input(file)

        if is_input and not is_export():
            raise invalid("path", f"{str(file)!r} is an input of the job, and would be lost: {self._remedy(file)}")

    def _keys_of_results(self) -> Iterator[str]:
        for missing_inputs in False, True:
            reading = Reading(partial=True, missing_inputs=missing_inputs, warns=False, is_for_user=False, scans=False)
            with contextlib.suppress(ConflictError), contextlib.closing(self.read(reading)) as results:
                yield from (key for _, key, _, _ in results)

    def _remedy(self, file: Path) -> str:
        return f"give another path, or if the job should not read it, give the job exclude={file.name!r}"

    @functools.cached_property
    def _links(self) -> set[tuple[str, str]] | Error:
        """The folder and the real origin of each linked directory, or the refusal that a narrow token gets."""
        try:
            buckets = self.client.request("GET", route_of("buckets", self.bucket)).json()
        except PermissionDeniedError as e:
            return e

        links = [(link["folder"], link.get("origin", "")) for bucket in buckets for link in bucket.get("links", ())]
        return {(folder, os.path.realpath(origin)) for folder, origin in links if origin.startswith("/")}

    def _linked_keys(self, file: Path) -> set[str]:
        """Return the keys that the bucket's links give a file, as far as this token sees them."""
        links = () if isinstance(self._links, Error) else self._links
        return {folder + name for folder, origin in links for name in _names_below(origin, file)}

    def _is_linked_input(self, file: Path) -> bool:
        """Report whether a link of the bucket shows a file as an input."""
        if isinstance(self._links, Error):
            raise self._links
        return any(list(self.list_inputs(Reading.listing("all", key=key))) for key in self._linked_keys(file))

    def _is_behind_symlink(self, file: Path, symlinks: dict[str, list[str]]) -> bool:
        """Report whether an input leads to a file. Each symlink to this file costs a request."""
        return any(map(self._selects, symlinks.get(os.path.realpath(file), ())))

    def _symlinks_into(self, target: Path) -> dict[str, list[str]]:
        """Map the real paths at or below `target` to the names of the symlinks that lead there."""
        found: dict[str, list[str]] = {}
        root = os.path.realpath(target)

        for name in self._symlinks():
            real = os.path.realpath(f"{self.directory}/{name}")
            if Path(real).is_relative_to(root):
                found.setdefault(real, []).append(name)
        return found

    def _symlinks(self) -> Iterator[str]:
        """Yield the names of the symlinks that may be inputs."""
        if not Path(self.directory).is_absolute():  # a bucket, or a URL
            return

        # A walk costs far less than a listing, unless the job takes a few files of a large tree.
        if "files" in self.selection:
            names = (listed.item.key for listed in self.list_inputs(Reading.listing("all")))
            yield from (name for name in names if os.path.islink(f"{self.directory}/{name}"))  # noqa: PTH114
        else:
            yield from _symlinks_below(self.directory)

    def _with_relative_paths(self, results: Iterator[Result]) -> Iterator[tuple[str, str, bytes]]:
        folder = first_key(self.folder).removesuffix("/") + "/"

        for bucket, key, content_type, data in results:
            name = key if self.directory else first_key(key).removeprefix(folder)
            yield name if bucket == self.bucket else f"{bucket}/{name}", content_type, data

    def _is_input(self, file: Path) -> bool:
        """Report whether the next run would process a file."""
        names = _names_below(self.directory, file) if self.directory else self._linked_keys(file)
        return any(map(self._selects, names))

    def _selects(self, name: str) -> bool:
        query = {"counts": "false", "file": os.fsencode(name), **self.selection}
        del query["folder"]  # the route may be that of a later step

        response = self.client.request("GET", f"{self.route}?{urlencode(query, doseq=True)}")
        return bool(response.json().get("selects_file"))


@contextlib.contextmanager
def _refusing_unless_listed(file: Path, may_be_replaced: Callable[[], bool] = lambda: False) -> Iterator[None]:
    """Keep an existing file if a narrow token cannot find out whether it is an input."""
    try:
        yield
    except Error as e:
        if e.code != "forbidden":
            raise
        if not may_be_replaced():
            reason = f"{str(file)!r} exists, and this token cannot check that it is no input of the job"
            raise invalid("path", f"{reason}: delete it first, or give another path") from e


def _has_content(file: Path, data: bytes) -> bool:
    return file.stat().st_size == len(data) and file.read_bytes() == data


def _symlinks_below(directory: str) -> Iterator[str]:
    """Yield relative paths. Like a job, it follows no symlink to a directory, and goes on after an unreadable one."""
    folders = [""]
    while folders:
        folder = folders.pop()
        with contextlib.suppress(OSError), os.scandir(f"{directory}/{folder}") as entries:
            for entry in entries:
                if entry.is_symlink():
                    yield folder + entry.name
                elif entry.is_dir():
                    folders.append(f"{folder}{entry.name}/")


def _names_below(directory: str, file: Path) -> set[str]:
    """Return the paths by which a directory has a file. A symlink in it may lead to an input that lies elsewhere."""
    own = os.path.join(os.path.realpath(file.parent), file.name)  # noqa: PTH118
    is_below = bool(directory) and own.startswith(directory + "/")
    return {name_below(directory, file), own.removeprefix(directory + "/") if is_below else ""} - {""}
