"""Merges the small segments that one writer has made, so that a run of days leaves few files."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path

from .segments import ANSWERS, DamageError, NewRecord, Segment, write_segment

SMALL = 1 << 20  # bytes
FAN_IN = 16


class Merger:
    """It merges FAN_IN segments that have been merged equally often, so each answer is copied only a few times."""

    def __init__(self) -> None:
        self._levels: dict[int, list[Path]] = {}
        self._can_delete = True  # some drives allow no deletion

    def add(self, path: Path, level: int = 0) -> None:
        """Take a segment that is synced."""
        with contextlib.suppress(OSError):
            if self._can_delete and path.stat().st_size < SMALL:
                self._levels.setdefault(level, []).append(path)

        if len(self._levels.get(level, ())) >= FAN_IN and (merged := self._merge(self._levels.pop(level))):
            self.add(merged, level + 1)

    def finish(self) -> None:
        paths = [path for level in sorted(self._levels, reverse=True) for path in self._levels.pop(level)]
        if len(paths) > 1 and self._can_delete:
            self._merge(paths)

    def _merge(self, paths: list[Path]) -> Path | None:
        """After any fault, the segments stay as they are."""
        try:
            merged = write_segment(paths[0].parent, ANSWERS, _records_of(paths))
        except OSError, DamageError:
            return None

        try:
            for path in paths:
                path.unlink()
        except OSError:
            self._can_delete = False
        return merged


def _records_of(paths: list[Path]) -> Iterator[NewRecord]:
    def refuse(_: Path) -> None:
        raise DamageError

    for path in paths:
        with path.open("rb") as file:
            segment = Segment(path, file)
            for record in segment.records(refuse):
                if path == paths[0] or "fingerprint" not in record.head:  # all describe the same function
                    yield NewRecord(record.head, record.size, segment.data_of(record))
