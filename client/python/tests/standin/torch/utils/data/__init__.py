from collections.abc import Iterable as IterableDataset
from typing import Generic, TypeVar

from ._utils.worker import get_worker_info
from .dataloader import DataLoader

__all__ = ["DataLoader", "Dataset", "IterableDataset", "get_worker_info"]

T = TypeVar("T")


class Dataset(Generic[T]):
    pass
