from typing import Any

from .fetch import _IterableDatasetFetcher


def work(loader: Any, orders: Any) -> None:
    """Answer each order with a batch or an error."""
    fetcher = _IterableDatasetFetcher(loader.dataset, loader.collate_fn)
    while orders.recv():
        try:
            orders.send(fetcher.fetch(loader.batch_size))
        except Exception as e:
            orders.send(e)
