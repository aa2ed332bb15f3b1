from typing import Any

from .fetch import _IterableDatasetFetcher

_loader: Any = None


def get_worker_info() -> Any:
    return _loader


def work(loader: Any, orders: Any) -> None:
    """Answer each order with a batch or an error."""
    global _loader
    _loader = loader
    fetcher = _IterableDatasetFetcher(loader.dataset, loader.collate_fn)
    while orders.recv():
        try:
            orders.send(fetcher.fetch(loader.batch_size))
        except Exception as e:
            orders.send(e)
