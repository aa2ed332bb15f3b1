#!/usr/bin/env python3
"""summarize.py [TIER] reads the events of `go test -json` from the standard input, and reports results and times.

It prints each package as it ends and the output of each test that fails. The end repeats the first messages of the
failures, because the servers' logs bury them, names each skipped test with its reason, and shows where the time went.
It counts the tests that are left to a later tier, and warns of CPU times above TIER's column in budget.txt.
It exits with 1 if a test or a package failed, if no test ran, or if a mark leaves out a test that
no later tier would run.
"""

import itertools
import json
import re
import signal
import sys
from collections import Counter, defaultdict
from pathlib import Path, PurePosixPath
from typing import Any

MODULE = "github.com/framedb/framedb/"
SLOWEST = 10
FAILURE_LINES = 40  # enough for the output of `framedb status`, whose findings come last
CRASH = re.compile(r"panic:|fatal error:|SIGQUIT:|ThreadSanitizer|WARNING: DATA RACE")
MESSAGE = re.compile(r"\s+\S+\.go:\d+: ")
NOISE = re.compile(r"=== (RUN|PAUSE|CONT|NAME) |(PASS|FAIL)$")
CPU_TIME = re.compile(r"CPU time: ([\d.,]+) s user, ([\d.,]+) s system$")  # of cpu-time.sh
LEFT_BY_MARK = re.compile(r"left to (`.*`)$")
LEFT_BY_FOLDER = re.compile(r"(\d+) tests are left to (`.*`)$")
WIDE_TESTS = "`make test-wide` runs:"
BUDGET = Path(__file__).with_name("budget.txt")
BUILDING = "building"  # the subject of the time that the go command takes beside the tests


def cpu_time(line: str) -> float | None:
    """Return the seconds of a line that cpu-time.sh has printed."""
    found = CPU_TIME.match(line)
    return sum(float(seconds.replace(",", ".")) for seconds in found.groups()) if found else None


def print_subjects(cpu: Counter[str], tier: str) -> None:
    """Print the CPU time of each subject, with a warning for those above their share of the tier."""
    heading, *rows = (line.split() for line in BUDGET.read_text().splitlines() if line and not line.startswith("#"))
    subject_of = {folder: row[0] for row in rows for folder in row[heading.index("folders") :]}
    shares = {row[0]: int(row[heading.index(tier)]) for row in rows} if tier in heading else {}

    used: Counter[str] = Counter()
    for name, seconds in cpu.items():
        folders = map(str, (name, *PurePosixPath(name).parents))
        used[next(subject_of[folder] for folder in folders if folder in subject_of)] += seconds

    print("== CPU time of the subjects")
    for subject, seconds in used.most_common():
        is_above = subject in shares and seconds > shares[subject]
        warning = f"  WARNING: above its {shares[subject]} s in internal/dev/budget.txt" if is_above else ""
        print(f"{seconds:7.1f} s  {subject}{warning}")


def skip_reason(lines: list[str]) -> str:
    """Return the last message of a skipped test, which is the one that it gave to t.Skip."""
    messages = [line[found.end() :].strip() for line in lines if (found := MESSAGE.match(line))]
    return messages[-1] if messages and messages[-1] else "no reason is given"


class Report:
    """The results of a run so far."""

    def __init__(self, tier: str) -> None:
        self.tier = tier
        self.output: dict[tuple[str, str], list[str]] = defaultdict(list)  # of unfinished tests and packages
        self.builds: dict[str, list[str]] = defaultdict(list)  # the compiler's messages
        self.packages: Counter[str] = Counter()  # seconds
        self.cpu: Counter[str] = Counter()  # seconds of each package, with the processes that it has waited for
        self.unfinished_cpu: dict[str, float] = {}
        self.total_cpu = 0.0  # of the go commands
        self.left_out: Counter[str] = Counter()  # by the command that runs them
        self.tests: list[tuple[float, str]] = []
        self.failures: list[str] = []
        self.skipped: list[str] = []
        self.results: Counter[str] = Counter()
        self.wide_tests: list[str] | None = None  # that tiers.py has found

    def add_line(self, line: str) -> None:
        """Take a line that is no event."""
        if (seconds := cpu_time(line)) is not None:
            self.total_cpu += seconds
        elif left := LEFT_BY_FOLDER.match(line):
            self.left_out[left[2]] += int(left[1])
        elif line.startswith(WIDE_TESTS):
            self.wide_tests = line.removeprefix(WIDE_TESTS).split()
        else:
            print(line, end="")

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
        elif action == "output" and (seconds := cpu_time(event["Output"])) is not None:
            self.unfinished_cpu[package] = seconds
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
        if result == "skip" and (left := LEFT_BY_MARK.match(skip_reason(lines))):
            self.left_out[left[1]] += 1
            if self.wide_tests is not None and test.split("/")[0] not in self.wide_tests:
                self.fail(name, ["No tier runs this test. Call its mark of testkit in it, so that tiers.py finds it.\n"])
            return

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

        self.packages[name] += seconds
        cpu = self.unfinished_cpu.pop(package, 0)
        if cpu and not any("\t(cached)" in line for line in lines[-1:]):
            self.cpu[name] += cpu

    def fail(self, name: str, lines: list[str]) -> None:
        """Print a failure, and keep its first messages."""
        print(f"== FAIL: {name}\n{''.join(lines)}", end="")
        is_long = len(lines) > FAILURE_LINES
        lines = [line for line in lines if not re.search(r" level=[A-Z]+ ", line)]
        start = next((i for i, line in enumerate(lines) if CRASH.match(line)), 0)
        first = [line[:400].rstrip() for line in lines[start : start + FAILURE_LINES]]
        self.failures += [f"FAIL: {name}", *first]

        if is_long:  # an excerpt around the line "--- FAIL" would show only the servers' logs
            print(f"== The first messages of {name}", *first, sep="\n")

    def print_times(self) -> None:
        """Print where the time went."""
        print("== Packages")
        for name, seconds in (+self.packages).most_common():
            print(f"{seconds:7.1f} s", f"{self.cpu[name]:7.1f} s of CPU " if self.cpu else "", name)

        if self.total_cpu:
            print_subjects(self.cpu + Counter({BUILDING: self.total_cpu - self.cpu.total()}), self.tier)

        slowest = sorted(self.tests, reverse=True)[:SLOWEST]
        print("== Slowest tests", *(f"{seconds:7.1f} s  {name}" for seconds, name in slowest), sep="\n")

    def finish(self) -> bool:
        """Print the summary, and return whether the run was good."""
        for package in {package for package, _ in self.output}:
            self.end_package(package, "fail", 0)
        self.print_times()
        if self.skipped:
            print("== Skipped", *sorted(self.skipped), sep="\n")
        if self.left_out:
            print("== Left out", *(f"{n} tests: {command} runs them" for command, n in self.left_out.items()), sep="\n")
        if self.failures:
            print("== Failures", *self.failures, sep="\n")
        print(f"{self.results['pass']} passed, {self.results['fail']} failed, {self.results['skip']} skipped")
        return not self.failures and self.results["pass"] > 0


def main() -> int:
    """Report on the standard input. Lines that are no events pass through."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C ends the tests, and so the input
    report = Report(sys.argv[1] if len(sys.argv) > 1 else "")
    for line in sys.stdin.buffer:
        if line.startswith((b'{"Time"', b'{"Action"', b'{"ImportPath"')):
            report.add(json.loads(line.decode(errors="replace")))
        else:
            report.add_line(line.decode(errors="replace"))
        sys.stdout.flush()
    return 0 if report.finish() else 1


if __name__ == "__main__":
    sys.exit(main())
