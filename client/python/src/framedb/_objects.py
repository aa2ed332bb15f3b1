"""The objects of one instance, accessed through an agent."""

from __future__ import annotations

import http.client
import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import IO, Any, TypeAlias
from urllib.parse import quote

from ._client import Client, path
from ._errors import invalid
from ._http import Agent

_PIECE = 1 << 20

Progress: TypeAlias = Callable[[int, "int | None"], None]
"""Called with the bytes that were moved so far, and the size of the object, None if it is not known."""

Content: TypeAlias = "bytes | bytearray | memoryview | os.PathLike[str] | IO[bytes] | Iterable[bytes]"


@dataclass(frozen=True)
class ObjectInfo:
    """An object's metadata. Times are in RFC 3339; `checksum` is its xxh3-128."""

    key: str
    size: int
    checksum: str = ""
    content_type: str = ""
    created: str = ""
    modified: str = ""
    expires: str = ""
    meta: Mapping[str, str] = field(default_factory=dict)

    @classmethod
    def of(cls, told: Mapping[str, Any]) -> ObjectInfo:
        """Read an agent's answer."""
        names = ("key", "size", "checksum", "content_type", "created", "modified", "expires")
        return cls(**{name: told[name] for name in names if name in told}, meta=told.get("user") or {})


class Objects:
    """The objects of a persistent instance, or of a cluster given by its name or a member's ID."""

    def __init__(self, client: Client, framedb_id: str) -> None:
        self._client = client
        self._base = path("framedbs", framedb_id, "objects")

    def _at(self, key: str) -> str:
        if not key or any(part in (".", "..") for part in key.split("/")):
            raise invalid("key", f'{key!r} is not a valid key: give 1 to 255 bytes without a part "." or ".."')
        return f"{self._base}/{quote(key)}"

    def put(
        self,
        key: str,
        content: Content,
        *,
        content_type: str = "application/octet-stream",
        ttl: float | None = None,
        meta: Mapping[str, str] | None = None,
        progress: Progress | None = None,
    ) -> ObjectInfo:
        """Store an object from bytes, a path, an open binary file or an iterable of bytes.

        The object becomes visible atomically. If an agent fails, the upload is repeated, unless the content can
        be read only once. `ttl` is the object's lifetime in seconds.
        """
        if isinstance(content, str):
            raise invalid("content", "a str could be a file name or the content: give a pathlib.Path or bytes")
        headers = {"Content-Type": content_type}
        if ttl is not None:
            headers["X-Framedb-Ttl"] = f"{ttl}s"
        headers.update({f"X-Framedb-Meta-{name}": value for name, value in (meta or {}).items()})
        if isinstance(content, os.PathLike):
            with Path(content).open("rb") as file:
                return self._put(key, file, headers, progress)
        return self._put(key, content, headers, progress)

    def _put(self, key: str, content: Any, headers: dict[str, str], progress: Progress | None) -> ObjectInfo:
        start, size = _measure(content)
        if size is not None:
            headers["Content-Length"] = str(size)
        target = self._at(key)

        def send(agent: Agent) -> ObjectInfo:
            if start is not None and hasattr(content, "seek"):
                content.seek(start)
            body = _pieces(content, size, progress)
            answer = agent.ask("PUT", target, body, headers, self._client.settings.timeout, once=True)
            return ObjectInfo.of(answer.json())

        return self._client.run(send, changes=True, once=start is None)

    def get(self, key: str) -> bytes:
        """Return an object. Raises NotFoundError."""
        return b"".join(self.stream(key))

    def download(self, key: str, target: os.PathLike[str] | IO[bytes], progress: Progress | None = None) -> None:
        """Write an object to a path or an open file. A path is replaced only after a complete download."""
        if hasattr(target, "write"):
            for piece in self.stream(key, progress=progress):
                target.write(piece)
            return
        final_path = Path(target)
        part = final_path.with_name(f".{final_path.name}.{os.getpid()}.part")
        try:
            with part.open("wb") as file:
                self.download(key, file, progress)
            part.replace(final_path)
        finally:
            part.unlink(missing_ok=True)

    def stream(
        self, key: str, start: int = 0, end: int | None = None, progress: Progress | None = None
    ) -> Iterator[bytes]:
        """Yield the bytes of an object from `start` to before `end` in pieces.

        The download resumes if an agent fails. Raises ConflictError if the object is replaced meanwhile.
        """
        if start < 0 or (end is not None and end < start):
            raise invalid("start", f"there are no bytes from {start} to {end}")
        if end == start:
            return
        at, etag, size = start, "", None
        while True:
            headers = {"Range": f"bytes={at}-{'' if end is None else end - 1}"} if at or end is not None else {}
            if etag:
                headers["If-Match"] = etag
            agent, connection, response = self._client.run(partial(self._open, key, headers))
            etag = response.headers.get("ETag", "")
            left = int(response.headers["Content-Length"])
            size = left if size is None else size
            try:
                while left and (piece := response.read(min(left, _PIECE))):
                    at, left = at + len(piece), left - len(piece)
                    if progress:
                        progress(at - start, size)
                    yield piece
                if not left:
                    response.read()
                    return
            except (OSError, http.client.HTTPException):
                pass  # resume at this offset
            finally:
                agent.keep(connection, response)
            self._client.leave(agent)

    def _open(self, key: str, headers: Mapping[str, str], agent: Agent) -> tuple[Agent, Any, http.client.HTTPResponse]:
        return agent, *agent.open("GET", self._at(key), None, headers, self._client.settings.timeout)

    def stat(self, key: str) -> ObjectInfo:
        """Return an object's metadata. Raises NotFoundError."""
        headers = self._client.ask("HEAD", self._at(key)).headers
        user = {
            name.lower().removeprefix("x-framedb-meta-"): value
            for name, value in headers.items()
            if name.lower().startswith("x-framedb-meta-")
        }
        told = {name: headers.get(f"X-Framedb-{name}", "") for name in ("checksum", "created", "modified", "expires")}
        content_type = headers.get("Content-Type", "")
        return ObjectInfo(key, int(headers["Content-Length"]), content_type=content_type, meta=user, **told)

    def list(self, prefix: str = "") -> Iterator[ObjectInfo]:
        """Yield the objects whose keys begin with the prefix."""
        for told in self._client.pages(self._base, {"prefix": prefix}, "objects"):
            yield ObjectInfo.of(told)

    def delete(self, key: str) -> None:
        """Delete an object. Raises NotFoundError."""
        self._client.ask("DELETE", self._at(key))


def _measure(content: Any) -> tuple[int | None, int | None]:
    """Return the content's start (None if it can be read only once) and its size (None if unknown)."""
    if isinstance(content, (bytes, bytearray, memoryview)):
        return 0, memoryview(content).nbytes
    if hasattr(content, "read") and hasattr(content, "seekable") and content.seekable():
        start = content.tell()
        size = content.seek(0, os.SEEK_END) - start
        content.seek(start)
        return start, size
    return None, None


def _pieces(content: Any, size: int | None, progress: Progress | None) -> Iterator[bytes]:
    done = 0
    for piece in _split(content):
        yield piece
        done += len(piece)
        if progress:
            progress(done, size)


def _split(content: Any) -> Iterator[Any]:
    if isinstance(content, (bytes, bytearray, memoryview)):
        view = memoryview(content).cast("B")
        yield from (view[at : at + _PIECE] for at in range(0, len(view), _PIECE))
    elif hasattr(content, "read"):
        while piece := content.read(_PIECE):
            yield piece
    else:
        yield from content
