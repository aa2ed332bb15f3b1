"""A folder of objects as a directory. Go's LocalFolder does the same."""

from __future__ import annotations

import contextlib
import itertools
import os
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path

from .._errors import ConflictError, Error, NotFoundError
from .local import MOST_COPIED, temporary_path, write
from .object_values import ObjectInfo

PathOf = Callable[[str], contextlib.AbstractContextManager[str]]
GetMany = Callable[[Iterable[str]], list[bytes | Error]]

_BATCH = 128  # objects that are in memory at once


@contextlib.contextmanager
def local_folder(folder: str, listing: Iterable[ObjectInfo], path_of: PathOf, get_many: GetMany) -> Iterator[str]:
    """Yield a temporary directory with each listed object under the rest of its key."""
    listed = {info.key.removeprefix(folder): info for info in listing}
    if not listed:
        raise NotFoundError(f"there is no object whose key begins with {folder!r}")
    for name, info in listed.items():
        if not _fits_directory(name, info, listed):
            raise ConflictError(f"the key {info.key!r} cannot be a path in a directory: move or delete that object")

    with contextlib.ExitStack() as resources:
        root = resources.enter_context(temporary_path(folder.removesuffix("/")))
        small: dict[str, Path] = {}
        for name, info in listed.items():
            path = root / name
            if info.key.endswith("/"):  # S3 clients write such an object for a folder
                path.mkdir(parents=True, exist_ok=True)
                continue

            path.parent.mkdir(parents=True, exist_ok=True)
            if info.size <= MOST_COPIED and not info.linked:
                small[info.key] = path
            else:
                _add(path, info, path_of, resources)

        _copy_small(small, get_many)
        yield str(root)


def _fits_directory(name: str, info: ObjectInfo, listed: Mapping[str, ObjectInfo]) -> bool:
    if info.key.endswith("/") and info.size > 0:
        return False
    if not name:
        return True

    parts = name.removesuffix("/").split("/")
    is_below_file = any(name[:i] in listed for i, character in enumerate(name) if character == "/")
    has_other_separator = sys.platform == "win32" and ("\\" in name or ":" in name)
    return not ({"", ".", ".."} & set(parts) or is_below_file or has_other_separator)


def _add(path: Path, info: ObjectInfo, path_of: PathOf, resources: contextlib.ExitStack) -> None:
    with contextlib.ExitStack() as own:
        source = Path(own.enter_context(path_of(info.key)))

        # A copy needs no open file, so a folder may have any number of copies.
        if not info.linked and not source.is_symlink():
            with contextlib.suppress(OSError):
                os.link(source, path)
                return

        path.symlink_to(source)
        resources.enter_context(own.pop_all())


def _copy_small(paths: Mapping[str, Path], get_many: GetMany) -> None:
    """Write the objects whose paths would be copies anyway, with one request for many."""
    for keys in itertools.batched(paths, _BATCH, strict=False):
        for key, data in zip(keys, get_many(keys), strict=True):
            if isinstance(data, Error):
                raise data
            write(paths[key], [data], len(data))
