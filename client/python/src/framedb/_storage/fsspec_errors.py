"""The errors of files, which the users of fsspec expect."""

from __future__ import annotations

import contextlib
import errno
import os
from collections.abc import Iterator
from typing import Any

from .._errors import Error, NotFoundError, PermissionDeniedError


@contextlib.contextmanager
def translated(path: str, is_exclusive: bool = False) -> Iterator[None]:
    """Raise the errors of files. A missing instance is none of them: Zarr would take it for an array without data."""
    try:
        yield
    except PermissionDeniedError as e:
        raise PermissionError(errno.EACCES, str(e), path) from e
    except Error as e:
        if isinstance(e, NotFoundError) and e.field == "key":
            raise os_error(errno.ENOENT, path) from e
        if is_exclusive and e.code == "precondition_failed":
            raise os_error(errno.EEXIST, path) from e
        raise


def os_error(number: int, path: Any) -> OSError:
    """Return the subclass of OSError for an error number."""
    return OSError(number, os.strerror(number), path)
