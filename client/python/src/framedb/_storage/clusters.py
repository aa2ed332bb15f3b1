"""Create one cluster, or one on each node of a tag."""

from __future__ import annotations

import hashlib
import logging
import re
from typing import Any

from .._errors import ConflictError, error_from_json, invalid
from .._transport.client import Backoff, Client, path
from .copies import MEMBER_SUFFIX

_log = logging.getLogger("framedb")

_MAX_NAME = 40
_LABEL = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?")
_SIZE = re.compile(r"([0-9]{1,19}(?:\.[0-9]{1,19})?) *(?:([kKMGTP])|([KMGTP])i)?B?")


def parse_size(field: str, size: str | int) -> int:
    """Return the bytes of a size such as 1048576, "4GiB", "4Gi" or "2 GB"."""
    match = _SIZE.fullmatch(str(size))
    if not match:
        raise invalid(field, f"{size!r} is not a size: give bytes, or a number with KiB, MiB, GiB, kB, MB or GB")

    number, decimal, binary = match.groups()
    power = " KMGTP".index((decimal or binary or " ").upper())
    return int(float(number) * (1024 if binary else 1000) ** power)


def create(client: Client, spec: dict[str, Any], wait: float) -> Any:
    """Create a cluster, and return its record when it is ready. With a `wait` of 0, return it at once."""
    query = {"wait": f"{round(wait * 1000)}ms"}
    return client.request("POST", path("clusters"), json_body=spec, query=query, wait=wait).json()


def create_on_each_node(client: Client, spec: dict[str, Any], wait: float) -> list[Any]:
    """Create the clusters that the nodes of the tag lack, and return the records of all."""
    prefix, tag = spec["name"], spec["node_tag"]
    if spec.get("across_nodes"):
        raise invalid("each_node", "give each_node or across_nodes, not both")
    if not _is_name(prefix):
        raise invalid("name", f"{prefix!r} is not a name: give up to {_MAX_NAME} lower-case letters, digits and '-'")

    status = client.request("GET", path("status")).json()
    nodes = {name_on_node(prefix, node): node for node in _usable_nodes(status["members"], tag)}
    existing = {cluster["name"]: cluster for cluster in status.get("clusters") or ()}
    persistent = {instance["framedb_id"] for instance in status.get("storage") or ()}

    for name, node in nodes.items():
        old = existing.get(name)
        if name in persistent or (old and (old.get("node"), old["node_tag"]) != (node, tag)):
            message = f"{name} exists already, and is not the cluster of node {node} on {tag!r}: choose another name"
            raise ConflictError(message, code="already_exists", field="name")
        if old and old["status"]["phase"] == "removing":
            raise ConflictError(f"cluster {name} is being removed: repeat the call when it is gone")

    for name, node in nodes.items():
        if name not in existing:
            create(client, spec | {"name": name, "node": node}, wait=0)

    backoff = Backoff(wait)
    while True:
        clusters = [cluster for cluster in client.request("GET", path("clusters")).json() if cluster["name"] in nodes]
        late = [cluster["name"] for cluster in clusters if cluster["status"]["phase"] != "ready"]
        if not late or not wait:
            return clusters
        if not backoff.wait():
            message = f"{', '.join(late)}: not ready after {wait:g} s; the creation continues"
            raise error_from_json({"code": "timeout", "message": message})


def name_on_node(prefix: str, node: str) -> str:
    """Return PREFIX-NODE, or a shortened form with a hash. It must equal `Name` in internal/lib/eachnode."""
    name = f"{prefix}-{node}"
    if _is_name(name) and not MEMBER_SUFFIX.search(name):
        return name

    suffix = "-h" + hashlib.sha256(name.encode()).hexdigest()[:8]
    return name.partition(".")[0][: _MAX_NAME - len(suffix)].rstrip("-") + suffix


def _is_name(name: str) -> bool:
    return len(name) <= _MAX_NAME and bool(_LABEL.fullmatch(name))


def _usable_nodes(members: list[dict[str, Any]], tag: str) -> list[str]:
    nodes = []
    for member in (member for member in members if tag in (member.get("tags") or ())):
        if member.get("alive") and not member.get("draining"):
            nodes.append(member["name"])
        else:
            _log.warning("node %s gets no cluster, because it is down or draining", member["name"])

    if not nodes:
        message = f"no live node that is not draining carries {tag!r}: label one, or start an agent with that tag"
        raise ConflictError(message, code="no_live_node", field="node_tag")
    return nodes
