"""Frames for PyTorch: `framedb.torch.Frames` is a data set whose workers are consumers of one group."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from typing import Any

import torch
from torch.utils.data import IterableDataset

from ._db import consume


class Frames(IterableDataset[tuple[str, float, torch.Tensor]]):  # type: ignore[misc]  # where torch is missing
    """Yields source, time and picture of each frame: a uint8 tensor, height x width x 3, BGR.

        data = framedb.torch.Frames("camera-*", size="608x608")
        for sources, times, pictures in DataLoader(data, batch_size=8, num_workers=4, in_order=False):
            ...

    It takes the arguments of `framedb.consume`. Each worker of a DataLoader is a consumer, and no frame
    comes twice. Give `in_order=False`: otherwise the loader asks its workers in turn, and one whose cameras are
    silent stops all others. Without `group` the workers' group ends with them.
    """

    def __init__(self, *sources: str, group: str | None = None, **options: Any) -> None:
        super().__init__()
        self._sources = sources
        self._options = {"group": group or f"torch-{secrets.token_hex(6)}", "transient": not group, **options}

    def __iter__(self) -> Iterator[tuple[str, float, torch.Tensor]]:
        """Connect a consumer, in the process that asks for the frames."""
        with consume(*self._sources, **self._options) as frames:
            for frame in frames:
                yield frame.source, frame.time, torch.from_numpy(frame.numpy())
