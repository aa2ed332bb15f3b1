import itertools
from collections.abc import Callable, Iterable
from typing import Any


class _IterableDatasetFetcher:
    def __init__(self, dataset: Iterable[Any], collate: Callable[[list[Any]], Any]) -> None:
        self.dataset_iter, self.collate = iter(dataset), collate
        self.drop_last, self.ended = False, False

    def fetch(self, size: int) -> Any:
        items = [] if self.ended else list(itertools.islice(self.dataset_iter, size))
        self.ended = len(items) < size
        if not items:
            raise StopIteration
        return self.collate(items)
