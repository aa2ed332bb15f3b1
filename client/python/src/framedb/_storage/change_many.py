"""Changes of many objects in one request. It is never repeated if it may have arrived: that could hit newer objects."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from .._errors import Error, error_from_json
from .._transport.client import Client
from .._transport.http import Agent
from .get_many import is_about_one_key, list_of_keys, unsendable
from .object_values import ObjectInfo, check_key

_MAX_DELETES = 1000
_MAX_MOVES = 500  # the longest keys fit into a request


def delete_many(client: Client, target: str, keys: Iterable[str]) -> list[Error | None]:
    """Return the error of each key, or None. `target` is the path of the request."""
    wanted = list_of_keys(keys)
    found = {key: unsendable(key) for key in wanted}
    sendable = [key for key, error in found.items() if error is None]

    for start in range(0, len(sendable), _MAX_DELETES):
        page = sendable[start : start + _MAX_DELETES]
        results = _post(client, target, {"keys": page}, {})
        found.update(zip(page, _errors(results), strict=True))
    return [found[key] for key in wanted]


def move_many(
    client: Client, target: str, pairs: Sequence[tuple[str, str]], into: str, condition: Mapping[str, str]
) -> Iterator[ObjectInfo | Error]:
    """Move each key to its new key, and yield the copy or the error. `target` is the path of the request."""
    for pair in pairs:
        check_key(pair[0])
        check_key(pair[1])

    for start in range(0, len(pairs), _MAX_MOVES):
        moves = [{"key": key, "new_key": new_key} for key, new_key in pairs[start : start + _MAX_MOVES]]
        results = _post(client, target, {"into": into, "moves": moves}, condition)
        for result, error in zip(results, _errors(results), strict=True):
            yield error or ObjectInfo.of(result["copy"])


def _errors(results: list[dict[str, Any]]) -> list[Error | None]:
    """Return the error of each result. Raise one that concerns all keys, and an unknown outcome before any other."""
    errors = [error_from_json(result["error"]) if "error" in result else None for result in results]
    if general := [error for error in errors if error and not is_about_one_key(error)]:
        raise next((error for error in general if error.code == "outcome_unknown"), general[0])
    return errors


def _post(client: Client, target: str, request: object, condition: Mapping[str, str]) -> list[dict[str, Any]]:
    body = json.dumps(request, ensure_ascii=False).encode()
    headers = {"Content-Type": "application/json", "Content-Length": str(len(body)), **condition}

    def send(agent: Agent) -> Any:
        # An iterator makes the request an upload, whose answer may take longer than the timeout.
        return agent.request("POST", target, iter([body]), headers, client.settings.timeout, once=True).json()

    results: list[dict[str, Any]] = client.run(send, mutates=True, once=True)["results"]
    return results
