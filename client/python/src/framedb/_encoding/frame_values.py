"""What a job's function has returned for a frame, as the `meta` of a line of JSON."""

from __future__ import annotations

import base64
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from .answers import MAX_ANSWER
from .forms import BASE64, Place, insert_part, is_file, known_meta, rows_of_table, split_as_lists, table_library
from .names import are_fields, names_of


def frame_meta(value: Any) -> Mapping[str, Any]:
    """Return a dict for any value. What has no fields of its own is in `value`. Raises InvalidArgumentError."""
    if isinstance(value, Mapping):
        return value
    if are_fields(names := names_of(value)):
        return dict(zip(names, value, strict=True))

    if library := table_library(value):
        return {"value": rows_of_table(value, library)}
    if is_file(value):
        return {"value": _read(value)}

    plain, blobs = split_as_lists(value)
    top = {"value": plain}
    for place, blob in blobs.items():
        insert_part(top, ("value", *place), blob)

    meta = known_meta(top["value"])
    return top if meta is None else meta


def _read(value: Any) -> Any:
    """Read no more of a file than shows that it is too large."""
    with Path(value).open("rb") if isinstance(value, os.PathLike) else value as file:
        if file.seekable():
            file.seek(0)
        return file.read(MAX_ANSWER + 1)


def with_texts(meta: Mapping[str, Any]) -> tuple[Any, list[Place]]:
    """Return a meta as JSON holds it, with a text for bytes and images. Also return the places of those."""
    plain, blobs = split_as_lists(meta)
    for place, blob in blobs.items():
        insert_part(plain, place, BASE64 + base64.b64encode(blob).decode())
    return plain, list(blobs)
