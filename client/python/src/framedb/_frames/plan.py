"""What each mapping of a source gets of a frame, by the rules of Plan in the Go package internal/memory/framewrite."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from .._errors import ConflictError, invalid
from .metadata import Metadata


def plan(
    source: str, mappings: Mapping[str, Metadata], sizes: Collection[str], meta: str, addr_flag: str = ""
) -> dict[str, list[str]]:
    """Return the sizes to store on each node tag, or refuse the frame. Tags on which nobody reads are left out."""
    for tag, metadata in mappings.items():
        for name, expected in metadata.unusable.items():
            raise ConflictError(
                f'cannot use the mapping on node tag {tag}: "{name}" must be {expected}',
                field="metadata",
                remedy=f"framedb source metadata {source} --node-tag {tag}{addr_flag}",
            )
    if meta and not any(metadata.groups for metadata in mappings.values()):
        raise ConflictError(
            f"source {source} has no consumer groups, so meta would never be delivered",
            field="meta",
            remedy=f"framedb source metadata {source} --groups{addr_flag}",
        )
    writes = {tag: list(dict.fromkeys(m.sizes)) or sorted(sizes) for tag, m in mappings.items() if m.ref_count > 0}
    for tag, wanted in writes.items():
        if missing := [size for size in wanted if size not in sizes]:
            raise invalid("images", f"node tag {tag} wants the size {missing[0]}, which is not given")
    return writes
