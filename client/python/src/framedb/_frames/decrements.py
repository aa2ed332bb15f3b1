"""Batches of decrements: their validation, and their way through an agent to the clusters of a source."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from numbers import Integral
from typing import TypedDict

from .._errors import Error, InvalidArgumentError, OutcomeUnknownError, invalid
from .._transport.client import Client, path
from .data import Data

# The limits of an agent.
_MAX_KEYS = 10_000
_MAX_BYTES = (1 << 20) - 128  # the rest of the body names the node tag
_MAX_BY = 1 << 31
_MAX_SIZES = 64
_COUNT_KEY = re.compile(r"ref__(?P<source>[^?]+)\?[^?]*\?[^?]*__(0|[1-9][0-9]*)")
_SIZE = re.compile(r"(?!.*__)[A-Za-z0-9][-.\w]{0,63}", re.ASCII)


class Decrement(TypedDict):
    """The references to release of one frame, and the sizes to delete at zero."""

    key: str
    by: int
    sizes: list[str]


@dataclass
class Batch:
    """Decrements that are applied atomically. For ten minutes, a batch counts once however often it is sent."""

    decrements: list[Decrement]
    token: str = field(default_factory=lambda: os.urandom(16).hex())
    tag: str | None = None  # chosen at the first attempt, because the token holds for one node tag

    def without_refused(self, error: Error) -> Batch | None:
        """Return the other decrements if `error` refuses a count that is not an integer, or else None."""
        others = [d for d in self.decrements if d["key"] != error.field]
        if isinstance(error, InvalidArgumentError) and 0 < len(others) < len(self.decrements):
            return Batch(others, self.token, self.tag)
        return None


def checked(source: str, key: object, by: object, sizes: Sequence[str]) -> Decrement:
    """Return a decrement that an agent accepts. Raises InvalidArgumentError."""
    match = _COUNT_KEY.fullmatch(key) if isinstance(key, str) else None
    if not match or match["source"] != source:
        raise invalid("keys", f"{key!r} is not a count key: give ref__{source}?<updates>?<restarts>__<number>")
    if not isinstance(by, Integral) or not 1 <= int(by) <= _MAX_BY:
        raise invalid("keys", f"{key} cannot be decremented by {by!r}: give an integer from 1 to {_MAX_BY}")
    if len(sizes) > _MAX_SIZES or not all(isinstance(size, str) and _SIZE.fullmatch(size) for size in sizes):
        raise invalid("keys", f"{key} has the sizes {sizes!r}: give up to {_MAX_SIZES} names of the form <W>x<H>")
    return Decrement(key=match[0], by=int(by), sizes=list(sizes))


def split(decrements: list[Decrement]) -> Iterator[Batch]:
    """Yield batches that each fit one request. None is empty."""
    count = len(decrements)
    if count > _MAX_KEYS or (count > 1 and len(json.dumps(decrements)) > _MAX_BYTES):
        yield from split(decrements[: count // 2])
        yield from split(decrements[count // 2 :])
    elif decrements:
        yield Batch(decrements)


class Decrementer:
    """Applies the batches of one source."""

    def __init__(self, client: Client, data: Data, source: str) -> None:
        self._client = client
        self._data = data
        self._source = source

    def apply(self, batch: Batch) -> None:
        """Apply a batch on the source's cluster and, while frames are missing, on its previous clusters.

        Raises Error. Only after OutcomeUnknownError may the batch have been applied.
        """
        route = self._data.route(self._source)
        if batch.tag is None:
            batch.tag = self._data.reading_tag(route)

        missing = self._send(batch)

        # The agent may know of a move that the cached route lacks. If not, the token makes that request a repetition.
        for other in [route, *self._data.moves.previous(self._source, batch.tag)]:
            if not missing:
                return
            try:
                missing &= self._send_to_previous(batch, other.cluster.name)
            except OutcomeUnknownError:
                raise
            except Error as e:
                self._expect_agent()
                self._data.moves.suspend(other.cluster.name, e)

    def _send_to_previous(self, batch: Batch, cluster: str) -> set[str]:
        """Send a batch without the counts that the cluster refuses, because the current cluster has applied it."""
        while True:
            try:
                return self._send(batch, cluster)
            except InvalidArgumentError as e:
                others = batch.without_refused(e)
                if others is None:
                    raise
                batch = others

    def _expect_agent(self) -> None:
        """Raise OutcomeUnknownError if the agent has failed, rather than the previous cluster."""
        try:
            self._client.current()
        except Error as e:
            raise OutcomeUnknownError(f"frames on a previous cluster may not be decremented: {e.message}") from e

    def _send(self, batch: Batch, cluster: str = "") -> set[str]:
        """Return the keys that the cluster lacks."""
        response = self._client.request(
            "POST",
            path("frames", self._source, "decr"),
            query={"cluster": cluster},
            json_body={"node_tag": batch.tag, "decrements": batch.decrements},
            headers={"Idempotency-Key": batch.token},
        )
        return {result["key"] for result in response.json()["results"] if result.get("missing")}
