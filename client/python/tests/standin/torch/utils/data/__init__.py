from collections.abc import Iterable as IterableDataset

from .dataloader import DataLoader

__all__ = ["DataLoader", "IterableDataset"]
