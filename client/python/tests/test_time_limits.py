"""The package's time limits are minutes in all tests but those of a limit."""

from __future__ import annotations

import subprocess
import sys

import pytest

import framedb
from framedb._transport import http

PROGRAM = """
import framedb
settings = framedb.connect()._client.settings
print(settings.timeout, settings.retry_for, settings.has_default_retry_for(), framedb._transport.http._CONNECT_TIMEOUT)
"""


def limits() -> tuple[str, str]:
    """Return some limits of this process, and of a program that it starts."""
    with framedb.connect() as db:
        settings = db._client.settings
    own = f"{settings.timeout} {settings.retry_for} {settings.has_default_retry_for()} {http._CONNECT_TIMEOUT}"
    return own, subprocess.check_output([sys.executable, "-c", PROGRAM], text=True).strip()


def test_time_limits_are_minutes_in_tests_and_their_programs() -> None:
    assert limits() == ("120.0 120.0 True 120.0",) * 2


@pytest.mark.usefixtures("real_limits")
def test_time_limits_are_those_of_users_in_a_test_of_them() -> None:
    assert limits() == ("30.0 10.0 True 1.0",) * 2
