"""Where a source writes to on one node tag."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._transport.cluster import Cluster
from .metadata import parse


class Route:
    """One mapping of a source, with its cluster's connections."""

    def __init__(self, fields: Mapping[str, Any], cluster: Cluster) -> None:
        self.tag = str(fields["node_tag"])
        self.metadata = metadata = parse(fields.get("metadata"))
        self.groups, self.ref_count, self.sizes = metadata.groups, metadata.ref_count, metadata.sizes
        self.local = metadata.local
        self.cluster = cluster
