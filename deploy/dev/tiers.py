#!/usr/bin/env python3
"""tiers.py changed | test | system prints the Go packages of one tier of tests, one on each line.

A package's folder decides its tier: "system" has the folders of system tests and models, and "test" all others.
"changed" has the packages that differ from the last landed commit, and their direct importers in the tier "test".
The environment variable BASE names another commit to compare with. What was left out goes to the standard error.
"""

import json
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import PurePosixPath

# It checks the import rules, the exported symbols and the manual's links, so each change concerns it.
RULES = "internal/archtest"
PYTHON = "client/python/"
SYSTEM_FOLDERS = ("internal/soak", "internal/systemtest")
SMOKE = "internal/systemtest/smoke"


@dataclass
class Package:
    """A Go package of this module. Its name, like those of its imports, is its directory."""

    name: str
    imports: set[str]  # also those of its tests
    has_tests: bool


def run(*command: str) -> str:
    """Return the output of a command, or end the program with its message."""
    done = subprocess.run(command, capture_output=True, text=True, errors="surrogateescape")
    if done.returncode != 0:
        sys.exit(f"{' '.join(command)}: {done.stderr.strip()}")
    return done.stdout


def landed_commit() -> str:
    """Return BASE, or else the newest commit that this branch shares with the main branch of its origin."""
    if base := os.environ.get("BASE"):
        found = subprocess.run(["git", "merge-base", "HEAD", base], capture_output=True, text=True)
        if found.returncode != 0:
            sys.exit(f"BASE: {base!r} is not a commit of this history; give one such as HEAD~3")
        return found.stdout.strip()

    found = subprocess.run(["git", "merge-base", "HEAD", "origin/main"], capture_output=True, text=True)
    if found.returncode == 0:
        return found.stdout.strip()

    # Without an origin, it is the commit with which this checkout began.
    visited = run("git", "reflog", "--format=%H").split()
    return visited[-1] if visited else "HEAD"


def changed_files(base: str) -> list[str]:
    """Return the files that differ from a commit, whether committed or not. A moved file counts in both places."""
    tracked = run("git", "diff", "--name-only", "--no-renames", "-z", base, "--")
    untracked = run("git", "ls-files", "--others", "--exclude-standard", "-z")
    return [name for name in (tracked + untracked).split("\0") if name]


def list_packages() -> dict[str, Package]:
    """Return the packages of the module by their names."""
    prefix = run("go", "list", "-m").strip() + "/"
    fields = "ImportPath,Imports,TestImports,XTestImports,TestGoFiles,XTestGoFiles"
    objects = run("go", "list", "-e", f"-json={fields}", "./...")

    packages = {}
    for listed in json.loads("[" + objects.replace("}\n{", "},{") + "]"):
        name = listed["ImportPath"].removeprefix(prefix)
        paths = listed.get("Imports", []) + listed.get("TestImports", []) + listed.get("XTestImports", [])
        imports = {path.removeprefix(prefix) for path in paths if path.startswith(prefix)}
        packages[name] = Package(name, imports, "TestGoFiles" in listed or "XTestGoFiles" in listed)
    return packages


def owner(file: str, packages: dict[str, Package]) -> str | None:
    """Return the package that a file belongs to, which is the nearest one above it."""
    if file.startswith(PYTHON) or file.endswith("DESIGN.md"):
        return None
    return next((str(parent) for parent in PurePosixPath(file).parents if str(parent) in packages), None)


def importers(names: set[str], packages: dict[str, Package]) -> set[str]:
    """Return the direct importers of these packages. An importer without tests is tested by its own importers."""
    found: set[str] = set()
    while names:
        direct = {package.name for package in packages.values() if package.imports & names} - found
        found |= direct
        names = {name for name in direct if not packages[name].has_tests}
    return found


def tier_of(name: str) -> str:
    """Return the tier that runs all tests of a package."""
    in_system_folder = any(PurePosixPath(name).is_relative_to(folder) for folder in SYSTEM_FOLDERS)
    return "system" if in_system_folder and name != SMOKE else "test"


def choose(files: list[str], packages: dict[str, Package]) -> tuple[set[str], set[str]]:
    """Return the packages to test after these files have changed, and the system tests that are left out."""
    owners = {file: name for file in files if (name := owner(file, packages))}
    differing = set(owners.values())

    # No other package sees a test or its data.
    imported = {name for file, name in owners.items() if not file.endswith("_test.go") and "/testdata/" not in file}
    affected = set(packages) if "go.mod" in files else importers(imported, packages)
    left_out = {name for name in affected - differing if tier_of(name) == "system"}

    tested = {name for name, package in packages.items() if package.has_tests}
    return ((differing | affected | {RULES}) - left_out) & tested, left_out & tested


def changed(packages: dict[str, Package]) -> set[str]:
    """Return the packages of the tier "changed", and say what it leaves out."""
    base = landed_commit()
    files = changed_files(base)
    chosen, left_out = choose(files, packages)

    print(f"Files that differ from {base[:8]}: {len(files)}. Packages to test: {len(chosen)}", file=sys.stderr)
    if left_out:
        print(f"Left to `make test-system`: {' '.join(sorted(left_out))}", file=sys.stderr)
    if any(file.startswith(PYTHON) for file in files):
        print("The Python package differs: `make python` tests it", file=sys.stderr)
    return chosen


def main() -> None:
    """Print the packages."""
    if sys.argv[1:] not in (["changed"], ["test"], ["system"]):
        sys.exit("usage: tiers.py changed | test | system")
    tier, packages = sys.argv[1], list_packages()

    if tier == "changed":
        chosen = changed(packages)
    else:
        chosen = {name for name, package in packages.items() if package.has_tests and tier_of(name) == tier}
    for name in sorted(chosen):
        print(f"./{name}")


if __name__ == "__main__":
    main()
