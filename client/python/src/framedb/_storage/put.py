"""A put whose content is at hand: on a local connection where that is possible, and otherwise over HTTP."""

from __future__ import annotations

import math
import os
from collections.abc import Callable, Iterator, Mapping
from typing import Any
from urllib.parse import quote

from .._errors import InvalidArgumentError, PermissionDeniedError, invalid
from .._transport.client import Client
from .._transport.http import Agent
from .._transport.replicas import replicated
from . import connection as local_connection
from .object_values import ObjectInfo, Progress, as_bytes, is_conditional

_CHUNK_SIZE = 1 << 20


class Put:
    """One call of `Objects.put`, with all its attempts. `instance` is the path of the instance's objects.

    `check_cancelled` is called before further bytes are sent, and may raise an error.
    """

    def __init__(
        self,
        client: Client,
        instance: str,
        key: str,
        content: Any,
        headers: Mapping[str, str],
        progress: Progress | None,
        replicas: int | None,
        check_cancelled: Callable[[], None],
    ) -> None:
        if isinstance(content, (bytes, bytearray, memoryview)) or hasattr(content, "__array_interface__"):
            content = as_bytes(content)

        self._client, self._instance, self._key = client, instance, key
        self._content, self._headers, self._progress = content, headers, progress
        self._start, self._size = _measure(content)
        self._query = replicated("", replicas)
        self._check_cancelled = check_cancelled

    def run(self) -> ObjectInfo:
        """Store the object. Errors of the content and of `progress` are raised as they are."""
        once = self._start is None or is_conditional(self._headers)
        try:
            return self._client.run(self._attempt, mutates=True, once=once)
        except _CallerError as e:
            error = e.error
        raise error  # outside of the handler, so that it keeps its context

    def _attempt(self, agent: Agent) -> ObjectInfo:
        try:
            return self._send_locally(agent) or self._send_over_http(agent)
        except PermissionDeniedError as e:
            if e.code == "unauthorized" and self._start is not None and agent.has_new_token():
                return self._attempt(agent)
            raise

    def _send_locally(self, agent: Agent) -> ObjectInfo | None:
        content, size = self._content, self._size
        if self._progress or self._query or size is None or not local_connection.can_put(content, size):
            return None

        self._rewind()
        timeout, check = self._client.settings.timeout, self._check_cancelled
        return local_connection.put(self._instance, self._key, self._headers, content, size, check, timeout, agent)

    def _send_over_http(self, agent: Agent) -> ObjectInfo:
        self._rewind()
        target = f"{self._instance}/{quote(self._key)}{self._query}"
        headers = self._headers if self._size is None else {**self._headers, "Content-Length": str(self._size)}
        body = _chunks(self._content, self._size, self._progress, self._check_cancelled)

        response = agent.request("PUT", target, body, headers, self._client.settings.timeout, once=self._start is None)
        return ObjectInfo.of(response.json())

    def _rewind(self) -> None:
        self._check_cancelled()
        if self._start is not None and hasattr(self._content, "seek"):
            self._content.seek(self._start)


class _CallerError(Exception):
    """Carries an error of the caller's own code past the handlers for errors of the network."""

    def __init__(self, error: Exception) -> None:
        self.error = error


def _measure(content: Any) -> tuple[int | None, int | None]:
    """Return the content's start (None if it can be read only once) and its size (None if unknown)."""
    if isinstance(content, memoryview):
        return 0, len(content)
    if hasattr(content, "read") and hasattr(content, "seekable") and content.seekable():
        start = content.tell()
        size = content.seek(0, os.SEEK_END) - start
        content.seek(start)
        if size <= 0 < start + size:
            raise _at_its_end()
        return start, max(size, 0)  # the position may lie past the end
    return None, None


def _position(content: Any) -> int:
    """Return the position in a file, or 0 for a pipe and other content without one."""
    try:
        return int(content.tell())
    except AttributeError, OSError, TypeError, ValueError:
        return 0


def _at_its_end() -> InvalidArgumentError:
    return invalid("content", "the file is at its end, so the object would be empty: call seek(0) before put")


def _chunks(content: Any, size: int | None, progress: Progress | None, check: Callable[[], None]) -> Iterator[Any]:
    done = 0
    try:
        for chunk in map(as_bytes, _split(content, size)):
            check()
            yield chunk
            done += len(chunk)
            if progress:
                progress(done, size)
        if size is None:
            if not done and _position(content):
                raise _at_its_end()
            check()  # the end of the body is still to be sent
        elif done < size:
            raise invalid("content", f"the file ended after {done} of {size} bytes: do not change it during the upload")
    except Exception as e:
        raise _CallerError(e) from e


def _split(content: Any, size: int | None) -> Iterator[Any]:
    if isinstance(content, memoryview):
        yield from (content[offset : offset + _CHUNK_SIZE] for offset in range(0, len(content), _CHUNK_SIZE))
    elif hasattr(content, "read"):
        remaining = math.inf if size is None else size  # what is appended meanwhile does not belong to the object
        while remaining > 0 and (chunk := content.read(min(remaining, _CHUNK_SIZE))):
            remaining -= len(chunk)
            yield chunk
    elif hasattr(content, "__iter__") or hasattr(content, "__getitem__"):
        yield from content
    else:
        raise invalid("content", f"it is a {type(content).__name__}: give bytes, a pathlib.Path or an open file")
