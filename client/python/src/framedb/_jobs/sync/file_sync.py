"""Keeps the checkpoints of whole files in step with the agent's results."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator

from ..answers.file_checkpoints import FileCheckpoints
from ..lines.saved_lines import hash_of_pieces
from ..rows import Rows
from ..segments.checkpoint import Checkpoint, FileCalls
from ..segments.segments import ANSWERS, PIECE
from ..segments.version_folder import Index, VersionFolder
from ..segments.writer import Writer
from ..wire import Message
from .agent_job import AgentJob


class FileSync:
    """For one version. Its methods raise OSError and Error."""

    def __init__(self, agent: AgentJob, folder: VersionFolder, calls: FileCalls) -> None:
        self._agent, self.folder, self._calls = agent, folder, calls

    @functools.cached_property
    def _index(self) -> Index:
        return Index(self.folder)

    def checkpoints(self, function: Message | None) -> FileCheckpoints:
        return FileCheckpoints(self._index, self._calls, function)

    def drop_cancelled(self) -> None:
        if cancelled := self.folder.cancelled:
            described = ((item["key"], self._calls.of_result(item)) for item, _ in self._agent.inputs_after_scan())
            self._agent.drop([key for key, found in described if found and found.id in cancelled])

    def reconcile(self) -> None:
        """Drop the agent's cancelled results, and save those that the directory lacks."""
        self._index.refresh()
        self.drop_cancelled()

        with Writer(self.folder.path, None, self.folder.inputs.path) as writer:
            self._compare(self._agent.inputs() if self.folder.cancelled else self._agent.inputs_after_scan(), writer)
        self._index.refresh()

    def drop_superseded(self) -> None:
        """Do a reader's part of `reconcile`, which writes nothing to the directory."""
        self._compare(self._agent.inputs(), None)

    def _compare(self, inputs: Iterator[tuple[Message, bytes]], writer: Writer | None) -> None:
        superseded = []
        for item, inline in inputs:
            found = self._calls.of_result(item)
            if not found or self._index.has_for_its_key(found):
                continue

            rival = self._rival(item, found)
            is_missing = not self._index.has(found.id)
            if not (rival or (writer and is_missing)) or not (data := self._agent.read(item["result"], inline)):
                continue

            if rival and hash_of_pieces(rival[1].pieces(PIECE)) != hash_of_pieces(data.pieces(PIECE)):
                is_older = 0 < found.time < rival[0].time  # only a result from checkpoints has a time
                self.folder.warn_of_difference(found.key, is_older)
                if is_older:
                    superseded.append(item["key"])
            elif writer and is_missing:
                self.folder.announce_import()
                writer.add_or_fail((found._asdict() if found.time else found.taken_by(found.key), data))
        self._agent.drop(superseded)

    def _rival(self, item: Message, result: Checkpoint) -> tuple[Checkpoint, Rows] | None:
        """Return the directory's answer for the same file. Equal files may each have an answer of their own."""
        calls = {result.call}
        if self._calls.call(item, result.used) == result.call:  # or the result is outdated
            calls.update(self._calls.call(item, used) for used in self._index.uses)

        found = self._index.find(calls - {""}, result.key)
        return found if found and found[0].key == result.key else None

    def plan_redo(self, keys: list[str] | None, with_absent: bool = False) -> Callable[[], None]:
        """Return a function that cancels each answer that these inputs have had or could take. None stands for all.

        It cancels the answer for a file of another folder only if a present input could take it.
        """
        takes_all = with_absent or (keys is None and self._agent.awaits_earlier_steps())
        doomed = set(self._answers_for(self._agent.chosen_inputs(keys), keys, takes_all))
        return functools.partial(self.folder.cancel, doomed)

    def _answers_for(
        self, inputs: Iterator[tuple[Message, bytes]], keys: list[str] | None, takes_all: bool
    ) -> Iterator[str]:
        matching, own = set[str](), set(map(self._calls.relative, keys or ()))  # an outdated input is not listed
        former, spared = set[str](), set[str]()  # a copy has the ID of its original
        for item, _ in inputs:
            own.add(self._calls.relative(item["key"]))
            matching.update(self._calls.call(item, used) for used in self._index.uses)
            if found := self._calls.of_result(item):
                if self._calls.call(item, found.used) in ("", found.call):
                    yield found.id
                else:  # the file has changed since
                    former.add(found.id)

        covers = self._agent.coverage()
        for _, record in self.folder.records(ANSWERS):
            if not (found := Checkpoint.of(record.head)):
                continue

            if found.call in matching:
                yield found.id
            elif self.folder.is_of_other_inputs(record.head):
                spared.add(found.id)
            elif found.key in own or (takes_all and covers(found.key)):
                former.add(found.id)
        yield from former - spared
