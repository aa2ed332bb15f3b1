"""The personal agent: the user's own, which the program `framedb` starts."""

from __future__ import annotations

import os
import socket
import struct
import sys

from .._errors import UnavailableError

PERSONAL = "personal"  # its address


def start() -> str:
    """Return the socket of the personal agent, which is ready then. Raises UnavailableError with the reason."""
    import subprocess

    program = find_program()
    try:
        done = subprocess.run([program, "agent", "start"], stdin=subprocess.DEVNULL, capture_output=True, check=False)
    except OSError as e:
        raise UnavailableError(f"the personal agent cannot start: {e}", remedy="install FrameDB again") from e

    if done.stdout.startswith(b"/"):
        return os.fsdecode(done.stdout.removesuffix(b"\n"))

    reason = done.stderr.decode(errors="replace").strip().removeprefix("framedb: ")
    if done.returncode == 2:  # it does not know the command
        remedy = "upgrade it, or name a running agent in FRAMEDB_ADDR"
        raise UnavailableError(f"{program} is too old to start a personal agent: {reason}", remedy=remedy)
    raise UnavailableError(reason or f"`{program} agent start` has ended with the code {done.returncode}")


def check_owner(connection: socket.socket) -> None:
    """Raise ConnectionError if another user listens at the socket, which may be in /tmp."""
    credentials = struct.Struct("iII")
    _, uid, _ = credentials.unpack(connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, credentials.size))
    if uid != os.geteuid():
        raise ConnectionError(f"the socket belongs to the user {uid}")


def find_program() -> str:
    """Prefer the program that came with this package, because its environment need not be in PATH."""
    import shutil

    program = _installed_program() or shutil.which("framedb")
    if program:
        return program

    remedy = "install the wheel for Linux, which has it, or put it in PATH; or name a running agent in FRAMEDB_ADDR"
    if sys.platform != "linux":
        remedy = "it runs only on Linux, so name an agent there in FRAMEDB_ADDR, and give the job a bucket's folder"
    raise UnavailableError("the personal agent needs the program `framedb`, which is not installed", remedy=remedy)


def _installed_program() -> str | None:
    """Return the script that pip's record beside this package names, or else the one beside the interpreter."""
    from pathlib import Path

    packages = Path(__file__).parents[2]
    candidates = []
    for record in packages.glob("framedb-*.dist-info/RECORD"):
        names = [line.partition(",")[0] for line in record.read_text(encoding="utf-8").splitlines()]
        candidates += [packages / name for name in names if name.endswith("bin/framedb")]
        candidates.append(packages / "bin" / "framedb")  # pip install --target records another path

    if sys.executable:
        candidates.append(Path(sys.executable).with_name("framedb"))
    return next((str(path) for path in candidates if path.is_file() and os.access(path, os.X_OK)), None)
