"""The package as users install it, outside the checkout."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from agents import ROOT

PACKAGE = ROOT / "client" / "python"


PIP = [sys.executable, "-m", "pip", "--disable-pip-version-check", "-q"]


@pytest.mark.slow
def test_package_installs_by_each_method(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FRAMEDB_CLIENT_ONLY", "1")  # test_wheels.py has the binary
    wheels = tmp_path / "wheels"
    subprocess.run([*PIP, "wheel", "--no-deps", "--no-build-isolation", str(PACKAGE), "-w", str(wheels)], check=True)
    (wheel,) = wheels.iterdir()
    manual = (ROOT / "docs" / "install.md").read_text().replace("/path/to/framedb", str(ROOT))
    lines = [shlex.split(line)[2] for line in manual.splitlines() if line.startswith("pip install ")]
    assert len(lines) == 3
    methods = {str(n): requirement for n, requirement in enumerate([*lines, str(wheel)])}
    runs = []
    for name, requirement in methods.items():
        command = [*PIP, "install", "--no-deps", "--no-build-isolation", "--target", str(tmp_path / name), requirement]
        runs.append(subprocess.Popen(command, cwd=ROOT, stderr=subprocess.PIPE, text=True))
    for run in runs:
        _, output = run.communicate()
        assert run.returncode == 0, output
    of_binary = subprocess.check_output([ROOT / "deploy" / "version.sh"], text=True).strip()
    version = of_binary.removeprefix("v").replace("-dev", ".dev").replace("-rc", "rc")
    for name in methods:
        program = "import framedb, framedb_api.framedb, pathlib; print(pathlib.Path(framedb.__file__).parents[1])"
        program += f"; assert framedb.__version__ == {version!r}, framedb.__version__"
        env = {**os.environ, "PYTHONPATH": str(tmp_path / name)}
        done = subprocess.run([sys.executable, "-c", program], cwd=tmp_path, env=env, capture_output=True, text=True)
        assert done.stdout.strip() == str(tmp_path / name), done.stderr
        assert done.returncode == 0, done.stderr
        licence = tmp_path / name / f"framedb-{version}.dist-info" / "licenses" / "LICENSE"
        assert licence.read_text() == (ROOT / "LICENSE").read_text()
        assert (tmp_path / name / "framedb" / "py.typed").exists()
    demo = [sys.executable, "-m", "framedb", "demo", "--frames", "20", "--fps", "100"]
    done = subprocess.run(demo, cwd=tmp_path, env=env, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "20 received" in done.stdout
    assert "frames left over        0" in done.stdout
