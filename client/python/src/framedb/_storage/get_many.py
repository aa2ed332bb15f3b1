"""Many objects in one request. internal/transfer/objectstream describes and writes the answer."""

from __future__ import annotations

import contextlib
import http.client
import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import Any

from .._errors import Error, NotFoundError, error_from_json, invalid
from .._transport.client import Client
from .._transport.http import Agent
from .._transport.localconn import MAX_KEY
from . import connection as local_connection
from .object_values import check_utf8

_MAX_KEYS = 1000
_MAX_LINE = 64 << 10
_CONTENT_TYPE = "application/vnd.framedb.objects"
_ABOUT_ONE_KEY = ("not_found", "invalid_argument", "forbidden", "conflict", "precondition_failed", "corrupt")


def get_many(
    client: Client, instance: str, target: str, keys: Iterable[str], get: Callable[[str], bytes]
) -> list[bytes | Error]:
    """Return the bytes or the error of each key. `get` reads an object that the batch does not bring.

    `instance` is the path of the instance's objects, and `target` that of the request over HTTP.
    """
    wanted = list_of_keys(keys)
    found: dict[str, bytes | Error] = {key: error for key in wanted if (error := unsendable(key))}
    for start in range(0, len(wanted), _MAX_KEYS):
        page = [key for key in dict.fromkeys(wanted[start : start + _MAX_KEYS]) if key not in found]
        if page:
            found.update(client.run(partial(local_connection.get_many, instance, page)))
        if rest := [key for key in page if key not in found]:
            found.update(_ask(client, target, rest))

        for key in page:
            result = found.get(key)
            if result is None or (isinstance(result, Error) and not is_about_one_key(result)):
                found[key] = _get_alone(get, key)

    return [found[key] for key in wanted]


def list_of_keys(keys: Iterable[str]) -> list[str]:
    """Return the argument `keys` as a list. Raises InvalidArgumentError unless it has only texts."""
    if isinstance(keys, (str, bytes)) or not isinstance(keys, Iterable):
        raise invalid("keys", f"{keys!r:.100} is not a list of keys: give one such as ['a.jpg', 'b.jpg']")

    wanted = list(keys)
    for key in wanted:
        if not isinstance(key, str):
            raise invalid("keys", f"{key!r:.100} is not a key: give a text")
    return wanted


def unsendable(key: str) -> Error | None:
    """Return the error of a key that would spoil the whole request."""
    try:
        check_utf8("key", key)
    except Error as e:
        return e

    size = len(key.encode())
    return invalid("key", f"it has {size} bytes: at most {MAX_KEY} are allowed") if size > MAX_KEY else None


def is_about_one_key(error: Error) -> bool:
    """Report whether the calls for other keys may succeed after this error."""
    return error.code in _ABOUT_ONE_KEY and error.field != "framedb_id"


def _get_alone(get: Callable[[str], bytes], key: str) -> bytes | Error:
    """Get an object by itself. Such a download takes any size, resumes, and learns why it fails."""
    try:
        return get(key)
    except Error as e:
        if not is_about_one_key(e):
            raise
        return e


def _ask(client: Client, target: str, keys: Sequence[str]) -> dict[str, bytes | Error]:
    """Return what one request brings. That is nothing with an agent that lacks the route."""
    body = json.dumps({"keys": keys}, ensure_ascii=False).encode()
    try:
        agent, connection, response = client.run(partial(_open, target, body, client.settings.timeout))
    except NotFoundError as e:
        if e.field:
            raise
        return {}

    try:
        return dict(_entries(response)) if response.headers.get("Content-Type") == _CONTENT_TYPE else {}
    finally:
        agent.release(connection, response)


def _open(target: str, body: bytes, timeout: float, agent: Agent) -> tuple[Agent, Any, http.client.HTTPResponse]:
    return agent, *agent.open("POST", target, body, {"Content-Type": "application/json"}, timeout)


def _entries(response: http.client.HTTPResponse) -> Iterator[tuple[str, bytes | Error]]:
    """Yield the objects and their errors until the response ends or breaks."""
    with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
        while line := response.readline(_MAX_LINE):
            fields = json.loads(line)
            data = response.read(fields["size"])
            if len(data) < fields["size"]:
                return

            yield fields["key"], error_from_json(fields["error"]) if "error" in fields else data
        response.read()  # only this frees the connection if the answer has a length
