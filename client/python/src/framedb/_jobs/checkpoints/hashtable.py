"""A table from hashes to numbers, in a fifth of the memory that a dict takes."""

from __future__ import annotations

from array import array

_FIRST_SLOTS = 16
_MAX_LOAD = 0.7


class HashTable:
    """Its keys are the first 8 bytes of hashes. Its values are positive, and fit the type of an `array`."""

    def __init__(self, typecode: str) -> None:
        self._keys, self._values = array("Q", [0]) * _FIRST_SLOTS, array(typecode, [0]) * _FIRST_SLOTS
        self._count = 0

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
        former = self._values[slot]
        self._keys[slot], self._values[slot] = key, factor * former + summand

        self._count += not former
        if self._count > _MAX_LOAD * len(self._keys):
            self._grow()
        return former

    def _slot_of(self, key: int) -> int:
        keys, values, mask = self._keys, self._values, len(self._keys) - 1
        slot = key & mask
        while values[slot] and keys[slot] != key:
            slot = (slot + 1) & mask
        return slot

    def _grow(self) -> None:
        keys, values = self._keys, self._values
        self._keys, self._values = array("Q", [0]) * (2 * len(keys)), array(values.typecode, [0]) * (2 * len(keys))

        for key, value in zip(keys, values, strict=True):
            if value:
                slot = self._slot_of(key)
                self._keys[slot], self._values[slot] = key, value
