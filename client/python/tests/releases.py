"""The latest release. It shares the cache and the lock of Go's internal/test/testkit/agenttest."""

from __future__ import annotations

import fcntl
import os
import re
import subprocess
import tempfile
from pathlib import Path

from agents import ROOT

_BUILD = """set -euo pipefail
git archive "$1" | tar -x -C "$2"
GOFLAGS=$(<deploy/goflags) CGO_ENABLED=0 go -C "$2" build -ldflags '-s -w' -o framedb ./agent/cmd/framedb"""


def latest_release() -> Path:
    """Return the source tree of the latest release, with its program `framedb`. It is built once."""
    source = Path(ROOT, "internal/test/testkit/agenttest/release.go").read_text()
    (commit,) = re.findall(r'latestRelease = "(\w+)"', source)
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    tree = cache / f"framedb-release-{commit}"
    if (tree / "framedb").exists():
        return tree

    cache.mkdir(parents=True, exist_ok=True)
    with (cache / "framedb-building.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (tree / "framedb").exists():
            with tempfile.TemporaryDirectory(prefix="framedb-building-", dir=cache) as parent:
                work = Path(parent, "tree")
                work.mkdir()
                subprocess.run(["bash", "-c", _BUILD, "bash", commit, work], cwd=ROOT, check=True)
                work.rename(tree)
    return tree
