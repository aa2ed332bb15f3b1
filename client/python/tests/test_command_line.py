"""framedb consume and framedb group, against the agent of these tests."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

from agents import Agent, eventually, program

import framedb


def failure(*args: str) -> str:
    """Run framedb consume with a full disk as its output, and return its complaint."""
    with Path("/dev/full").open("wb") as full:
        done = subprocess.run([program(), "consume", *args], stdout=full, stderr=subprocess.PIPE, timeout=120)
    assert done.returncode != 0
    return done.stderr.decode()


def test_command_line_rejects_bad_input(db: framedb.FrameDB, source: str, group: str, tmp_path: Path) -> None:
    assert "source map nobody --groups" in failure("nobody")
    assert "letters, digits" in failure(source, "--group", "two words")
    assert "at least 1" in failure(source, "--keep-last", "0")
    assert "to 1000000" in failure(source, "--keep-last", "1000000000")
    assert "/nowhere/agent.sock" in failure(source, "--addr", "unix:///nowhere/agent.sock")
    with db.consume(source, group=group, forward=True):
        assert f"framedb group remove {group}" in failure(source, "--group", group)
    with subprocess.Popen(
        [program(), "consume", "nothing-*", "--dir", str(tmp_path)], stderr=subprocess.PIPE
    ) as waiting:
        output, exit_code = waiting.stderr.readline(), waiting.poll()
        waiting.kill()
    assert (output, exit_code) == (b"framedb: no source matches nothing-* yet\n", None)


def test_consume_changes_only_what_it_names(agent: Agent, db: framedb.FrameDB, source: str, group: str) -> None:
    command = ["consume", source, "--group", group, "--count", "1"]
    with db.consume(source, group=group, keep_last=7, spread=True) as old:
        for data in (b"1", b"2", b"3"):
            db.put(source, {"1x1": data})
        assert agent.run(*command) == "1"

        changed = [program(), *command, "--keep-last", "1", "--spread=false"]
        with subprocess.Popen(changed, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as new:
            reason = new.stderr.readline()
            old.close()
            assert new.communicate(timeout=120)[0] == b"3"

    assert b"keep_last 7, not 1, until its consumers have stopped" in reason
    assert db.create_group(group, source) == framedb.Group(group, (source,), 1)


def test_full_disk_loses_no_frame(agent: Agent, db: framedb.FrameDB, source: str, group: str) -> None:
    db.put(source, {"1x1": b"the frame"})
    assert "no space left" in failure(source, "--group", group, "--last", "1")
    assert agent.run("consume", source, "--group", group, "--count", "1") == "the frame"


def test_groups_and_their_events_are_listed(agent: Agent, db: framedb.FrameDB, source: str, group: str) -> None:
    key = db.put(source, {"1x1": b"x"})
    assert re.search(rf"^- +node-1 +alpha +{source} ", agent.run("group", "list", "--all"), re.MULTILINE)
    for _ in range(3):
        with db.consume(source, group=group, last=1) as frames:
            assert frames.take(timeout=60)
    eventually(lambda: f"frame {key} failed in group {group}" in agent.run("group", "events"), "no frame failed")
    assert f"left group {group}; unacknowledged frames: 1" in agent.run("group", "events")
    listed = agent.run("group", "list", "--all")
    assert re.search(rf"{group} +node-1 +alpha +{source} +none +0\.0 .* 1 +0 +- +- +ends in", listed)
