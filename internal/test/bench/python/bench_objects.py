"""Read an object for each line of stdin, by "open" or "stream", and print the rate. See internal/test/bench."""

import sys
import time
from functools import partial

import framedb


def main(address: str, instance: str, key: str) -> None:
    """Run until stdin ends."""
    objects = framedb.connect(address).objects(instance)
    size = objects.stat(key).size
    for way in sys.stdin:
        start = time.perf_counter()
        if way.strip() == "open":
            with objects.open(key) as file:
                read = sum(map(len, iter(partial(file.read, 64 << 10), b"")))
        else:
            read = sum(map(len, objects.stream(key)))
        if read != size:
            sys.exit(f"{read} of {size} bytes were read")
        print(1 / (time.perf_counter() - start), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
