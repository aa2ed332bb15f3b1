"""The objects of a folder by their indices. `framedb.torch.Objects` adds only PyTorch's base class."""

from __future__ import annotations

import contextlib
import functools
import json
import logging
import operator
import re
from array import array
from collections.abc import Callable, Iterable, Sequence
from fnmatch import fnmatchcase
from typing import Any

from ._db import FrameDB, connect
from ._encoding.forms import decode_result
from ._errors import ConflictError, Error, InvalidArgumentError, NotFoundError, PermissionDeniedError, invalid
from ._jobs.bar import printable
from ._jobs.job import Job, _patterns
from ._jobs.readers.reading import Reading
from ._storage.objects import Objects
from ._transport.client import path
from ._transport.work import run_work

_log = logging.getLogger("framedb")

_SEGMENT = re.compile(r"recordings/[^/]+/\d{4}-\d\d-\d\d/\d\d/\d\d-\d\d\.\d{3}\.(ts|frames|jsonl)")
_OF_JOB = re.compile(r"results/([A-Za-z0-9][-A-Za-z0-9_]*)[./]")
_LONGEST_DEFINITION = 128 << 10


class _Packed:
    """A list of byte strings in two buffers.

    A forked worker would copy the pages of a plain list's items, because reading an item changes its reference count.
    """

    def __init__(self) -> None:
        self._data, self._ends = bytearray(), array("Q", [0])

    def append(self, item: bytes) -> None:
        self._data += item
        self._ends.append(len(self._data))

    def __len__(self) -> int:
        return len(self._ends) - 1

    def __getitem__(self, index: int) -> bytes:
        return bytes(self._data[self._ends[index] : self._ends[index + 1]])


class ObjectDataset:
    """See `framedb.torch.Objects`."""

    def __init__(
        self,
        folder: str,
        *,
        labels: Job | None = None,
        transform: Callable[[bytes], Any] | None = None,
        include: str | Sequence[str] = (),
        partial: bool = False,
        db: FrameDB | None = None,
    ) -> None:
        if not isinstance(folder, str) or not folder.partition("/")[0].strip("."):
            raise invalid("folder", f'{folder!r:.100} names no bucket: give BUCKET/FOLDER/, such as "corpus/photos/"')
        if labels is not None and not isinstance(labels, Job):
            raise invalid("labels", f"{labels!r:.100} is not a job on a folder: give what framedb.job returns")
        if transform is not None and not callable(transform):
            raise invalid("transform", f"{transform!r:.100} cannot be called: give a function that takes bytes")
        patterns = _checked_patterns(include)

        bucket, _, prefix = folder.partition("/")
        if prefix and not prefix.endswith("/"):
            prefix += "/"
        if db is not None:
            self._objects = db.objects(bucket)
        elif labels is not None:
            self._objects = Objects(labels._client, bucket)
        else:
            self._objects = connect().objects(bucket)

        self._transform = transform
        self._keys = _Packed()
        self._labels = None if labels is None else _Packed()  # each is a content type, a line break, and a result

        self._scan(bucket, prefix)
        keys = self._list(prefix, patterns)
        if not keys:
            remedy = "check the name and include"
            raise NotFoundError(f"the folder {folder!r} has no such objects", field="folder", remedy=remedy)

        if labels is None:
            for key in sorted(keys):
                self._keys.append(key.encode())
        else:
            self._add_labeled(bucket, keys, labels, partial)

    def _scan(self, bucket: str, prefix: str) -> None:
        """Bring the links of the folder up to date. Otherwise an edited file would come with its former label."""
        client = self._objects._client
        try:
            links = run_work(client, path("buckets", bucket, "scan"), {"folder": prefix}, lambda _: None)
        except NotFoundError, InvalidArgumentError:  # it has no link, or is not a bucket
            return
        except PermissionDeniedError:  # a reader may not ask for a scan, but a sample makes one
            with contextlib.suppress(ConflictError, InvalidArgumentError, NotFoundError, PermissionDeniedError):
                Job(client, f"{bucket}/{prefix}", "data-set", 1, ()).sample(1)
            return

        for link in links:
            if link.get("state") == "unavailable":
                _log.warning("the data set has the files of the last scan: %s", printable(link.get("reason", "")))

    def _list(self, prefix: str, patterns: Sequence[str]) -> set[str]:
        is_job = functools.cache(self._is_job)

        def is_own(key: str) -> bool:
            found = _OF_JOB.match(key)
            return is_job(found[1]) if found else _SEGMENT.fullmatch(key) is not None

        listed = (info.key for info in self._objects.list(prefix))
        matching = (key for key in listed if not key.endswith("/") and _matches(key[len(prefix) :], patterns))
        return {key for key in matching if prefix or not is_own(key)}

    def _is_job(self, name: str) -> bool:
        """Report whether results/NAME.json is the definition of a job, and not a file of the user."""
        key = f"results/{name}.json"
        try:
            fields = json.loads(self._objects.get(key)) if self._objects.stat(key).size <= _LONGEST_DEFINITION else None
        except NotFoundError, ValueError:
            return False
        return isinstance(fields, dict) and str(fields.get("format")).startswith("framedb-job-")

    def _add_labeled(self, bucket: str, keys: set[str], job: Job, partial: bool) -> None:
        """Keep the keys that have a result. Results come in the order of their keys."""
        assert self._labels is not None
        for found_in, key, content_type, data in job._read_results(Reading(warns=False, in_pieces=False)):
            if found_in == bucket and key in keys:
                self._keys.append(key.encode())
                self._labels.append(content_type.encode() + b"\n" + data)

        if not self._keys:
            remedy = "run that job on this folder first"
            raise NotFoundError(f"job {job.name} has no result for these objects", field="labels", remedy=remedy)

        missing = len(keys) - len(self._keys)
        if missing and not partial:
            job._check_finished(job._request("GET", ""))
            _log.warning("the data set leaves out objects without a result of job %s (%d)", job.name, missing)

    def __len__(self) -> int:
        return len(self._keys)

    def key(self, index: int) -> str:
        """Return the key of an item's object."""
        return self._keys[self._position(index)].decode()

    def __getitem__(self, index: int) -> Any:
        return self._read([index])[0]

    def __getitems__(self, indices: Iterable[int]) -> list[Any]:
        """Return the items of a batch, which takes one request."""
        if type(self).__getitem__ is not ObjectDataset.__getitem__:  # a DataLoader would bypass a subclass's method
            return [self[index] for index in indices]
        return self._read(indices)

    def _position(self, index: int) -> int:
        position = operator.index(index)
        if not -len(self) <= position < len(self):
            raise IndexError(f"the index {position} is out of range: the data set has {len(self)} objects")
        return position % len(self)

    def _read(self, indices: Iterable[int]) -> list[Any]:
        positions = [self._position(index) for index in indices]
        keys = [self._keys[position].decode() for position in positions]
        return list(map(self._item, positions, keys, self._objects.get_many(keys), strict=True))

    def _item(self, position: int, key: str, data: bytes | Error) -> Any:
        if isinstance(data, Error):
            raise data

        try:
            value = data if self._transform is None else self._transform(data)
        except Exception as e:
            _log.error("the transform has failed for the object %r: %s", key, e)  # its traceback lacks the key
            raise
        if self._labels is None:
            return value

        content_type, _, result = self._labels[position].partition(b"\n")
        return value, decode_result(key, content_type.decode(), result)


def _checked_patterns(include: str | Sequence[str]) -> Sequence[str]:
    patterns = _patterns("include", include)
    for pattern in patterns:
        if not pattern or "**" in pattern:
            raise invalid("include", f'{pattern!r:.100} is not a pattern: one such as "*.jpg" matches at any depth')
    return [pattern.replace("[^", "[!") for pattern in patterns]  # a job's patterns are those of Go


def _matches(name: str, patterns: Sequence[str]) -> bool:
    """Compare a pattern that has a slash with the path below the folder, and any other with its last element."""
    parts = name.split("/")
    for pattern in patterns:
        wanted = pattern.split("/")
        given = parts if len(wanted) > 1 else parts[-1:]
        if len(given) == len(wanted) and all(map(fnmatchcase, given, wanted, strict=True)):
            return True
    return not patterns
