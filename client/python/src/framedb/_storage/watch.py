"""Watching a folder of a bucket."""

from __future__ import annotations

import logging
from collections.abc import Generator, Mapping
from dataclasses import dataclass
from typing import Any

from .._errors import UnavailableError
from .._transport.client import Backoff, Client, path
from .object_values import ObjectInfo, check_utf8

log = logging.getLogger("framedb")

# Each request waits for this many seconds. It is short, because nothing can interrupt the thread of a cancelled task.
_WAIT = 2


@dataclass(frozen=True)
class WatchEntry(ObjectInfo):
    """An object that `Objects.watch` reports. Its `cursor` resumes the watch after it.

    `restarted` is true if the watch begins again with the existing objects, and this is the first of them. The bucket's
    database has then lost the state that the cursor names, as after a restore.
    """

    cursor: str = ""
    restarted: bool = False


_Pages = Generator[list[WatchEntry]]


def watch(client: Client, bucket: str, prefix: str, after: str | None, existing: bool) -> _Pages:
    """Begin a watch, and return its pages. A page is empty after a wait or a failure."""
    check_utf8("prefix", prefix)

    def fetch(cursor: str | None, wait: int) -> Any:
        query = {"prefix": prefix, "after": cursor, "existing": int(existing), "wait": f"{wait}s"}
        return client.request("GET", path("buckets", bucket, "watch"), query=query, wait=wait).json()

    def pages(page: Mapping[str, Any]) -> _Pages:
        backoff: Backoff | None = None
        yield _entries_of(page)
        while True:
            try:
                page, backoff = fetch(page["cursor"], _WAIT), None
            except UnavailableError as error:
                if not backoff:
                    log.warning("the watch of %s/%s waits: %s", bucket, prefix, error)
                backoff = backoff or Backoff(None)
                backoff.wait()
            yield [] if backoff else _entries_of(page)

    return pages(fetch(after, 0))


def _entries_of(page: Mapping[str, Any]) -> list[WatchEntry]:
    entries = [
        WatchEntry(**vars(ObjectInfo.of(fields)), cursor=fields["cursor"], restarted=fields.get("restarted", False))
        for fields in page["entries"]
    ]
    if entries and entries[0].restarted:
        log.warning("the bucket's database was restored or replaced, so the watch begins with the existing objects")
    return entries
