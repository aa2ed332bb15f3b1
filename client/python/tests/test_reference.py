"""The reference in the manual is that of the docstrings."""

import subprocess
import sys
from pathlib import Path

from agents import ROOT


def test_reference_is_up_to_date(tmp_path: Path) -> None:
    # An isolated interpreter has the package's own defaults, and not the tests' longer limits.
    subprocess.run([sys.executable, "-I", ROOT / "client/python/reference.py", tmp_path / "page"], check=True)
    page = (tmp_path / "page").read_text(encoding="utf-8")

    assert "**`Job.run(" in page
    assert (ROOT / "docs/reference/python-api.md").read_text(encoding="utf-8") == page, "run make docs"
