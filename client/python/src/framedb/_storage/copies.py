"""Copies that the agent makes."""

from __future__ import annotations

import re
from collections.abc import Mapping

from .._transport.client import Client
from .._transport.http import Agent
from .._transport.replicas import replicated
from .object_values import ObjectInfo, is_conditional

MEMBER_SUFFIX = re.compile(r"(?<=.)-redis-node-(0|[1-9][0-9]*)\Z")
"""What a member's ID has after the name of its cluster."""


def place(framedb_id: str, key: str) -> str:
    """Return a name for an object that is the same through a cluster and through each of its members."""
    return f"{MEMBER_SUFFIX.sub('', framedb_id)}/{key}"


def copy(client: Client, source: str, target: str, condition: Mapping[str, str], replicas: int | None) -> ObjectInfo:
    """Copy `source`, which is an ID and an escaped key, to the object of the route `target`."""
    target = replicated(target, replicas)
    headers = {"X-Framedb-Copy-Source": source, "Content-Length": "0", **condition}

    def send(agent: Agent) -> ObjectInfo:
        # An iterator makes the request an upload, whose answer may take longer than the timeout.
        response = agent.request("PUT", target, iter(()), headers, client.settings.timeout)
        return ObjectInfo.of(response.json())

    return client.run(send, mutates=True, once=is_conditional(headers))
