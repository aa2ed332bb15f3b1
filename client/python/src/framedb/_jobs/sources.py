"""Tells a file and a pattern from a directory. A job on either is the job on its directory, limited to some files."""

from __future__ import annotations

import os
import re

_WILDCARD = re.compile(r"[*?[{]")
_SPECIAL = re.compile(r"[*?[{\\:]")
_QUOTED = re.compile(r"\\(.)")


def split_source(path: str) -> tuple[str, str]:
    """Return a directory, and the pattern of the files below it. The pattern is empty for a directory.

    A symlink to a file keeps its own name and directory, because its target may have no extension.
    """
    if os.path.isfile(path):
        directory, name = os.path.split(path)
        return directory or ".", _SPECIAL.sub(r"\\\g<0>", name)

    directory = ""
    for element in path.split("/"):
        if _WILDCARD.search(element) and not os.path.lexists(directory + element):
            return directory or ".", path.removeprefix(directory)
        directory += element + "/"
    return path, ""


def join_source(directory: str, files: str) -> str:
    """Return the path that a user types for the result of `split_source`."""
    if not files:
        return directory

    is_pattern = _WILDCARD.search(_QUOTED.sub("", files))
    return directory.removesuffix("/") + "/" + (files if is_pattern else _QUOTED.sub(r"\1", files))


def is_local(given: str) -> bool:
    """Report whether a text without "./" may mean a directory, a file or a pattern of this machine."""
    return os.path.exists(split_source(given)[0])
