"""The size of batches, and what a failed batch says about it."""

from __future__ import annotations

import logging
import math
import threading
from collections.abc import Mapping
from typing import Any

from ..bar import printable

_log = logging.getLogger("framedb")

_GOOD_BATCHES = 20  # after which a halved batch is doubled


class FailedBatch:
    """A batch whose pieces are tried. It may itself be `within` a piece of another."""

    def __init__(self, size: int, cause: str, within: Piece | None) -> None:
        self.size, self.cause, self.within = size, cause, within
        self.open = size  # the items that have not succeeded yet


type Piece = tuple[FailedBatch, int]
"""A failed batch, and the number of one of its pieces."""


def split(failed: FailedBatch) -> list[Piece]:
    """Return each item's piece. A failed piece goes singly, so a good item is in three calls at most."""
    count = failed.size if failed.within else max(math.isqrt(failed.size), 2)
    return [(failed, ((position + 1) * count - 1) // failed.size) for position in range(failed.size)]


class BatchSize:
    """How many items the function gets at once. Go follows the same cases, in client/testdata/batches.json."""

    def __init__(self, name: str, limit: int) -> None:
        self._name, self._limit, self.size = name, limit, limit
        self._lock = threading.Lock()
        self._good = 0  # full batches since the size has changed
        self._has_warned = False
        self.wrong_counts: set[int] = set()
        """How many results the function has returned for another number of items."""
        self.right_counts: set[int] = set()
        """The numbers of items for which it has returned as many results."""

    def may_be_columns(self, returned: Any, count: int) -> bool:
        """Report whether a value is like `labels, scores` for two items, and no other batch has ruled that out."""
        is_square = isinstance(returned, tuple) and len(returned) == count > 1
        return is_square and not self.right_counts and all(_length(column) == count for column in returned)

    def may_fit_by_chance(self, count: int) -> bool:
        """Report whether so many items must go singly, as two must after `return labels, scores`."""
        return count > 1 and count in self.wrong_counts

    def note_success(self, count: int, piece: Piece | None) -> None:
        """Follow a batch that has succeeded. It may come from a piece of one that has failed."""
        if not piece:
            self._note_good(count)

        while piece:
            failed = piece[0]
            failed.open -= count
            if not failed.open:
                self._halve(failed.size, failed.cause)
            piece = failed.within

    def _note_good(self, count: int) -> None:
        with self._lock:
            self._good += count >= self.size
            if self._good >= _GOOD_BATCHES:
                self.size, self._good = min(2 * self.size, self._limit), 0

    def _halve(self, count: int, cause: str) -> None:
        """Follow a batch that has failed, although each of its items has then succeeded."""
        with self._lock:
            self.size, self._good = min(self.size, count // 2), 0
            has_warned, self._has_warned = self._has_warned, True

        if not has_warned:
            note = "job %s: a batch of %d has failed, but none of its items alone, so batches are halved: %.500s"
            _log.warning(note, self._name, count, printable(cause))

    def end_batches(self) -> None:
        """Follow a call that has reordered its list."""
        with self._lock:
            limit, self._limit, self.size = self._limit, 1, 1

        if limit > 1:
            note = "job %s: the function has reordered its list, so it gets one item at a time from now on: %s"
            _log.warning(note, self._name, "sort a copy, and return the results in the order of the items")


def _length(value: Any) -> int | None:
    try:
        return None if isinstance(value, (str, bytes, Mapping)) else len(value)
    except TypeError:  # also for an array without dimensions
        return None


class ReorderedError(Exception):
    """The function has reordered its list, so nobody knows which result belongs to which item."""


def check_order(given: list[Any], items: list[Any]) -> None:
    """Raise ReorderedError if the items that remain in the function's list have another order than before."""
    known = set(map(id, items))
    remaining = [id(item) for item in given if id(item) in known][: len(items)]  # the rest pads a short batch

    # They must be a subsequence. `prepare` may return one object for several inputs, so positions do not tell.
    following = map(id, items)
    if not all(identity in following for identity in remaining):
        raise ReorderedError
