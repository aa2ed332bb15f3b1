"""Create, list, change and remove buckets."""

from __future__ import annotations

import os
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from .._errors import invalid
from .._transport.client import Client, path
from .bucket_check import BucketCheck, check_bucket


@dataclass(frozen=True)
class Bucket:
    """A persistent instance that keeps its large objects as files. `FrameDB.objects` takes its name."""

    name: str
    state: str
    """One of "creating", "ready", "degraded", "removing", "unknown", and "unreachable" if it did not answer."""
    reason: str
    """Why it is not ready, or ""."""
    bytes: int | None
    """The size of all objects. None after a change, and if it did not answer."""
    size: str
    """Its limit, such as "500Gi", or ""."""
    node: str
    """The node that keeps the files, or "" if `store` does, or three nodes do."""
    store: str
    set: str
    """The name that it shares with the buckets of other nodes, or ""."""
    copies: int | None
    """1 or 3, or None if a store and a database keep copies that FrameDB cannot count."""
    complete_copies: int | None = None
    """How many of three copies have all objects."""


def _size(size: str | int | None) -> str:
    """Give a number its unit, because the agent refuses a small size without one."""
    if not size:
        return ""
    return size if isinstance(size, str) else f"{size}B"


def _bucket(fields: dict[str, Any]) -> Bucket:
    status, bodies = fields["status"], fields["bodies"]
    unreachable = fields.get("unreachable", "") if status["phase"] in ("ready", "unknown") else ""

    return Bucket(
        name=fields["framedb_id"],
        state="unreachable" if unreachable else status["phase"],
        reason=unreachable or status.get("reason", ""),
        bytes=fields.get("bytes"),
        size=bodies.get("size", ""),
        node=bodies.get("node", ""),
        store=bodies.get("store", ""),
        set=bodies.get("set", ""),
        copies=fields.get("copies"),
        complete_copies=status.get("complete_copies", 0) if fields.get("copies", 0) > 1 else None,
    )


def _given(**options: Any) -> dict[str, Any]:
    """Return the options that are set."""
    return {name: value for name, value in options.items() if value}


class BucketCalls:
    """The calls of `FrameDB` that manage buckets. The name of a set stands for all its members."""

    _client: Client

    def buckets(self, name: str = "") -> list[Bucket]:
        """Return all buckets, or those of a name. Raises NotFoundError for an unknown name."""
        target = path("buckets", name) if name else path("buckets")
        return [_bucket(b) for b in self._client.request("GET", target).json()]

    def create_bucket(
        self,
        name: str,
        *,
        size: str | int | None = None,
        node_tag: str = "",
        each_node: bool = False,
        store: str = "",
        external: str = "",
        password: str = "",
        node: str = "",
        engine: str = "",
        identity: str = "",
        external_user: str = "",
        external_database: str = "",
        external_tls: bool = False,
        external_ca: str | os.PathLike[str] = "",
        backup: str = "",
        backup_target: str = "",
        backup_keep: int = 0,
        copies: int = 1,
        wait: float = 120.0,
    ) -> list[Bucket]:
        """Create a bucket, by default on the agent's node, and wait until it is ready.

        `size` limits it, in bytes or like "500Gi". `each_node` creates NAME-NODE on each node of the tag, so the
        result is a list. `store` names an S3 store of the agents' configuration for the files. `external` has the
        addresses of a database for the names, separated by commas, and `password` is that of its user.

        With `copies=3`, three nodes of the tag each keep all objects. `update_storage` adds the copies later.
        The other options are the flags of `framedb bucket create`. `external_ca` is the path of a PEM file.
        `backup` is a schedule such as "@daily", and needs a `backup_target`.

        Raises ConflictError if the name is taken.
        """
        spec: dict[str, Any] = {"size": _size(size), "node_tag": node_tag, "each_node": each_node, "store": store}
        spec |= _given(node=node, engine=engine, identity=identity, copies=0 if copies == 1 else copies)

        login = _given(user=external_user, database=external_database, tls=external_tls, ca=external_ca)
        if login and not external:
            raise invalid(f"external_{next(iter(login))}", "it is for an external database: give external, too")
        if external_ca:
            with open(external_ca, encoding="utf-8-sig") as file:
                login |= {"tls": True, "ca": file.read()}
        if external:
            address, _, fallbacks = external.partition(",")
            spec["external"] = {"address": address, "fallbacks": fallbacks, **login}

        if plan := _given(schedule=backup, target=backup_target, keep=backup_keep):
            spec["backup"] = plan

        created = self._change_buckets("POST", path("buckets"), {"name": name, "password": password, **spec}, wait)
        return [_bucket(b) for b in created["buckets"]]

    def update_bucket(self, name: str, *, size: str | int | None, wait: float = 120.0) -> list[Bucket]:
        """Change the size of a bucket. None removes the limit."""
        changed = self._change_buckets("PATCH", path("buckets", name), {"size": _size(size)}, wait)
        return [_bucket(b) for b in changed]

    def move_bucket(self, name: str, to: str, *, single: bool = False, wait: float = 120.0) -> Bucket:
        """Move a bucket with one copy to the node `to`. After `wait` seconds, it raises an error and the move goes on.

        The bucket pauses while its database is copied. `single` takes it out of its set. Of three copies,
        `move_storage` replaces one.
        """
        moved = self._change_buckets("POST", path("storage", name, "move"), _given(to=to, single=single), wait)
        return _bucket({"copies": 1, **moved})

    def remove_bucket(self, name: str, *, wait: float = 60.0) -> None:
        """Remove a bucket with its objects, and wait until it is gone."""
        self._change_buckets("DELETE", path("buckets", name), None, wait)

    def check_bucket(self, name: str, progress: Callable[[int, int], object] | None = None) -> list[BucketCheck]:
        """Read all objects of a bucket, or of each member of a set or of three copies, and return a report for each.

        Damage raises nothing: look at each report's `ok`. `progress` gets the bytes that were checked, and their total.
        Raises NotFoundError.
        """
        return check_bucket(self._client, name, progress)

    def _change_buckets(self, method: str, target: str, body: dict[str, Any] | None, wait: float) -> Any:
        query = {"wait": f"{round(wait * 1000)}ms"}
        return self._client.request(method, target, json_body=body, query=query, wait=wait).json()
