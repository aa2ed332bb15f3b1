"""Runs s3_cases.py in a network with only loopback, where AWS's chain of credentials reaches no real account."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ISOLATED = ["unshare", "--map-root-user", "--net", "sh", "-ec", 'ip link set lo up; exec "$@"', "sh"]


def run_cases(server: str, cases: str, files: Path) -> None:
    if subprocess.run([*ISOLATED, "true"], check=False).returncode:
        pytest.skip("it needs a network namespace and iproute2")

    env = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "PYTEST_"))}
    env |= {"FRAMEDB_TEST_S3_SERVER": server, "AWS_EC2_METADATA_DISABLED": "true"}
    command = [sys.executable, "-m", "pytest", "--noconftest", "-p", "no:cacheprovider", "--timeout", "240"]
    command += ["--basetemp", str(files), "-k", cases, str(Path(__file__).with_name("s3_cases.py"))]

    assert subprocess.run([*ISOLATED, *command], env=env, check=False).returncode == 0


@pytest.mark.slow
def test_job_on_the_s3_endpoint_of_an_agent(tmp_path: Path) -> None:
    run_cases("framedb", "test_url", tmp_path)


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("minio"), reason="minio is missing: `make test-minio` runs this")
@pytest.mark.parametrize("cases", ["test_url", "test_chain", "test_copy"])
def test_job_on_minio(cases: str, tmp_path: Path) -> None:
    run_cases("minio", cases, tmp_path)
