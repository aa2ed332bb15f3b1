"""The examples of the manual print what their pages show. manual.py describes the form of an example."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path

import pytest
from agents import ROOT
from manual import COPIES_PAGE, THREE_NODES, Shell, Step, check, check_models_page, shell_with_agent

LATER_PAGES = [
    "docs/backups.md",
    "docs/cameras/cameras.md",
    "docs/cameras/consumers.md",
    "docs/cameras/recording.md",
    "docs/cameras/stages.md",
    "docs/cameras/tutorial.md",
    "docs/jobs/scaling.md",
    "docs/operations/monitoring.md",
    "docs/operations/security.md",
    "docs/store/api.md",
    "docs/store/buckets.md",
    "docs/store/clusters.md",
    "docs/store/framedb-class.md",
    "docs/store/ingestion.md",
    "docs/store/instances.md",
    "docs/store/links.md",
    "docs/store/mappings.md",
    "docs/store/python.md",
    "docs/store/quickstart.md",
    "docs/store/s3.md",
    "docs/store/serving-models.md",
]

# The reader of these pages has started no agent.
PERSONAL_PAGES = [
    "docs/jobs/inputs.md",
    "docs/jobs/results.md",
    "docs/jobs/rows.md",
    "docs/jobs/running.md",
    "docs/jobs/videos.md",
]


def test_readme_prints_what_it_shows() -> None:
    with shell_with_agent() as shell:
        check(shell, (ROOT / "README.md").read_text())


@pytest.mark.slow
def test_quickstart_of_jobs_prints_what_it_shows() -> None:
    with shell_with_agent() as shell:
        check_models_page(shell)


@pytest.mark.slow
def test_page_of_copies_prints_what_it_shows() -> None:
    with shell_with_agent(THREE_NODES) as shell:
        check(shell, COPIES_PAGE.read_text())


@pytest.mark.slow
@pytest.mark.parametrize("page", LATER_PAGES + PERSONAL_PAGES)
def test_page_prints_what_it_shows(page: str) -> None:
    with shell_with_agent() as shell:
        if page in PERSONAL_PAGES:
            shell.run("unset FRAMEDB_ADDR")
        check(shell, (ROOT / page).read_text())


@pytest.mark.parametrize(
    ("shown", "output", "accepted"),
    [
        ("A    B", "A B", True),
        ("3 frames in 12ms", "3 frames in 1m2.5s", True),
        ("3 frames in 12ms", "4 frames in 12ms", False),
        ("3 sources", "4 sources", False),
        ("at 2025-06-01T10:00:00Z", "at 2026-01-31T23:59:59.040Z", True),
        ("at 2025-06-01T10:00:00Z", "at -", False),
        ("at 5 fps", "at 4.9 fps", True),
        ("at 5 fps", "at most 5 fps", False),
        ("a\n...\nd", "a\nb\nc\nd", True),
        ("a\n...\nd", "a\nb", False),
        ("", "warning", False),
        ("done", "cars [##########----------] 7 of 14 frames, 9s each, 1m03s left\ndone", True),
        ("", "cars [##########----------] 6 of 14 frames, 1 failed", False),
    ],
)
def test_comparison_ignores_only_what_varies(shown: str, output: str, accepted: bool) -> None:
    assert Step("", shown, vary=[r"\d+(?= fps)"]).accepts(0, output) == accepted


@pytest.mark.parametrize(
    ("output", "accepted"),
    [
        ('{"n":1,"more":0,"list":[{"redisPort":9,"url":"redis://127.0.0.1:9"}]}', True),
        ('{"n":2,"list":[{"redisPort":9,"url":"redis://127.0.0.1:9"}]}', False),
        ('{"n":1,"list":[{"redisPort":0,"url":"redis://127.0.0.1:9"}]}', False),
        ('{"n":1,"list":[{"redisPort":9,"url":"mysql://127.0.0.1:9"}]}', False),
        ('{"n":1,"list":[{"redisPort":9}]}', False),
        ('{"n":1,"list":[]}', False),
        ("404 page not found", False),
    ],
)
def test_json_comparison_ignores_only_ports_and_further_fields(output: str, accepted: bool) -> None:
    shown = '{"list": [{"redisPort": 6379, "url": "redis://127.0.0.1:6379"}],\n "n": 1}'
    assert Step("", shown, is_json=True).accepts(0, output) == accepted


@pytest.mark.parametrize("example", ["$ echo a\nb", "$ echo a >&2", "$ false", "$ false &\n$ true &\n$ wait"])
def test_wrong_example_fails(example: str, tmp_path: Path) -> None:
    shell = Shell(tmp_path, dict(os.environ), {})
    with contextlib.closing(shell), pytest.raises(AssertionError, match="got exit code"):
        check(shell, f"```console\n{example}\n```\n")


def test_hidden_command_sets_no_variable(tmp_path: Path) -> None:
    shell = Shell(tmp_path, dict(os.environ), {})
    with contextlib.closing(shell):
        check(shell, '<!-- test: run folder=hidden -->\n```console\n$ echo "${folder-unset}"\nunset\n```\n')
