"""Prints the first byte of each picture that a loop gets from a loader: loader.py SETTINGS, as JSON."""

import importlib.util
import itertools
import json
import multiprocessing
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any


def other_loader(data: Iterable[Any], num_workers: int, batch_size: int) -> Iterator[Any]:
    """A loader that is not PyTorch's. Its workers read ahead without a limit, and are terminated."""
    context = multiprocessing.get_context("fork")
    results = context.SimpleQueue()

    def work() -> None:
        items = iter(data)
        while True:
            results.put(list(zip(*itertools.islice(items, batch_size), strict=True)))

    workers = [context.Process(target=work, daemon=True) for _ in range(num_workers)]
    for worker in workers:
        worker.start()
    try:
        yield from iter(results.get, None)
    finally:
        for worker in workers:
            worker.terminate()
            worker.join()


def only_pictures(items: list[Any]) -> Any:
    return [[picture for _, _, picture in items]]


class Late:
    """A data set that imports the module in its worker."""

    def __init__(self, *sources: str, **options: Any) -> None:
        self.sources, self.options = sources, options

    def __iter__(self) -> Iterator[Any]:
        from framedb.torch import Frames

        yield from Frames(*self.sources, **self.options)


class Straggler:
    """A data set around another one. Each worker connects only when the one before it has ended."""

    def __init__(self, data: Iterable[Any]) -> None:
        self.data, self.turn = data, multiprocessing.Lock()

    def __iter__(self) -> Iterator[Any]:
        with self.turn:
            yield from self.data


def change_pytorch(kind: str) -> None:
    """Do what another library or another version of PyTorch does."""
    from torch.utils.data._utils.fetch import _IterableDatasetFetcher as Fetcher
    from torch.utils.data.dataloader import _MultiProcessingDataLoaderIter as Loop

    fetch, get_data = Fetcher.fetch, Loop._get_data

    def get_in_order(loop: Any) -> Any:
        del loop._in_order
        try:
            return get_data(loop)
        finally:
            loop._in_order = False

    if kind == "wrapped":
        Fetcher.fetch = lambda *arguments: fetch(*arguments)
    elif kind == "profiled":
        Loop._get_data = lambda loop: get_data(loop)
    elif kind == "old":
        Loop._get_data = get_in_order


def main(sources: list[str], group: str | None, epochs: int, batches: int, kind: str = "", **options: Any) -> None:
    multiprocessing.set_start_method(options.pop("start", "fork"))  # most kinds cannot be pickled
    if not importlib.util.find_spec("torch"):
        sys.path.append(str(Path(__file__).with_name("standin")))
    from torch.utils.data import DataLoader, IterableDataset

    if kind == "late":
        frames = type("Frames", (Late, IterableDataset), {})
    else:
        frames = importlib.import_module("framedb.torch").Frames
    data = frames(*sources, group=group, keep_last=1000, **options.pop("consume", {}))
    if kind == "straggler":
        data = type("Frames", (Straggler, IterableDataset), {})(data)
    change_pytorch(kind)
    if kind == "collate":
        options["collate_fn"] = only_pictures
    loader = None if kind == "other" else DataLoader(data, **options)
    for _ in range(epochs):
        for *_, pictures in itertools.islice(other_loader(data, **options) if loader is None else loader, batches):
            print(*(int(picture[0, 0, 0]) for picture in pictures), flush=True)


if __name__ == "__main__":
    main(**json.loads(sys.argv[1]))
