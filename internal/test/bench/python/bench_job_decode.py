"""Decode photos or a video for a model that only sleeps, as if it ran on a GPU. See internal/test/bench/jobdecode.go.

It reads its order as JSON, and prints the figures as JSON. No import is measured, because a real program has PyTorch
in each of these ways.
"""

import fcntl
import io
import json
import os
import re
import sys
import time
import warnings
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import av.filter
import numpy as np
from PIL import Image, ImageOps

ORDER = json.load(sys.stdin)
FILES = Path(ORDER["files"])
BATCH, SIDE, DRAFT = 32, 224, 448
PHOTOS = [(1600, 1200), (2304, 1728), (3264, 2448), (4000, 3000)]
ORIENTATION, PORTRAIT = 0x0112, 6
SIMULATED_CORES = 8

calls: list[tuple[float, float]] = []


def model(batch: Any) -> list[int]:
    """Take the same time for each input, so that short batches cost a peer nothing."""
    pixels = np.stack(batch)
    with Path(__file__).open() as accelerator:  # there is only one, and Daft cannot pickle a lock of threads
        fcntl.flock(accelerator, fcntl.LOCK_EX)
        began = time.monotonic()
        time.sleep(ORDER["model_seconds"] * len(pixels) / BATCH)
        calls.append((began, time.monotonic()))
    return [int(value) for value in pixels[:, 0, 0, 0]]


def transform(image: Image.Image) -> Any:
    """Return the model's input."""
    return np.array(image.resize((SIDE, SIDE), Image.Resampling.BILINEAR))


def decode(data: bytes) -> Any:
    """Do for a peer what `image()` and `transform` do for a job."""
    image = Image.open(io.BytesIO(data))
    if ORDER["draft"]:
        image.draft("RGB", (DRAFT, DRAFT))
    ImageOps.exif_transpose(image, in_place=True)
    return transform(image)


def make_photo(width: int, height: int, is_portrait: bool) -> bytes:
    """Return a JPEG with smooth areas and noise, which has about two bits for each pixel."""
    random, exif = np.random.default_rng(0), Image.Exif()
    areas = Image.fromarray(random.integers(0, 240, (48, 64, 3), "u1")).resize((width, height))
    exif[ORIENTATION] = PORTRAIT if is_portrait else 1

    noisy = np.asarray(areas) + random.integers(0, 14, (height, width, 1), "u1")
    Image.fromarray(noisy).save(file := io.BytesIO(), "jpeg", quality=90, exif=exif)
    return file.getvalue()


def make() -> int:
    """Write the files. They are old, so that no scan waits for them."""
    photos = [b"unread"] if ORDER["simulated"] else [make_photo(*sides, sides == PHOTOS[2]) for sides in PHOTOS]
    for number in range(ORDER["inputs"]):
        path = FILES / f"IMG_{number:07}.jpg"
        path.write_bytes(photos[number % len(photos)] + b"%d" % number)
        os.utime(path, (1e9, 1e9))
    return int(ORDER["inputs"])


def with_dataloader() -> Callable[[], int]:
    """Give photos a process for each core. One process decodes the video."""
    from torch.utils import data

    class Photos(data.Dataset):
        def __init__(self) -> None:
            self.paths = sorted(FILES.iterdir())

        def __len__(self) -> int:
            return len(self.paths)

        def __getitem__(self, index: int) -> Any:
            return decode(self.paths[index].read_bytes())

    class Frames(data.IterableDataset):
        def __iter__(self) -> Iterator[Any]:
            with av.open(str(FILES / "video.mp4")) as video:
                video.streams.video[0].thread_type = "AUTO"
                for frame in video.decode(video=0):
                    yield frame.to_ndarray(width=SIDE, height=SIDE, format="bgr24", interpolation="AREA")

    def run() -> int:
        dataset, workers = (Frames(), 1) if ORDER["video"] else (Photos(), len(os.sched_getaffinity(0)))
        loader = data.DataLoader(dataset, BATCH, num_workers=workers, multiprocessing_context="fork")
        return sum(len(model(batch.numpy())) for batch in loader)

    return run


def with_daft() -> Callable[[], int]:
    """Use the native runner. It spreads small batches of photos over the cores."""
    os.environ.update(DO_NOT_TRACK="1", DAFT_ANALYTICS_ENABLED="0", DAFT_RUNNER="native", DAFT_PROGRESS_BAR="0")
    import daft

    @daft.func.batch(return_dtype=daft.DataType.int64(), batch_size=BATCH)
    def infer(column: Any) -> list[int]:
        return model(column.to_pylist())

    @daft.func.batch(return_dtype=daft.DataType.tensor(daft.DataType.uint8(), (SIDE, SIDE, 3)), batch_size=4)
    def decode_all(column: Any) -> list[Any]:
        return list(map(decode, column.to_pylist()))

    def run() -> int:
        if ORDER["video"]:
            inputs = daft.read_video_frames(str(FILES / "video.mp4"), image_height=SIDE, image_width=SIDE)
        else:
            files = daft.from_glob_path(f"{FILES}/*.jpg").into_batches(4)
            inputs = files.select(decode_all(daft.col("path").download()).alias("data"))
        return len(inputs.select(infer(daft.col("data"))).to_pydict()["data"])

    return run


def prepare(given: Any) -> Any:
    """Return the model's input for a job's item or frame."""
    if ORDER["simulated"]:
        time.sleep(ORDER["decode_seconds"])
        return np.ones((SIDE, SIDE, 3), "u1")
    if ORDER["video"]:
        return given.numpy()
    return transform(given.image(at_least=DRAFT if ORDER["draft"] else None))


def with_job() -> Callable[[], int]:
    """Scan the folder, store and sync each result, and read them all back."""
    import framedb

    def infer(batch: list[Any]) -> list[Any]:
        return [{"label": label} for label in model(batch)]

    def run() -> int:
        frames = {"fps": 0, "size": f"{SIDE}x{SIDE}"} if ORDER["video"] else {}
        job = framedb.connect(ORDER["address"]).job(ORDER["folder"], ORDER["name"], **frames)

        if ORDER["way"] == "unprepared":
            job.run(lambda batch: infer(list(map(prepare, batch))), batch=BATCH)
        else:
            job.run(
                infer, batch=BATCH, prepare=prepare, prepare_workers=SIMULATED_CORES if ORDER["simulated"] else None
            )
        return sum(len(result) if ORDER["video"] else 1 for _, result in job.results())

    return run


if __name__ == "__main__":
    warnings.simplefilter("ignore", DeprecationWarning)  # of fork
    ways = {"make": lambda: make, "DataLoader": with_dataloader, "Daft": with_daft}
    measured = ways.get(ORDER["way"], with_job)()

    start, used = time.monotonic(), sum(os.times()[:4])
    figures = {"inputs": measured(), "elapsed": time.monotonic() - start, "cpu": sum(os.times()[:4]) - used}
    figures["busy"] = sum(end - began for began, end in calls) / figures["elapsed"]
    figures["peak"] = int(re.findall(r"VmHWM:\s+(\d+)", Path("/proc/self/status").read_text())[0]) / 1024
    print(json.dumps(figures))
