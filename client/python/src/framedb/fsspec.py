"""`framedb://ID/key` for fsspec, and so for pandas, pyarrow, Zarr and others. fsspec finds it by an entry point."""

from __future__ import annotations

from typing import Any

from ._db import connect
from ._storage.filesystem import ObjectFileSystem
from ._storage.library_fixes import fix_loaded_libraries

# What libraries give to any file system.
_GENERAL_OPTIONS = (
    "asynchronous",
    "auto_mkdir",
    "client_kwargs",
    "listings_expiry_time",
    "loop",
    "max_paths",
    "use_listings_cache",
)


class FrameDBFileSystem(ObjectFileSystem):
    """The objects of all instances, with the paths "ID/key". Its options are the arguments of `framedb.connect`.

    A missing key raises FileNotFoundError, and a refused token PermissionError. A missing instance raises
    NotFoundError. No call creates or removes an instance. A folder exists while it has an object, and `mv` of a
    folder is not atomic.

    A file for writing waits in TMPDIR up to 256 MiB, and streams beyond that. It cannot seek or be read. The mode "a"
    transfers the whole object both ways, and `close` raises ConflictError if the object has changed meanwhile.

    A file that is dropped or left open is stored, unless an exception passes or the program ends with one or with
    `sys.exit`. So use `with`: a program that catches its own error and then drops the file stores a part. So does
    Python 3.14's `gzip.open` around the file, if only the garbage collector closes it.
    """

    protocol = "framedb"

    def __init__(self, addr: Any = None, **options: Any) -> None:
        own = {name: value for name, value in options.items() if name not in _GENERAL_OPTIONS}
        super().__init__(connect(addr, **own)._client)

    @staticmethod
    def _get_kwargs_from_urls(path: str) -> dict[str, Any]:
        """Take no option from a URL. fsspec calls this for each URL that a library resolves."""
        fix_loaded_libraries()
        return {}
