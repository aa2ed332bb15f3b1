"""Gives the package the version that deploy/version.sh gives the binary, so that pip tells commits apart.

It does not call that script, because the package is also built where there is no bash.
"""

import re
import subprocess
from pathlib import Path

HERE = Path(__file__).resolve().parent


def git(*arguments: str) -> str:
    """Return the output of git, which is empty if it fails or is missing."""
    try:
        return subprocess.run(["git", *arguments], cwd=HERE, capture_output=True, text=True).stdout.strip()
    except OSError:
        return ""


def version() -> str:
    """Return the version of this commit, or outside a checkout the one that pyproject.toml states."""
    (stated,) = re.findall(r'^version = "(.*)"$', (HERE / "pyproject.toml").read_text(encoding="utf-8"), re.MULTILINE)
    if git("rev-parse", "--show-prefix") != "client/python/":
        return stated

    tag = git("describe", "--tags", "--exact-match", "--match", "v[0-9]*")
    return tag.removeprefix("v") or f"{stated}.dev{git('log', '-1', '--format=%ct') or 0}"
