#!/usr/bin/env python3
"""tiers.py TIER prints what `go test` needs to run one tier: its packages, one on each line, the longest first.

test     the packages outside SYSTEM_FOLDERS. A line counts the tests of the others.
store    the same without BESIDE_THE_STORE, for `make test`. Another line counts the quick tests of those.
system   the tests of SYSTEM_FOLDERS, and those that are marked as slow. A line with -run names them.
gate     the same, but of WIDE_FOLDERS only the tests that are marked for the gate.
wide     the tests of "system", and those that are marked as wide.
changed  the packages that differ from the last landed commit, and their direct importers in the tier "test".
         The environment variable BASE names another commit. What was left out goes to the standard error.

The last line of "test" and "gate" names the tests of "wide", so that the summary notices one that no tier runs.
The marks are those of internal/test/testkit/tier.go. test-go.sh tells them which tests to leave out.
"""

import functools
import json
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

# It checks the import rules, the exported symbols and the manual's links, so each change concerns it.
RULES = "internal/test/archtest"
PYTHON = "client/python/"
# `make test` does not even build these, except SMOKE.
SYSTEM_FOLDERS = ("deploy/kubernetes", "httpapi/pagetest", "internal/test/soak", "internal/test/system")
SMOKE = "internal/test/system/smoke"
# `make test` leaves jobs, cameras, consumers and our own tools to `make test-quick` and the gate.
BESIDE_THE_STORE = (
    "agent/cli/manifest",
    "httpapi/thumbnail",
    "internal/cameras",
    "internal/jobs",
    "internal/memory/groupstore",
    "internal/persistent/links",
    "internal/routing/placement",
    "internal/test/archtest",
    "internal/test/bench",
    "internal/test/testkit",
)
# The gate leaves the slow tests of cameras, recordings, consumers, runs and placement to `make test-wide`.
WIDE_FOLDERS = (
    "internal/cameras/filerun",
    "internal/cameras/groups",
    "internal/cameras/recorder",
    "internal/cameras/recording",
    "internal/cameras/runs",
    "internal/cameras/video",
    "internal/routing/placement",
    "internal/test/soak/groups",
    "internal/test/system/cameras",
    "internal/test/system/consumers",
    "internal/test/system/fleet",
    "internal/test/system/recordings",
    "internal/test/system/runs",
)
# These start first, in this order, so that none of them runs alone at the end.
LONGEST = (
    "internal/test/soak",
    "internal/test/system",
    "httpapi/pagetest",
    "internal/cameras/video",
    "internal/cameras/groups",
    "internal/memory/groupstore",
    "internal/jobs",
    "raftstore",
    "internal/persistent",
    "internal/transfer",
    "httpapi",
    "client",
    "actors",
)

MARKS = {
    "system": re.compile(r"\btestkit\.Slow\b|\bagenttest\.Release\b"),
    "gate": re.compile(r"\btestkit\.Gate\b"),
    "wide": re.compile(r"\btestkit\.Wide\b|\bagenttest\.ReleaseOf\b"),
}
TEST_NAME = re.compile(r"(?!TestMain$)(Test|Fuzz|Example)\w*")
LITERAL_OR_COMMENT = re.compile(r""" "(\\.|[^"\\])*" | '(\\.|[^'\\])*' | `[^`]*` | //.* """, re.VERBOSE)
# gofmt begins each declaration at the start of a line.
DECLARATION = re.compile(r"^(?:func (?:\([^)]*\) )?|var )(\w+)", re.MULTILINE)


@dataclass
class Package:
    """A Go package of this module. Its name, like those of its imports, is its directory."""

    name: str
    imports: set[str]  # also those of its tests
    test_files: list[str]

    @functools.cached_property
    def declarations(self) -> list[tuple[str, str]]:
        """The name and the text of each function and variable in the test files."""
        found: list[tuple[str, str]] = []
        for file in self.test_files:
            text = Path(self.name, file).read_text(encoding="utf-8")
            parts = DECLARATION.split(LITERAL_OR_COMMENT.sub("", text))
            found += zip(parts[1::2], parts[2::2], strict=True)
        return found

    def tests(self) -> set[str]:
        """Return the names of all tests."""
        return {name for name, _ in self.declarations if TEST_NAME.fullmatch(name)}

    def marked_tests(self, mark: re.Pattern[str]) -> set[str]:
        """Return the tests that have a mark, themselves or through the helpers that they name."""
        declarations = self.declarations
        marked = {name for name, text in declarations if mark.search(text)}

        added = marked
        while added:
            helpers = re.compile(rf"\b({'|'.join(added)})\b")
            added = {name for name, text in declarations if helpers.search(text)} - marked
            marked |= added
        return {name for name in marked if TEST_NAME.fullmatch(name)}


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
        packages[name] = Package(name, imports, listed.get("TestGoFiles", []) + listed.get("XTestGoFiles", []))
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
        names = {name for name in direct if not packages[name].test_files}
    return found


def tier_of(name: str) -> str:
    """Return the tier of a package's tests that have no mark."""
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

    tested = {name for name, package in packages.items() if package.test_files}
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


def tests_of(tier: str, package: Package) -> set[str]:
    """Return the tests that the tier "system", "gate" or "wide" takes from a package."""
    slow = package.tests() if tier_of(package.name) == "system" else package.marked_tests(MARKS["system"])
    if tier == "wide":
        return slow | package.marked_tests(MARKS["wide"])
    if tier == "gate" and any(PurePosixPath(package.name).is_relative_to(folder) for folder in WIDE_FOLDERS):
        return slow & package.marked_tests(MARKS["gate"])
    return slow


def rank(name: str) -> int:
    """Return a package's place in LONGEST, or the place after it."""
    return next((i for i, folder in enumerate(LONGEST) if PurePosixPath(name).is_relative_to(folder)), len(LONGEST))


def main() -> None:
    """Print the packages, and the further lines of their tier."""
    if sys.argv[1:] not in (["changed"], ["store"], ["test"], ["system"], ["gate"], ["wide"]):
        sys.exit("usage: tiers.py changed | store | test | system | gate | wide")
    tier, packages = sys.argv[1], list_packages()
    chosen = {name for name, package in packages.items() if package.test_files}

    further = []
    if tier == "changed":
        chosen = changed(packages)
    elif tier in ("store", "test"):
        left_out = {name for name in chosen if tier_of(name) == "system"}
        chosen -= left_out
        further.append(f"{sum(len(packages[name].tests()) for name in left_out)} tests are left to `make test-system`")
    else:
        tests = {name: tests_of(tier, packages[name]) for name in chosen}
        chosen = {name for name in chosen if tests[name]}
        further.append(f"-run=^({'|'.join(sorted({test for names in tests.values() for test in names}))})$")

    if tier == "store":
        beside = {name for name in chosen if any(map(PurePosixPath(name).is_relative_to, BESIDE_THE_STORE))}
        chosen -= beside
        quick = sum(len(packages[name].tests() - tests_of("wide", packages[name])) for name in beside)
        further.append(f"{quick} tests are left to `make test-quick`")
    if tier == "gate":
        moved = sum(len(tests_of("system", packages[name]) - kept) for name, kept in tests.items())
        further.append(f"{moved} tests are left to `make test-wide`")
    if tier in ("test", "gate"):
        wide = {test for package in packages.values() for test in tests_of("wide", package)}
        further.append(" ".join(["`make test-wide` runs:", *sorted(wide)]))

    print(*(f"./{name}" for name in sorted(sorted(chosen), key=rank)), *further, sep="\n")


if __name__ == "__main__":
    main()
