"""Keeps the checkpoints of rows and frames in step with the agent's results and saved answers."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator

from ..answers.dry_run import DryRun
from ..answers.part_checkpoints import PartCheckpoints
from ..executor.parts import PartKind
from ..inputs.row_parts import RowParts
from ..rows import Rows
from ..segments.block_index import BlockIndex
from ..segments.blocks import Line, name_of
from ..segments.cancellations import Cancellations
from ..segments.checkpoint import FileCalls
from ..segments.groups import Group, Label, group_of
from ..segments.layouts import Layout, is_layout
from ..segments.spare_answers import SpareAnswers, group_of_table
from ..segments.version_folder import VersionFolder
from ..segments.writer import Entry, Writer
from ..wire import Message
from .agent_job import AgentJob
from .part_import import PartImport, lines_of
from .row_rivals import find_rivals


class PartSync:
    """For one version. `frames` is the field of a hello, or None for rows. Its methods raise OSError and Error."""

    def __init__(
        self, agent: AgentJob, folder: VersionFolder, calls: FileCalls, kind: PartKind, frames: Message | None
    ) -> None:
        self._agent, self.folder, self._calls, self._kind, self._frames = agent, folder, calls, kind, frames
        self._differing: dict[str, bytearray] = {}  # that of `PartImport`, by the group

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

    def drop_superseded(self) -> None:
        """Do a reader's part of `reconcile`, which writes nothing to the directory."""
        superseded = []
        for item, inline in self._agent.inputs():
            group, result = self._group(item), item.get("result", {})
            if group and result and not self._is_in_step(group, result):
                answers, _ = self._import(group, item, inline, None)
                if self._is_superseded(group, result, answers):
                    superseded.append(item["key"])
        self._agent.drop(superseded)

    def _reconcile(
        self, inputs: Iterator[tuple[Message, bytes]], is_reader: bool = False, trusts_labels: bool = True
    ) -> None:
        """Drop results last, because their other answers must be safe by then."""
        self._index.refresh()
        doomed: dict[str, None] = {}

        with Writer(self.folder.path, None, self.folder.inputs.path) as writer:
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
        """Save what the directory lacks, and report whether the agent has a cancelled or superseded answer."""

        def save(*records: Entry) -> None:
            self.folder.announce_import()
            writer.add_or_fail(*records)

        result = item.get("result", {})
        answers, data = self._import(group, item, inline, save)
        if is_reader:  # its directory may be read-only, and `drop_superseded` follows
            return answers.has_cancelled
        if answers.differs():
            self._differing.setdefault(group.name, bytearray()).extend(answers.differing)
            return self._is_superseded(group, result, answers) or answers.has_cancelled

        if data and not answers.has_cancelled:
            if item["parts"].get("done"):
                self._save_layout(group, result, data, writer)
            writer.add_or_fail(({"compared": _comparison(group, result)}, b""))
        return answers.has_cancelled

    def _import(
        self, group: Group, item: Message, inline: bytes, save: Callable[..., None] | None
    ) -> tuple[PartImport, Rows | None]:
        result, is_done = item.get("result", {}), item["parts"].get("done", False)
        data = self._agent.read(result, inline) if result else None

        rivals: Iterator[tuple[bytes, bytes]] = iter(())
        if isinstance(self._kind, RowParts):
            rivals = find_rivals(self._agent.client, self._kind, group, item, lambda: lines_of(data))

        answers = PartImport(group, item, self._frames is not None, save, rivals)
        answers.take_saved(self._agent, self._calls.version)
        if data and not self._frames:
            answers.take_rows(result, data)
        elif data and is_done:
            answers.take_video(result, data)
        answers.flush()
        return answers, data

    def _is_superseded(self, group: Group, result: Message, answers: PartImport) -> bool:
        """Warn of a difference, and report whether the result came from checkpoints that are older."""
        if not answers.differs():
            return False

        may_go = bool(Label.of(result).group) and not answers.has_unsaved
        is_older = may_go and self._agent.is_older(result, answers.oldest_rival)
        self.folder.warn_of_difference(group.key, is_older)
        return is_older

    def _save_layout(self, group: Group, result: Message, data: Rows, writer: Writer) -> None:
        layout = Layout(group, result.get("content_type", ""), Label.of(result).answers)
        for line in lines_of(data):
            layout.add(line)
        writer.add_or_fail(*layout.records(self._index, is_import=True))

    def plan_redo(self, keys: list[str] | None, with_absent: bool = False) -> Callable[[], None]:
        """Do as `FileSync.plan_redo`."""
        self._reconcile(self._agent.chosen_inputs(keys), trusts_labels=False)
        cancellations = self._index.cancellations

        ids = cancellations.collect(self._answers_for(keys, with_absent))
        for group, digests in self._differing.items():
            ids[group] += digests
        return functools.partial(cancellations.write, ids)

    def _answers_for(self, keys: list[str] | None, with_absent: bool) -> Iterator[Line]:
        own = set(map(self._calls.relative, keys or ()))  # an outdated input is not listed
        spares = None if self._frames else self._find_spares()
        for item, _ in self._agent.chosen_inputs(keys):
            key = self._calls.relative(item["key"])
            own.add(key)
            if spares:
                dry_run = DryRun(self._agent.client, item, self._kind, None)
                yield from dry_run.spares(spares)
                if (table := Group(self._index, group_of_table(key), key)).has_other_inputs():
                    yield from dry_run.own(table)
            elif group := self._group(item):
                yield from (line for line in group.lines() if line.block.key != key or group.is_of_other_inputs(line))

        takes_all = with_absent or (keys is None and self._agent.awaits_earlier_steps())
        takes = self._agent.coverage() if takes_all else own.__contains__
        blocks = (found for found in self._index.all_blocks() if takes(found.block.key))
        blocks = (found for found in blocks if not self.folder.inputs.is_other(found.block.folder))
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
        self._cancel(line for dry_run, group in pending for line in dry_run.own(group))
        self._agent.drop(list(rows))

    def _cancel(self, lines: Iterator[Line]) -> None:
        before = self._index.cancellations
        before.write(before.collect(lines))
        self._index.cancellations = Cancellations(self.folder)


def _comparison(group: Group, result: Message) -> str:
    """Name the finding that a group, as it is now, has all answers of a result."""
    return name_of(group.key, result["checksum"], *group.label(0))
