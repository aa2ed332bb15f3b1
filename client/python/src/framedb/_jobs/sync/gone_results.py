"""The results for files that are gone, which `missing_inputs=True` takes from a checkpoint directory.

No agent stores them, because nobody can confirm their inputs.
"""

from __future__ import annotations

import contextlib
import functools
import logging
from collections.abc import Callable, Generator, Iterator
from urllib.parse import quote

from ..readers.result_rows import Result
from ..rows import Rows
from ..segments.block_index import BlockIndex
from ..segments.blocks import Block
from ..segments.checkpoint import Checkpoint, recency
from ..segments.layouts import is_layout, newest_results
from ..segments.segments import ANSWERS, PIECE
from ..segments.version_folder import Index, VersionFolder, explaining
from ..wire import Message
from .checkpoint_dir import CheckpointDir

_QUERY_BYTES = 32 << 10  # for the keys of one request


class GoneResults:
    """An input's stored key is `folder` and its relative key. Readers see it without `prefix`."""

    def __init__(self, directory: CheckpointDir, selection: Message, bucket: str, folder: str, prefix: str) -> None:
        self._directory, self._selection = directory, selection
        self._bucket, self._folder, self._shown = bucket, folder, folder.removeprefix(prefix)
        self._unfinished: set[str] = set()  # the keys without a layout, whose result an agent may still have

    def merge(self, results: Generator[Result, None, Message]) -> Generator[Result, None, Message]:
        """Add to an agent's results. The directory decides for its keys, since the agent's may be old or cancelled."""
        with contextlib.closing(results), explaining():
            agent = self._directory.agent
            folder = VersionFolder(self._directory.root, self._directory.job, agent.version(), agent.directory)
            keys, found = self._of_parts(folder) if self._directory.kind else self._of_files(folder)
            missing = set(keys)
            own = self._as_results(found, missing)
            waiting = next(own, None)

            while True:
                try:
                    result = next(results)
                except StopIteration as end:
                    yield from [waiting] if waiting else []
                    yield from own
                    self._warn_of(missing)
                    return dict(end.value)

                while waiting and waiting[1] < result[1]:
                    yield waiting
                    waiting = next(own, None)
                key = result[1].removeprefix(self._shown)
                if key not in keys or key in self._unfinished:
                    missing.discard(key)
                    yield result

    def _as_results(self, found: Iterator[tuple[str, str, Rows]], missing: set[str]) -> Iterator[Result]:
        for key, form, data in found:
            missing.discard(key)
            yield self._bucket, self._shown + key, form, b"".join(data.pieces(PIECE))

    def _warn_of(self, missing: set[str]) -> None:
        if missing:
            note = "job %s: files that are gone are left out (%d): their answers are unfinished, cancelled or damaged"
            logging.getLogger("framedb").warning(note, self._directory.job, len(missing))

    def _of_parts(self, folder: VersionFolder) -> tuple[set[str], Iterator[tuple[str, str, Rows]]]:
        index, is_present = BlockIndex(folder), self._directory.agent.presence()
        is_own = _own_folders(folder)

        def blocks() -> Iterator[Block]:
            return (found.block for found in index.all_blocks() if is_own(found.block.folder))

        known = {block.key for block in blocks()}
        keys = self._select(sorted(key for key in known if not is_present(key)))
        self._unfinished = keys - {block.key for block in blocks() if is_layout(block)}
        return keys, newest_results(index, keys, is_own)

    def _of_files(self, folder: VersionFolder) -> tuple[set[str], Iterator[tuple[str, str, Rows]]]:
        is_present, newest = self._directory.agent.presence(), dict[str, tuple[int, str]]()
        is_own = _own_folders(folder)

        for _, record in folder.records(ANSWERS):
            found = Checkpoint.of(record.head)
            if found and is_own(str(record.head.get("folder", ""))) and not is_present(found.key):
                this = recency(record.head)
                newest[found.key] = max(this, newest.get(found.key, this))

        def read() -> Iterator[tuple[str, str, Rows]]:
            index = Index(folder)
            for key in sorted(keys):
                if answer := index.find({newest[key][1]}, key):
                    yield key, answer[0].content_type, answer[1]

        keys = self._select(sorted(newest))
        return keys, read()

    def _select(self, keys: list[str]) -> set[str]:
        """Ask the agent, because only that knows the patterns' rules."""
        selected: set[str] = set()
        count = max(_QUERY_BYTES // max((len(quote(f"&among={self._folder}{key}", "")) for key in keys), default=1), 1)

        for start in range(0, len(keys), count):
            page = [self._folder + key for key in keys[start : start + count]]
            inputs = self._directory.agent.select(self._selection, page)
            selected.update(key.removeprefix(self._folder) for key in inputs)
        return selected & set(keys)


def _own_folders(folder: VersionFolder) -> Callable[[str], bool]:
    """Return a test for a checkpoint's folder. A folder without any checkpoint, such as an empty one, takes all."""

    @functools.cache
    def has_own() -> bool:
        return any(record.head.get("folder") == folder.inputs.path for _, record in folder.records(ANSWERS))

    return lambda recorded: not (folder.inputs.is_other(recorded) and has_own())
