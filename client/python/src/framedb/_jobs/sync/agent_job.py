"""The requests by which a checkpoint directory is compared with its job's agent."""

from __future__ import annotations

import contextlib
import functools
import json
import os
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from ..._errors import ConflictError, Error, NotFoundError
from ..._storage.objects import Objects
from ..._transport.client import Client
from ..._values import parse_time
from ..answers.loading import skipping_lost
from ..item import JobItem
from ..lines.hashtable import HashTable
from ..readers.results import SCAN_WAIT, read_items
from ..rows import Rows
from ..segments.blocks import name_of
from ..segments.segments import PIECE
from ..wire import Message

_KEYS_AT_ONCE = 500  # of one request


@dataclass(frozen=True)
class AgentJob:
    """`route` and `scope` address the job. `first_folder` is that of its chain's first step, and shows `directory`."""

    client: Client
    route: str
    scope: Message
    first_folder: str
    directory: str
    noun: str
    """What the handle's function gets: "file", "row" or "frame"."""

    def inputs(self, **query: str) -> Iterator[tuple[Message, bytes]]:
        """Yield the inputs that have answers, or those that the query's `key` or `of` chooses."""
        with contextlib.suppress(NotFoundError):  # the job has not run on this agent
            for item, inline in read_items(self.client, f"{self.route}/results", {**self._query(), **query}):
                self._check_noun(item.get("parts"))
                yield item, inline

    def _check_noun(self, parts: Message | None) -> None:
        """Refuse a handle that would look for another kind of checkpoints, and so cancel none."""
        noun = "file" if parts is None else "frame" if "frames" in parts else "row"
        if noun != self.noun:
            message = f"the job has answers for {noun}s, and this handle is for {self.noun}s"
            raise ConflictError(message, field="name", remedy="give the same rows= and fps=, or another name")

    def inputs_after_scan(self) -> Iterator[tuple[Message, bytes]]:
        """Yield those with answers. The result of a file that has come back would count after a scan."""
        return self.inputs(scan="true")

    def chosen_inputs(self, keys: list[str] | None) -> Iterator[tuple[Message, bytes]]:
        """Yield these inputs, also without answers, after a scan. None stands for all."""
        queries = [{"of": "inputs"}] if keys is None else ({"key": key} for key in keys)
        for number, query in enumerate(queries):
            yield from self.inputs(**query, scan="false" if number else "true")

    def presence(self) -> Callable[[str], bool]:
        """Return a function that reports whether the unfiltered first folder has a relative key."""
        if self.directory.startswith("/"):  # and not a URL
            return lambda key: os.path.lexists(f"{self.directory}/{key}")
        return self._listed()

    def coverage(self) -> Callable[[str], bool]:
        """Return a function that reports whether a relative key lies within the job's file or pattern, if any."""
        return self._listed() if "files" in self.scope else lambda _: True

    def _listed(self) -> Callable[[str], bool]:
        @functools.cache
        def listing() -> HashTable:
            keys, query = HashTable("B"), {**self._query(), "of": "sources", "scan": "true"}
            for item, _ in read_items(self.client, f"{self.route}/results", query):
                keys.set(bytes.fromhex(name_of(item["key"].removeprefix(self.first_folder))), 1)
            return keys

        return lambda key: bool(listing().get(bytes.fromhex(name_of(key))))

    def select(self, selection: Message, keys: list[str]) -> list[str]:
        """Return those of some stored keys that would be inputs."""
        query = {**self._query(), **selection, "among": keys}
        return [item["key"] for item, _ in read_items(self.client, f"{self.route}/results", query)]

    def awaits_earlier_steps(self) -> bool:
        """Report whether some files have not reached the job, so that nobody knows which answers they could take."""
        if not self.scope["folder"].startswith("results/"):
            return False

        status = self.request("GET", "")
        return bool(status.get("earlier_left") or status.get("earlier_failed"))

    def read(self, result: Message, inline: bytes) -> Rows | None:
        """Return None for a result that was replaced meanwhile, or is damaged."""
        item, data = JobItem(self.client, result, inline), Rows()
        with skipping_lost(), contextlib.ExitStack() as stack:
            stack.callback(item._release)
            file = item.open()
            while piece := file.read(PIECE):
                data.add(piece)
            return data
        return None

    def is_older(self, result: Message, milliseconds: float) -> bool:
        """Report whether a result was stored before a time."""
        with skipping_lost():
            return 1000 * parse_time(Objects(self.client, result["bucket"]).stat(result["key"]).modified) < milliseconds
        return False

    def has_never_had(self, job: str, version: str) -> bool:
        """Report whether the job's stored definition lacks a version. False if it cannot be read."""
        query = {**self._query(), "of": "sources"}  # any of them names one bucket of a set
        with contextlib.suppress(Error):
            for item, _ in read_items(self.client, f"{self.route}/results", query):
                stored = json.loads(Objects(self.client, item["bucket"]).get(f"results/{job}.json"))
                return version not in (stored["version"], *stored.get("former", ()), *stored.get("checkpointed", ()))
        return False

    def drop(self, keys: list[str]) -> None:
        """Delete the agent's answers for these inputs."""
        for start in range(0, len(keys), _KEYS_AT_ONCE):
            self.request("POST", "/redo", {"keys": keys[start : start + _KEYS_AT_ONCE]})

    def lists(self, keys: list[str]) -> bool:
        """Report whether all of them are present inputs."""
        return all(list(self.inputs(key=key)) for key in keys)

    def check_may_delete(self, root: str) -> None:
        """Raise what the agent would say to a `redo`, and change nothing. A missing directory counts as none."""
        exists = os.path.lexists(root)
        query = self._query() if exists else self.scope
        try:
            self.client.request("POST", f"{self.route}/redo", query=query, json_body={"keys": []}, wait=SCAN_WAIT)
        except ConflictError as e:
            if not exists and e.field == "checkpoint_dir":
                e.message = f"{root!r} does not exist, and {e.message}"
            raise

    def exists(self) -> bool:
        try:
            self.version()
        except NotFoundError:
            return False
        return True

    def version(self) -> str:
        query = {**self.scope, "counts": "false"}
        return str(self.client.request("GET", self.route, query=query, wait=SCAN_WAIT).json()["version"])

    def request(self, method: str, route: str, body: Any = None) -> Any:
        target = self.route + route
        return self.client.request(method, target, query=self._query(), json_body=body, wait=SCAN_WAIT).json()

    def _query(self) -> Message:
        return {**self.scope, "checkpoint_dir": "true"}
