"""Checking a bucket."""

from __future__ import annotations

from pathlib import Path

import pytest
from agents import Agent

import framedb


def test_check_names_damage_and_the_listing_shows_it(agent: Agent) -> None:
    with framedb.connect(agent.addr, retry_for=120) as db:
        tag = db._client.request("GET", "/v1/clusters/alpha").json()["node_tag"]
        spec = {"name": "checked", "node_tag": tag}
        db._client.request("POST", "/v1/buckets", query={"wait": "2m"}, json_body=spec, wait=120)
        try:
            bucket = db.objects("checked")
            bucket.put("large", bytes(200_000))
            bucket.put("small", b"12345")
            assert db.check_bucket("checked") == [framedb.BucketCheck("checked", objects=2, bytes=200_005)]

            with bucket.local("large", unguarded=True) as path:
                Path(path).resolve().unlink()
            (report,) = db.check_bucket("checked")

            assert (report.ok, report.objects, report.damaged) == (False, 1, 1)
            assert "is missing" in report.first_damaged["large"]
            assert [o.damaged for o in bucket.list()] == [True, False]
        finally:
            db._client.request("DELETE", "/v1/buckets/checked", query={"wait": "2m"}, wait=120)

        with pytest.raises(framedb.NotFoundError):
            db.check_bucket("checked")
