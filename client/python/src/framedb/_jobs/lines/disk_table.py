"""A `HashTable` whose memory does not grow. It is slower, so only readers use it."""

from __future__ import annotations

import weakref

from .hashtable import HashTable

_CACHE_KIB = 8 << 10


class DiskTable(HashTable):
    """Lies in a temporary database of SQLite, which gets a file once it outgrows its cache."""

    def __init__(self) -> None:
        import sqlite3

        self._db = sqlite3.connect("", check_same_thread=False)
        weakref.finalize(self, self._db.close)
        self._db.executescript(
            f"PRAGMA cache_size = -{_CACHE_KIB}; PRAGMA journal_mode = OFF;"
            "CREATE TABLE hashes (key INTEGER PRIMARY KEY, value INTEGER)"
        )

    def get(self, digest: bytes) -> int:
        found = self._db.execute("SELECT value FROM hashes WHERE key = ?", (_key(digest),)).fetchone()
        return int(found[0]) if found else 0

    def _change(self, digest: bytes, factor: int, summand: int) -> int:
        key = _key(digest)
        if self._db.execute("INSERT OR IGNORE INTO hashes VALUES (?, ?)", (key, summand)).rowcount:
            return 0

        former = self.get(digest)
        self._db.execute("UPDATE hashes SET value = ? WHERE key = ?", (factor * former + summand, key))
        return former


def _key(digest: bytes) -> int:
    return int.from_bytes(digest[:8], "little", signed=True)


def disk_table(typecode: str) -> HashTable:
    """Fall back to memory in a Python that was built without SQLite."""
    try:
        return DiskTable()
    except ImportError:
        return HashTable(typecode)
