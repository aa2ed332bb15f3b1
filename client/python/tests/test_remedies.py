"""Errors give advice that helps in their situation."""

from __future__ import annotations

import json
import re

import pytest
from agents import ROOT

import framedb
from framedb._encoding import imagefiles
from framedb._jobs.bad_input import EXTENSIONS
from framedb._jobs.causes import cause_of
from framedb._jobs.frames import read_frames


@pytest.mark.parametrize(("value", "is_row"), [(framedb.JobRow(None, 0, {}), True), (object(), False)])
def test_row_that_json_refuses_is_shown_as_a_dict(value: object, is_row: bool) -> None:
    with pytest.raises(TypeError) as caught:
        json.dumps([value])
    assert ["json.dumps(dict(row))" in text for text in cause_of(caught.value).values()] == [is_row] * 2


def test_heic_names_the_package_that_the_extra_installs() -> None:
    (package,) = re.findall(r'"(\w+-heif)>=', (ROOT / "client/python/pyproject.toml").read_text())
    assert package == "pillow-heif"
    assert f"pip install {package}" in imagefiles.REMEDIES[imagefiles.HEIC]


@pytest.mark.parametrize(
    ("kind", "key", "helps"),
    [("video", "cut.MP4", False), ("video", "a.xml", True), ("image", "cut.pgm", False), ("image", "a.xml", True)],
)
def test_kind_is_suggested_only_if_it_leaves_the_file_out(kind: str, key: str, helps: bool) -> None:
    data = b"\0\0\0\x20ftypisom"
    item = framedb.JobItem(None, {"key": key, "size": len(data), "bucket": "b", "checksum": "", "inline": True}, data)
    with pytest.raises(framedb.Error) as caught:
        list(read_frames(item, 1, "") if kind == "video" else item.numpy())
    assert (f'kind="{kind}"' in str(caught.value)) == helps


def test_kinds_have_the_extensions_of_the_agent() -> None:
    source = (ROOT / "internal/lib/objectdir/kinds.go").read_text()
    for kind, extensions in EXTENSIONS.items():
        (case,) = re.findall(rf"case ([^:]*):\s*return wire.Kind{kind.title()}", source)
        assert re.findall(r"\w+", case) == extensions.split()
