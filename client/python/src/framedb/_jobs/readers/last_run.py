"""The inputs of a handle's last run on a directory, for a program that moves all of them away before it exports."""

from __future__ import annotations

import contextlib
import os
import weakref
from collections.abc import Iterator
from dataclasses import dataclass, field

from ..._errors import Error
from ..._transport.client import Client
from ..wire import Message
from .results import read_items

_runs: weakref.WeakValueDictionary[int, LastRun] = weakref.WeakValueDictionary()  # the jobs on a directory share scans


@dataclass
class LastRun:
    """`target` and `query` address the `count` results of the run.

    To list them after each run would be slow. The agent still knows them until the next scan, so they are listed
    before a reader's scan, and only if the first one has lost its file.
    """

    client: Client
    target: str
    query: Message
    directory: str
    count: int
    _first: str = ""
    _keys: set[str] = field(default_factory=set)

    def __post_init__(self) -> None:
        _runs[id(self)] = self

    def vanished(self) -> set[str]:
        """Return the keys of all inputs if none of them exists, and otherwise none."""
        return set() if any(map(self._exists, self._keys)) else self._keys

    def look(self) -> None:
        with contextlib.suppress(Error):  # the reader meets it too
            self._first = self._first or next(self._listed(), "")
            if not self._keys and not self._exists(self._first):
                keys = set(self._listed())
                self._keys = keys if len(keys) == self.count else set()

    def _exists(self, key: str) -> bool:
        return os.path.lexists(f"{self.directory}/{key}")

    def _listed(self) -> Iterator[str]:
        for item, _ in read_items(self.client, self.target, {**self.query, "scan": "false"}):
            yield item["key"].split("/", 2)[2].removeprefix(self.query["folder"])


def before_scan(client: Client, directory: str) -> None:
    for reference in _runs.valuerefs():
        if (run := reference()) and run.directory == directory and run.client.settings == client.settings:
            run.look()
