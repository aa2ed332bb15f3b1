"""The objects of all instances as a file system of fsspec.

A folder exists while a key lies in it. An empty object whose key ends with a slash, as S3's tools make, is its marker.
fsspec's own `exists`, `walk` and `mv` take many errors for a missing file, or delete without a condition, so they
are replaced.
"""

from __future__ import annotations

import atexit
import contextlib
import errno
import functools
import glob
import itertools
import os
import re
import sys
import time
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from fsspec import AbstractFileSystem
from fsspec.callbacks import DEFAULT_CALLBACK
from fsspec.compression import compr
from fsspec.core import get_compression

from .._errors import Error, InvalidArgumentError, NotFoundError, invalid
from .._transport.client import Client
from .._transport.client import path as route
from .._transport.localconn import MAX_KEY
from .._values import parse_time
from .copies import place
from .fsspec_errors import os_error, translated
from .fsspec_reader import CachedReader, Reader
from .fsspec_writer import Writer, begin_upload
from .made_folders import MadeFolders
from .object_values import ObjectInfo
from .objects import Objects

_PUT_OPTIONS = ("content_type", "ttl", "meta", "replicas")

# No valid key has this delimiter, so its listing groups nothing. Unlike a listing without one, it leaves frames out.
_NO_FOLDERS = "/../"

_ARROW_PAUSE = 0.25  # seconds


class ObjectFileSystem(AbstractFileSystem):  # type: ignore[misc]  # fsspec has no types
    """Its paths are "ID/key". Only a missing key raises FileNotFoundError. It caches no listing."""

    def __init__(self, client: Client) -> None:
        super().__init__()
        self._client, self._made = client, MadeFolders()

    def _split(self, path: str) -> tuple[Objects, str]:
        """Return the instance and the key of a path. The key is empty for the top of an instance."""
        framedb_id, _, key = self._strip_protocol(path).partition("/")
        if not framedb_id:
            raise invalid("path", f"{path!r} names no instance: give framedb://ID/key")
        return Objects(self._client, framedb_id), key

    def _object(self, path: str) -> tuple[Objects, str]:
        """Like `_split`, for a path that must be a file."""
        objects, key = self._split(path)
        if not key:
            self.info(path)  # a missing instance has its own error
            raise os_error(errno.EISDIR, path)
        return objects, key

    def _below(
        self, path: str, delimiter: str, stem: str = "", first_page: int | None = None
    ) -> Iterator[dict[str, Any]]:
        """Yield the entries below a folder whose names begin with `stem`. Its marker has the folder's own name."""
        objects, key = self._split(path)
        with translated(path):
            for info in objects._list_with_folders(f"{key}/{stem}" if key else stem, delimiter, first_page):
                yield _entry(objects.id, info)
        yield from map(_folder, self._made.below(self._strip_protocol(path), is_recursive=delimiter == _NO_FOLDERS))

    def _file_info(self, path: str) -> dict[str, Any] | None:
        objects, key = self._split(path)
        with contextlib.suppress(FileNotFoundError), translated(path):
            return _entry(objects.id, objects.stat(key)) if key else None
        return None

    def info(self, path: str, **kwargs: Any) -> dict[str, Any]:
        """Describe an object, or else the folder of that name."""
        path = self._strip_protocol(path)
        if path and (found := self._file_info(path)):
            return found
        if not self.isdir(path):
            raise os_error(errno.ENOENT, path)
        return _folder(path)

    def isfile(self, path: str) -> bool:
        """Report whether a path is an object."""
        if "/" not in self._strip_protocol(path):
            return not self.isdir(path)  # which reports a missing instance

        objects, key = self._split(path)
        with translated(path):
            return objects.exists(key)

    def isdir(self, path: str) -> bool:
        """Report whether a path is an instance, or has objects below it."""
        path = self._strip_protocol(path)
        return not path or any(self._below(path, "/", first_page=1)) or "/" not in path

    def exists(self, path: str, **kwargs: Any) -> bool:
        """Report whether a path is an object or a folder."""
        return self.isfile(path) or self.isdir(path)

    def modified(self, path: str) -> datetime:
        """Return when an object was last written."""
        return datetime.fromtimestamp(self.info(path).get("mtime", 0), UTC)

    def ls(self, path: str, detail: bool = True, **kwargs: Any) -> list[Any]:
        """List one folder. The empty path has the instances."""
        path = self._strip_protocol(path)
        if not path:
            with translated(path):
                instances = self._client.request("GET", route("instances")).json()
            entries = {name: _folder(name) for name in (i.get("cluster") or i["framedb_id"] for i in instances)}
        elif entries := {entry["name"]: entry for entry in self._below(path, "/", _stem(path, kwargs))}:
            entries.pop(path, None)
        elif "/" in path:
            entries = {path: self.info(path)}
        return [entries[name] if detail else name for name in sorted(entries)]

    def mkdir(self, path: str, create_parents: bool = True, **kwargs: Any) -> None:
        """Store nothing, but show the folder to this program until that removes it."""
        path = self._strip_protocol(path)
        if "/" in path:
            self._made.add(path)

    def makedirs(self, path: str, exist_ok: bool = False) -> None:
        """Like `mkdir`."""
        self.mkdir(path)

    def walk(self, path: str, *arguments: Any, **kwargs: Any) -> Any:
        """Walk a tree. By default only a missing folder is left out, and other errors are raised."""
        kwargs.setdefault("on_error", _raise_unless_missing)
        return super().walk(path, *arguments, **kwargs)

    def find(
        self, path: str, maxdepth: int | None = None, withdirs: bool = False, detail: bool = False, **kwargs: Any
    ) -> Any:
        """List a tree. Without `maxdepth`, that is one listing instead of one for each folder."""
        path = self._strip_protocol(path)
        if maxdepth is not None or not path:
            return super().find(path, maxdepth=maxdepth, withdirs=withdirs, detail=detail, **kwargs)

        files, folders = {}, {}
        for entry in self._below(path, _NO_FOLDERS, _stem(path, kwargs)):
            name = entry["name"]
            if entry["type"] == "file":
                files[name] = entry
                name = self._parent(name)
            while withdirs and len(name) >= len(path) and name not in folders:
                folders[name] = _folder(name)
                name = self._parent(name)

        if not files and (found := self._file_info(path)):
            files[path] = found
        entries = folders | files
        return {name: entries[name] for name in sorted(entries)} if detail else sorted(entries)

    def glob(self, path: str, maxdepth: int | None = None, **kwargs: Any) -> Any:
        """Match a pattern. Only the names that begin as the pattern does are listed."""
        beginning = re.split(r"[*?[]", self._strip_protocol(path))[0]
        return super().glob(path, maxdepth, beginning=beginning, **kwargs)

    def _is_pattern(self, path: str) -> bool:
        """Report whether a path has wildcards. An object or a folder with such characters stands for itself."""
        with contextlib.suppress(InvalidArgumentError):  # such as a wildcard in the ID
            return glob.has_magic(path) and not self.exists(path)
        return glob.has_magic(path)

    def expand_path(self, path: Any, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any) -> list[str]:
        """Return the paths that one or more paths or patterns stand for."""
        if maxdepth is not None and maxdepth < 1:
            raise invalid("maxdepth", f"{maxdepth} is out of range: give 1 or more")

        found: set[str] = set()
        for name in map(self._strip_protocol, [path] if isinstance(path, (str, os.PathLike)) else path):
            self._split(name)  # refuses the empty path, which would stand for all instances
            if self._is_pattern(name):
                matches = self.glob(name, maxdepth=maxdepth, detail=True)
                found.update(matches)
                trees = [match for match, entry in matches.items() if entry["type"] == "directory"]
                depth = maxdepth and maxdepth - 1  # the pattern has taken one level
            else:
                trees, depth = [name], maxdepth
                if not recursive:
                    found.add(name)

            for tree in trees if recursive and depth != 0 else ():
                found.update(self.find(tree, maxdepth=depth, withdirs=True))

        if not found:
            raise os_error(errno.ENOENT, path)
        return sorted(found)

    def open(
        self,
        path: str,
        mode: str = "rb",
        block_size: int | None = None,
        cache_options: Any = None,
        compression: str | None = None,
        **kwargs: Any,
    ) -> Any:
        """Open an object. A file for writing compresses by itself, so that its `close` stores the object."""
        if "r" not in mode and (name := get_compression(self._strip_protocol(path), compression)):
            kwargs["codec"], compression = compr[name], None
        return super().open(path, mode, block_size, cache_options, compression, **kwargs)

    def _open(self, path: str, mode: str = "rb", autocommit: bool = True, **kwargs: Any) -> Any:
        if mode not in ("rb", "wb", "xb", "ab"):
            raise NotImplementedError(f"an object cannot be opened with the mode {mode!r}: write it whole, with 'wb'")
        objects, key = self._object(path)

        if mode == "rb":
            with translated(path):
                file = Reader(self, path, objects, key, kwargs.get("checksum", ""))
            if "pyarrow" in sys.modules:
                _pause_at_exit()
            if cache_type := kwargs.get("cache_type"):
                return CachedReader(file, kwargs.get("block_size"), cache_type, kwargs.get("cache_options"))
            return file

        if mode == "xb" and self.isfile(path):  # `close` checks again, atomically
            raise os_error(errno.EEXIST, path)
        with translated(path):
            upload = begin_upload(objects, key, mode, _put_options(kwargs))
        return Writer(path, mode, upload, autocommit, kwargs.get("codec"))

    def cat_file(self, path: str, start: int | None = None, end: int | None = None, **kwargs: Any) -> bytes:
        """Return an object, or the part that the slice from `start` to `end` would be."""
        objects, key = self._object(path)
        with translated(path):
            if not start and end is None:
                return objects.get(key)

            start, version = start or 0, ""
            if start < 0 or (end is not None and end <= start):
                info = objects.stat(key)
                start, end, _ = slice(start, end).indices(info.size)
                version = f'"{info.checksum}"'
                if end <= start:
                    return b""

            try:
                return b"".join(objects._stream(key, version, start, end))
            except InvalidArgumentError as e:
                if e.code != "range_not_satisfiable":
                    raise
                return b""

    def pipe_file(self, path: str, value: Any, mode: str = "overwrite", **kwargs: Any) -> None:
        """Store bytes. With the mode "create", raise FileExistsError if the object exists."""
        self._put(path, value, mode, None, kwargs)

    def put_file(
        self, lpath: str, rpath: str, callback: Any = DEFAULT_CALLBACK, mode: str = "overwrite", **kwargs: Any
    ) -> None:
        """Store a local file."""
        file = Path(lpath)
        if file.is_dir():
            self.mkdir(rpath)
        else:
            callback.set_size(file.stat().st_size)
            self._put(rpath, file, mode, lambda done, _: callback.absolute_update(done), kwargs)

    def _put(self, path: str, content: Any, mode: str, progress: Any, kwargs: dict[str, Any]) -> None:
        objects, key = self._object(path)
        if not self._intrans:
            with translated(path, is_exclusive=mode == "create"):
                objects.put(key, content, progress=progress, if_absent=mode == "create", **_put_options(kwargs))
        elif isinstance(content, Path):
            super().put_file(str(content), path, mode=mode, **kwargs)
        else:
            with self.open(path, "xb" if mode == "create" else "wb", **kwargs) as file:
                file.write(content)

    def _as_lists(self, source: Any, target: Any, is_folder: Callable[[str], bool]) -> tuple[Any, Any]:
        """Keep fsspec from taking the target for a folder, as it does if the source's name has wildcards."""
        if not (isinstance(source, str) and glob.has_magic(source) and isinstance(target, (str, os.PathLike))):
            return source, target

        target = os.fspath(target)
        if self._is_pattern(source) or not self.isfile(source) or target.endswith("/") or is_folder(target):
            return source, target
        return [source], [target]

    def get(
        self,
        rpath: Any,
        lpath: Any,
        recursive: bool = False,
        callback: Any = DEFAULT_CALLBACK,
        maxdepth: int | None = None,
        **kwargs: Any,
    ) -> None:
        """Download objects or folders. A folder hides an object of the same name."""
        plan: list[tuple[str, Any]] = []
        super().get(*self._as_lists(rpath, lpath, os.path.isdir), recursive=recursive, maxdepth=maxdepth, plan=plan)
        folders = {self._parent(source) for source, _ in plan}

        callback.set_size(len(plan))
        for source, target in callback.wrap(plan):
            with callback.branched(source, target) as child:
                if source in folders:
                    Path(target).mkdir(parents=True, exist_ok=True)
                else:
                    self.get_file(source, target, child, **kwargs)

    def get_file(
        self,
        rpath: str,
        lpath: Any,
        callback: Any = DEFAULT_CALLBACK,
        outfile: Any = None,
        plan: list[tuple[str, Any]] | None = None,
        **kwargs: Any,
    ) -> None:
        """Download one object, with one request if it exists. With `plan`, only note the paths there."""
        if plan is not None:
            plan.append((self._strip_protocol(rpath), lpath))
            return

        def report(done: int, total: int | None) -> None:
            callback.set_size(total)
            callback.absolute_update(done)

        objects, key = self._split(rpath)
        if key and isinstance(lpath, (str, os.PathLike)) and not (outfile or kwargs or Path(lpath).is_dir()):
            Path(lpath).parent.mkdir(parents=True, exist_ok=True)
            with contextlib.suppress(FileNotFoundError), translated(rpath):
                objects.download(key, Path(lpath), report)
                return
        super().get_file(rpath, lpath, callback, outfile, **kwargs)

    def copy(self, path1: Any, path2: Any, *arguments: Any, **kwargs: Any) -> None:
        """Copy objects or folders, also between instances."""
        super().copy(*self._as_lists(path1, path2, self.isdir), *arguments, **kwargs)

    def cp_file(self, path1: str, path2: str, plan: list[tuple[str, str]] | None = None, **kwargs: Any) -> None:
        """Copy one object. With `plan`, only note the paths there."""
        if plan is None:
            self._transfer(Objects.copy, path1, path2)
        else:
            plan.append((self._strip_protocol(path1), self._strip_protocol(path2)))

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any) -> None:
        """Move what `copy` would copy. If sources and targets overlap, nothing is moved."""
        plan: list[tuple[str, str]] = []
        self.copy(path1, path2, recursive=recursive, maxdepth=maxdepth, plan=plan)
        if not plan and isinstance(path1, str) and not self._is_pattern(path1):
            raise IsADirectoryError(errno.EISDIR, "give recursive=True to move a folder", path1)

        sources = {_place(source) for source, _ in plan}
        source_of: dict[str, str] = {}
        for source, target in plan:
            old, new = _place(source), _place(target)
            if new in sources or new.startswith(old) or old.startswith(new):
                raise invalid("path2", f"{target!r} overlaps with what is moved: move {source!r} somewhere else")

            first = source_of.setdefault(new, source)
            if first != source:
                raise invalid("path2", f"{first!r} and {source!r} would both become {target!r}: give each its own path")

        # A folder goes first, because only its objects show that it exists.
        folders = {self._parent(source) for source, _ in plan}
        files = []
        for source, target in plan:
            if source in folders or "/" not in source or "/" not in target:
                self._move_alone(source, target)
            else:
                files.append((source, target))

        for ids, group in itertools.groupby(files, key=lambda pair: [path.partition("/")[0] for path in pair]):
            self._move_together(ids[0], ids[1], list(group))

    def _move_together(self, framedb_id: str, into: str, paths: list[tuple[str, str]]) -> None:
        """Move objects with few requests. A path without an object may be an empty folder."""
        keys = [(source.partition("/")[2], target.partition("/")[2]) for source, target in paths]
        with translated(framedb_id):
            results = list(Objects(self._client, framedb_id)._move_many(keys, into, None, {}))

        for (source, target), result in zip(paths, results, strict=True):
            if isinstance(result, NotFoundError):
                self._move_alone(source, target)
            elif isinstance(result, Error):
                with translated(source):
                    raise result

    def _move_alone(self, source: str, target: str) -> None:
        self._transfer(Objects.move, source, target)
        self._made.remove(source)

    def _transfer(self, call: Callable[..., object], source: str, target: str) -> None:
        """Copy or move an object. Of a folder, it takes only the marker."""
        (objects, key), (other, new_key) = self._split(source), self._split(target)
        try:
            if key:
                with translated(source):
                    call(objects, key, new_key, into=other.id)
        except FileNotFoundError, InvalidArgumentError:
            if self.isfile(source) or not self.isdir(source):
                raise
            if new_key:
                self.mkdir(target)
                with contextlib.suppress(FileNotFoundError), translated(source):
                    call(objects, f"{key}/", f"{new_key}/", into=other.id)

    def rm_file(self, path: str) -> None:
        """Delete one object."""
        objects, key = self._object(path)
        with translated(path):
            objects.delete(key)

    def rmdir(self, path: str) -> None:
        """Delete the marker of an empty folder."""
        path = self._strip_protocol(path)
        if any(entry["name"] != path for entry in self._below(path, "/")):
            raise os_error(errno.ENOTEMPTY, path)
        self._delete([path], "/")

    def rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None) -> None:
        """Delete objects, and with `recursive` folders. An instance itself stays."""
        missing = self._delete(self.expand_path(path, recursive=recursive, maxdepth=maxdepth))
        if recursive:
            self._delete(missing, "/")
        elif missing:
            raise os_error(errno.EISDIR if self.isdir(missing[-1]) else errno.ENOENT, missing[-1])

    def _delete(self, paths: list[str], suffix: str = "") -> list[str]:
        """Delete objects, or with the suffix "/" the markers of folders. Return the paths that had none."""
        for path in paths if suffix else ():
            self._made.remove(path)

        missing = [path for path in paths if "/" not in path]
        with_keys = (path.split("/", 1) for path in paths if "/" in path)
        for framedb_id, group in itertools.groupby(with_keys, key=lambda parts: parts[0]):
            keys = [key for _, key in group]
            with translated(framedb_id):
                errors = Objects(self._client, framedb_id).delete_many(key + suffix for key in keys)

            for key, error in zip(keys, errors, strict=True):
                if isinstance(error, NotFoundError):
                    missing.append(f"{framedb_id}/{key}")
                elif error:
                    with translated(f"{framedb_id}/{key}"):
                        raise error
        return missing


@functools.cache
def _pause_at_exit() -> None:
    """Give Arrow's threads time to free a file and its bytes, which they do after a read has returned.

    They need the interpreter's lock for that, and waiting for it while the interpreter ends aborts the process.
    Arrow has no call that waits for them.
    """
    atexit.register(time.sleep, _ARROW_PAUSE)


def _raise_unless_missing(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError):
        raise error


def _put_options(kwargs: dict[str, Any]) -> dict[str, Any]:
    """Return the options of a put. fsspec and its users pass others along, such as the size of a cache."""
    return {name: kwargs[name] for name in _PUT_OPTIONS if name in kwargs}


def _stem(folder: str, kwargs: dict[str, Any]) -> str:
    """Return how the names in a folder begin that `glob` looks for. It is empty if no listing would take it."""
    parent, _, stem = kwargs.get("beginning", "").rpartition("/")
    is_prefix = stem.isprintable() and len(f"{parent}/{stem}".partition("/")[2].encode()) <= MAX_KEY
    return stem if parent == folder and is_prefix else ""


def _place(path: str) -> str:
    """Return a path as a prefix that is the same through a cluster and through its members."""
    framedb_id, _, key = f"{path}/".partition("/")
    return place(framedb_id, key)


def _folder(name: str) -> dict[str, Any]:
    return {"name": name, "size": 0, "type": "directory"}


def _entry(framedb_id: str, info: ObjectInfo) -> dict[str, Any]:
    name = f"{framedb_id}/{info.key}"
    if name.endswith("/"):
        return _folder(name.rstrip("/"))

    entry = {"name": name, "size": info.size, "type": "file", "checksum": info.checksum}
    entry["ETag"] = f'"{info.checksum}"'  # `datasets` downloads a file again only if this has changed
    if info.modified:
        entry["mtime"] = parse_time(info.modified)
    return entry
