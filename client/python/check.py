#!/usr/bin/env python3
"""Lint, test and measure the Python package, as `make lint`, `make test` and `make bench` do.

It makes its own virtual environments in the user's cache directory, where all clones share them. The tests run with
the oldest or the newest Python that is installed, from 3.10 on, and not again while none of their inputs has changed.
"""

import fcntl
import hashlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
CACHE = ROOT / ".cache" / "python"
ENVIRONMENTS = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "framedb-python"
REQUIREMENTS = HERE / "tests" / "requirements.txt"
PROGRAMS = ("redis-server", "redis-sentinel", "mariadbd", "mysqld", "ffmpeg", "ffprobe")  # that the tests start
OLDEST = (3, 10)
TIMEOUT = 1800  # seconds for all tests with one Python
USAGE = "usage: check.py bench [torch] | lint | models | page FILE [COMMAND] | test newest|oldest [pytest's arguments]"


def pythons():
    """Return the oldest and the newest Python that can be used, with their versions."""
    directories = [Path(p) for p in os.environ.get("PATH", "").split(os.pathsep) if p]
    directories += sorted(Path.home().glob(".pyenv/versions/*/bin"))
    query = "import ensurepip, sys; print(sys.version.split()[0], *sys.version_info[:2], sys.executable)"
    found = {}
    for program in (p for place in directories for p in sorted(place.glob("python3*"))):
        name = re.fullmatch(r"python3(?:\.(\d+))?", program.name)
        if not name or (name[1] and ((3, int(name[1])) < OLDEST or (3, int(name[1])) in found)):
            continue
        done = subprocess.run([str(program), "-c", query], capture_output=True, text=True)
        if done.returncode == 0:
            version, major, minor, executable = done.stdout.strip().split(maxsplit=3)
            found.setdefault((int(major), int(minor)), (version, os.path.realpath(executable)))
    usable = sorted(v for v in found if v >= OLDEST)
    if not usable:
        sys.exit(
            "Python is missing: install Python 3.10 or later with its venv module (python3-venv) and run this again"
        )
    return [found[v] for v in sorted({usable[0], usable[-1]})]


def environment(version, program, requirements=REQUIREMENTS):
    """Return the Python of a virtual environment with all that is needed.

    A finished environment never changes, because another clone may be using it. Other requirements get another one.
    """
    digest = hashlib.sha256(program.encode() + requirements.read_bytes()).hexdigest()
    place = ENVIRONMENTS / f"{version}-{digest[:16]}"
    python, done = str(place / "bin" / "python"), place / "done"
    ENVIRONMENTS.mkdir(parents=True, exist_ok=True)
    with Path(f"{place}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not done.exists():
            print(f"client/python: making the environment {place}", file=sys.stderr)
            subprocess.run([program, "-m", "venv", "--clear", str(place)], check=True)
            pip = [python, "-m", "pip", "install", "-q", "--disable-pip-version-check", "--no-compile"]
            subprocess.run([*pip, "-r", str(requirements)], check=True)
            done.touch()
    return python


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


def test():
    """Run the tests with the newest or the oldest Python. If there is only one, it counts as the newest."""
    if sys.argv[2:3] not in (["newest"], ["oldest"]):
        sys.exit(USAGE)
    which, arguments = sys.argv[2], sys.argv[3:]
    found = pythons()
    if which == "oldest" and len(found) == 1:
        print(f"client/python: SKIPPED the tests with an older Python, because there is only {found[0][0]}")
        return 0

    version, program = found[0 if which == "oldest" else -1]
    python = environment(version, program)
    passed, now = CACHE / f"{version}-passed", state([python])
    report = CACHE / f"{version}.log"
    if passed.exists() and passed.read_text() == now and not arguments:
        print(f"client/python: Python {version} (cached): {summary(report.read_text())}")
        return 0
    passed.unlink(missing_ok=True)

    command = [python, "-m", "pytest", "-p", "no:cacheprovider", "--basetemp", str(CACHE / f"{version}-files")]
    command += ["--durations", "5", "-rfEs", "--no-fold-skipped", *arguments]
    if version != found[0][0]:
        print("client/python: SKIPPED tests/test_install.py, which is slow: `make python` runs it with the oldest pip")
        command += ["--ignore", "tests/test_install.py"]
    if which == "oldest":
        print("client/python: SKIPPED tests/test_manual.py, which is slow: it runs with the newest Python")
        command += ["--ignore", "tests/test_manual.py"]
        print("client/python: SKIPPED the slow tests of videos too, which need cameras or `framedb ingest`")
        command += ["--deselect", "tests/test_video_jobs.py::test_recording_job"]
        command += ["--deselect", "tests/test_video_files.py::test_video_gives_the_frames_of_ingest"]

    with report.open("w") as log:
        run = subprocess.Popen(command, cwd=HERE, stdout=log, stderr=log)
        try:
            code = run.wait(TIMEOUT)
        except subprocess.TimeoutExpired:
            run.send_signal(signal.SIGINT)  # so that it ends the agents that it started
            code = run.wait() or 1

    output = report.read_text()
    print(f"client/python: Python {version}: {output if code else summary(output)}")
    if not code and not arguments:
        passed.write_text(now)
    return code


def bench():
    """Print the path of a Python that has the peers of bench.py, or of the one that has PyTorch."""
    requirements = "models-requirements.txt" if sys.argv[2:] == ["torch"] else "bench-requirements.txt"
    print(environment(*pythons()[-1], HERE / requirements))
    return 0


def models():
    """Run the examples with their real models. FRAMEDB_TEST_PYTHON may name a Python that has their packages."""
    python = os.environ.get("FRAMEDB_TEST_PYTHON") or environment(*pythons()[-1], HERE / "models-requirements.txt")
    options = ["-s", "-p", "no:cacheprovider", "-o", f"faulthandler_timeout={TIMEOUT}"]
    return subprocess.run([python, "-m", "pytest", *options, "tests/real_models.py"], cwd=HERE).returncode


def page():
    """Run the examples on one page of the manual, as tests/manual.py describes."""
    command = [environment(*pythons()[-1]), str(HERE / "tests" / "manual.py"), *sys.argv[2:]]
    return subprocess.run(command, env={**os.environ, "PYTHONPATH": str(HERE / "src")}).returncode


def lint():
    """Run ruff on all files, and mypy on the package. Both also check the script that chooses Go's tests."""
    newest = pythons()[-1]
    python = environment(*newest, HERE / "lint-requirements.txt")
    mypy = ["mypy", "--no-error-summary", "--cache-dir", str(CACHE / "mypy")]
    mypy += ["--python-executable", environment(*newest)]  # for the types of numpy, OpenCV and Pillow
    script = str(ROOT / "deploy" / "dev" / "tiers.py")
    deployed = str(ROOT / "deploy" / "deploytest" / "testdata" / "program.py")
    ruff = ["-q", "--config", "pyproject.toml"]
    commands = (
        ["ruff", "check", *ruff, ".", deployed],
        ["ruff", "check", *ruff, "--ignore", "T20", script],  # it prints
        ["ruff", "format", *ruff, "--check", ".", script, deployed],
        mypy,
        [*mypy, script],
    )
    return max(subprocess.run([python, "-m", *c], cwd=HERE).returncode for c in commands)


if __name__ == "__main__":
    os.environ.setdefault("FRAMEDB_TEST_BINARY", str(CACHE / "framedb"))
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # each program that a test starts would compile its imports again
    CACHE.mkdir(parents=True, exist_ok=True)
    verbs = {"bench": bench, "lint": lint, "models": models, "page": page, "test": test}
    what = verbs.get(sys.argv[1] if len(sys.argv) > 1 else "")
    sys.exit(what() if what else USAGE)
