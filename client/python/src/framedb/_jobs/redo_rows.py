"""Deletes the answers of single rows. Only a client can read a table, so it tells the agent their hashes."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator

from .._errors import InvalidArgumentError, NotFoundError
from .executor.parts import PartKind
from .inputs.numbering import Numbering
from .places import split_place
from .readers.reading import Reading
from .readers.results import ListedInput
from .readers.row_lookup import outcomes
from .wire import Message

_HASHES_AT_ONCE = 20_000  # they fit into one request


class RowRedo:
    """`rows` has their numbers by the stored keys. Raises NotFoundError for an unknown key or row."""

    def __init__(
        self, rows: dict[str, set[int]], kind: PartKind, read: Callable[[Reading], Iterator[ListedInput]], prefix: str
    ) -> None:
        self._rows, self._kind, self._read, self._prefix = rows, kind, read, prefix
        self._scans = True
        self._found = {key: self._find(key) for key in rows}

        self.count = sum(len(answers["hashes"]) for found in self._found.values() for answers in found)
        """The answers that the rows have."""

    def delete(self, redo: Callable[[Message], object]) -> None:
        """Also delete the older answers that the rows would take next, such as those from before `fields`."""
        for key, found in self._found.items():
            deleted: list[Message] = []
            while found and found != deleted:
                for answers in found:
                    for start in range(0, len(answers["hashes"]), _HASHES_AT_ONCE):
                        redo({"answers": [{**answers, "hashes": answers["hashes"][start : start + _HASHES_AT_ONCE]}]})
                deleted, found = found, self._find(key)

    def _find(self, key: str) -> list[Message]:
        """Return the rows' answers for each bucket that has any."""
        wanted, found = self._rows[key], []
        unseen = set(wanted)

        for listed in self._read(Reading.listing("all", key=key, scans=self._scans)):
            if hashes := list(self._hashes(listed, wanted, unseen)):
                found.append({"bucket": listed.item.bucket, "key": listed.fields["key"], "hashes": hashes})
        self._scans = False

        if unseen:
            message = f"the job has no row {min(unseen)} of {key.removeprefix(self._prefix)!r}, so nothing was changed"
            raise NotFoundError(message, field="keys", remedy="give the key and the row that its table shows")
        return found

    def _hashes(self, listed: ListedInput, wanted: set[int], unseen: set[int]) -> Iterator[str]:
        numbering = Numbering(listed.item, [listed.result["key"]] if listed.result["checksum"] else [])
        try:
            for part, line, _ in outcomes(listed, self._kind):
                number = split_place(part.place)[0]
                numbering.check(number)
                unseen.discard(number)
                if line and number in wanted:
                    yield json.loads(line)["hash"]
        except InvalidArgumentError:  # the rows before the damage have answers
            if unseen:
                raise
