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
    """The objects of all instances, with the paths "ID/key". Its options are the arguments of `framedb.connect`."""

    protocol = "framedb"

    def __init__(self, addr: Any = None, **options: Any) -> None:
        own = {name: value for name, value in options.items() if name not in _GENERAL_OPTIONS}
        super().__init__(connect(addr, **own)._client)

    @staticmethod
    def _get_kwargs_from_urls(path: str) -> dict[str, Any]:
        """Take no option from a URL. fsspec calls this for each URL that a library resolves."""
        fix_loaded_libraries()
        return {}
