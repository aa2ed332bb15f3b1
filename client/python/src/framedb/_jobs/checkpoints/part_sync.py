"""Keeps the checkpoints of rows and frames in step with the agent's results and saved answers."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator

from ..inputs.parts import PartKind
from ..rows import Rows
from ..wire import Message
from .agent_job import AgentJob
from .block_index import BlockIndex
from .blocks import Line, name_of
from .cancellations import Cancellations
from .checkpoint import FileCalls
from .dry_run import DryRun
from .groups import Group, Label, group_of
from .layouts import Layout, is_layout
from .part_checkpoints import PartCheckpoints
from .part_import import PartImport, lines_of
from .spare_answers import SpareAnswers
from .version_folder import VersionFolder
from .writer import Writer


class PartSync:
    """For one version. `frames` is the field of a hello, or None for rows. Its methods raise OSError and Error."""

    def __init__(
        self, agent: AgentJob, folder: VersionFolder, calls: FileCalls, kind: PartKind, frames: Message | None
    ) -> None:
        self._agent, self.folder, self._calls, self._kind, self._frames = agent, folder, calls, kind, frames

    @functools.cached_property
    def _index(self) -> BlockIndex:
        return BlockIndex(self.folder)

    def checkpoints(self, function: Message | None) -> PartCheckpoints:
        return PartCheckpoints(self._index, self._calls, self._frames, function, self._find_spares)

    def _find_spares(self) -> SpareAnswers:
        return SpareAnswers(self._index, self._agent.presence(), bool(self._kind.calls.fields))

    def drop_cancelled(self) -> None:
        if Cancellations(self.folder).state:
            self._reconcile(self._agent.inputs_after_scan(), is_reader=True)

    def reconcile(self) -> None:
        """Save the answers that the directory lacks, and drop the agent's results that have a cancelled one."""
        self._reconcile(self._agent.inputs_after_scan())

    def _reconcile(
        self, inputs: Iterator[tuple[Message, bytes]], is_reader: bool = False, trusts_labels: bool = True
    ) -> None:
        """Drop results last, because their other answers must be safe by then."""
        self._index.refresh()
        doomed: dict[str, None] = {}

        with Writer(self.folder.path, None) as writer:
            for item, inline in inputs:
                group, result = self._group(item), item.get("result", {})
                is_stale = self._is_cancelled_video(group, result)

                if group and not (is_reader and not group.cancellations()):
                    if is_stale:
                        self._compare(group, {**item, "result": {}}, b"", writer, is_reader)
                    elif not (trusts_labels and self._is_in_step(group, result)):
                        is_stale = self._compare(group, item, inline, writer, is_reader)
                if is_stale:
                    doomed[item["key"]] = None

        self._index.refresh()
        self._agent.drop(list(doomed))

    def _group(self, item: Message) -> Group | None:
        """Follow the `fps` and the `size` of the agent's job, since a handle may have wrong ones."""
        key = self._calls.relative(item["key"])
        parts = item["parts"]
        if parts["version"] != self._calls.version:
            return None

        name = group_of(item, key, {"size": "", **parts["frames"]} if self._frames else None)
        return Group(self._index, name, key) if name else None

    def _is_cancelled_video(self, group: Group | None, result: Message) -> bool:
        """Its lines cannot tell, because a result lacks the frames for which the function has returned None."""
        if not self._frames or result.get("user", {}).get("job-version") != self._calls.version:
            return False

        label = Label.of(result)
        state = self._index.cancellations.state_of(label.group or (group.name if group else ""))
        return bool(state) and state != label.cancellations

    def _is_in_step(self, group: Group, result: Message) -> bool:
        if not result:
            return False

        label = Label.of(result)
        return label == group.label(label.answers) or self._index.has_compared(_comparison(group, result))

    def _compare(self, group: Group, item: Message, inline: bytes, writer: Writer, is_reader: bool) -> bool:
        """Save what the directory lacks, and report whether the agent has a cancelled answer."""
        answers, result = PartImport(group, item, self._frames is not None, writer), item.get("result", {})
        answers.take_saved(self._agent, self._calls.version)

        is_done = item["parts"].get("done", False)
        data = self._agent.read(result, inline) if result else None
        if data and not self._frames:
            answers.take_rows(result, data)
        elif data and is_done:
            answers.take_video(result, data)
        answers.flush()

        if data and not answers.has_cancelled and not is_reader:  # a reader's directory may be read-only
            if is_done:
                self._save_layout(group, result, data, writer)
            writer.add_or_fail(({"compared": _comparison(group, result)}, b""))
        return answers.has_cancelled

    def _save_layout(self, group: Group, result: Message, data: Rows, writer: Writer) -> None:
        layout = Layout(group, result.get("content_type", ""), Label.of(result).answers)
        for line in lines_of(data):
            layout.add(line)
        writer.add_or_fail(*layout.records(self._index, is_import=True))

    def plan_redo(self, keys: list[str] | None) -> Callable[[], None]:
        """Return a function that cancels each answer that these inputs have had or could take. None stands for all."""
        self._reconcile(self._agent.chosen_inputs(keys), trusts_labels=False)
        cancellations = self._index.cancellations
        return functools.partial(cancellations.write, cancellations.collect(self._answers_for(keys)))

    def _answers_for(self, keys: list[str] | None) -> Iterator[Line]:
        own = set(map(self._calls.relative, keys or ()))  # an outdated input is not listed
        spares = None if self._frames else self._find_spares()
        for item, _ in self._agent.chosen_inputs(keys):
            own.add(self._calls.relative(item["key"]))
            if spares:
                yield from DryRun(self._agent.client, item, self._kind, None).spares(spares)
            elif group := self._group(item):
                yield from (line for line in group.lines() if line.block.key != group.key)

        takes_all = keys is None and self._agent.awaits_earlier_steps()
        takes = self._agent.coverage() if takes_all else own.__contains__
        blocks = (found for found in self._index.all_blocks() if takes(found.block.key))
        yield from self._index.lines(found for found in blocks if not is_layout(found.block))

    def redo_rows(self, rows: dict[str, set[int]]) -> None:
        """Cancel each answer that these rows could take. The next run or reader restores their tables' other rows."""
        inputs = list(self._agent.chosen_inputs(list(rows)))
        self._reconcile(iter(inputs), trusts_labels=False)
        numbers, spares = {self._calls.relative(key): chosen for key, chosen in rows.items()}, self._find_spares()

        pending = []
        for item, _ in inputs:
            if group := self._group(item):
                pending.append((DryRun(self._agent.client, item, self._kind, numbers[group.key]), group))

        self._cancel(line for dry_run, _ in pending for line in dry_run.spares(spares))
        while self._cancel(line for dry_run, group in pending for line in dry_run.own(group)):
            pass
        self._agent.drop(list(rows))

    def _cancel(self, lines: Iterator[Line]) -> bool:
        """Report whether there were any."""
        before = self._index.cancellations
        before.write(before.collect(lines))
        self._index.cancellations = Cancellations(self.folder)
        return self._index.cancellations.state != before.state


def _comparison(group: Group, result: Message) -> str:
    """Name the finding that a group, as it is now, has all answers of a result."""
    return name_of(group.key, result["checksum"], *group.label(0))
