"""Puts the static binary into the wheel as the command `framedb`.

In a checkout on Linux, it builds the binary if Go is there. Otherwise the wheel has the client alone.

    FRAMEDB_CLIENT_ONLY=1        leaves the binary out
    FRAMEDB_WHEEL_BINARY=FILE    takes this binary, which may be for another architecture
"""

from __future__ import annotations

import os
import platform
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

ROOT = Path(__file__).resolve().parent.parent.parent
BUILD = ROOT / "deploy" / "build.sh"

_GO_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
_ELF_MACHINES = {b"\x3e\0": "x86_64", b"\xb7\0": "aarch64"}  # the field e_machine, at byte 18


class BinaryHook(BuildHookInterface):  # type: ignore[type-arg]  # a subscript would tie it to one hatchling
    """What hatchling calls before and after it writes a wheel."""

    _work: tempfile.TemporaryDirectory[str] | None = None

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Add the binary, and give the wheel the tag of its platform."""
        given = os.environ.get("FRAMEDB_WHEEL_BINARY")
        if reason := why_client_alone(is_given=bool(given)):
            self.app.display_warning(f"framedb: the wheel has the client alone, because {reason}")
            return

        self._work = tempfile.TemporaryDirectory()
        binary = Path(self._work.name, "framedb")
        if given:
            tag = f"manylinux_2_17_{machine_of(Path(given))}"
            shutil.copyfile(given, binary)
        else:
            # The binary needs no C library, but pip refuses a manylinux wheel where there is no glibc.
            tag = f"{'manylinux_2_17' if platform.libc_ver()[0] == 'glibc' else 'linux'}_{platform.machine()}"
            build(binary)

        binary.chmod(0o755)
        build_data["shared_scripts"][str(binary)] = "framedb"
        build_data.update(tag=f"py3-none-{tag}", pure_python=False)

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        """Remove the copy of the binary."""
        if self._work:
            self._work.cleanup()


def why_client_alone(is_given: bool) -> str:
    """Return why the wheel gets no binary, or nothing if it gets one."""
    if os.environ.get("FRAMEDB_CLIENT_ONLY", "").lower() not in ("", "0", "false"):
        return "FRAMEDB_CLIENT_ONLY is set"
    if is_given:
        return ""

    if sys.platform != "linux" or platform.machine() not in _GO_ARCHITECTURES or sys.maxsize < 1 << 32:
        return "the agent runs only on Linux with amd64 or arm64"
    if not BUILD.exists() or not (ROOT / "agent" / "cmd" / "framedb").exists():
        return "this is not a checkout of the whole repository"
    if missing := [program for program in ("go", "bash") if not shutil.which(program)]:
        return f"{missing[0]} is not in PATH"

    # This fails if Go is older than go.mod allows, and cannot fetch a newer toolchain.
    probe = subprocess.run(["go", "list", "-m"], cwd=ROOT, capture_output=True, text=True)
    return f"this Go cannot build the agent: {probe.stderr.strip()}" if probe.returncode else ""


def machine_of(binary: Path) -> str:
    """Return the architecture of a program for Linux, as the tags of wheels name it."""
    head = b""
    if binary.is_file():
        with binary.open("rb") as file:
            head = file.read(20)

    if not head.startswith(b"\x7fELF") or head[18:] not in _ELF_MACHINES:
        problem = f"{binary} is not a program for Linux on amd64 or arm64"
        sys.exit(f"FRAMEDB_WHEEL_BINARY: {problem}: give the full path of a file that deploy/build.sh has built")
    return _ELF_MACHINES[head[18:]]


def build(binary: Path) -> None:
    """Build the binary for this machine, whatever platform Go's settings name."""
    env = {**os.environ, "GOOS": "linux", "GOARCH": _GO_ARCHITECTURES[platform.machine()]}
    version = subprocess.check_output(["bash", ROOT / "deploy" / "version.sh"], text=True).strip()
    if subprocess.run(["bash", BUILD, version, binary], env=env).returncode:
        sys.exit("framedb: Go could not build the agent. Fix that, or set FRAMEDB_CLIENT_ONLY=1 for the client alone")
