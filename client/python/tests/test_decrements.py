"""Decrements of a moved source and the delete channel, under faults that a real agent rarely shows."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

import framedb
from framedb._frames.decrements import Batch, Decrementer, checked
from framedb._frames.delete_channel import DeleteChannel
from framedb._frames.moves import Moves

KEY = "ref__gate?1?1__0"


def route(cluster: str, tag: str = "near") -> Any:
    return SimpleNamespace(tag=tag, cluster=SimpleNamespace(name=cluster))


def batch() -> Batch:
    return Batch([checked("gate", KEY, 1, [])])


def answer(missing: bool) -> Mock:
    return Mock(json=lambda: {"results": [{"key": KEY, "missing": missing}]})


class MovedSource:
    """A source that has moved from the cluster "old" to "new". Its requests get `answers` in order."""

    def __init__(self, *answers: Mock | framedb.Error) -> None:
        self.client = Mock(request=Mock(side_effect=answers))
        self.data = Mock(moves=Moves(), route=Mock(return_value=route("new")), reading_tag=lambda r: r.tag)
        self.data.moves.record("gate", [route("old")], [route("new")])
        self.apply = Decrementer(self.client, self.data, "gate").apply


def test_decrement_asks_no_previous_cluster_for_a_frame_that_it_found() -> None:
    source = MovedSource(answer(missing=False))
    source.apply(batch())
    assert source.client.request.call_count == 1


def test_decrement_keeps_its_node_tag_in_a_retry() -> None:
    source = MovedSource(framedb.OutcomeUnknownError("lost"), answer(missing=False))
    retried = batch()
    with pytest.raises(framedb.OutcomeUnknownError):
        source.apply(retried)

    source.data.route.return_value = route("far", "other")
    source.apply(retried)
    assert source.client.request.call_args.kwargs["json_body"]["node_tag"] == "near"


def test_decrement_reports_a_lost_answer_of_the_previous_cluster() -> None:
    source = MovedSource(answer(missing=True), answer(missing=True), framedb.OutcomeUnknownError("lost"))
    with pytest.raises(framedb.OutcomeUnknownError):
        source.apply(batch())


def test_decrement_reports_an_agent_that_fails_between_two_clusters() -> None:
    source = MovedSource(answer(missing=True), answer(missing=True), framedb.UnavailableError("away"))
    source.client.current.side_effect = framedb.UnavailableError("away")
    with pytest.raises(framedb.OutcomeUnknownError):
        source.apply(batch())


def test_previous_cluster_is_skipped_after_a_failure(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("framedb._frames.moves._SUSPENSION", 3600.0)
    source = MovedSource(answer(missing=True), answer(missing=True), framedb.UnavailableError("down"))
    source.apply(batch())
    assert source.data.moves.previous("gate", "near") == []


def test_previous_clusters_are_those_of_one_node_tag() -> None:
    moves = MovedSource().data.moves
    assert moves.previous("gate", "near") == [route("old")]
    assert moves.previous("gate", "other") == []


def test_delete_channel_takes_a_timeout_for_an_unknown_outcome(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("framedb._frames.delete_channel._UNKNOWN_RETRY_FOR", 0.0)
    timeout = framedb.UnavailableError("late")
    timeout.code = "timeout"
    reports: list[str] = []

    channel = DeleteChannel(Mock(side_effect=[timeout, None]), reports.append)
    channel.put(batch())
    channel.flush(120)
    assert reports == ["dropping 1 decrements: late"]
