"""Where the first FrameDB's class finds FrameDB."""

from __future__ import annotations

from dataclasses import dataclass, field


@dataclass
class Env:
    """The arguments of `framedb.connect`. Missing ones come from the environment.

    Any object with some of these attributes works too.
    """

    addr: str | list[str] | None = None
    password: str | None = None
    token_file: str | None = None
    ca_file: str | None = None
    node_tags: list[str] = field(default_factory=list)
