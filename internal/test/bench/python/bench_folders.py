"""Make one call of fsspec for each line of the input, and print the number of its results. See internal/test/bench."""

import json
import sys
from typing import Any


def file_system(address: str, *keys: str) -> Any:
    """Return s3fs if there are keys, and otherwise FrameDB's own file system."""
    if not keys:
        from framedb.fsspec import FrameDBFileSystem

        return FrameDBFileSystem(address)

    from s3fs import S3FileSystem

    return S3FileSystem(key=keys[0], secret=keys[1], endpoint_url=address, client_kwargs={"region_name": "us-east-1"})


def main(*arguments: str) -> None:
    """Forget the listings before each call, so that it reaches the server."""
    files = file_system(*arguments)

    for call, path in map(json.loads, sys.stdin):
        files.invalidate_cache()
        found = getattr(files, call)(path)
        print(int(found) if call == "exists" else len(found), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
