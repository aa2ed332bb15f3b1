"""The wait for replicas of a put, a delete or a decrement."""

from __future__ import annotations

from .._errors import UnavailableError, invalid
from .http import Response


def replicated(target: str, replicas: int) -> str:
    """Return a request's path with the query that makes the agent wait for replicas."""
    if type(replicas) is not int or replicas < 0:
        raise invalid("replicas", f"{replicas!r} is not a number of replicas: give 0 or more")
    return f"{target}?ack=replicated:{replicas}" if replicas else target


def confirmed(response: Response, replicas: int) -> Response:
    """Return a response that confirms the replicas. An older agent ignores the query, and confirms none."""
    if replicas and int(response.headers.get("X-Framedb-Replicas") or 0) < replicas:
        raise UnavailableError(
            "the master has the write, but the agent has not waited for replicas",
            field="replicas",
            remedy="upgrade the agent",
        )
    return response
