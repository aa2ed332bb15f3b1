"""Data sets for PyTorch: `Objects` has a stored folder, and the workers of `Frames` are consumers of one group.

A DataLoader reads ahead, and discards those batches at the end of an epoch. It has no interface that reports which
batches reached the program. So this module wraps two of its methods: the one that builds a batch, and the one that
receives it. Batches without frames pass through both unchanged. With other loaders, or if PyTorch renames these
methods, a frame is acknowledged when its source's name is unpickled. PyTorch's workers log a warning then.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import json
import logging
import multiprocessing
import os
import secrets
import signal
import sys
import threading
import weakref
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from dataclasses import dataclass, field
from types import FrameType
from typing import Any

import torch
from torch.utils.data import Dataset, IterableDataset, get_worker_info

from ._dataset import ObjectDataset
from ._db import consume
from ._errors import invalid
from ._frames.frame import Frame
from ._frames.loop_exit import is_orderly
from ._ledger import Ledger, Receipt, close_ledgers
from ._shared_ends import SharedEnds

_log = logging.getLogger("framedb")

_WORKER, _LOADER = "torch.utils.data._utils.worker", "torch.utils.data.dataloader"
_BATCH_PATIENCE = 1.0  # seconds without a frame after which an incomplete batch stops holding up a run
_CUT = (object(),)  # an item that ends a batch early


class Objects(ObjectDataset, Dataset[Any]):  # type: ignore[misc]  # where torch is missing
    """The objects of a folder, stored or linked, in the order of their keys. Samplers shuffle and shard it.

        data = framedb.torch.Objects("corpus/photos/", labels=job, transform=decode, include="*.jpg")
        for pictures, labels in DataLoader(data, batch_size=64, shuffle=True, num_workers=4):
            ...

    An item is an object's bytes, or what `transform` makes of them in the worker. With `labels`, it is a pair of that
    and the job's result for the object. An unfinished job raises ConflictError, unless `partial` is true. Objects that
    have failed, or that the job does not select, are left out with a warning. `include` selects objects as in a job.
    `db` defaults to the connection of `labels`, and else to `framedb.connect()`.

    Links are scanned first. The keys and the labels are then read once, and stay in memory. A batch's bytes are read
    in one request, so an object that was deleted meanwhile raises NotFoundError. Workers may be forked or spawned.
    A replaced object comes with its old label. `key(i)` names an item's object.

    The folder cannot be in a set. A whole bucket comes without the results of its jobs, and without its recordings.

    Raises NotFoundError if there are no objects.
    """


class Frames(IterableDataset[tuple[Any, ...]]):  # type: ignore[misc]  # where torch is missing
    """Yields source, time and picture of each frame: a uint8 tensor, height x width x 3, BGR.

        data = framedb.torch.Frames("camera-*", size="608x608")
        for sources, times, pictures in DataLoader(data, batch_size=8, num_workers=4, in_order=False):
            ...

    It takes the arguments of `framedb.consume`. Each worker of a DataLoader is a consumer. A frame is acknowledged
    when the loop gets its batch; frames that were only read ahead return to the group. Batches come as soon as they
    are ready, as with `in_order=False`. Without `group` the workers' group ends with them.

    With `meta=True`, the meta follows as JSON text, because a DataLoader cannot batch dictionaries that differ.
    With `size="data"`, a file of `--format data` that is neither a picture nor an array comes as bytes.

    With `until_end=True`, the loop ends with the run. A batch is then cut short after a second without a frame.

    In some cases a frame is acknowledged before the loop has it, so an epoch that ends early can lose frames without
    counting them. That happens with a loader other than PyTorch's DataLoader, and if this module is first imported
    in a worker. It also happens if your own code reads ahead, and with `until_end` if the loader has `drop_last` or
    another data set wraps this one. Several workers need PyTorch 2.6 or later.
    """

    def __init__(self, *sources: str, group: str | None = None, meta: bool = False, **options: Any) -> None:
        super().__init__()
        self._sources, self._meta, self._pid = sources, meta, os.getpid()
        self._options = {"group": group or f"torch-{secrets.token_hex(6)}", "transient": not group, **options}
        self._ends = SharedEnds() if options.get("until_end") else None

    def __iter__(self) -> Iterator[tuple[Any, ...]]:
        """Connect a consumer, in the process that asks for the frames."""
        frame: Frame | None
        if _fetch.get() is None and get_worker_info() is not None:
            _warn(
                "this loader does not report which batches reach the program",
                "use PyTorch's own DataLoader and import framedb.torch before it starts, or give num_workers=0",
            )
        if _fetch.get() is None and os.getpid() == self._pid:  # nothing is between this loop and the program's
            with consume(*self._sources, **self._options) as frames:
                for frame in frames:
                    yield frame.source, *self._fields(frame)
            return
        member = consume(*self._sources, **{**self._options, "auto_ack": False})._member
        ledger = Ledger(member)
        _close_when_terminated()
        ends = self._ends if os.getpid() != self._pid else None  # only workers share them
        try:
            for frame, receipt in ledger.frames(_BATCH_PATIENCE if self._ends else None):
                if frame is None:
                    if ends and ends.catch_up():
                        return
                    yield from _unblock_run(ledger, receipt)
                    continue
                if fetch := _fetch.get():
                    fetch.add(ledger, receipt)
                    yield frame.source, *self._fields(frame)
                    continue
                try:
                    fields = self._fields(frame)
                except Exception:
                    ledger.reject(receipt, at_fault=True)
                    raise
                yield _Source.of(frame.source, receipt), *fields
        finally:
            if ends and member.ended:
                ends.record()
            if fetch := _fetch.get():  # the batch that is being built may still reach the program
                fetch.ended.append(ledger)
            else:
                ledger.close()

    def _fields(self, frame: Frame) -> tuple[Any, ...]:
        is_file = self._options.get("size") == "data" and not frame.width and frame.format != "npy"
        fields = (frame.time, bytes(frame.data) if is_file else torch.from_numpy(frame.numpy()))
        return (*fields, json.dumps(frame.meta)) if self._meta else fields


def _unblock_run(ledger: Ledger, last: Receipt) -> Iterator[tuple[Any, ...]]:
    """Give up waiting for a full batch, because a run neither goes on nor ends while its frames are held."""
    fetch = _fetch.get()
    if fetch and ledger not in fetch.last:
        return

    if fetch and fetch.can_cut:
        yield _CUT
    elif last.number:
        _warn(
            "this loader cannot cut a batch short, and its frames are acknowledged early",
            "give Frames directly to PyTorch's DataLoader, without drop_last",
        )
        last.confirm()


@functools.cache
def _warn(reason: str, remedy: str) -> None:
    _log.warning("%s, so an epoch that ends early can lose frames without counting them: %s", reason, remedy)


@dataclass
class _Fetch:
    """The frames of the batch that a DataLoader is building."""

    first: dict[Ledger, Receipt] = field(default_factory=dict)
    last: dict[Ledger, Receipt] = field(default_factory=dict)
    ended: list[Ledger] = field(default_factory=list)
    can_cut: bool = False  # whether _CUT may be yielded

    def add(self, ledger: Ledger, receipt: Receipt) -> None:
        self.first.setdefault(ledger, receipt)
        self.last[ledger] = receipt


_fetch: ContextVar[_Fetch | None] = ContextVar("fetch", default=None)


@dataclass
class _Batch:
    """A batch on its way from a worker to the program."""

    data: Any
    receipts: list[Receipt]

    def pin_memory(self) -> _Batch:
        from torch.utils.data._utils.pin_memory import pin_memory

        return _Batch(pin_memory(self.data), self.receipts)

    def deliver(self) -> Any:
        for receipt in self.receipts:
            receipt.confirm()
        return self.data


@contextlib.contextmanager
def _cutting(fetcher: Any, fetch: _Fetch) -> Iterator[None]:
    """Let _CUT end a batch but not the epoch, if the fetcher reads `Frames` directly and keeps a short batch."""
    items: Any = getattr(fetcher, "dataset_iter", None)
    is_direct = getattr(items, "gi_code", None) is Frames.__iter__.__code__
    if not is_direct or getattr(fetcher, "drop_last", True):
        yield
        return

    fetch.can_cut = True
    fetcher.dataset_iter = itertools.takewhile(lambda item: item is not _CUT, items)
    try:
        yield
    finally:
        fetcher.dataset_iter, fetcher.ended = items, False  # a generator that has ended says so again


def _with_receipts(build: Callable[[Any, Any], Any]) -> Callable[[Any, Any], Any]:
    @functools.wraps(build)
    def fetch(fetcher: Any, index: Any) -> Any:
        caller = sys._getframe(1).f_globals.get("__name__")
        if caller not in (_WORKER, _LOADER):  # another loader would not unwrap a _Batch
            return build(fetcher, index)
        outer = _fetch.set(current := _Fetch())
        try:
            with _cutting(fetcher, current):
                data = build(fetcher, index)
        except BaseException as e:
            for ledger, first in current.first.items():
                ledger.reject(first, at_fault=not is_orderly(e) and not isinstance(e, StopIteration))
            raise
        finally:
            _fetch.reset(outer)
            for ledger in current.ended:
                ledger.finish()
                weakref.finalize(fetcher, ledger.close)
        batch = _Batch(data, list(current.last.values()))
        return batch if batch.receipts and caller == _WORKER else batch.deliver()

    return fetch


def _confirming(receive: Callable[[Any], tuple[Any, Any]]) -> Callable[[Any], tuple[Any, Any]]:
    @functools.wraps(receive)
    def get_data(loop: Any) -> tuple[Any, Any]:
        index, data = receive(loop)
        if not isinstance(data, _Batch) or _is_discarding():
            return index, data
        if not hasattr(loop, "_in_order") and getattr(loop, "_num_workers", 0) > 1:
            reason = "this PyTorch holds batches back until their turn, so an epoch that ends early would lose frames"
            raise invalid("num_workers", f"{reason}: install 2.6 or later, or give 1")
        # The batch must not wait for another worker's: that worker may be waiting for the sources of these frames.
        loop._in_order = False
        return index, data.deliver()

    return get_data


def _is_discarding() -> bool:
    """Report whether the loader is clearing its queue for the next epoch. Others' wrappers may be in between."""
    frame: FrameType | None = sys._getframe(1)
    while frame and frame.f_globals.get("__name__") != _LOADER:
        frame = frame.f_back
    return frame is not None and frame.f_code.co_name == "_reset"


def _wrap_data_loader() -> None:
    with contextlib.suppress(ImportError, AttributeError):
        from torch.utils.data._utils.fetch import _IterableDatasetFetcher as Fetcher
        from torch.utils.data.dataloader import _MultiProcessingDataLoaderIter as Loop

        Fetcher.fetch, Loop._get_data = _with_receipts(Fetcher.fetch), _confirming(Loop._get_data)


_wrap_data_loader()


class _Source(str):
    """A source's name that confirms its frame where it is unpickled, or here if it is dropped without being sent."""

    _receipt: Receipt
    _sent = False

    @classmethod
    def of(cls, name: str, receipt: Receipt) -> _Source:
        source = cls(name)
        source._receipt = receipt
        return source

    def __reduce__(self) -> tuple[Any, ...]:
        self._sent = True
        return _confirm_on_unpickle, (str(self), self._receipt)

    def __del__(self) -> None:
        if not self._sent:
            self._receipt.confirm()


def _confirm_on_unpickle(name: str, receipt: Receipt) -> str:
    receipt.confirm()
    return name


def _close_when_terminated() -> None:
    """Make SIGTERM an orderly stop of a worker. A loader sends it to one that still waits for a frame."""
    if multiprocessing.current_process().daemon and threading.current_thread() is threading.main_thread():
        signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=_terminate).start())


def _terminate() -> None:
    """End the worker. This needs its own thread, because the signal may have interrupted a request."""
    close_ledgers()
    os._exit(0)  # as PyTorch's own handler does: a normal exit would wait for the loader to read its queue
