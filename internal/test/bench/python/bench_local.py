"""Read an object and a plain file in turns, and print the seconds of each read as JSON. See internal/test/bench."""

import json
import sys
import time
from pathlib import Path
from typing import Any

import framedb


def read(file: Any) -> int:
    """Read a file to its end, close it, and return its size."""
    buffer, total = bytearray(1 << 20), 0
    with file:
        while n := file.readinto(buffer):
            total += n
    return total


def read_path(path: str) -> int:
    """Read a file by its path."""
    return read(Path(path).open("rb"))


def main(address: str, instance: str, key: str, plain: str, rounds: str) -> None:
    """Begin with `open`, whose first read includes the agent's verification."""
    objects = framedb.connect(address).objects(instance)
    size = objects.stat(key).size

    def read_local() -> int:
        with objects.local(key, unguarded=True) as path:
            return read_path(path)

    ways = {"open": lambda: read(objects.open(key)), "file": lambda: read_path(plain), "local": read_local}
    seconds: dict[str, list[float]] = {name: [] for name in ways}
    for _ in range(int(rounds)):
        for name, way in ways.items():
            start = time.perf_counter()
            if (total := way()) != size:
                sys.exit(f"{name}: {total} of {size} bytes were read")
            seconds[name].append(time.perf_counter() - start)
    print(json.dumps(seconds))


if __name__ == "__main__":
    main(*sys.argv[1:])
