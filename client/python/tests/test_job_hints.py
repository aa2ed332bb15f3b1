"""What a job says to a new user."""

from __future__ import annotations

import pytest

import framedb
from framedb._jobs.chain import warn_of_earlier_steps


def test_job_on_another_url_advises_s3(db: framedb.FrameDB) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match=r"is a URL.*s3://BUCKET") as refused:
        db.job("s3a://key:hidden@lake/raw/", "words")
    assert "hidden" not in str(refused.value)


def test_earlier_steps_count_one_object_in_the_singular(caplog: pytest.LogCaptureFixture) -> None:
    warn_of_earlier_steps("second", {"earlier_left": 1, "earlier_job": "first"}, "framedb job status jobs")
    assert "no result for 1 object (1 left" in caplog.text


def test_shard_from_the_environment_is_not_called_out_of_range(db: framedb.FrameDB) -> None:
    for shard, want in (("0", "2"), "'2' is a str, not an int"), ((2, 2), "2 is out of range"):
        with pytest.raises(framedb.InvalidArgumentError, match=want):
            db.job("corpus/docs/", "words").run(len, shard=shard)


def test_export_of_a_recording_refuses_a_url(db: framedb.FrameDB) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match=r"path: .* is a URL"):
        db.recording("gate").job("people", fps=1).export("s3://lake/out.csv")
