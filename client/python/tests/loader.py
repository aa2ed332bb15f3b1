"""Prints source and first byte of the frames that four workers load: loader.py COUNT SOURCE..."""

import importlib.util
import itertools
import multiprocessing
import sys
from collections.abc import Iterable, Iterator
from types import SimpleNamespace
from typing import Any


def forking_loader(data: Iterable[Any], num_workers: int, **_: Any) -> Iterator[Any]:
    """Do what a DataLoader does with an IterableDataset: each worker iterates over its own copy."""
    context = multiprocessing.get_context("fork")
    results = context.SimpleQueue()
    for _worker in range(num_workers):
        context.Process(target=lambda: [results.put(item) for item in data], daemon=True).start()
    return iter(results.get, None)


if __name__ == "__main__":
    if not importlib.util.find_spec("torch"):
        sys.modules["torch"] = SimpleNamespace(Tensor=object, from_numpy=lambda array: array)
        sys.modules["torch.utils.data"] = SimpleNamespace(IterableDataset=Iterable, DataLoader=forking_loader)
    from torch.utils.data import DataLoader

    from framedb.torch import Frames

    loader = DataLoader(Frames(*sys.argv[2:], keep_last=100), batch_size=None, num_workers=4, in_order=False)
    for source, _, picture in itertools.islice(loader, int(sys.argv[1])):
        print(source, int(picture[0, 0, 0]))
