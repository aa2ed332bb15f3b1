"""Runs the examples on a page of the manual, and compares their output with what the page shows.

    python3 client/python/check.py page FILE [COMMAND]

A page runs from top to bottom in one shell, with an agent of its own that has the cluster `demo`.
The page about three copies gets two more agents.
COMMAND runs last, while the agent and the page's jobs are still there.

- In a fence of the language `console`, each line that begins with "$ " is a command, and its output follows.
- A fence whose first line is a comment with a file name, such as "# count.py", is saved as that file.
- A command that ends in "&" is a job, whose output is not compared. `wait` fails if a job has failed.
- The width of spaces does not count, and neither do the values of VARIABLE. A line "..." stands for any lines.
- Lines that begin with "waiting for" do not count, because they depend on which program was faster.
  Neither does the progress that a job logs each minute, unless it tells of failures.

Comments of the form `<!-- test: WORD ARGUMENT -->` steer the run. The first four apply to the next console fence.

    poll            Repeat each command until its output matches.
    vary REGEX      Where REGEX matches the shown output, accept any word. If the match has a space, accept any text.
    json            Compare the output as JSON. It may have further fields, and other ports.
    exit CODE       Expect this exit code from the last command.
    run COMMAND     Check something with a command that the reader does not see.
    until COMMAND   Repeat such a command until it succeeds.

The last two must not give the test what the reader lacks. So they run in a subshell, and can set no variable.

With FRAMEDB_TEST_TRANSCRIPT=1, each command is printed with its real output, and the page goes on after a mismatch.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import select
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from agents import ROOT, Agent, eventually, program, reserve_port, write_entry_points

TIMEOUT = 240  # seconds for one step
EXAMPLES = Path("client", "python", "examples")

COPIES_PAGE = ROOT / "docs/store/copies.md"
THREE_NODES = ("node-1", "node-2", "node-3")  # as `make cluster N=3` names them

# The values that differ in each run. A shown value matches any other of its kind.
VARIABLE = (
    r"127\.0\.0\.1:\d+",
    r"\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?Z?)?",
    r"\b\d\d:\d\d:\d\d(?:\.\d+)?",
    r"\b(?:\d+(?:\.\d+)? ?(?:µs|ms|s|m|h))+\b",
    r"\bpid \d+",
)

DEPENDS_ON_SPEED = re.compile(r"waiting for |\S+ \[[#-]{20}\] (?!.* failed)")

COMMENT_OR_FENCE = re.compile(r"^<!-- test: (\w+) ?(.*?) -->$|^```(\w*)\n((?:.*\n)*?)```$", re.MULTILINE)
COMMAND_AND_OUTPUT = re.compile(r"^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", re.MULTILINE)

# The shell's own `wait` succeeds even if a job has failed.
STRICT_WAIT = """
wait() {
  local job code=0
  for job in ${*:-$started}; do builtin wait "$job" || code=$?; done
  started=
  return $code
}
"""


@dataclass
class Step:
    """A command, and what is expected of it."""

    command: str
    shown: str = "..."
    code: int = 0
    poll: bool = False
    vary: list[str] = field(default_factory=list)
    is_json: bool = False

    def accepts(self, code: int, output: str) -> bool:
        if self.is_json:
            shown = json.loads(self.shown)
            try:
                return code == self.code and matches_json(shown, json.loads(output))
            except json.JSONDecodeError:
                return False

        pattern = "".join(self._line_pattern(line) for line in lines_of(self.shown))
        text = "".join(f"{line}\n" for line in lines_of(output))
        return code == self.code and re.fullmatch(pattern, text) is not None

    def _line_pattern(self, line: str) -> str:
        if line == "...":
            return r"(?:.*\n)*?"

        varying = "|".join(self.vary) or "(?!)"
        pattern, end = "", 0
        for match in re.finditer("|".join([f"(?P<vary>{varying})", *VARIABLE]), line):
            pattern += re.escape(line[end : match.start()])
            end = match.end()
            if match["vary"] is None:
                pattern += next(kind for kind in VARIABLE if re.fullmatch(kind, match[0]))
            else:
                pattern += ".*" if " " in match[0] else r"\S+"
        return pattern + re.escape(line[end:]) + r"\n"


def matches_json(shown: Any, got: Any, name: str = "") -> bool:
    """Report whether a value has all that the page shows. `name` is the value's field."""
    if type(shown) is not type(got):
        return False
    if isinstance(shown, dict):
        return all(key in got and matches_json(value, got[key], key) for key, value in shown.items())
    if isinstance(shown, list):
        return len(shown) == len(got) and all(map(matches_json, shown, got, strict=True))
    if isinstance(shown, str):
        return Step("", shown).accepts(0, got)
    return bool(got > 0 if name.lower().endswith("port") else got == shown)


def lines_of(text: str) -> list[str]:
    """Return the lines that count, with one space between their words."""
    lines = [" ".join(line.split()) for line in text.splitlines()]
    return [line for line in lines if line and not DEPENDS_ON_SPEED.match(line)]


def steps_of(page: str) -> Iterator[Step]:
    """Yield the steps in the text of a page."""
    options: dict[str, list[str]] = {}
    for word, argument, language, body in COMMENT_OR_FENCE.findall(page):
        if word in ("run", "until"):
            yield Step(f"({argument})", poll=word == "until")
        elif word:
            assert word in ("poll", "vary", "json", "exit"), f"unknown comment: test: {word}"
            options.setdefault(word, []).append(argument)
        elif language == "console":
            yield from steps_of_console(body, options)
            options = {}
        elif name := re.match(r"# ([\w-]+\.\w+)\n", body):
            yield Step(f"printf %s {shlex.quote(body)} > {name[1]}")


def steps_of_console(body: str, options: dict[str, list[str]]) -> list[Step]:
    assert body.startswith("$ "), f"a console fence must begin with a command:\n{body}"
    steps = [
        Step(command, "..." if command.endswith("&") else shown, poll="poll" in options, vary=options.get("vary", []))
        for command, shown in COMMAND_AND_OUTPUT.findall(body)
    ]
    for step in steps:
        step.is_json = "json" in options
    if "exit" in options:
        steps[-1].code = int(options["exit"][0])
    return steps


class Shell:
    """One bash in the directory `work` below `home`. It changes each command by `replacements`."""

    def __init__(self, home: Path, env: dict[str, str], replacements: dict[str, str]) -> None:
        self.home, self.replacements = home, replacements
        self.count = 0
        self.jobs: list[tuple[str, Path]] = []

        work = home / "work"
        work.mkdir(exist_ok=True)
        pipe = subprocess.PIPE
        self.bash = subprocess.Popen(
            ["bash"], cwd=work, env=env, stdin=pipe, stdout=pipe, bufsize=0, start_new_session=True
        )
        self.run(STRICT_WAIT)

    def run(self, command: str) -> tuple[int, str]:
        """Return the exit code and the output of a command."""
        for shown, real in self.replacements.items():
            command = re.sub(rf"{re.escape(shown)}\b", real, command)

        # Each command gets a file of its own, because a job keeps writing to it.
        self.count += 1
        log = self.home / f"{self.count}.log"
        if command.endswith("&"):
            self.jobs.append((command, log))
            command += ' started="$started $!"'

        self.bash.stdin.write(f"eval {shlex.quote(command)} </dev/null &>{shlex.quote(str(log))}; echo $?\n".encode())
        ended, _, _ = select.select([self.bash.stdout], [], [], TIMEOUT)
        output = log.read_text(errors="replace")
        assert ended, f"$ {command}\ndoes not end:\n{output}\n{self.output_of_jobs()}"
        return int(self.bash.stdout.readline()), output

    def output_of_jobs(self) -> str:
        return "".join(f"the job {job} has printed:\n{log.read_text(errors='replace')}" for job, log in self.jobs)

    def close(self) -> None:
        """End the shell and its jobs."""
        with self.bash:
            os.killpg(self.bash.pid, signal.SIGKILL)


def add_node(stack: contextlib.ExitStack, first: Agent, name: str) -> None:
    """Start an agent that joins the first one, and wait until it can take a copy."""

    def members() -> list[dict[str, Any]]:
        return json.loads(first.run("status", "-o", "json"))["members"]

    secret = str(first.dir / "d" / "secret")
    agent = Agent("--join", members()[0]["gossip"], FRAMEDB_NODE_NAME=name, FRAMEDB_SECRET_FILE=secret)
    stack.callback(agent.remove)
    agent.start()

    def has_joined() -> bool:
        return any(member["name"] == name and member.get("alive") and member.get("tags") for member in members())

    eventually(has_joined, f"{name} does not join")


@contextlib.contextmanager
def shell_with_agent(nodes: tuple[str, ...] = ("node1",)) -> Iterator[Shell]:
    """Yield a shell outside the checkout, in the state that the tutorial's first step leaves.

    Each of `nodes` gets an agent, and the shell uses the first.
    """
    with contextlib.ExitStack() as stack:
        home = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="fdbmanual", ignore_cleanup_errors=True)))
        shutil.copytree(ROOT / EXAMPLES, home / "work" / EXAMPLES)
        (home / "framedb").symlink_to(Path(program()).resolve())

        # The target that docs/backups.md tells its reader to configure.
        backups, config = home / "backups", home / "agent.yaml"
        backups.mkdir()
        config.write_text(f"backup_targets: [{{name: disk, directory: {backups}}}]\n")

        s3, camera = (f"127.0.0.1:{stack.enter_context(reserve_port()).getsockname()[1]}" for _ in range(2))
        flags = f"--s3-listen={s3}", f"--config={config}"
        agent = Agent(*flags, FRAMEDB_NODE_NAME=nodes[0], FRAMEDB_MARIADBD="", TZ="UTC")
        stack.callback(agent.remove)
        agent.start().run("cluster", "create", "demo", "--replicas", "1")
        for name in nodes[1:]:
            add_node(stack, agent, name)

        env = {name: value for name, value in os.environ.items() if not name.startswith(("FRAMEDB_", "AWS_"))}
        env["PATH"] = os.pathsep.join([str(home), str(Path(sys.executable).parent), env["PATH"]])
        env |= {"FRAMEDB_ADDR": agent.addr, "HOME": str(home), "TZ": "UTC", "LC_ALL": "C.UTF-8"}
        if "PYTHONPATH" in env:  # otherwise the package is installed, with its own entry points
            env["PYTHONPATH"] = os.pathsep.join([env["PYTHONPATH"], write_entry_points(home)])
        env["AWS_EC2_METADATA_DISABLED"] = "true"
        env["XDG_DATA_HOME"] = str(home / "data")  # short, so that no directory for sockets stays in /tmp
        stack.callback(subprocess.run, [program(), "agent", "stop"], env=env, capture_output=True, check=True)

        replacements = {
            "127.0.0.1:5000": agent.tcp,
            "127.0.0.1:5003": s3,
            "127.0.0.1:8090": camera,
            "/mnt/backup": str(backups),
            # A busy machine may need more than the default time for a camera's first picture.
            "framedb camera add": "framedb camera add --wait 3m",
            "framedb camera update": "framedb camera update --wait 3m",
        }
        yield stack.enter_context(contextlib.closing(Shell(home, env, replacements)))


def run_step(shell: Shell, step: Step, patience: float) -> tuple[int, str]:
    """Return the step's exit code and output. A polled step is repeated for up to `patience` seconds."""
    until, pause = time.monotonic() + patience, 0.1
    while True:
        code, output = shell.run(step.command)
        if step.accepts(code, output) or not step.poll or time.monotonic() > until:
            return code, output

        time.sleep(pause)
        pause = min(2 * pause, 2)


def check(shell: Shell, page: str) -> None:
    """Run the text of a page, and fail unless each step does what the page shows."""
    steps = list(steps_of(page))
    assert steps, "the page has no example"

    transcript = bool(os.environ.get("FRAMEDB_TEST_TRANSCRIPT"))
    mismatches = []
    for step in steps:
        code, output = run_step(shell, step, 30 if transcript else TIMEOUT)
        if transcript:
            print(f"$ {step.command}\n{output}", end="", flush=True)
        if step.accepts(code, output):
            continue

        mismatches.append(f"$ {step.command}\ngot exit code {code} and:\n{output}want {step.code} and:\n{step.shown}")
        if not transcript:
            break
    assert not mismatches, "\n".join([*mismatches, shell.output_of_jobs()])


def check_models_page(shell: Shell) -> None:
    """Run the quickstart of jobs, whose reader has photos and videos, and has named no agent."""
    import models_page

    models_page.make_files(shell.home / "work")
    shell.run("unset FRAMEDB_ADDR")
    check(shell, models_page.PAGE.read_text())
    models_page.run_on_videos(shell, shell.home / "work")
    models_page.check_results(shell.home / "work")
    models_page.check_broken_files(shell, shell.home / "work")


def main(page: str, command: str = "true") -> None:
    has_copies = Path(page).resolve() == COPIES_PAGE.resolve()
    with shell_with_agent(THREE_NODES) if has_copies else shell_with_agent() as shell:
        if Path(page).resolve() == ROOT.resolve() / "docs/jobs/quickstart.md":
            check_models_page(shell)
        else:
            check(shell, Path(page).read_text())
        code, output = shell.run(command)
        assert code == 0, output
    print(f"{page} prints what it shows")


if __name__ == "__main__":
    main(*sys.argv[1:])
