from collections.abc import Iterable as IterableDataset

from ._utils.worker import get_worker_info
from .dataloader import DataLoader

__all__ = ["DataLoader", "Dataset", "IterableDataset", "get_worker_info"]


class Dataset[T]:
    pass
