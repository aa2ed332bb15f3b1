"""Shuffled epochs of PyTorch's DataLoader, for the group `files` of internal/test/bench.

It writes COUNT pictures to DIRECTORY, and prints their mean size. Each line of stdin then names that directory or a
folder of a bucket, and is answered with the processor time of an epoch over it, in seconds.
"""

import io
import os
import sys
from pathlib import Path

import numpy
import torch
from PIL import Image

import framedb.torch

WIDTH, HEIGHT, CROP = 500, 375, 224


def write_pictures(directory: Path, count: int) -> float:
    """Write JPEGs of about 100 KiB, a hundred in each folder."""
    random, total = numpy.random.default_rng(1), 0
    noise = random.normal(0, 12, (HEIGHT, WIDTH, 1))

    for i in range(count):
        shapes = Image.fromarray(random.integers(0, 256, (24, 32, 3), numpy.uint8)).resize((WIDTH, HEIGHT))
        pixels = (numpy.asarray(shapes) + noise).clip(0, 255).astype(numpy.uint8)

        path = directory / f"{i // 100:03}" / f"{i:06}.jpg"
        path.parent.mkdir(exist_ok=True)
        Image.fromarray(pixels).save(path, quality=90)
        os.utime(path, (1e9, 1e9))  # a scan waits for a new file
        total += path.stat().st_size
    return total / count


def decode(data: bytes) -> numpy.ndarray:
    """Decode and crop. Scaling would cost as much again, and hide the cost of reading."""
    return numpy.array(Image.open(io.BytesIO(data)).crop((0, 0, CROP, CROP)))


class Files(torch.utils.data.Dataset):
    """The peer."""

    def __init__(self, directory: Path) -> None:
        self.paths = sorted(directory.rglob("*.jpg"))

    def __len__(self) -> int:
        return len(self.paths)

    def __getitem__(self, index: int) -> numpy.ndarray:
        return decode(self.paths[index].read_bytes())


def epoch(source: str, count: int) -> float:
    """Return the processor time of this process and its workers, with the listing."""
    before = sum(os.times()[:4])
    data = Files(Path(source)) if Path(source).is_absolute() else framedb.torch.Objects(source, transform=decode)

    # os.times() would miss the workers of a fork server, which are not children of this process.
    loader = torch.utils.data.DataLoader(data, 64, shuffle=True, num_workers=2, multiprocessing_context="fork")
    seen = sum(len(batch) for batch in loader)
    if seen != count:
        sys.exit(f"the epoch over {source} has {seen} pictures, want {count}")
    return sum(os.times()[:4]) - before


def main() -> None:
    """Answer the orders."""
    directory, count = Path(sys.argv[1]), int(sys.argv[2])
    print(write_pictures(directory, count), flush=True)

    for line in sys.stdin:
        print(epoch(line.strip(), count), flush=True)


if __name__ == "__main__":
    main()
