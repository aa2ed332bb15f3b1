"""All objects below a prefix, from as few tars as the connection allows."""

from __future__ import annotations

import http.client
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any
from urllib.parse import urlencode

from .._errors import ConflictError, Error, NotFoundError, UnavailableError, error_from_json
from .._transport.client import Backoff, Client, is_transient
from .._transport.http import Agent, read_body
from .tar import BrokenTarError, read_objects

_NAMED = 10  # damaged objects in the error's message


class Folder:
    """One pass over a folder. `get` returns the bytes of the object with a key and a checksum."""

    def __init__(self, client: Client, target: str, prefix: str, after: str, get: Callable[[str, str], bytes]) -> None:
        self._client, self._target, self._prefix, self._get = client, target, prefix, get
        self._after = after  # the latest key that is dealt with
        self._broken_in = ""  # the object in which the previous tar ended
        self._damaged = 0
        self._causes: list[str] = []

    def __iter__(self) -> Iterator[tuple[dict[str, Any], bytes]]:
        backoff = Backoff(self._client.settings.retry_for)
        while True:
            start = self._after
            try:
                yield from self._read_tar()
                break
            except BrokenTarError as e:
                broken = e

            yield from self._recover(broken)
            if self._after != start:
                backoff = Backoff(self._client.settings.retry_for)
            elif not backoff.wait():
                raise _cause(broken, start)

        if self._damaged:
            more = f"; and {self._damaged - _NAMED} more" if self._damaged > _NAMED else ""
            raise Error(f"all objects were read but {self._damaged}: {'; '.join(self._causes)}{more}", code="corrupt")

    def _read_tar(self) -> Iterator[tuple[dict[str, Any], bytes]]:
        agent, connection, response = self._client.run(self._open)
        try:
            for fields, data in read_objects(partial(read_body, response)):
                self._after = fields["key"]
                yield fields, data
            read_body(response, None)
        except BrokenTarError as e:
            if e.failure is None or e.failure.get("code") == "unavailable":
                self._client.mark_failed(agent)
            raise
        finally:
            agent.release(connection, response)

    def _open(self, agent: Agent) -> tuple[Agent, Any, http.client.HTTPResponse]:
        query = urlencode({"prefix": self._prefix, "after": self._after, "crc32": "true"})
        return agent, *agent.open("GET", f"{self._target}?{query}", None, {}, self._client.settings.timeout)

    def _recover(self, broken: BrokenTarError) -> Iterator[tuple[dict[str, Any], bytes]]:
        """Move past the object that has ended a tar, if another tar would fail too. Raise a lasting failure."""
        if broken.failure is not None:
            error = error_from_json(broken.failure)
            if error.code == "corrupt" and "key" in broken.failure:
                self._skip(broken.failure["key"], error)
            elif not is_transient(error):
                raise error
        elif broken.fields is not None:
            repeated, self._broken_in = self._broken_in == broken.fields["key"], broken.fields["key"]
            if repeated:
                yield from self._get_alone(broken.fields)

    def _get_alone(self, fields: dict[str, Any]) -> Iterator[tuple[dict[str, Any], bytes]]:
        """Get an object by itself. Such a download resumes inside the object, and learns why it has ended."""
        key = fields["key"]
        try:
            data = self._get(key, fields["checksum"])
        except NotFoundError, ConflictError:
            return  # the next tar has its new version, or omits it
        except Error as e:
            if e.code != "corrupt":
                raise
            self._skip(key, e)
            return

        self._after = key
        yield fields, data

    def _skip(self, key: str, cause: Error) -> None:
        self._after = key
        self._damaged += 1
        if self._damaged <= _NAMED:
            self._causes.append(f"{key!r}: {cause.message}")


def _cause(broken: BrokenTarError, after: str) -> Error:
    if broken.failure is not None:
        return error_from_json(broken.failure)
    return UnavailableError(f"the folder's transfer keeps breaking off after the key {after!r}")
