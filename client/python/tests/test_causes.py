"""Errors that name their cause."""

from __future__ import annotations

import subprocess
import sys
from datetime import datetime, timedelta
from pathlib import Path

import pytest
from agents import Agent, program

import framedb
from framedb._transport.client import final_error
from framedb._video.period import period_query

# Root may open any socket, so the program becomes nobody after its imports.
WITHOUT_PERMISSION = """
import os, sys, framedb
binary = os.open(sys.argv[2], os.O_RDONLY)
framedb.connect().status()
if os.getuid() == 0:
    os.setuid(65534)
try:
    framedb.connect(sys.argv[1], retry_for=0).status()
except framedb.UnavailableError as e:
    print(e, flush=True)
os.execve(binary, ["framedb", "--addr", sys.argv[1], "status"], {})
"""


def test_socket_without_permission_is_named(agent: Agent) -> None:
    closed = agent.dir / "closed"
    closed.mkdir(mode=0)
    try:
        command = [sys.executable, "-c", WITHOUT_PERMISSION, f"unix://{closed}/agent.sock", program()]
        done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    finally:
        closed.rmdir()

    for message in (done.stdout, done.stderr):  # of Python, and of the command
        assert "may not open the agent's socket" in message
        assert "start an agent" not in message.lower()


def test_missing_agent_is_named_while_the_client_waits(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("framedb._transport.client._SILENCE", 0)
    with pytest.raises(framedb.UnavailableError, match="framedb agent --dev"):
        framedb.connect(f"unix://{tmp_path}/none.sock", retry_for=0.3).status()

    (message,) = caplog.messages
    assert message.startswith(f"waiting for a FrameDB agent: no answer from unix://{tmp_path}/none.sock")


def test_token_file_gives_the_token_or_a_message(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    curly = tmp_path / "token"
    curly.write_text("“0123456789abcdef”", encoding="utf-8")

    for path, words in ((curly, "not visible ASCII"), ("/dev/zero", "larger than")):
        monkeypatch.setenv("FRAMEDB_TOKEN_FILE", str(path))
        with pytest.raises(framedb.InvalidArgumentError, match=words):
            framedb.connect().status()
        assert words in subprocess.run([program(), "status"], capture_output=True, text=True, timeout=120).stderr


def test_consume_names_the_sizes_that_a_source_has(db: framedb.FrameDB, source: str, group: str) -> None:
    db.create_group(group, source, keep_last=2)
    for size in ("1x1", "2x2"):
        db.put(source, {size: b"x"})

    command = [program(), "consume", source, "--group", group, "--size", "2x2", "--count", "1"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert 'lack the size "2x2": they have "1x1"' in done.stderr


def test_unknown_outcome_confines_a_refusal_to_the_last_attempt() -> None:
    error = final_error(framedb.UnavailableError("nothing was changed"), uncertain=True)
    assert isinstance(error, framedb.OutcomeUnknownError)
    assert error.message.endswith("(nothing was changed), but an earlier one may have made the change")


def test_yesterday_is_a_local_date() -> None:
    before = datetime.now().date()
    start = datetime.fromisoformat(period_query("yesterday 10:00", None)["from"]).astimezone()
    assert start.hour == 10
    assert start.date() + timedelta(days=1) in (before, datetime.now().date())
