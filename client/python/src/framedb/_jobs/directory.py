"""Jobs on a directory of this machine, which the agent gives a bucket and a link."""

from __future__ import annotations

import contextlib
import os
import stat
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from .._errors import Error, NotFoundError, invalid
from .._transport.client import Client, path
from .sources import is_local, split_source

NEW_BUCKET_WAIT = 120.0  # seconds, as long as the agent waits


def names_directory(folder: Any) -> bool:
    """Report whether the first argument of a job is a path of this machine. No bucket has such a name."""
    if isinstance(folder, str):
        return folder.partition("/")[0] in (".", "..") or folder.startswith(("/", "~"))
    return isinstance(folder, os.PathLike)


@dataclass(frozen=True)
class Directory:
    """A directory with its bucket, which is empty if it has none yet. The keys of its files begin with `folder`."""

    path: str
    bucket: str = ""
    folder: str = "d/"
    files: str = ""
    """The pattern that limits a job to some of the files."""

    @classmethod
    def of_source(cls, client: Client, given: str | os.PathLike[str]) -> Directory:
        """Like `find`, for a directory, a file or a pattern."""
        source = os.path.expanduser(os.fsdecode(given))
        directory, files = split_source(source)
        if files and not os.path.exists(source):
            with contextlib.suppress(NotFoundError):  # a directory that is gone may have brackets in its name
                return cls.find(client, source)

        return cls.find(client, directory, files=files)

    @classmethod
    def find(cls, client: Client, given: str | os.PathLike[str], create: bool = False, files: str = "") -> Directory:
        """Return a directory. With `create`, it gets a bucket if it has none. One that is gone must have its bucket."""
        real, file_id = _describe(given, files)
        fields = {"path": real, "file_id": file_id} | ({"files": files} if files else {})

        try:
            found = client.request("GET", path("directories"), query=fields).json()
        except NotFoundError:
            if not file_id:
                raise _missing(real) from None
            if not create:
                return cls(real, files=files)
            found = client.request("POST", path("directories"), json_body=fields, wait=NEW_BUCKET_WAIT).json()

        return cls(found["path"], found["bucket"], found["folder"], files)


def checkpoint_root(given: Any) -> str:
    """Return the absolute path for the option `checkpoint_dir`."""
    text = os.fsdecode(given) if isinstance(given, (str, os.PathLike)) else ""
    if not text or "\0" in text or "://" in text:
        raise invalid("checkpoint_dir", f'{given!r:.200} is not a path: give a directory, such as "./checkpoints"')

    root = os.path.expanduser(text)
    if os.path.islink(root.rstrip("/")) and not os.path.exists(root):
        raise invalid("checkpoint_dir", f"{text!r} is a dangling symlink: check its mount, or create its target")
    return os.path.realpath(root)


def existing_bucket(client: Client, directory: str, files: str = "", checkpoint_dir: str = "") -> str:
    """Return the bucket of a directory. Raises NotFoundError, as for an unknown job, if it has none."""
    if bucket := Directory.find(client, directory, files=files).bucket:
        return bucket

    if checkpoint_dir:
        message = f"no job has run on {directory!r}, and {checkpoint_dir!r} has no checkpoints of this job"
        raise NotFoundError(message, field="name", remedy="check checkpoint_dir and the job's name, or run the job")

    remedy = "run the job first; if the directory has moved there, `framedb job move OLD NEW` keeps its results"
    raise NotFoundError(f"no job has run on {directory!r}", field="name", remedy=remedy)


def check_exists(directory: str) -> None:
    """Raise NotFoundError for a directory that is gone. Its job would wait for it."""
    if not os.path.isdir(directory):
        raise _missing(directory)


def seen_files(paths: Iterable[tuple[int, str]]) -> list[dict[str, Any]]:
    """Describe the files of items just before their call, so that the agent blames it for no earlier change."""
    seen = []
    for item_id, file in paths:
        with contextlib.suppress(OSError):
            found = os.stat(file.encode())
            seen.append({"id": item_id, "size": found.st_size, "modified_ms": found.st_mtime_ns // 1_000_000})
    return seen


def name_below(directory: str, file: str | os.PathLike[str]) -> str:
    """Return the path below a directory to which a write would go, or "" if that is elsewhere."""
    if not directory:
        return ""

    real = os.path.realpath(file)
    return real.removeprefix(directory + "/") if real.startswith(directory + "/") else ""


@contextlib.contextmanager
def suggesting_directory(client: Client, given: str) -> Iterator[None]:
    """Add to an error about a bucket how to name the path that the user may have meant."""
    try:
        if is_local(given):
            client.expect_default_agent()
        yield
    except Error as e:
        is_about_bucket = e.field == "bucket" or e.message.startswith("cannot reach FrameDB")
        if is_about_bucket and is_local(given):
            meant = "directory" if os.path.isdir(given) else "local files"
            hint = f"for the {meant} of that name, give {'./' + given!r}"
            e.remedy = f"{hint}; otherwise {e.remedy}" if e.remedy else hint
        raise


def _describe(given: str | os.PathLike[str], files: str) -> tuple[str, str]:
    """Return the real path, and its device and inode. Those are empty if it does not exist."""
    try:
        real = os.path.realpath(os.path.expanduser(os.fsdecode(given)))
        (real + files).encode()
    except (OSError, ValueError) as e:
        raise invalid("folder", f"{given!r:.200} is not a usable path ({e}): give an absolute one, in UTF-8") from e

    try:
        found = os.stat(real)
    except FileNotFoundError:
        return real, ""
    except OSError as e:
        raise invalid("folder", f"{e}: give a directory that you may read") from e

    if not stat.S_ISDIR(found.st_mode):
        raise invalid("folder", f"{real!r} is not a directory or a regular file: save its data in a file first")
    return real, f"{found.st_dev}:{found.st_ino}"


def _missing(directory: str) -> NotFoundError:
    remedy = "check its path and its mount; if it has moved, `framedb job move OLD NEW` keeps its results"
    return NotFoundError(f"{directory!r} does not exist", field="folder", remedy=remedy)
