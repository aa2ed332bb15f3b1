#!/usr/bin/env python3
"""Read the events of `go test -json` from the standard input, and report results and times.

It prints each package as it ends and the output of each test that fails. The end repeats the first messages of the
failures, because the servers' logs bury them, names each skipped test with its reason, and shows where the time went.
It exits with 1 if a test or a package failed, or if no test ran.
"""

import itertools
import json
import re
import signal
import sys
from collections import Counter, defaultdict
from typing import Any

MODULE = "github.com/framedb/framedb/"
SLOWEST = 10
FAILURE_LINES = 40  # enough for the output of `framedb status`, whose findings come last
CRASH = re.compile(r"panic:|fatal error:|SIGQUIT:|ThreadSanitizer|WARNING: DATA RACE")
MESSAGE = re.compile(r"\s+\S+\.go:\d+: ")
NOISE = re.compile(r"=== (RUN|PAUSE|CONT|NAME) |(PASS|FAIL)$")


def skip_reason(lines: list[str]) -> str:
    """Return the last message of a skipped test, which is the one that it gave to t.Skip."""
    messages = [line[found.end() :].strip() for line in lines if (found := MESSAGE.match(line))]
    return messages[-1] if messages and messages[-1] else "no reason is given"


class Report:
    """The results of a run so far."""

    def __init__(self) -> None:
        self.output: dict[tuple[str, str], list[str]] = defaultdict(list)  # of unfinished tests and packages
        self.builds: dict[str, list[str]] = defaultdict(list)  # the compiler's messages
        self.packages: list[tuple[float, str]] = []
        self.tests: list[tuple[float, str]] = []
        self.failures: list[str] = []
        self.skipped: list[str] = []
        self.results: Counter[str] = Counter()

    def add(self, event: dict[str, Any]) -> None:
        """Take one event."""
        action, package, test = event["Action"], event.get("Package", ""), event.get("Test", "")
        if action == "build-output":
            print(event["Output"], end="")
            self.builds[event["ImportPath"]].append(event["Output"])
        elif action in ("run", "cont"):
            self.output.setdefault((package, test), [])
        elif action == "pause" and not self.output[package, test]:
            del self.output[package, test]
        elif action == "output" and not NOISE.match(event["Output"]):
            self.output[package, test].append(event["Output"])
        elif action in ("pass", "fail", "skip") and test:
            self.end_test(package, test, action, event.get("Elapsed", 0))
        elif action in ("pass", "fail", "skip"):
            self.output[package, ""] += self.builds.pop(event.get("FailedBuild", ""), [])
            self.end_package(package, action, event.get("Elapsed", 0))

    def end_test(self, package: str, test: str, result: str, seconds: float) -> None:
        """Count a test, and print its output if it has failed."""
        name, lines = f"{package.removeprefix(MODULE)} {test}", self.output.pop((package, test), [])
        self.results[result] += 1
        self.tests.append((seconds, name))
        if result == "skip":
            self.skipped.append(f"{name}: {skip_reason(lines)}")
        if result == "fail":
            self.fail(name, lines)
        else:  # go test gives a crash to the test that printed last, even if that has ended
            self.output[package, ""] += itertools.dropwhile(lambda line: not CRASH.match(line), lines)

    def end_package(self, package: str, result: str, seconds: float) -> None:
        """Print a package's result. After a crash or a timeout, its unfinished tests have failed."""
        for _, test in [key for key in self.output if key[0] == package and key[1]]:
            self.end_test(package, test, result, 0)
        name, lines = package.removeprefix(MODULE), self.output.pop((package, ""), [])
        if result == "fail":
            self.fail(name, lines)
        elif result == "pass":
            print(lines[-1] if lines and lines[-1].startswith("ok ") else f"ok  \t{package}\t{seconds}s\n", end="")
        self.packages.append((seconds, name))

    def fail(self, name: str, lines: list[str]) -> None:
        """Print a failure, and keep its first messages."""
        print(f"== FAIL: {name}\n{''.join(lines)}", end="")
        lines = [line for line in lines if not re.search(r" level=[A-Z]+ ", line)]
        start = next((i for i, line in enumerate(lines) if CRASH.match(line)), 0)
        self.failures += [f"FAIL: {name}", *(line[:400].rstrip() for line in lines[start : start + FAILURE_LINES])]

    def finish(self) -> bool:
        """Print the summary, and return whether the run was good."""
        for package in {package for package, _ in self.output}:
            self.end_package(package, "fail", 0)
        packages = [row for row in self.packages if row[0] > 0]
        for title, rows in ("Packages", sorted(packages)), ("Slowest tests", sorted(self.tests)[-SLOWEST:]):
            print(f"== {title}", *(f"{seconds:7.1f} s  {name}" for seconds, name in reversed(rows)), sep="\n")
        if self.skipped:
            print("== Skipped", *sorted(self.skipped), sep="\n")
        if self.failures:
            print("== Failures", *self.failures, sep="\n")
        print(f"{self.results['pass']} passed, {self.results['fail']} failed, {self.results['skip']} skipped")
        return not self.failures and self.results["pass"] > 0


def main() -> int:
    """Report on the standard input. Lines that are no events pass through."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C ends the tests, and so the input
    report = Report()
    for line in sys.stdin.buffer:
        if line.startswith((b'{"Time"', b'{"Action"', b'{"ImportPath"')):
            report.add(json.loads(line.decode(errors="replace")))
        else:
            print(line.decode(errors="replace"), end="")
        sys.stdout.flush()
    return 0 if report.finish() else 1


if __name__ == "__main__":
    sys.exit(main())
