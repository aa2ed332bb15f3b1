"""The objects of one instance, accessed through an agent."""

from __future__ import annotations

import builtins
import contextlib
import http.client
import io
import itertools
import os
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import IO, TYPE_CHECKING, Any, Literal, overload
from urllib.parse import quote, unquote

from .._errors import Error, NotFoundError, invalid
from .._transport.client import Client, path
from .._transport.http import DESCRIPTOR_HEADER, Agent, Response, read_body
from .._transport.replicas import replicated
from .._values import header_text
from . import connection as local_connection
from .folder import Folder
from .object_file import BufferedObjectFile, ObjectFile
from .object_values import (
    Content,
    ObjectInfo,
    Progress,
    check_key,
    check_room,
    check_utf8,
    condition_headers,
    etag,
    put_headers,
    writable_bytes,
)
from .put import Put
from .warm import WarmNode, warm
from .watch import WatchEntry, watch

if TYPE_CHECKING:  # each is imported at its first use
    from .aio import AsyncObjects
    from .upload import Upload
    from .writer import ObjectWriter

_CHUNK_SIZE = 1 << 20
_LARGEST_READ = 1 << 30
_FILE_BUFFER = 64 << 10
_LARGEST_COPIED_VIEW = 128 << 10  # a bucket has no file for such an object, and a copy is cheaper than a mapping
_ORIGINAL_HEADER = "X-Framedb-Original"  # the passed file is the user's own, which a link shows


class Objects:
    """The objects of a persistent instance, or of a cluster given by its name or a member's ID.

    It can be pickled, for example for the workers of a DataLoader.

    `async with db.objects(...) as store` gives the same calls for asyncio. There, `put` also takes an async iterator,
    and a put that is cancelled before its last byte stores nothing. `stream`, `list` and `items` need `async for`, and
    `open` and `local` need `async with`. `progress` may be called in another thread. A cancelled call that uses your
    buffer or file ends only when its transfer has stopped.
    """

    def __init__(self, client: Client, framedb_id: str) -> None:
        self._client = client
        instance = path("framedbs", framedb_id)
        self._base, self._tar, self._get_many = f"{instance}/objects", f"{instance}/tar", f"{instance}/get-many"

    async def __aenter__(self) -> AsyncObjects:
        from .aio import AsyncObjects  # asyncio takes longer to import than this package

        return AsyncObjects(self)

    async def __aexit__(self, *exception: object) -> None:
        """Leave the calls usable, because a web framework reads a response's stream after its handler has returned."""

    @property
    def id(self) -> str:
        """The instance's ID. With `local=True` it is the chosen member's, which readers on other nodes need."""
        return unquote(self._base.split("/")[-2])  # a pickle of an earlier release has only the paths

    def _check_cancelled(self) -> None:
        """Raise an error to end a put before its next bytes. Each put of asyncio replaces it, in a copy of self."""

    def _object_path(self, key: str) -> str:
        check_key(key)
        return f"{self._base}/{quote(key)}"

    def put(
        self,
        key: str,
        content: Content,
        *,
        content_type: str | None = None,
        ttl: float | None = None,
        meta: Mapping[str, Any] | None = None,
        progress: Progress | None = None,
        replicas: int | None = None,
        if_absent: bool = False,
        if_match: str | None = None,
    ) -> ObjectInfo:
        """Store an object from bytes, a path, an open binary file or an iterable of bytes.

        The object becomes visible atomically. If an agent fails, the upload is repeated, unless the content can
        be read only once. `ttl` is the object's lifetime in seconds. The values of `meta` are texts in any script;
        numbers are stored as text. Errors of the content and of `progress` are raised as they are.

        An open file is read from its position. It is refused if that is its end, unless the file is empty.
        Of an array, only the bytes are stored, in row-major order.

        `content_type` defaults to what the key or the path's name suggests if the content is a path, as in
        `framedb object put`, and else to "application/octet-stream".

        On a cluster, the call waits for half of the members as replicas. `replicas` asks for more, or with 0 for none.
        UnavailableError with the field "replicas" means that the master has the object, and too few replicas do.

        With `if_absent`, it raises ConflictError if the key has an object. With `if_match`, it does so unless the key
        has an object with that checksum. If the answer to such a put is lost, it raises OutcomeUnknownError.
        """
        check_key(key)  # refuses an invalid key before its extension is read
        if isinstance(content, str):
            raise invalid("content", "a str could be a file name or the content: give a pathlib.Path or bytes")
        is_path = type(content) is not bytes and isinstance(content, os.PathLike)  # the second test is slow
        if content_type is None and is_path:
            content_type = _content_type(key, content)
        headers = put_headers(content_type, ttl, meta, if_absent, if_match)
        if is_path:
            with open(content, "rb") as file:  # type: ignore[arg-type]
                return self._put(key, file, headers, progress, replicas)

        return self._put(key, content, headers, progress, replicas)

    def _put(
        self, key: str, content: Any, headers: dict[str, str], progress: Progress | None, replicas: int | None
    ) -> ObjectInfo:
        return Put(self._client, self._base, key, content, headers, progress, replicas, self._check_cancelled).run()

    def get(self, key: str) -> bytes:
        """Return an object. Raises NotFoundError."""
        data: bytes | None = self._client.run(partial(local_connection.get, self._base, key, None))
        if data is not None:
            return data
        return b"".join(self._stream(key, "", 0, None, piece=_LARGEST_READ))  # join does not copy a single piece

    def get_into(self, key: str, buffer: Any) -> int:
        """Write an object to the start of a buffer, such as a bytearray or a numpy array, and return its size.

        Raises InvalidArgumentError, and changes nothing, if the buffer is too small, read-only or not C-contiguous.
        Raises NotFoundError. If a transfer fails halfway, the buffer may have a part of the object.
        """
        with writable_bytes(buffer) as target:
            size: int | None = self._client.run(partial(local_connection.get, self._base, key, target))
            if size is not None:
                return size

            # The stream reports the object's size before it yields a piece.
            pieces = self._stream(key, "", 0, None, progress=lambda _, total: check_room(target, total or 0))
            size = 0
            with contextlib.closing(pieces):
                for piece in pieces:
                    target[size : size + len(piece)] = piece
                    size += len(piece)
            return size

    def view(self, key: str) -> memoryview:
        """Return an object as a read-only memoryview, which keeps its version and needs no `close`.

        On the node of its bucket, this maps the file that `open` gives, so only the pages that you touch are read.
        It is a copy if this node lacks the file, for an object of up to 128 KiB, and for a linked file.

        A mapped view keeps the disk space of a deleted object. If the disk fails while you read the view, the program
        ends with SIGBUS. Unlike `get`, this call may rely on an earlier verification of the file.

        Raises NotFoundError.
        """
        import mmap

        found = self._find_file(key, "", "present")
        with found.file or contextlib.nullcontext():
            size = int(found.headers["Content-Length"])
            is_original = _ORIGINAL_HEADER in found.headers  # its truncation would kill the reader of a mapping
            if found.file is not None and size > _LARGEST_COPIED_VIEW and not is_original:
                with contextlib.suppress(OSError, OverflowError):
                    return memoryview(mmap.mmap(found.file.fileno(), size, access=mmap.ACCESS_READ, trackfd=False))
        return memoryview(self.get(key))

    def get_many(self, keys: Iterable[str]) -> builtins.list[bytes | Error]:
        """Return the objects of some keys, in that order. One request brings up to 1,000 of them.

        A key that cannot be read has its error in its place, such as a NotFoundError. An error that concerns all keys
        is raised.
        """
        from .get_many import get_many

        return get_many(self._client, self._base, self._get_many, keys, self.get)

    def download(self, key: str, target: os.PathLike[str] | IO[bytes], progress: Progress | None = None) -> None:
        """Write an object to a path or an open file.

        A regular file is replaced only after a complete download, also through a symbolic link. A device, a pipe or
        /dev/stdout gets the bytes as they arrive.
        """
        if hasattr(target, "write"):
            for chunk in self.stream(key, progress=progress):
                target.write(chunk)
            return
        from .destination import open_destination  # it imports pathlib, which few programs need

        with open_destination(target) as file:
            self.download(key, file, progress)

    def stream(
        self, key: str, start: int = 0, end: int | None = None, progress: Progress | None = None
    ) -> Iterator[bytes]:
        """Yield the bytes of an object from `start` to before `end` in pieces.

        The download resumes if an agent fails. Raises ConflictError if the object is replaced meanwhile.
        """
        if start < 0 or (end is not None and end < start):
            raise invalid("start", f"there are no bytes from {start} to {end}")
        if end != start:
            yield from self._stream(key, "", start, end, progress)

    @overload
    def open(self, key: str, mode: Literal["rb"] = ..., *, checksum: str = ...) -> io.BufferedReader: ...

    @overload
    def open(
        self,
        key: str,
        mode: Literal["wb"],
        *,
        content_type: str | None = ...,
        ttl: float | None = ...,
        meta: Mapping[str, Any] | None = ...,
        replicas: int | None = ...,
        if_absent: bool = ...,
        if_match: str | None = ...,
    ) -> ObjectWriter: ...

    def open(self, key: str, mode: str = "rb", *, checksum: str = "", **options: Any) -> io.BufferedIOBase:
        """Return an object as a binary file, to read with the mode "rb" or to write with "wb".

        A file for reading is buffered and seekable. On the node of its bucket it is a real file, which has a
        `fileno()` and keeps its version. Elsewhere, only what is read is transferred, and a read raises ConflictError
        if the object was replaced since, or NotFoundError if it was deleted. The real file of a link is the original,
        which changes when somebody writes to it.

        Raises NotFoundError, and ConflictError if `checksum` is given and the object has another.

        A file for writing takes the options of `put`, except `progress`. It streams, and cannot seek. The object
        appears at `close`, and the file's `info` then describes it. After `abort()`, after an exception in its `with`
        block, or without `close`, the previous version stays. It also stays if `close` is called during an exception
        that has arisen since `open`, and `close` then raises an error. `write` and `close` raise the errors of `put`.
        Past its first MiB, the file must not pause for 60 s, and must average 64 KiB/s. If a file is neither closed
        nor aborted, the program logs that, and exits with 120.
        """
        if mode not in ("rb", "wb"):
            raise invalid("mode", f'{mode!r} is not supported: give "rb" or "wb", and use io.TextIOWrapper for text')
        if mode == "rb":
            if options:
                raise invalid(next(iter(options)), 'a file for reading has no such option: omit it, or give "wb"')
            return self._open_file(key, checksum, "present")

        if checksum:
            raise invalid("checksum", "it applies to reading: give if_match to replace only that version")
        from .writer import ObjectWriter

        return ObjectWriter(key, self._upload(key, spool_limit=0, **options))

    def _upload(self, key: str, replicas: int | None = None, *, spool_limit: int, **options: Any) -> Upload:
        """Return a put whose bytes are still to come. It has sent nothing yet."""
        from .upload import StreamedPut, Upload

        headers = put_headers(**options)
        target = replicated(self._object_path(key), replicas)
        return Upload(
            put_whole=lambda content: self._put(key, content, headers, None, replicas),
            begin_stream=partial(StreamedPut.begin, self._client, target, headers),
            check_cancelled=self._check_cancelled,
            spool_limit=spool_limit,
        )

    def _open_file(self, key: str, checksum: str, wish: str) -> io.BufferedReader:
        found = self._find_file(key, checksum, wish)
        if found.file is not None:
            found.file.name = key
            return io.BufferedReader(found.file, _FILE_BUFFER)

        file = ObjectFile(key, int(found.headers["Content-Length"]), partial(self._stream, key, found.headers["ETag"]))
        return BufferedObjectFile(file, _FILE_BUFFER)

    @contextlib.contextmanager
    def local(self, key: str, *, checksum: str = "", unguarded: bool = False) -> Iterator[str]:
        """Give an object a path, for libraries and child processes that read files. Use it in a `with` statement.

        The path has the key's extension, keeps its version, and is valid until the block ends. Other nodes than that
        of the object's bucket fetch it into their cache. The path is a link to the agent's file if this program can
        reach that file and cannot change it. Otherwise it is a temporary copy: for root, for the agent's user, in
        most containers, and without the agent's socket. So no write to it changes the object.

        A linked file differs on a node that has its directory: the path is the original, which a write changes.

        The path is always a copy for an object of up to 128 KiB, outside Linux, and after a change of user. Unless it
        is unguarded, it is also a copy for an SQLite file in WAL mode. The copies of a killed program stay in TMPDIR
        until the same user's next program asks for a path.

        A key that ends with a slash, such as "llm/v1/", gives a directory with such a path for each object below it.

        `unguarded` avoids the copy for a caller that only reads, and does not resolve links. A write to such a path
        can destroy the stored object.

        Raises NotFoundError, ConflictError if `checksum` is given and the object has another, and OSError if the
        temporary folder is full.
        """
        from .local import placed, temporary_path, write  # it imports tempfile, which few programs need
        from .local_folder import local_folder

        check_key(key)
        if key.endswith("/"):
            if checksum:
                raise invalid("checksum", "a folder has none: omit it")
            path_of = partial(self.local, unguarded=unguarded)
            with local_folder(key, self.list(key), path_of, self.get_many) as directory:
                yield directory
            return

        found = self._find_file(key, checksum, "fetch")
        with found.file or contextlib.nullcontext(), contextlib.ExitStack() as resources:
            if original := _original_path(found, key, resources):
                yield original
                return

            local_path = resources.enter_context(temporary_path(key))
            if found.file is not None:
                resources.enter_context(placed(found.file, local_path, unguarded, _ORIGINAL_HEADER in found.headers))
            else:
                chunks = self._stream(key, found.headers["ETag"] if checksum else "", 0, None)
                write(local_path, chunks, int(found.headers["Content-Length"]))
            yield str(local_path)

    def warm(
        self, key: str = "", *, node_tag: str = "", node: str = "", progress: Callable[[int, int], object] | None = None
    ) -> builtins.list[WarmNode]:
        """Fetch objects of a bucket into the cache of this node, of another `node`, or of each node with `node_tag`.

        `key` names one object. If it is empty or ends with a slash, it names all objects with that prefix. Gets and
        `local` on those nodes then use the cache, until it evicts the objects. A node fetches only what it lacks, and
        objects of up to 128 KiB stay remote. `progress` gets the bytes that are done and their total, for all nodes.

        Raises UnavailableError with the nodes that lack something, as when the objects exceed the agent's setting
        `object_cache`. Raises NotFoundError, and InvalidArgumentError if "this node" is unknown, because the client has
        neither the agent's socket nor a loopback address.
        """
        check_utf8("key", key)
        return warm(self._client, self.id, key, node, node_tag, progress)

    def watch(self, prefix: str = "", *, after: str | None = None, existing: bool = False) -> Iterator[WatchEntry]:
        """Yield each object that is put below the prefix of a bucket and still exists, at least once.

        `after` is the cursor of the last entry that the program has handled. Without one, the watch begins when this
        call returns, or with the objects that exist if `existing` is true. The iteration outlasts each outage.
        Deletes and linked files are not reported.

        Raises NotFoundError, ConflictError if the instance is not a bucket, and InvalidArgumentError for a set or for
        the cursor of another prefix.
        """
        return itertools.chain.from_iterable(watch(self._client, self.id, prefix, after, existing))

    def _original(self, key: str, checksum: str, resources: contextlib.ExitStack) -> str:
        """Return the path of a linked file if this node has its original, and otherwise an empty text."""
        found = self._find_file(key, checksum, "present")
        with found.file or contextlib.nullcontext():
            return _original_path(found, key, resources)

    def _find_file(self, key: str, checksum: str, wish: str) -> Response:
        """Return the answer to a HEAD request, with the object's file if the agent passes one."""
        condition = {"If-Match": etag("checksum", checksum)} if checksum else {}
        target = self._object_path(key)

        while True:
            response = self._client.request("HEAD", target, headers={**condition, DESCRIPTOR_HEADER: wish})
            if response.headers.get(DESCRIPTOR_HEADER) != "pending":
                return response

    def _stream(
        self,
        key: str,
        etag: str,
        start: int,
        end: int | None,
        progress: Progress | None = None,
        piece: int = _CHUNK_SIZE,
    ) -> Generator[bytes]:
        offset, size = start, None
        while True:
            headers = {"Range": f"bytes={offset}-{'' if end is None else end - 1}"} if offset or end is not None else {}
            if etag:
                headers["If-Match"] = etag
            agent, connection, response = self._client.run(partial(self._open, key, headers))
            etag = response.headers.get("ETag", "")
            remaining = int(response.headers["Content-Length"])
            size = remaining if size is None else size
            try:
                while remaining and (chunk := read_body(response, min(remaining, piece))):
                    offset, remaining = offset + len(chunk), remaining - len(chunk)
                    if progress:
                        progress(offset - start, size)
                    yield chunk
                if not remaining:
                    read_body(response, None)
                    return
            finally:
                agent.release(connection, response)
            self._client.mark_failed(agent)
            piece = _CHUNK_SIZE  # a broken connection loses the piece in progress

    def _open(self, key: str, headers: Mapping[str, str], agent: Agent) -> tuple[Agent, Any, http.client.HTTPResponse]:
        return agent, *agent.open("GET", self._object_path(key), None, headers, self._client.settings.timeout)

    def exists(self, key: str) -> bool:
        """Report whether a key has an object, even a damaged one. Raises NotFoundError for a missing instance."""
        try:
            self.stat(key)
        except Error as e:
            if isinstance(e, NotFoundError) and e.field == "key":
                return False
            if e.code != "corrupt":
                raise
        return True

    def stat(self, key: str) -> ObjectInfo:
        """Return an object's metadata. Raises NotFoundError."""
        info = self._client.run(partial(local_connection.stat, self._base, key))
        if info is not None:
            return info

        headers = self._client.request("HEAD", self._object_path(key)).headers
        user = {
            name.lower().removeprefix("x-framedb-meta-"): header_text(value)
            for name, value in headers.items()
            if name.lower().startswith("x-framedb-meta-")
        }
        names = ("checksum", "created", "modified", "expires")
        fields: dict[str, Any] = {name: headers.get(f"X-Framedb-{name}", "") for name in names}
        fields["linked"] = headers.get("X-Framedb-Linked") == "true"
        content_type = header_text(headers.get("Content-Type", ""))
        size = int(headers["Content-Length"])
        return ObjectInfo(key, size, content_type=content_type, meta=user, damaged=False, **fields)

    def list(self, prefix: str = "", *, sorted: bool = False, recursive: bool = True) -> Iterator[ObjectInfo]:
        """Yield the objects whose keys begin with the prefix, as their pages arrive.

        A bucket lists them in the order of the keys. A cluster lists them in no order, and may repeat one.
        With `sorted`, the whole listing is read into memory first, and each key comes once, in order.

        With `recursive=False` and a prefix such as "models/", it lists one folder. Each subfolder then comes once,
        with `is_folder`, in place of its objects. Frames are left out.
        """
        listed: Iterable[ObjectInfo]
        if recursive:
            check_utf8("prefix", prefix)
            listed = map(ObjectInfo.of, self._client.pages(self._base, {"prefix": prefix}, "objects"))
        else:
            listed = self._list_with_folders(prefix, "/")

        if sorted:
            by_key = {info.key: info for info in listed}
            listed = (by_key[key] for key in builtins.sorted(by_key))
        yield from listed

    def _list_with_folders(self, prefix: str, delimiter: str, first_page: int | None = None) -> Iterator[ObjectInfo]:
        """Yield objects and folders. `first_page` limits the first page, for a caller that may stop there."""
        check_utf8("prefix", prefix)

        seen: set[str] = set()  # a folder may come again on a later page
        query = {"prefix": prefix, "delimiter": delimiter, "limit": first_page}
        while True:
            page = self._client.request("GET", self._base, query=query).json()
            folders = set(page.get("folders") or ()) - seen
            seen |= folders

            infos = [ObjectInfo.of(fields) for fields in page.get("objects") or ()]
            infos += [ObjectInfo(key, 0, is_folder=True) for key in folders]
            yield from builtins.sorted(infos, key=lambda info: info.key)

            query["cursor"], query["limit"] = page.get("next"), None
            if not query["cursor"]:
                return

    def items(self, prefix: str = "", *, after: str = "") -> Iterator[tuple[ObjectInfo, bytes]]:
        """Yield the metadata and the bytes of each object whose key begins with the prefix, in the order of the keys.

        All arrive in one request, which resumes if an agent fails. `after` omits the keys up to and including it.
        Frames, and objects that are deleted meanwhile, are left out. So are damaged objects: after the last item,
        an Error with the code "corrupt" names them.
        """
        check_utf8("prefix", prefix)
        check_utf8("after", after)

        def get(key: str, checksum: str) -> bytes:
            return b"".join(self._stream(key, f'"{checksum}"', 0, None))

        for fields, data in Folder(self._client, self._tar, prefix, after, get):
            yield ObjectInfo.of(fields), data

    def copy(
        self,
        key: str,
        new_key: str,
        *,
        into: str = "",
        replicas: int | None = None,
        if_absent: bool = False,
        if_match: str | None = None,
    ) -> ObjectInfo:
        """Copy an object with its metadata and its expiry, in this instance or `into` the one with that ID.

        The agent copies the bytes, and they do not pass through this program. The other options are those of `put`,
        and apply to the new key. Raises NotFoundError, and the errors of `put`.
        """
        from .copies import copy

        check_key(key)
        target = Objects(self._client, into or self.id)._object_path(new_key)
        return copy(self._client, f"{self.id}/{quote(key)}", target, condition_headers(if_absent, if_match), replicas)

    def move(
        self,
        key: str,
        new_key: str,
        *,
        into: str = "",
        replicas: int | None = None,
        if_absent: bool = False,
        if_match: str | None = None,
    ) -> ObjectInfo:
        """Copy an object as `copy` does, and then delete the original. After a failure, both may exist.

        Raises ConflictError, and keeps both, if the original was replaced meanwhile. Raises InvalidArgumentError if
        both keys name the same object, and PermissionDeniedError for a linked file. If the answer is lost, it raises
        OutcomeUnknownError.
        """
        (result,) = self._move_many([(key, new_key)], into, replicas, condition_headers(if_absent, if_match))
        if isinstance(result, Error):
            raise result
        return result

    def _move_many(
        self, pairs: Sequence[tuple[str, str]], into: str, replicas: int | None, condition: Mapping[str, str]
    ) -> Iterator[ObjectInfo | Error]:
        from .change_many import move_many

        target = replicated(path("framedbs", self.id, "move-many"), replicas)
        return move_many(self._client, target, pairs, into or self.id, condition)

    def delete(self, key: str, *, replicas: int | None = None, if_match: str | None = None) -> None:
        """Delete an object. `replicas` and `if_match` are those of `put`.

        Raises NotFoundError, and OutcomeUnknownError if the answer is lost.
        """
        target, condition = replicated(self._object_path(key), replicas), condition_headers(False, if_match)
        locally = partial(local_connection.delete, self._base, key, condition, self._client.settings.timeout)
        self._client.delete(target, condition, locally if replicas is None else None)

    def delete_many(self, keys: Iterable[str]) -> builtins.list[Error | None]:
        """Delete objects, up to 1,000 with one request. Return None for each key whose object it has deleted.

        Any other key has its error in its place, such as a NotFoundError. An error that concerns all keys is raised,
        and some objects may be deleted by then. If an answer is lost, that is OutcomeUnknownError.
        """
        from .change_many import delete_many

        return delete_many(self._client, path("framedbs", self.id, "delete-many"), keys)

    def storage_options(self) -> dict[str, Any]:
        """Return the options with which pandas and s3fs reach `s3://<instance>/` at the agent's S3 endpoint.

        They contain the API token. Raises InvalidArgumentError if the agent has no `s3_listen`, or if it asks for a
        token and the client has none.
        """
        session, settings = self._client.request("GET", path("session")).json(), self._client.settings
        if "s3_url" not in session:
            raise invalid("s3_listen", f"the agent {session['node']} has no S3 endpoint: start it with --s3-listen")
        if session["tokens"] and "name" not in session:
            remedy = "make one with `framedb token create`, and give token_file or FRAMEDB_TOKEN_FILE"
            raise invalid("token_file", f"S3 needs a token, also on this node: {remedy}")
        return {
            "endpoint_url": session["s3_url"],
            "key": session.get("name", "any"),
            "secret": settings.token() or "any",
            "client_kwargs": {"region_name": "us-east-1", "verify": settings.ca_file or None},
            "config_kwargs": {"signature_version": "s3v4", "s3": {"addressing_style": "path"}},
        }


def _original_path(found: Response, key: str, resources: contextlib.ExitStack) -> str:
    """Return the path of the file in an answer, or an empty text unless that is an original within reach."""
    from .local import original_path

    if found.file is None or _ORIGINAL_HEADER not in found.headers:
        return ""
    return str(original_path(found.file, key, resources) or "")


def _content_type(key: str, file: Any) -> str | None:
    """Guess a file's type from the last extension. `x.json.gz` is not JSON, because readers get no encoding."""
    import mimetypes  # it reads the system's tables, which few programs need

    for name in (key, os.fsdecode(file)):
        kind, encoding = mimetypes.guess_type("file" + os.path.splitext(name)[1])
        if kind and not encoding:
            return kind
    return None
