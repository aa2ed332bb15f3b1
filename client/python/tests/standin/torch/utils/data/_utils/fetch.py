from collections.abc import Callable, Iterable
from typing import Any


class _IterableDatasetFetcher:
    def __init__(self, dataset: Iterable[Any], collate: Callable[[list[Any]], Any]) -> None:
        self.items, self.collate = iter(dataset), collate

    def fetch(self, size: int) -> Any:
        return self.collate([next(self.items) for _ in range(size)])
