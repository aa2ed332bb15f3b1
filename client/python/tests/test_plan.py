from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

import framedb
from framedb._frames.metadata import parse
from framedb._frames.plan import plan
from framedb._values import Announcement, check_sizes

# The Go package reads the same file.
CASES = json.loads((Path(__file__).parents[3] / "internal/memory/framewrite/testdata/plan.json").read_text())


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["name"])
def test_plan_is_as_in_go(case: dict[str, Any]) -> None:
    mappings = {f"tag-{i}": parse(metadata) for i, metadata in enumerate(case["mappings"])}

    def put() -> dict[str, list[str]]:
        check_sizes(case["sizes"])
        return plan("cam", mappings, case["sizes"], Announcement(None, "", case.get("meta")).meta)

    if "refused" in case:
        with pytest.raises(framedb.Error) as raised:
            put()
        assert {"code": raised.value.code, "field": raised.value.field.replace("images", "sizes")} == case["refused"]
        return
    writes = put()
    got = [
        {"sizes": writes[tag], "count": m.ref_count, "announce": m.groups} if tag in writes else None
        for tag, m in mappings.items()
    ]
    assert got == [write and {"announce": False, **write} for write in case["writes"]]
