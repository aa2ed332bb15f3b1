"""What a checkpoint says of its answer, and what the call for a whole file depends on."""

from __future__ import annotations

import json
import re
import time
from typing import Any, NamedTuple

from ..chain import first_key
from ..lines.saved_lines import hash_of
from ..wire import Message

_LABEL = re.compile(r"([0-9a-f]{32}):([0-9a-f]{32}):(k?m?n?s?):([0-9]{1,18})")
_to_json = json.JSONEncoder(separators=(",", ":"), sort_keys=True).encode


class Checkpoint(NamedTuple):
    """The head of an answer's record."""

    id: str
    call: str
    """A hash of all that the answer depends on."""
    used: str
    time: int
    """In milliseconds since 1970."""
    key: str
    """The relative key of the input that has had the call."""
    function: str
    content_type: str

    @classmethod
    def of(cls, head: Message) -> Checkpoint | None:
        """Return None for any other kind of record."""
        values: list[Any] = [head.get(name) for name in cls._fields]
        found = cls(*values)
        has_types = list(map(type, values)) == [str, str, str, int, str, str, str]
        return found if has_types and _LABEL.fullmatch(found.label()) else None

    def label(self) -> str:
        """Return what the answer's result records."""
        return f"{self.id}:{self.call}:{self.used}:{self.time}"

    def taken_by(self, key: str) -> Message:
        """Return the head of a record that says that a key has this answer now."""
        return self._asdict() | {"key": key, "taken": time.time_ns() // 10**6}


def recency(head: Message) -> tuple[int, str]:
    """Return when a key has got an answer, and its call. The greatest is for the key's newest content."""
    taken = head.get("taken")
    return (taken if isinstance(taken, int) else head.get("time", 0)), head.get("call", "")


class FileCalls(NamedTuple):
    """Describes the calls for the items of one version. `folder` is that of the chain's first step."""

    job: str
    version: str
    folder: str

    def relative(self, key: str) -> str:
        return first_key(key).removeprefix(self.folder)

    def call(self, item: Message, used: str) -> str:
        """Return the hash of what a call has used of an item, or "" if the agent has not sent a true checksum."""
        source = item.get("source", item)
        parts: Message = {"job": self.job, "version": self.version, "file": content_of(item)}
        if "k" in used:
            parts["key"] = self.relative(item["key"])
        if "m" in used:
            parts["meta"] = [_meta(item), _meta(source) if "s" in used else None]
        if "s" in used:
            parts["source"] = content_of(source)

        return "" if None in parts.values() else hash_of(_to_json(parts).encode()).hex()

    def of_result(self, item: Message) -> Checkpoint | None:
        """Describe an item's `result`. If that was computed without checkpoints, it also depends on its key."""
        result = item.get("result", {})
        meta = result.get("user", {})
        if meta.get("job-version") != self.version:
            return None

        rest = self.relative(item["key"]), meta.get("job-function", "unknown"), result.get("content_type", "")
        if label := _LABEL.fullmatch(meta.get("job-answer", "")):
            return Checkpoint(label[1], label[2], label[3], int(label[4]), *rest)

        used = "ks" if "job-source" in meta else "k"
        if "job-answer" in meta or not (call := self.call(item, used)):
            return None
        return Checkpoint(hash_of(f"{call} {result['checksum']}".encode()).hex(), call, used, 0, *rest)


def content_of(item: Message) -> str | None:
    """Return the true checksum, if the agent has sent it."""
    return item.get("content" if item.get("linked") else "checksum")


def _meta(item: Message) -> Any:
    """Leave out what an earlier step has noted in its result, which differs on each machine."""
    meta = item.get("user") or {}
    own = {name: value for name, value in meta.items() if not (name.startswith("job-") and "job-input" in meta)}
    return item.get("content_type", ""), own
