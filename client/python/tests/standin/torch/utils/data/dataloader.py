import itertools
import multiprocessing
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from multiprocessing.connection import wait
from typing import Any

from ._utils.fetch import _IterableDatasetFetcher
from ._utils.worker import work


def _columns(items: list[Any]) -> Any:
    return list(zip(*items, strict=True))


@dataclass
class DataLoader:
    dataset: Iterable[Any]
    batch_size: int
    num_workers: int = 0
    in_order: bool = True
    persistent_workers: bool = False
    collate_fn: Callable[[list[Any]], Any] = _columns

    def __iter__(self) -> Iterator[Any]:
        if self.num_workers:
            return _MultiProcessingDataLoaderIter().batches(self)
        fetcher = _IterableDatasetFetcher(self.dataset, self.collate_fn)
        return iter(lambda: fetcher.fetch(self.batch_size), None)


class _MultiProcessingDataLoaderIter:
    def batches(self, loader: DataLoader) -> Iterator[Any]:
        workers, self._in_order, self._num_workers = {}, loader.in_order, loader.num_workers
        for _ in range(loader.num_workers):
            here, there = multiprocessing.Pipe()
            workers[here] = multiprocessing.Process(target=work, args=(loader, there), daemon=True)
            workers[here].start()
            here.send(True)
            here.send(True)
        self.pipes, early = list(workers), {pipe: [] for pipe in workers}
        try:
            for turn in itertools.cycle(workers):
                if not self.pipes:
                    return
                if turn not in self.pipes:
                    continue
                while not early[turn]:
                    pipe, data = self._get_data()
                    early[pipe].append(data)
                    turn = turn if self._in_order else pipe
                if isinstance(data := early[turn].pop(0), StopIteration):
                    self.pipes.remove(turn)
                    continue
                turn.send(True)
                if isinstance(data, Exception):
                    raise data
                yield data
        finally:
            if loader.persistent_workers:
                self._reset()
            for pipe, worker in workers.items():
                pipe.send(False)
                worker.join(0.1)
                worker.terminate()
                worker.join()

    def _reset(self) -> None:
        """Receive and discard a batch that was read ahead, as PyTorch does between the epochs of persistent workers."""
        self._get_data()

    def _get_data(self) -> tuple[Any, Any]:
        pipe = wait(self.pipes)[0]
        return pipe, pipe.recv()
