"""The columns that a table had when its answers were computed.

A line among its saved answers names each set:

    {"columns":["id","text"]}
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from ..lines.row_content import row_content, select
from ..lines.saved_lines import Earlier, hash_of

_START = b'{"columns":'
_MAX_SETS = 32  # each row of JSONL may have other fields
_MAX_LINE = 64 << 10
_MAX_GUESSES, _MAX_GUESSED_COLUMNS, _MAX_INSERTED = 10, 100, 3


class ColumnSets:
    """For one object. `save` gets each new line."""

    def __init__(self, earlier: Earlier, save: Callable[[bytes], None]) -> None:
        self._earlier, self._save = earlier, save
        self.former: list[frozenset[str]] = []
        """Those of earlier workers, the oldest first."""
        self._saved: set[frozenset[str]] = set()
        self._guesses = 0

    def load(self, line: bytes) -> None:
        """Ignore any other kind of line."""
        if line.startswith(_START):
            with contextlib.suppress(ValueError, TypeError, RecursionError):
                self._add_former(frozenset(map(str, json.loads(line)["columns"])))

    def _add_former(self, names: frozenset[str]) -> None:
        if names not in self.former and len(self.former) < _MAX_SETS:
            self.former.append(names)
            self._saved.add(names)

    def note(self, fields: Mapping[str, Any]) -> None:
        """Follow a call that has got these fields."""
        names = frozenset(fields)
        if names in self._saved or len(self._saved) >= _MAX_SETS:
            return

        self._saved.add(names)
        line = b"%s%s}\n" % (_START, json.dumps(list(fields), separators=(",", ":")).encode())
        if len(line) <= _MAX_LINE:
            self._save(line)

    def guess(self, fields: Mapping[str, Any], place: int) -> None:
        """Try whether a row has an answer from before it got further columns. A result alone names no columns."""
        self._guesses += 1
        if self._guesses > _MAX_GUESSES or len(fields) > _MAX_GUESSED_COLUMNS:
            return

        for names in _without_neighbors(list(fields)):
            if self._earlier.find(hash_of(row_content(select(fields, names))), 0, place):
                self._add_former(frozenset(names))

    def difference(self, fields: Mapping[str, Any]) -> list[str]:
        """Return the columns by which a row differs from the most similar earlier ones."""
        return sorted(min((names.symmetric_difference(fields) for names in self.former), key=len, default=()), key=str)


def _without_neighbors(names: list[str]) -> Iterator[list[str]]:
    """Yield the names without their last ones, and without a few that stand together."""
    for start in range(len(names)):
        yield names[:start]
        for end in range(start + 1, min(start + _MAX_INSERTED + 1, len(names))):
            yield names[:start] + names[end:]
