"""The temporary agent serves a program's jobs with `checkpoint_dir` where the personal agent cannot."""

from __future__ import annotations

import atexit
import contextlib
import logging
import os
import socket
import threading
from typing import TYPE_CHECKING

from .._errors import Error, UnavailableError
from .._fork import register
from .personal import find_program

if TYPE_CHECKING:
    from subprocess import Popen

# `framedb agent start` reports only a text. It ends with these words if this agent helps; see internal/lib/personal.
_OFFER = "which then starts a temporary agent"


def helps(error: Error) -> bool:
    """Report whether the personal agent lacks a usable home, or cannot see the program's files."""
    return _OFFER in error.message


class _TemporaryAgent:
    """It removes its data and ends when its standard input does, so also after this process was killed."""

    def __init__(self) -> None:
        self._lock, self._socket = threading.Lock(), ""
        register(self)

    def start(self) -> str:
        """Return the agent's socket. Raises UnavailableError."""
        with self._lock:
            if not self._is_listening():
                if self._socket:
                    remedy = "run the program again, which resumes from checkpoint_dir"
                    logging.getLogger("framedb").warning("the temporary agent has ended with its jobs: %s", remedy)

                self._socket = _spawn()
                note = "the personal agent cannot serve this program, so a temporary one does: %s"
                logging.getLogger("framedb").warning(note, "only checkpoint_dir keeps the answers")
            return self._socket

    def _is_listening(self) -> bool:
        with socket.socket(socket.AF_UNIX) as probe:
            return bool(self._socket) and probe.connect_ex(self._socket) == 0

    def after_fork(self) -> None:
        self._lock = threading.Lock()


def _spawn() -> str:
    from subprocess import PIPE, STDOUT, Popen

    command = [find_program(), "agent", "temporary"]
    env = {name: value for name, value in os.environ.items() if not name.startswith(("FRAMEDB_", "AWS_"))}
    process = Popen(command, 0, stdin=PIPE, stdout=PIPE, stderr=STDOUT, cwd="/", env=env, start_new_session=True)
    atexit.register(_stop, process, os.getpid())

    assert process.stdout
    with process.stdout as output:
        line = output.readline()
        if line.startswith(b"/"):
            return os.fsdecode(line.removesuffix(b"\n"))
        reason = (line + output.read()).decode(errors="replace").strip().removeprefix("framedb: ")
    raise UnavailableError(f"the temporary agent cannot start: {reason or 'it was killed'}")


def _stop(process: Popen[bytes], owner: int) -> None:
    """Send a byte, because a forked child may keep the pipe open. Wait, because a container ends with its program."""
    assert process.stdin
    if os.getpid() == owner:
        with process, contextlib.suppress(BrokenPipeError):
            process.stdin.write(b"\n")


start = _TemporaryAgent().start
