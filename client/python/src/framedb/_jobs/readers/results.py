"""Reads a job's results in one request, which resumes after a failure."""

from __future__ import annotations

import contextlib
import http.client
import io
import itertools
import logging
import re
import weakref
from collections.abc import Generator, Iterable, Iterator
from dataclasses import dataclass
from typing import IO
from urllib.parse import urlencode

from ..._errors import ConflictError, Error, NotFoundError, error_from_json
from ..._storage.object_file import ObjectFile
from ..._transport.client import Backoff, Client, final_error, is_transient
from ..._transport.http import NoResponseError
from ..bar import printable
from ..item import JobItem
from ..wire import Message, Parser

SCAN_WAIT = 600.0  # seconds that an agent may take to go through the objects of a job
_PIECE = 256 << 10
_LINES = re.compile(r"application/vnd\.framedb\.(rows|frames|answers|parts)\+jsonl")


@dataclass(frozen=True)
class ListedInput:
    """An input with its whole or partial result. Without one, `result` has no checksum."""

    item: JobItem
    fields: Message
    """The `input` of docs/job-protocol.md."""
    result: Message
    pieces: Iterable[bytes]
    """Of the result, for one pass."""

    def lines(self) -> Iterator[bytes]:
        return itertools.chain.from_iterable(map(io.BytesIO, self.pieces))


def read_results(
    client: Client, target: str, fields: Message, prefix: str, in_pieces: bool = False
) -> Generator[tuple[str, str, str, bytes] | ListedInput, None, Message]:
    """Yield the bucket, the input's key, the content type and the bytes of each result.

    `fields` are those of the query.
    The keys lack `prefix`. With `in_pieces`, a large result of JSON lines comes as several, each with whole lines.
    The objects that `inputs` asks for come as a `ListedInput`, which is valid until the next one.

    Return the counts of the end, which lack `left` if the agent has not counted all inputs. A damaged result raises
    its error only after all others.
    """
    after, backoff = "", Backoff(client.settings.retry_for)
    damage: Error | None = None

    while True:
        began, progress = after, dict[str, int]()
        query = urlencode({"after": after, **fields}, doseq=True)
        with contextlib.closing(_items(client, f"{target}?{query}", progress)) as items:
            try:
                for item, data in items:  # a JobItem for each small result would take a tenth of a table's time
                    bucket, key = item["bucket"], item["key"]
                    try:
                        pieces = (data,) if item.get("inline") else _read(JobItem(client, item, data), in_pieces)
                    except Error as e:
                        if e.code != "corrupt":
                            raise
                        damage = damage or e
                    else:
                        if "input" in item:
                            yield from _listed(JobItem(client, item["input"], b"", prefix), item, pieces)
                            pieces = ()
                        for piece in pieces:
                            yield bucket, key.split("/", 2)[2].removeprefix(prefix), item.get("content_type", ""), piece
                    after = f"{bucket}/{key}"

                if damage:
                    raise damage
                if began:
                    progress.pop("left", None)
                return progress
            except _InterruptedError as e:
                error = e.error

        if after != began:
            backoff = Backoff(client.settings.retry_for)
        if not backoff.wait(error.retry_after):
            raise final_error(error, uncertain=False)


def _listed(item: JobItem, result: Message, pieces: Iterable[bytes]) -> Iterator[ListedInput]:
    try:
        yield ListedInput(item, result["input"], result, pieces)
    finally:
        item._release()


def read_items(client: Client, target: str, fields: Message) -> Iterator[tuple[Message, bytes]]:
    """Yield the items of one request, which does not resume."""
    try:
        yield from _items(client, f"{target}?{urlencode(fields, doseq=True)}", {})
    except _InterruptedError as e:
        raise final_error(e.error, uncertain=False) from None


def warn_of_mixture(job: str, mixture: Message) -> None:
    names = printable(", ".join(mixture.get("differences", ()))) or "their code or constants"
    note = "job %s: its results come from several functions, which differ in %.300s: %s"
    remedy = "to compute all with one function, give a new version= or call job.redo(all=True)"
    logging.getLogger("framedb").warning(note, job, names, remedy)


def read_sample(client: Client, target: str, fields: Message, prefix: str) -> list[JobItem]:
    """Return the items of a sample. Their files stay until they are collected."""
    try:
        found = _items(client, f"{target}?{urlencode(fields, doseq=True)}", {})
        items = [JobItem(client, item, data, prefix) for item, data in found]
    except _InterruptedError as e:
        raise final_error(e.error, uncertain=False) from None

    for item in items:
        weakref.finalize(item, item._stack().close)
        if item._source:
            weakref.finalize(item._source, item._source._stack().close)
    return items


class _InterruptedError(Exception):
    """Another request may go on where this one has ended."""

    def __init__(self, error: Error) -> None:
        self.error = error


def _read(item: JobItem, in_pieces: bool) -> Iterable[bytes]:
    try:
        if not in_pieces or not _LINES.match(item.content_type):
            return (item.read(),)

        file = item._bucket()._open_file(item._stored_key, item.checksum, "fetch")
        pieces = _whole_lines(file)
        weakref.finalize(pieces, file.close)  # a reader of inputs may never begin
        return _spooled(pieces) if isinstance(file.raw, ObjectFile) else pieces
    except (ConflictError, NotFoundError) as e:  # the next listing has the result that replaces it, if there is one
        raise _InterruptedError(e) from e
    except Error as e:
        e.message = f"the result {item.key!r} cannot be read: {e.message}"
        raise


def _whole_lines(file: IO[bytes]) -> Iterator[bytes]:
    with file:
        while piece := file.read(_PIECE):
            yield piece + file.readline()


def _spooled(pieces: Iterable[bytes]) -> Iterator[bytes]:
    """Finish a download before its first row counts, because the result may be replaced meanwhile."""
    from ..rows import Rows

    spool, sizes = Rows(), []
    for piece in pieces:
        spool.add(piece)
        sizes.append(len(piece))
    return map(spool.read, sizes)


def _items(client: Client, target: str, progress: Message) -> Generator[tuple[Message, bytes]]:
    timeout = client.settings.timeout + SCAN_WAIT
    agent, connection, response = client.run(lambda agent: (agent, *agent.open("GET", target, None, {}, timeout)))

    try:
        for message, data in _messages(response):
            if message["op"] == "item":
                if "input" in message:
                    message["item"]["input"] = message["input"]
                yield message["item"], data
            elif message["op"] == "end":
                progress.update(message.get("progress", {}))
                if "mixture" in message:
                    progress["mixture"] = message["mixture"]
                return
            elif message["op"] == "error":
                error = error_from_json(message["error"])
                raise _InterruptedError(error) if is_transient(error) else error
    finally:
        response.close()
        connection.close()

    client.mark_failed(agent)
    raise _InterruptedError(NoResponseError(agent, ConnectionError("the results broke off"), sent=True))


def _messages(response: http.client.HTTPResponse) -> Iterator[tuple[Message, bytes]]:
    """Yield the messages until the response ends or breaks."""
    parser = Parser()
    with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
        while piece := response.read1(_PIECE):
            yield from parser.feed(piece)
