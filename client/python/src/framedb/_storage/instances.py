"""Create, list, change and remove persistent instances."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from .._transport.client import Client, path


@dataclass(frozen=True)
class StorageMember:
    """One of the three copies of a persistent instance."""

    node: str
    active: bool
    """Only the active member takes queries."""
    complete: bool
    """It runs, and has all data."""
    reason: str
    """Why it is not complete, or ""."""


@dataclass(frozen=True)
class PersistentInstance:
    """A database on disk. `FrameDB.objects` takes its ID."""

    framedb_id: str
    node_tag: str
    phase: str
    """One of "creating", "ready", "degraded", "removing", and "unknown" while its node is down."""
    reason: str
    """Why it is not ready, or ""."""
    url: str
    """Where SQL programs reach it. With three copies, it changes with the active member."""
    copies: int
    """3 if FrameDB keeps three copies, and otherwise 1."""
    complete_copies: int | None
    """How many of three copies are complete. None for one copy."""
    members: tuple[StorageMember, ...]
    """Empty for one copy."""


def _member(fields: dict[str, Any]) -> StorageMember:
    return StorageMember(fields["node"], fields.get("active", False), fields["complete"], fields.get("reason", ""))


def _instance(fields: dict[str, Any]) -> PersistentInstance:
    status, copies = fields["status"], fields.get("copies") or 1

    return PersistentInstance(
        framedb_id=fields["framedb_id"],
        node_tag=fields["node_tag"],
        phase=status["phase"],
        reason=status.get("reason", ""),
        url=status.get("url", ""),
        copies=copies,
        complete_copies=status.get("complete_copies", 0) if copies > 1 else None,
        members=tuple(_member(member) for member in fields.get("members") or ()),
    )


class InstanceCalls:
    """The calls of `FrameDB` that manage persistent instances. After `wait` seconds they fail, and a change goes on."""

    _client: Client

    def persistent_instances(self) -> list[PersistentInstance]:
        """Return all persistent instances, including the buckets."""
        return [_instance(fields) for fields in self._client.request("GET", path("storage")).json()]

    def persistent_instance(self, framedb_id: str) -> PersistentInstance:
        """Return one persistent instance. Raises NotFoundError."""
        return _instance(self._client.request("GET", path("storage", framedb_id)).json())

    def create_storage(
        self, framedb_id: str, *, node_tag: str, copies: int = 1, password: str = "", wait: float = 120.0
    ) -> PersistentInstance:
        """Create a persistent instance, and wait until it is ready. For files, use `create_bucket` instead.

        With `copies=3`, three nodes of the tag each keep all data. The default `password` is the deployment's.
        Raises ConflictError if the ID is taken, or if the tag lacks the nodes.
        """
        spec = {"framedb_id": framedb_id, "node_tag": node_tag, "password": password, "copies": copies}
        return self._change_storage("POST", path("storage"), spec, wait)

    def update_storage(self, framedb_id: str, *, copies: int, wait: float = 120.0) -> PersistentInstance:
        """Give an instance three copies, and wait until they are complete. There is no way back to one."""
        return self._change_storage("PATCH", path("storage", framedb_id), {"copies": copies}, wait)

    def move_storage(
        self, framedb_id: str, from_node: str, to_node: str = "", *, force: bool = False, wait: float = 120.0
    ) -> PersistentInstance:
        """Replace one of three copies, and wait until all are complete.

        `to_node` may be the same node, and is by default a free node of the tag. Raises ConflictError unless the other
        two copies are complete. `force` goes ahead without them, and gives up the writes that only this copy has.
        """
        move = {"from": from_node, "to": to_node, "force": force}
        return self._change_storage("POST", path("storage", framedb_id, "move"), move, wait)

    def remove_storage(self, framedb_id: str, *, wait: float = 60.0) -> None:
        """Remove a persistent instance with its data, and wait until it is gone."""
        self._change_storage("DELETE", path("storage", framedb_id), None, wait)

    def _change_storage(self, method: str, target: str, body: dict[str, Any] | None, wait: float) -> PersistentInstance:
        query = {"wait": f"{round(wait * 1000)}ms"}
        return _instance(self._client.request(method, target, json_body=body, query=query, wait=wait).json())
