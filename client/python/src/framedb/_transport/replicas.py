"""The wait for replicas of a put, a delete, a frame or a decrement."""

from __future__ import annotations

import re
import time

from .._errors import OutcomeUnknownError, UnavailableError, invalid
from .cluster import Cluster
from .redis import Connection, RedisError

_LIMIT = 10.0  # seconds for a small write
_MIN_RATE = 10 << 20  # bytes per second
_STEP = 250  # milliseconds of one WAIT; between two, a write notices that the cluster has shrunk
_MAX_LAG = 5  # seconds of silence after which the only replica counts as offline
_ONLINE_REPLICA = re.compile(rb"state=online,offset=[1-9]\d*,lag=(\d+)")  # at offset 0, it still loads its copy


def ack_level(replicas: int | None) -> str:
    """Return the value of `ack` that makes an agent wait for replicas, or "" for the default."""
    if replicas is None:
        return ""
    if type(replicas) is not int or replicas < 0:
        raise invalid("replicas", f"{replicas!r} is not a number of replicas: give 0 or more")
    return f"replicated:{replicas}" if replicas else "master"


def replicated(target: str, replicas: int | None) -> str:
    """Return a request's path with the query that makes the agent wait for replicas."""
    ack = ack_level(replicas)
    return f"{target}?ack={ack}" if ack else target


def await_replicas(cluster: Cluster, connection: Connection, size: int, replicas: int | None = None) -> None:
    """Wait until enough replicas have the `size` bytes that the connection has written.

    The rule is that of Go's replicawait.Write. A write needs half of the members as replicas, rounded down. A caller
    may ask for more, or with 0 for none. With two members, a write waits only while the replica is online.

    Raises UnavailableError with the field "replicas", and OutcomeUnknownError.
    """
    if replicas == 0:
        return

    limit = _LIMIT + size // _MIN_RATE
    deadline = time.monotonic() + limit
    while needed := max(replicas or 0, (members := _joined_members(cluster)) // 2):
        try:
            if members == 2 and replicas is None and not _has_online_replica(connection):
                return
            count = connection.execute("WAIT", needed, _STEP)
        except (RedisError, OSError) as e:  # a retry would write again
            raise OutcomeUnknownError(f"cluster {cluster.name}: the wait for replicas was interrupted: {e}") from e

        if count >= needed:
            return
        if time.monotonic() > deadline:
            message = f"the master has the write, but {count} of {needed} replicas confirmed it within {limit:g} s"
            raise UnavailableError(message, field="replicas")
        cluster.recheck()


def _joined_members(cluster: Cluster) -> int:
    members = cluster.members
    return int(members[0].get("joined_members") or len(members)) if members else 0


def _has_online_replica(connection: Connection) -> bool:
    info = bytes(connection.execute("INFO", "replication"))
    if b"role:master" not in info:
        raise ConnectionError("the master has become a replica")
    return any(int(lag) < _MAX_LAG for lag in _ONLINE_REPLICA.findall(info))
