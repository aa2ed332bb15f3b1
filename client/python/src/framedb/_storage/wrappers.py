"""Finds what a program has put around an open file, such as a TextIOWrapper or a GzipFile.

A wrapper keeps the last bytes of its file until it is closed, and the file has no reference to it. So this module asks
the garbage collector, which looks at each object of the program. Only files that were left open pay for that.
"""

from __future__ import annotations

import gc
import sys
import weakref
from typing import Any


def close_wrappers(file: Any) -> None:
    """Close the wrappers of a file, the outermost first."""
    for wrapper in _wrappers(file):
        is_part = any(outer is file for outer in _with_wrappers(wrapper))  # a GzipFile and its buffer hold each other
        if not is_part:
            close_wrappers(wrapper)
            wrapper.close()


def is_in_use(file: weakref.ref[Any]) -> bool:
    """Report whether a running function or a native library holds a file or its wrappers, and so may write more."""
    of_unused, *counts = map(_unseen_references, [set(), *_with_wrappers(file())])
    return any(count > of_unused for count in counts)


def _unseen_references(value: object) -> int:
    """Count the references that do not come from an object. The count includes those of this call."""
    return sys.getrefcount(value) - sum(held is value for held in gc.get_referents(*gc.get_referrers(value)))


def _with_wrappers(file: object) -> list[Any]:
    found = [file]
    for inner in found:
        found += [wrapper for wrapper in _wrappers(inner) if not any(wrapper is known for known in found)]
    return found


def _wrappers(file: object) -> list[Any]:
    """Return the objects that hold a file, and that Python would close when it drops them."""
    holders = gc.get_referrers(file)
    if attributes := [holder for holder in holders if type(holder) is dict]:
        holders += gc.get_referrers(*attributes)
    return [holder for holder in holders if hasattr(type(holder), "__del__") and hasattr(type(holder), "close")]
