"""A table from hashes to numbers, in a fifth of the memory that a dict takes."""

from __future__ import annotations

from array import array

_FIRST_SLOTS = 16
_MAX_LOAD = 0.7


class HashTable:
    """Its keys are the first 8 bytes of hashes. Its values are positive, and fit the type of an `array`."""

    def __init__(self, typecode: str) -> None:
        self._keys, self._values = array("Q", [0]) * _FIRST_SLOTS, array(typecode, [0]) * _FIRST_SLOTS
        self._count, self._room = 0, int(_MAX_LOAD * _FIRST_SLOTS)

    def get(self, digest: bytes) -> int:
        """Return 0 for an unknown hash."""
        return self._values[self._slot_of(int.from_bytes(digest[:8], "little"))]

    def __len__(self) -> int:
        return self._count

    def set(self, digest: bytes, value: int) -> int:
        """Replace the value of a hash, and return the value before."""
        return self._change(digest, 0, value)

    def increment(self, digest: bytes) -> int:
        """Add 1 to the value of a hash, and return the value before."""
        return self._change(digest, 1, 1)

    def _change(self, digest: bytes, factor: int, summand: int) -> int:
        key = int.from_bytes(digest[:8], "little")
        slot = self._slot_of(key)
        if former := self._values[slot]:
            self._values[slot] = factor * former + summand
            return former

        self._keys[slot], self._values[slot] = key, summand
        self._count += 1
        if self._count > self._room:
            self._grow()
        return 0

    def _slot_of(self, key: int) -> int:
        keys, values, mask = self._keys, self._values, len(self._keys) - 1
        slot = key & mask
        while values[slot] and keys[slot] != key:
            slot = (slot + 1) & mask
        return slot

    def _grow(self) -> None:
        slots = 2 * len(self._keys)
        keys, values, mask = array("Q", [0]) * slots, array(self._values.typecode, [0]) * slots, slots - 1

        for key, value in zip(self._keys, self._values, strict=True):
            if value:
                slot = key & mask
                while values[slot]:
                    slot = (slot + 1) & mask
                keys[slot], values[slot] = key, value
        self._keys, self._values, self._room = keys, values, int(_MAX_LOAD * slots)
