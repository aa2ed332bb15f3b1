from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

import framedb
from framedb._frames.metadata import parse
from framedb._transport.client import path

# The Go package reads the same file. Python has no use for "history" and "back_pressure".
CASES = json.loads((Path(__file__).parents[3] / "internal/memory/metadata/testdata/cases.json").read_text())


@pytest.mark.parametrize("case", CASES, ids=lambda case: json.dumps(case["metadata"]))
def test_metadata_are_read_as_in_go(case: dict[str, Any]) -> None:
    got = parse(case["metadata"])
    assert (got.sizes, got.ref_count, got.groups) == (
        case.get("sizes", []),
        case.get("ref_count", 1),
        case.get("groups", False),
    )
    assert type(got.ref_count) is int
    assert list(got.unusable) == [name for name in case.get("unusable", []) if name not in ("history", "back_pressure")]


def map_with(db: framedb.FrameDB, source: str, template: str, metadata: dict[str, Any]) -> None:
    tag = db._data.route(template).tag
    db._client.request("POST", path("sources", source, "mappings"), json_body={"node_tag": tag, "metadata": metadata})


def test_put_reads_a_count_given_as_text(db: framedb.FrameDB, source: str) -> None:
    map_with(db, source + "-text", source, {"ref_count": "2.0"})
    db.put(source + "-text", {"8x8": b"data"})
    assert [frame.count for frame in db.frames(source + "-text")] == [2]


def test_put_refuses_unusable_metadata(db: framedb.FrameDB, source: str) -> None:
    map_with(db, source + "-bad", source, {"ref_count": "two"})
    with pytest.raises(framedb.ConflictError, match='"ref_count" must be a whole number'):
        db.put(source + "-bad", {"8x8": b"data"})
    assert list(db.frames(source + "-bad")) == []
