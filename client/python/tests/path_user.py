"""path_user.py UID FOLDER reads the objects of a folder by their paths, and then tries to change them.

It does so in a job, and with `local` for the same keys in the cluster alpha, whose files lie in the cache.
"""

from __future__ import annotations

import contextlib
import ctypes
import importlib
import json
import os
import pkgutil
import sqlite3
import sys
from pathlib import Path

import numpy as np
import tifffile

import framedb


def total(path: str) -> int:
    """Return the sum of a file's numbers. tifffile and SQLite resolve links."""
    if path.endswith(".tif"):
        return int(tifffile.imread(path).sum())
    if path.endswith(".db"):
        with contextlib.closing(sqlite3.connect(path)) as database:
            return int(database.execute("SELECT SUM(n) FROM numbers").fetchone()[0])
    return int(np.memmap(path, mode="r").sum())


def try_to_change(path: str) -> None:
    with contextlib.suppress(OSError):
        Path(path).chmod(0o644)
    with contextlib.suppress(OSError):
        np.memmap(path)[:] = 0  # the default mode is r+
    with contextlib.suppress(OSError):
        tifffile.imwrite(path, np.zeros((2, 2), np.uint8))
    with contextlib.suppress(OSError):
        Path(path).resolve().unlink()


def use(path: str) -> list[int]:
    found = [total(path), Path(path).is_symlink()]
    try_to_change(path)
    return found


def become(user: int) -> None:
    """Change the user, who may be unable to read this Python's modules. So they are imported first."""
    for module in pkgutil.walk_packages(framedb.__path__, "framedb."):
        if module.name.startswith("framedb._"):
            importlib.import_module(module.name)

    os.setgroups([])
    os.setgid(user)
    os.setuid(user)
    ctypes.CDLL(None).prctl(4, 1)  # PR_SET_DUMPABLE, as in a program that was started as this user


def main(user: str, folder: str) -> None:
    become(int(user))
    name = folder.split("/")[1]

    with framedb.connect(retry_for=120) as db:
        db.job(folder, name).run(lambda item: use(item.path))

        cached = {}
        for info in db.objects("alpha").list(f"{name}/"):
            with db.objects("alpha").local(info.key) as path:
                cached[info.key.removeprefix(f"{name}/")] = use(path)
    json.dump(cached, sys.stdout)


if __name__ == "__main__":
    main(*sys.argv[1:])
