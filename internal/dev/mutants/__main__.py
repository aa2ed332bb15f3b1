"""Tries a seeded sample of mutations in the lines that are new since BASE, and lists those that no test notices.

Each test file runs once without a mutant, and then with each surviving mutant that would have made a difference in it.
`make mutants` puts tiers.py into the path.

A mutation makes a condition never true, drops a clause, or skips a statement. Survivors do not fail the command.
Aim to catch 80 % at the first try. The variables of `make mutants` are:

BASE         the commit to compare with, by default that of `make test-changed`. Uncommitted lines count, and moved
             lines do not.
PATHS        the files and folders to mutate, by default the whole product.
COUNT, SEED  the sample.
TESTS        the test files and folders to run, with their slow tests. Name system tests here. By default, these are
             the mutant's package and its direct importers, or all Python files, and slow tests only in changed files.

A broken guard of a deletion does delete, so the tests run in a sandbox, on a copy of the checkout. A test file that
fails there without a mutant is named and left out.
"""

import argparse
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

import plant
import sandbox
import tiers

PYTHON_TESTS = "client/python/tests"
NOT_THE_PRODUCT = re.compile(r"_test\.go$|/(testdata|clitest)/|^internal/(dev|test)/")
FAILED_TEST = re.compile(r"(?m)(?:^--- FAIL: |^(?:FAILED|ERROR) \S+::)(\w+)")
LONGEST_FILE = 1800  # seconds


@dataclass
class TestFile:
    """A file of tests, with the numbers of the mutants that it may catch."""

    path: Path
    mutants: set[int]
    with_slow: bool


def is_below(file: str | Path, paths: list[str]) -> bool:
    """Return whether a file is one of the paths, or lies in one."""
    return any(Path(file).is_relative_to(os.path.relpath(path)) for path in paths)


def new_sites(base: str, changed: list[str], paths: list[str]) -> list[plant.Site]:
    """Return the sites of the product in these paths. A line that has only moved is not new."""
    sources = [file for file in changed if file.endswith(".go") or is_below(file, [plant.PYTHON_PACKAGE])]
    sources = [file for file in sources if not NOT_THE_PRODUCT.search(file)]

    old = subprocess.run(["git", "grep", "-Ih", "", base, "--", *sources], stdout=subprocess.PIPE).stdout
    files = [file for file in sources if is_below(file, paths) and Path(file).is_file()]
    return plant.find_sites(files, {line.strip() for line in old.splitlines()})


def choose_tests(sites: list[plant.Site], changed: list[str], named: list[str]) -> list[TestFile]:
    """Return the test files, the most promising first: those of the mutants' own packages, and the changed ones."""
    packages = tiers.list_packages()
    in_go = {number: str(Path(site.file).parent) for number, site in enumerate(sites) if site.file.endswith(".go")}
    near = {number: {name} | tiers.importers({name}, packages) for number, name in in_go.items()}

    files = {path: set(range(len(sites))) - set(in_go) for path in Path(PYTHON_TESTS).rglob("test_*.py")}
    for name, package in packages.items():
        is_quick = tiers.tier_of(name) == "test"
        mutants = {n for n in in_go if named or name == in_go[n] or (is_quick and name in near[n])}
        files |= {Path(name, file): mutants for file in package.test_files}

    def order(path: Path) -> tuple[bool, bool, Path]:
        return str(path.parent) not in in_go.values(), str(path) not in changed, path

    chosen = sorted((path for path in files if is_below(path, named or ["."])), key=order)
    return [TestFile(path, files[path], with_slow=bool(named) or str(path) in changed) for path in chosen]


class Trial:
    """A copy of the checkout with all mutants, and what has become of them."""

    def __init__(self, clone: Path, sites: list[plant.Site]) -> None:
        self.clone, self.sites = clone, sites
        self.alive = set(range(len(sites)))
        self.tried: set[int] = set()
        self.python = ""

    def prepare(self) -> None:
        """Copy the checkout with its uncommitted changes, and plant the mutants."""
        for file in tiers.run("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0"):
            if Path(file).is_file():
                (self.clone / file).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(file, self.clone / file)
        plant.plant(self.clone, self.sites)

        if (probe := sandbox.run(self.clone, ".", ["true"], {}, LONGEST_FILE)).code != 0:
            sys.exit(f"the sandbox does not start; it needs user namespaces: {probe.output}")

        if any(site.file.endswith(".py") for site in self.sites):
            agent = str(self.clone / "framedb.test")
            tiers.run("deploy/build.sh", "dev", agent)
            self.python = tiers.run("python3", "client/python/check.py", "python").strip()
            tiers.run(self.python, "-m", "compileall", "-q", str(self.clone / plant.PYTHON_PACKAGE))

    def command(self, test: TestFile) -> tuple[str, list[str]]:
        """Return the folder and the command of a test file. It builds a Go package at its first use."""
        if test.path.suffix == ".py":
            options = ["-x", "-p", "no:cacheprovider", "-m", "" if test.with_slow else "not slow"]
            return tiers.PYTHON, [self.python, "-m", "pytest", *options, str(test.path.relative_to(tiers.PYTHON))]

        folder = self.clone / test.path.parent
        if not (folder / "mutants.test").exists():
            tiers.run("go", "-C", str(folder), "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", "mutants.test")

        names = "|".join(tiers.Package(str(folder), set(), [test.path.name]).tests())
        program = f"{sandbox.CLONE}/{test.path.parent}/mutants.test"
        return str(test.path.parent), [program, "-test.failfast", f"-test.run=^({names})$"]

    def attempt(self, test: TestFile) -> None:
        """Run a test file against the mutants that are still alive."""
        folder, command = self.command(test)
        settings = {"FRAMEDB_TEST_WITHOUT": "wide" if test.with_slow else "system,wide"}
        if test.path.suffix == ".py":
            settings["FRAMEDB_TEST_BINARY"] = f"{sandbox.CLONE}/framedb.test"

        start = time.monotonic()
        plain = sandbox.run(self.clone, folder, command, settings, LONGEST_FILE)
        timeout = 30 + 4 * (time.monotonic() - start)
        if plain.code not in (0, 5):  # pytest has found no quick test
            print(f"left out  {test.path} fails without a mutant: {cause(plain)}", flush=True)
            return

        for number in sorted(plain.seen & self.alive):
            self.tried.add(number)
            outcome = sandbox.run(self.clone, folder, command, {**settings, "MUTANT": str(number)}, timeout)
            if outcome.code != plain.code:
                self.alive.remove(number)
                print(f"caught    {self.sites[number]}\n          by {test.path}: {cause(outcome)}", flush=True)

    def report(self) -> None:
        """Print the survivors and the share."""
        for number in sorted(self.alive):
            why = "no test checks its effect" if number in self.tried else "no test has a situation in which it matters"
            print(f"SURVIVED  {self.sites[number]}\n          {why}")

        caught = len(self.sites) - len(self.alive)
        print(f"The tests have caught {caught} of {len(self.sites)} mutations: {100 * caught // len(self.sites)} %")


def cause(outcome: sandbox.Outcome) -> str:
    """Return the test that has failed, or else the start of the output."""
    if failed := FAILED_TEST.search(outcome.output):
        return failed[1]
    return "a timeout" if outcome.code is None else repr(outcome.output[:100])


def main() -> None:
    """Survivors are no failure, because some mutations change nothing."""
    parser = argparse.ArgumentParser(prog="make mutants")
    parser.add_argument("--count", type=int, default=30)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--paths", nargs="*", default=[])
    parser.add_argument("--tests", nargs="*", default=[])
    options = parser.parse_args()

    if options.count < 1:
        sys.exit("COUNT: give 1 or more")
    for name, paths in {"PATHS": options.paths, "TESTS": options.tests}.items():
        if missing := [path for path in paths if not Path(path).exists()]:
            sys.exit(f"{name}: {missing[0]} does not exist; give files or folders of this checkout")

    base = tiers.landed_commit()
    changed = tiers.changed_files(base)
    found = new_sites(base, changed, options.paths or ["."])
    if not found:
        sys.exit(f"no line that is new since {base[:8]} can be mutated; give an earlier BASE, or other PATHS")

    sites = sorted(random.Random(options.seed).sample(found, min(options.count, len(found))))
    print(f"Trying {len(sites)} of {len(found)} mutations since {base[:8]}, with SEED={options.seed}", flush=True)

    with tempfile.TemporaryDirectory(prefix="framedb-mutants-") as work:
        trial = Trial(Path(work, "clone"), sites)
        tests = choose_tests(sites, changed, options.tests)
        trial.prepare()
        for test in tests:
            if test.mutants & trial.alive:
                trial.attempt(test)
        trial.report()


if __name__ == "__main__":
    main()
