"""A long request, whose agent answers with a line of JSON for each step, and one for the result."""

from __future__ import annotations

import http.client
import json
from collections.abc import Callable, Mapping
from typing import Any

from .._errors import error_from_json
from .client import Client
from .http import Agent, NoResponseError

_HEARTBEAT = 15.0  # the longest pause between an agent's lines, in seconds


def run_work(
    client: Client, target: str, request: Mapping[str, Any] | None, show: Callable[[Mapping[str, int]], object]
) -> Any:
    """Return the result of work that is safe to repeat. It begins again if its agent fails."""
    body = None if request is None else json.dumps(request).encode()
    headers = {} if request is None else {"Content-Type": "application/json"}

    def attempt(agent: Agent) -> Any:
        connection, response = agent.open("POST", target, body, headers, client.settings.timeout + _HEARTBEAT)
        try:
            while True:
                line = _read_line(agent, response)
                if "failure" in line:
                    raise error_from_json(line["failure"])
                if "result" in line:
                    return line["result"]
                show(line["progress"])
        finally:
            connection.close()

    return client.run(attempt)


def _read_line(agent: Agent, response: http.client.HTTPResponse) -> dict[str, Any]:
    try:
        line: dict[str, Any] = json.loads(response.readline())
    except (OSError, http.client.HTTPException, ValueError) as e:
        raise NoResponseError(agent, e, sent=True) from e
    return line
