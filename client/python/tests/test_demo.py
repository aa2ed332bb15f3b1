from __future__ import annotations

import subprocess
import sys

import framedb


def demo(*args: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, "-m", "framedb", "demo", *args], capture_output=True, text=True)


def test_demo_reports_problems(db: framedb.FrameDB, source: str) -> None:
    done = demo("--source", source)
    assert done.returncode == 1
    assert f"framedb source unmap {source}" in done.stderr
    assert "Traceback" not in done.stderr
    assert demo("--frames", "0").returncode == 2
    assert [m.source for m in db.sources(source) if m.source == source] == [source]  # the demo keeps an existing source
