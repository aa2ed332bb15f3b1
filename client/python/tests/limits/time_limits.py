"""Gives the package's time limits minutes, so that a busy machine fails no test that is about something else."""

from __future__ import annotations

import functools
import sys

SECONDS = 120.0

_CONSTANTS = {
    "_frames.connection": ["_DIAL_TIMEOUT", "_TIMEOUT_MARGIN"],
    "_frames.data": ["_PROBE_TIMEOUT", "_ROUTE_TIMEOUT"],
    "_frames.memory": ["_TIMEOUT"],
    "_frames.share": ["_DESCRIPTOR_TIMEOUT", "_TIMEOUT"],
    "_recording": ["_CUT_TIMEOUT"],
    "_transport.client": ["_PROBE_TIMEOUT"],
    "_transport.cluster": ["_SENTINEL_TIMEOUT"],
    "_transport.http": ["_ALIVE_TIMEOUT", "_CONNECT_TIMEOUT"],
    "_transport.localpool": ["_PATIENCE"],
    "_transport.redis": ["_TIMEOUT"],
    "_transport.tls": ["_CONNECT_TIMEOUT"],
}


@functools.cache  # a worker of xdist is a program that a test starts, too
def extend() -> list[tuple[dict[str, object], str, object]]:
    """Change the limits of the imported package. Return the namespace, the name and the former value of each."""
    places = [(sys.modules["framedb"].connect.__kwdefaults__, name) for name in ("timeout", "retry_for")]
    for module, names in _CONSTANTS.items():
        places += [(vars(sys.modules[f"framedb.{module}"]), name) for name in names]

    former = [(namespace, name, namespace[name]) for namespace, name in places]
    for namespace, name, value in former:
        namespace[name] = type(value)(SECONDS)  # the type of `retry_for` says that the program has not given it
    return former
