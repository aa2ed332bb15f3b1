"""A list of hashes that finds their positions. It takes at most 16 bytes for each, also while it grows."""

from __future__ import annotations

from array import array
from collections.abc import Iterator

_FIRST_BUCKETS = 16
_MAX_LOAD = 2


class HashList:
    """It keeps the first 8 bytes of each hash. Those of one bucket form a chain through `_previous`."""

    def __init__(self) -> None:
        self._keys, self._previous = array("Q"), array("i")
        self._buckets = array("i", [-1]) * _FIRST_BUCKETS

    def append(self, digest: bytes) -> None:
        """Add a hash. An empty one takes a position, and is never found."""
        key, buckets = int.from_bytes(digest[:8], "little"), self._buckets
        self._previous.append(buckets[key % len(buckets)])
        if key:
            buckets[key % len(buckets)] = len(self._keys)

        self._keys.append(key)
        if len(self._keys) > _MAX_LOAD * len(buckets):
            self._grow()

    def find(self, digest: bytes) -> Iterator[int]:
        """Yield the positions of a hash, the last first."""
        key = int.from_bytes(digest[:8], "little")
        position = self._buckets[key % len(self._buckets)]
        while position >= 0:
            if self._keys[position] == key:
                yield position
            position = self._previous[position]

    def has_at(self, position: int, digest: bytes) -> bool:
        return self._keys[position] == int.from_bytes(digest[:8], "little")

    def last(self, digest: bytes) -> int:
        """Return -1 for an unknown hash."""
        return next(self.find(digest), -1)

    def _grow(self) -> None:
        count, previous = 2 * len(self._buckets), self._previous
        del self._buckets[:]
        buckets = self._buckets = array("i", [-1]) * count

        for position, key in enumerate(self._keys):
            if key:
                previous[position], buckets[key % count] = buckets[key % count], position
