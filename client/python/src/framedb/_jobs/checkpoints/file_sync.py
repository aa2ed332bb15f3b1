"""Keeps the checkpoints of whole files in step with the agent's results."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator

from ..._errors import ConflictError
from ..wire import Message
from .agent_job import AgentJob
from .checkpoint import Checkpoint, FileCalls
from .file_checkpoints import FileCheckpoints
from .segments import ANSWERS
from .version_folder import Index, VersionFolder
from .writer import Writer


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

        with Writer(self.folder.path, None) as writer:
            for item, inline in self._agent.inputs() if self.folder.cancelled else self._agent.inputs_after_scan():
                found = self._calls.of_result(item)
                if found and not self._index.has(found.id) and (data := self._agent.read(item["result"], inline)):
                    writer.add_or_fail((found._asdict() if found.time else found.taken_by(found.key), data))
        self._index.refresh()

    def plan_redo(self, keys: list[str] | None) -> Callable[[], None]:
        """Return a function that cancels each answer that these inputs have had or could take. None stands for all."""
        try:
            takes_all = keys is None and self._agent.awaits_earlier_steps()
            doomed = set(self._answers_for(self._agent.chosen_inputs(keys), keys, takes_all))
        except ConflictError as e:
            if keys is not None or e.field != "checkpoint_dir":
                raise
            doomed = set(self._answers_for(self._agent.inputs(), None, True))  # an older agent cannot list all inputs
        return functools.partial(self.folder.cancel, doomed)

    def _answers_for(
        self, inputs: Iterator[tuple[Message, bytes]], keys: list[str] | None, takes_all: bool
    ) -> Iterator[str]:
        matching, own = set[str](), set(map(self._calls.relative, keys or ()))  # an outdated input is not listed
        for item, _ in inputs:
            own.add(self._calls.relative(item["key"]))
            matching.update(self._calls.call(item, used) for used in self._index.uses)
            if found := self._calls.of_result(item):
                yield found.id

        covers = self._agent.coverage()
        for _, record in self.folder.records(ANSWERS):
            found = Checkpoint.of(record.head)
            if found and ((takes_all and covers(found.key)) or found.key in own or found.call in matching):
                yield found.id
