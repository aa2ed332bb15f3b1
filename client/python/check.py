#!/usr/bin/env python3
"""Lint, test and measure the Python package, as `make lint`, `make test` and `make bench` do.

It makes its own virtual environments in the user's cache directory, where all clones share them. The tests run with
the Python that .python-version names, and not again while none of their inputs has changed.

    test quick     the newest libraries, without the tests that are marked as slow
    test store     the same, with only the files of STORE_TESTS
    test slow      the newest libraries, with only the slow tests
    test newest    the same, with all tests
    test next      all tests, with the Python release after that of .python-version
"""

import contextlib
import fcntl
import hashlib
import json
import os
import re
import resource
import shutil
import subprocess
import sys
import time
import tomllib
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
BENCH = ROOT / "internal" / "test" / "bench" / "python"
CACHE = ROOT / ".cache" / "python"
ENVIRONMENTS = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "framedb-python"
REQUIREMENTS = HERE / "tests" / "requirements.txt"
PROGRAMS = ("redis-server", "redis-sentinel", "mariadbd", "mysqld", "ffmpeg", "ffprobe")  # that the tests start
RELEASE = tuple(map(int, (ROOT / ".python-version").read_text().split(".")))
NEXT_RELEASE = (RELEASE[0], RELEASE[1] + 1)  # users have it before all libraries of the tests and benchmarks do
TEST_TIMEOUT = 900  # seconds for one test
MODEL_TIMEOUT = 1800  # seconds after which a test with a real model prints its stacks
WEEK = 7 * 24 * 3600
# What `make test` runs: the store's client, the basics of jobs and consumers, and the README's examples.
STORE_TESTS = (
    "tests/test_agents.py",
    "tests/test_bucket_check.py",
    "tests/test_class_cases.py",
    "tests/test_clusters.py",
    "tests/test_consume.py",
    "tests/test_decrements.py",
    "tests/test_documented_class.py",
    "tests/test_failover.py",
    "tests/test_fields.py",
    "tests/test_frames.py",
    "tests/test_fsspec_files.py",
    "tests/test_get_many.py",
    "tests/test_job.py",
    "tests/test_local_connection.py",
    "tests/test_local_replies.py",
    "tests/test_manual.py",
    "tests/test_metadata.py",
    "tests/test_object_buffers.py",
    "tests/test_object_calls.py",
    "tests/test_object_file.py",
    "tests/test_object_writer.py",
    "tests/test_objects.py",
    "tests/test_plan.py",
    "tests/test_redis.py",
    "tests/test_replicas.py",
)
QUICK = ["-m", "not slow"]
TIERS = {"store": [*QUICK, *STORE_TESTS], "quick": QUICK, "slow": ["-m", "slow"], "newest": [], "next": []}
USAGE = (
    "usage: check.py bench [torch] | libraries | lint | models | page FILE [COMMAND] | python"
    " | test store|quick|slow|newest|next [pytest's arguments]"
)


def find_python(release=RELEASE):
    """Return the full version and the path of a release, such as (3, 14), or else of this Python if it is newer."""
    name = "{}.{}".format(*release)
    directories = [Path(p) for p in os.environ.get("PATH", "").split(os.pathsep) if p]
    directories += sorted(Path.home().glob(".pyenv/versions/*/bin"))
    programs = [shutil.which(f"python{name}", path=place) for place in directories]
    if sys.version_info >= release:
        programs.append(sys.executable)

    query = "import ensurepip, sys; print(sys.version.split()[0], sys.executable)"
    for program in filter(None, programs):
        done = subprocess.run([program, "-c", query], capture_output=True, text=True)
        if done.returncode == 0:  # a shim of pyenv fails unless its version is selected
            version, executable = done.stdout.strip().split(maxsplit=1)
            return version, os.path.realpath(executable)
    sys.exit(f"python{name} is missing: install Python {name} with its venv module, put it in PATH, and run this again")


def extras():
    """Return what the package's extras require, such as "av>=19.2"."""
    groups = tomllib.loads((HERE / "pyproject.toml").read_text())["project"]["optional-dependencies"]
    return sorted({requirement for group in groups.values() for requirement in group})


def environment(version, program, requirements, packages=()):
    """Return the Python of a virtual environment with the requirements of a file, and some more packages.

    A finished environment never changes, because another clone may be using it. Other requirements get another one.
    So does each week, because the tests must meet the releases that users get.
    """
    digest = hashlib.sha256(" ".join([program, *packages]).encode() + requirements.read_bytes()).hexdigest()
    place = ENVIRONMENTS / f"{version}-{digest[:16]}-{time.strftime('%G-W%V')}"
    python, done = str(place / "bin" / "python"), place / "done"
    ENVIRONMENTS.mkdir(parents=True, exist_ok=True)
    with Path(f"{place}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not done.exists():
            remove_former_environments()
            print(f"client/python: making the environment {place}", file=sys.stderr)
            subprocess.run([program, "-m", "venv", "--clear", str(place)], check=True)
            pip = [python, "-m", "pip", "install", "-q", "--disable-pip-version-check", "--no-compile"]
            subprocess.run([*pip, "-r", str(requirements), *packages], check=True)
            done.touch()
    return python


def remove_former_environments():
    """Remove those whose week is long over, so that no test uses them any more."""
    for done in ENVIRONMENTS.glob("*-W[0-9][0-9]/done"):
        with contextlib.suppress(FileNotFoundError):  # another run removes them too
            if done.stat().st_mtime < time.time() - 2 * WEEK:
                shutil.rmtree(done.parent)
                Path(f"{done.parent}.lock").unlink()


def newest_environment(release=RELEASE):
    """Return a Python for the tests, with the libraries that pip chooses for a user."""
    return environment(*find_python(release), REQUIREMENTS, extras())


def git(*arguments):
    """Return the output of a git command."""
    return subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, check=True).stdout


def state(interpreters):
    """Return a hash of all inputs of a test run.

    Tests read pages and test data all over the checkout, so every file counts.
    The agent's binary replaces the Go files.
    """
    search = os.pathsep.join([os.environ.get("PATH", ""), "/usr/sbin"])
    programs = [*interpreters, *filter(None, (shutil.which(name, path=search) for name in PROGRAMS))]
    settings = sorted(item for item in os.environ.items() if item[0].startswith(("FRAMEDB_", "PYTEST_", "PYTHON")))
    total = hashlib.sha256(json.dumps([settings, [(p, Path(p).stat().st_mtime_ns) for p in programs]]).encode())
    total.update(git("rev-parse", "HEAD:./client/python"))  # test_install.py also installs what is committed
    names = git("ls-files", "-z", "-co", "--exclude-standard", ":!*.go").split(b"\0")
    for path in [*(ROOT / os.fsdecode(name) for name in names), Path(os.environ["FRAMEDB_TEST_BINARY"])]:
        if path.is_file():
            total.update(bytes(path) + hashlib.sha256(path.read_bytes()).digest())
    return total.hexdigest()


def summary(output):
    """Return pytest's last line, the slowest tests, and the skipped ones with their reasons."""
    lines = output.strip().splitlines()
    return "\n".join([lines[-1], *(f"  {line}" for line in lines if re.match(r"[\d.]+s |SKIPPED ", line))])


def versions(python):
    """Return the versions of a Python, and of the libraries of the package's extras."""
    query = "import importlib.metadata as m, sys; print('Python', sys.version.split()[0], end='')\n"
    query += "for name in sys.argv[1:]: print(',', name, m.version(name), end='')"
    names = [extra.partition(">=")[0] for extra in extras()]
    return subprocess.run([python, "-c", query, *names], stdout=subprocess.PIPE, text=True, check=True).stdout


def pytest_command(python, tier, arguments):
    """Return the command for a tier. Without arguments, two processes share the files, each with its own agent."""
    command = [python, "-m", "pytest", "-p", "no:cacheprovider", "--basetemp", str(CACHE / f"{tier}-files")]
    command += ["--durations", "5", "-rfEs", "--no-fold-skipped", *TIERS[tier]]

    # The first limit raises an exception, so that the test's agents are stopped. The second is for one that ignores it.
    command += ["--timeout", str(TEST_TIMEOUT), "-o", f"faulthandler_timeout={TEST_TIMEOUT + 300}"]
    command += ["-o", "faulthandler_exit_on_timeout=true"]
    return command + (arguments or ["-n", "2", "--dist", "loadfile"])


def test():
    """Run a tier of the tests, unless it has passed with the same inputs."""
    if len(sys.argv) < 3 or sys.argv[2] not in TIERS:
        sys.exit(USAGE)
    tier, arguments = sys.argv[2], sys.argv[3:]
    python = newest_environment(NEXT_RELEASE if tier == "next" else RELEASE)

    passed, report, now = CACHE / f"{tier}-passed", CACHE / f"{tier}.log", state([python])
    is_cached = passed.exists() and passed.read_text() == now and not arguments
    code = 0
    if not is_cached:
        passed.unlink(missing_ok=True)
        with report.open("w") as log:
            run = subprocess.Popen(pytest_command(python, tier, arguments), cwd=HERE, stdout=log, stderr=log)
            code = run.wait()
        if not code and not arguments:
            passed.write_text(now)

    output = report.read_text()
    print(f"client/python: {versions(python)}{' (cached)' if is_cached else ''}: {output if code else summary(output)}")
    if tier == "quick" and not arguments and (left_out := re.search(r"(\d+) deselected", output)):
        print(f"client/python: left out {left_out[1]} slow tests, which `make test-system` runs")
    if tier == "store":
        print("client/python: left out most tests of jobs and cameras, which `make test-quick` runs")
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    print(f"client/python: test {tier} used {used.ru_utime + used.ru_stime:.0f} s of CPU time")
    return code


def bench():
    """Print the path of a Python that has the peers of bench.py, or of the one that has PyTorch or s3fs."""
    name = sys.argv[2] if sys.argv[2:] else "bench"
    requirements = HERE / "models-requirements.txt" if name == "torch" else BENCH / f"{name}-requirements.txt"
    print(environment(*find_python(), requirements))
    return 0


def interpreter():
    """Print the path of the Python that the tests run with."""
    print(newest_environment())
    return 0


def models():
    """Run the examples with their real models. FRAMEDB_TEST_PYTHON may name a Python that has their packages."""
    python = os.environ.get("FRAMEDB_TEST_PYTHON") or environment(*find_python(), HERE / "models-requirements.txt")
    options = ["-s", "-p", "no:cacheprovider", "-o", f"faulthandler_timeout={MODEL_TIMEOUT}", *sys.argv[2:]]
    return subprocess.run([python, "-m", "pytest", *options, "tests/real_models.py"], cwd=HERE).returncode


def libraries():
    """Write through `framedb://` with the current releases of other libraries."""
    python = environment(*find_python(), HERE / "libraries-requirements.txt")
    command = [python, "-m", "pytest", "-p", "no:cacheprovider", *sys.argv[2:], "tests/real_libraries.py"]
    return subprocess.run(command, cwd=HERE, env={**os.environ, "HF_UPDATE_DOWNLOAD_COUNTS": "0"}).returncode


def page():
    """Run the examples on one page of the manual, as tests/manual.py describes."""
    command = [newest_environment(), str(HERE / "tests" / "manual.py"), *sys.argv[2:]]
    return subprocess.run(command, env={**os.environ, "PYTHONPATH": str(HERE / "src")}).returncode


def lint():
    """Run ruff on all files, and mypy on the package. Both also check the scripts that choose tests and mutants."""
    python = environment(*find_python(), HERE / "lint-requirements.txt")
    mypy = ["mypy", "--no-error-summary", "--cache-dir", str(CACHE / "mypy")]
    mypy += ["--python-executable", newest_environment()]  # for the types of numpy, OpenCV and Pillow
    dev = ROOT / "internal" / "dev"
    scripts = [str(path) for path in (dev / "tiers.py", *dev.glob("mutants/*.py"))]
    deployed = str(ROOT / "internal" / "test" / "system" / "deploytest" / "testdata" / "program.py")
    ruff = ["-q", "--config", "pyproject.toml"]
    commands = (
        ["ruff", "check", *ruff, ".", deployed],
        ["ruff", "check", *ruff, "--ignore", "T20", *scripts, str(BENCH)],  # they print
        ["ruff", "format", *ruff, "--check", ".", *scripts, deployed, str(BENCH)],
        mypy,
        [*mypy, *scripts, "build_binary.py", "reference.py"],
    )
    return max(subprocess.run([python, "-m", *c], cwd=HERE).returncode for c in commands)


if __name__ == "__main__":
    os.environ.setdefault("FRAMEDB_TEST_BINARY", str(CACHE / "framedb"))
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # each program that a test starts would compile its imports again
    CACHE.mkdir(parents=True, exist_ok=True)
    verbs = {verb.__name__: verb for verb in (bench, libraries, lint, models, page, test)} | {"python": interpreter}
    what = verbs.get(sys.argv[1] if len(sys.argv) > 1 else "")
    sys.exit(what() if what else USAGE)
