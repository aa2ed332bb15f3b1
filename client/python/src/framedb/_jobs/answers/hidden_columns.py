"""Warns of the answers whose calls have read a column that `fields` now hides."""

from __future__ import annotations

import itertools
import re
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Any

from ..lines.row_content import hash_of_selection
from ..lines.saved_lines import digest_in

_MAX_GUESSES = 5000  # for one table


class HiddenColumns:
    """A saved line has only a hash of the fields that its call has read, so their names are guessed."""

    def __init__(self, selected: Collection[str], warn: Callable[[str, str], None]) -> None:
        self._selected, self._warn = selected, warn
        self._known: list[Collection[str]] = [self._selected]
        self._guesses_left = _MAX_GUESSES

    def check(self, given: Mapping[str, Any], head: re.Match[bytes], identity: Callable[[bytes], bytes]) -> None:
        """Take an answer, and the fields that its call has got. `identity` turns their hash into that of a line."""
        if head["used"] is None:  # the line of a result says nothing about its call
            return

        read: Collection[str] = given
        if wanted := digest_in(head, "fields"):
            guesses = itertools.chain(self._known, self._guesses(given))
            read = next((names for names in guesses if identity(hash_of_selection(given, names)) == wanted), ())
            if read not in self._known:
                self._known.append(read)

        if hidden := sorted(set(read).difference(self._selected)):
            note = f"it keeps answers whose calls have read the columns {hidden!r:.200}, which fields= now hides"
            self._warn("seen", f"{note}: to compute them again, give a new version=")

    def _guesses(self, names: Collection[str]) -> Iterator[Collection[str]]:
        for size in len(names), *range(1, len(names)):
            for guess in itertools.combinations(names, size):
                if not self._guesses_left:
                    return
                self._guesses_left -= 1
                yield guess
