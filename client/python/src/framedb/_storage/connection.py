"""The calls on a local connection. internal/transfer/localconn/DESIGN.md has the protocol and its rules.

Each call is one attempt of `Client.run`, and returns None for what must be repeated over HTTP. HTTP has the rules for
resumption and for most errors. `instance` is the path of the instance's objects.
"""

from __future__ import annotations

import io
import json
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from .._errors import Error, error_from_json
from .._transport.http import Agent, NoResponseError
from .._transport.localconn import (
    BYTES,
    DELETE,
    DELETED,
    FAILED,
    FILE,
    GET,
    GET_MANY,
    HEAD,
    MAX_EXTRA,
    MAX_KEY,
    MAX_KEYS,
    MAX_PUT,
    PUT,
    STAT,
    STORED,
    USE_HTTP,
    Connection,
    ProtocolError,
)
from .._transport.patience import LONGEST_WAIT
from .object_values import ObjectInfo, check_room

_decode_json = json.JSONDecoder().raw_decode  # json.loads takes twice as long for a small object


def get(instance: str, key: str, target: memoryview | None, agent: Agent) -> Any:
    """Return an object's bytes. With a `target`, write them there and return their number."""
    return _read(GET, instance, key, _receive_object, target, agent)


def stat(instance: str, key: str, agent: Agent) -> ObjectInfo | None:
    """Return an object's metadata."""
    fields = _read(STAT, instance, key, _receive_fields, STORED, agent)
    if fields is None:
        return None

    for name in ("created", "modified", "expires"):
        if name in fields:  # the headers of HTTP always have three decimals
            seconds, _, decimals = fields[name].removesuffix("Z").partition(".")
            fields[name] = f"{seconds}.{decimals:0<3}Z"
    return ObjectInfo.of(fields)


def _read(
    kind: int, instance: str, key: str, receive: Callable[[Connection, Any], Any], argument: Any, agent: Agent
) -> Any:
    """Send a request that changes nothing, and return `receive(connection, argument)`. Raises the agent's error."""
    try:
        name = str.encode(key)
    except TypeError, UnicodeError:
        return None
    connection = agent.local.take(instance, agent) if agent.address.socket and len(name) <= MAX_KEY else None
    if connection is None:
        return None

    try:
        connection.send(HEAD.pack(kind, 0, len(name), 0, 0) + name)
        result = receive(connection, argument)
    except BaseException as e:
        agent.local.drop(connection, e)
        if isinstance(e, OSError):
            return None
        raise

    agent.local.keep(connection)
    if isinstance(result, Error):
        raise result
    return result


def get_many(instance: str, keys: Sequence[str], agent: Agent) -> dict[str, bytes | Error]:
    """Return the bytes or the error of each key that the agent answers. All keys must be short enough to send."""
    found: dict[str, bytes | Error] = {}
    connection = agent.local.take(instance, agent) if agent.address.socket else None
    if connection is None:
        return found

    try:
        for start in range(0, len(keys), MAX_KEYS):
            if not _get_batch(connection, keys[start : start + MAX_KEYS], found):
                break
    except BaseException as e:
        agent.local.drop(connection, e)
        if isinstance(e, OSError):
            return found
        raise

    agent.local.keep(connection)
    return found


def _get_batch(connection: Connection, keys: Sequence[str], found: dict[str, bytes | Error]) -> bool:
    """Add the replies to one request to `found`, and report whether the agent has left no key to HTTP."""
    extra = b"".join([bytes([len(name)]) + name for name in map(str.encode, keys)])
    connection.send(HEAD.pack(GET_MANY, 0, 0, len(extra), 0) + extra)

    is_complete = True
    for key in keys:
        result = _receive_object(connection, None)
        if result is None:
            is_complete = False
        else:
            found[key] = result
    return is_complete


def _receive_object(connection: Connection, target: memoryview | None) -> Any:
    """Return what `get` returns, or the agent's error."""
    kind, size, extra = connection.receive()
    if kind in (BYTES, FILE):
        if target is None:
            return connection.read(size)
        check_room(target, size)
        connection.read_into(target[:size])
        return size

    if kind == FAILED:
        return error_from_json(_fields(extra))
    if kind == USE_HTTP:
        return None
    raise ProtocolError("the reply is not that of a get")


def can_put(content: Any, size: int) -> bool:
    """Report whether a put can send this content. A subclass or a wrapper of a file may give other bytes than it."""
    kind = type(content)
    if kind in (io.BufferedReader, io.BufferedRandom):
        kind = type(content.raw)
    return size <= MAX_PUT and (type(content) in (memoryview, io.BytesIO) or kind is io.FileIO)


def put(
    instance: str,
    key: str,
    headers: Mapping[str, str],
    content: Any,
    size: int,
    check_cancelled: Callable[[], None],
    timeout: float,
    agent: Agent,
) -> ObjectInfo | None:
    """Store content that `can_put` accepts. A file is read from its position.

    None means that nothing was stored. Raises the agent's error, and NoResponseError as a request over HTTP does.
    """
    fields = _change(PUT, instance, key, headers, content, size, check_cancelled, timeout, agent)
    return None if fields is None else ObjectInfo.of(fields)


def delete(instance: str, key: str, headers: Mapping[str, str], timeout: float, agent: Agent) -> bool:
    """Delete an object. False means that nothing was changed. Raises the errors of `put`."""
    return _change(DELETE, instance, key, headers, memoryview(b""), 0, lambda: None, timeout, agent) is not None


def _change(
    kind: int,
    instance: str,
    key: str,
    headers: Mapping[str, str],
    content: Any,
    size: int,
    check_cancelled: Callable[[], None],
    timeout: float,
    agent: Agent,
) -> dict[str, Any] | None:
    """Send a put or a delete, and return the fields of its reply."""
    name = key.encode()
    extra = "".join([f"{header}: {value}\r\n" for header, value in headers.items()]).encode("latin-1")
    fits = len(name) <= MAX_KEY and len(extra) <= MAX_EXTRA
    connection = agent.local.take(instance, agent) if agent.address.socket and fits else None
    if connection is None:
        return None

    try:
        check_cancelled()  # the upgrade may have waited
        _send_change(
            connection, HEAD.pack(kind, 0, len(name), len(extra), size) + name + extra, content, size, check_cancelled
        )
    except BaseException as e:
        agent.local.drop(connection, e)
        if isinstance(e, OSError):  # the agent lacks the last byte
            return None
        raise

    try:
        _await_reply(connection, timeout, agent)
        result = _receive_fields(connection, STORED if kind == PUT else DELETED)
    except BaseException as e:
        is_unread = connection.abandon()
        agent.local.drop(connection, e)
        if not isinstance(e, OSError):
            raise
        if isinstance(e, ConnectionResetError):  # the agent has closed its end with unread bytes
            return None
        raise NoResponseError(agent, e, sent=not is_unread) from e

    if result is None:
        agent.local.drop(connection)  # the agent closes it too
        return None

    agent.local.keep(connection)
    if isinstance(result, Error):
        raise result
    return result


def _send_change(connection: Connection, message: bytes, content: Any, size: int, check: Callable[[], None]) -> None:
    if isinstance(content, memoryview):
        connection.send_bytes(message, content, check)
    elif isinstance(content, io.BytesIO):
        data = content.read(size)
        if len(data) < size:
            raise OSError("the file has become shorter")
        connection.send_bytes(message, data, check)
    else:
        start = content.tell()
        content.seek(start + size)  # sendfile does not move the position
        connection.send_bytes(message, b"", check)
        connection.send_file(content.fileno(), start, size, check)


def _await_reply(connection: Connection, timeout: float, agent: Agent) -> None:
    """Wait for the reply to a change. As over HTTP, the timeout applies only if the agent answers nothing else."""
    deadline = time.monotonic() + LONGEST_WAIT
    while not connection.has_reply(timeout):
        if time.monotonic() > deadline or not agent.is_alive():
            raise TimeoutError("timed out")


def _receive_fields(connection: Connection, success: int) -> dict[str, Any] | Error | None:
    """Return the fields of a reply without an object, or the agent's error."""
    kind, _, extra = connection.receive()
    if kind == success:
        return _fields(extra) if kind == STORED else {}
    if kind == FAILED:
        return error_from_json(_fields(extra))
    if kind == USE_HTTP:
        return None
    raise ProtocolError("the reply does not fit the request")


def _fields(extra: bytes) -> dict[str, Any]:
    try:
        fields, _ = _decode_json(extra.decode())
    except ValueError as e:
        raise ProtocolError("the reply has malformed JSON") from e

    if not isinstance(fields, dict):
        raise ProtocolError("the reply has malformed JSON")
    return fields
