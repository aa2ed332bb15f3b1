"""A folder of objects as a directory. Go's LocalFolder does the same."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path

from .._errors import ConflictError, NotFoundError
from .local import temporary_path
from .object_values import ObjectInfo

PathOf = Callable[[str], contextlib.AbstractContextManager[str]]


@contextlib.contextmanager
def local_folder(folder: str, listing: Iterable[ObjectInfo], path_of: PathOf) -> Iterator[str]:
    """Yield a temporary directory with each listed object under the rest of its key."""
    listed = {info.key.removeprefix(folder): info for info in listing}
    if not listed:
        raise NotFoundError(f"there is no object whose key begins with {folder!r}")
    for name, info in listed.items():
        if not _fits_directory(name, info, listed):
            raise ConflictError(f"the key {info.key!r} cannot be a path in a directory: move or delete that object")

    with contextlib.ExitStack() as resources:
        root = resources.enter_context(temporary_path(folder.removesuffix("/")))
        for name, info in listed.items():
            _add(root / name, info, path_of, resources)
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
    if info.key.endswith("/"):  # S3 clients write such an object for a folder
        path.mkdir(parents=True, exist_ok=True)
        return
    path.parent.mkdir(parents=True, exist_ok=True)

    with contextlib.ExitStack() as own:
        source = Path(own.enter_context(path_of(info.key)))

        # A copy needs no open file, so a folder may have any number of small objects.
        if not info.linked and not source.is_symlink():
            with contextlib.suppress(OSError):
                os.link(source, path)
                return

        path.symlink_to(source)
        resources.enter_context(own.pop_all())
