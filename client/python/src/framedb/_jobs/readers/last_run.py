"""The inputs of a handle's last run on a directory, for a program that moves all of them away before it exports."""

from __future__ import annotations

import contextlib
import os
import weakref
from collections.abc import Iterator
from dataclasses import dataclass

from ..._errors import Error
from ..._transport.client import Client
from ..lines.hashtable import HashTable
from ..lines.saved_lines import hash_of_key
from ..wire import Message
from .results import read_items

_runs: weakref.WeakValueDictionary[int, LastRun] = weakref.WeakValueDictionary()  # the jobs on a directory share scans

_SMALL_RUN = 200  # inputs, whose listing takes a few milliseconds
_SLOW_RUN = 0.002  # seconds for each input, beside which its listing is negligible


@dataclass
class LastRun:
    """`target` and `query` address the `count` results of the run. The agent can list them until the next scan."""

    client: Client
    target: str
    query: Message
    directory: str
    count: int
    _first: str = ""
    _keys: HashTable | None = None

    def remember(self, inputs: int, seconds: float) -> None:
        """Follow the run. A listing would slow down a large and quick one, so that waits for `before_scan`."""
        if inputs <= max(_SMALL_RUN, seconds / _SLOW_RUN):
            self.look(is_lazy=False)
        else:
            _runs[id(self)] = self

    def look(self, is_lazy: bool) -> None:
        """List the inputs once. If `is_lazy`, do so only after the first one has lost its file."""
        if self._keys is not None or (self._first and self._exists(self._first)):
            return

        keys = HashTable("B")
        with contextlib.suppress(Error):  # a reader meets it too
            for key in self._listed():
                self._first = self._first or key
                if is_lazy and self._exists(key):
                    return
                keys.set(hash_of_key(key), 1)
            self._keys = keys

    def vanished(self) -> set[str]:
        """Return the keys of all inputs if none of them exists, and otherwise none."""
        if not self._keys or self._exists(self._first):
            return set()

        with contextlib.suppress(Error):
            keys = {key for key in self._listed(missing_inputs="true") if self._keys.get(hash_of_key(key))}
            if len(keys) == self.count and not any(map(self._exists, keys)):
                return keys
        return set()

    def _exists(self, key: str) -> bool:
        return os.path.lexists(f"{self.directory}/{key}")

    def _listed(self, **query: str) -> Iterator[str]:
        for item, _ in read_items(self.client, self.target, {**self.query, **query, "scan": "false"}):
            yield item["key"].split("/", 2)[2].removeprefix(self.query["folder"])


def before_scan(client: Client, directory: str) -> None:
    for reference in _runs.valuerefs():
        if (run := reference()) and run.directory == directory and run.client.settings == client.settings:
            run.look(is_lazy=True)
