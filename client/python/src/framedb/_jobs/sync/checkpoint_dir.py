"""Keeps a job's checkpoint directory and its agent in step: before and after a run, and for `redo` and `remove`."""

from __future__ import annotations

import contextlib
import errno
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from ..._errors import NotFoundError, UnavailableError
from ..answers.file_checkpoints import FileCheckpoints
from ..answers.part_checkpoints import PartCheckpoints
from ..executor.parts import PartKind
from ..function.function_change import review_mixture
from ..run import Run
from ..segments.checkpoint import FileCalls
from ..segments.segments import ANSWERS, CANCELLED, list_segments
from ..segments.version_folder import KEEPER, VersionFolder, explaining, saved_versions, version_folders
from ..wire import Message
from ..workers.take_over import take_over
from .agent_job import AgentJob
from .file_sync import FileSync
from .part_sync import PartSync


@dataclass(frozen=True)
class CheckpointDir:
    """`kind` is None for whole files, and `frames` is the field of the job's hello."""

    root: str
    job: str
    agent: AgentJob
    kind: PartKind | None
    frames: Message | None

    def serve(self, run: Run, function: Message | None, work: Callable[[Run], Message]) -> Message:
        """Let `work` do a run with checkpoints, and add `restored` to its end."""
        with explaining():
            sync = self._sync(run.version)
            sync.folder.prepare()
            sync.folder.warn_of_lost_segments()
            if self._has_other_version(run.version):  # the agent hides what it still has of the run's version
                take_over(run)
            sync.reconcile()
            sync.folder.end_refill()

            checkpoints = run.checkpoints = sync.checkpoints(function)
            if (change := checkpoints.change()) and (refusal := run.refusal_of(change)):
                raise refusal
            if isinstance(checkpoints, PartCheckpoints):
                checkpoints.shares_with_other_folders = run.keeps_results

        end = work(run)
        if checkpoints.may_lack_results():
            with explaining():
                sync.reconcile()
        return {**end, "restored": checkpoints.restored}

    def _has_other_version(self, version: str) -> bool:
        try:
            return self.agent.version() != version
        except NotFoundError:
            return False

    def open(self, version: str, function: Message | None) -> FileCheckpoints | PartCheckpoints:
        """Return the checkpoints for a run, and write nothing."""
        with explaining():
            sync = self._sync(version)
            sync.folder.warn_of_lost_segments()
            return sync.checkpoints(function)

    def before_reading(self) -> None:
        with explaining():
            self._sync(self.agent.version()).drop_cancelled()

    def drop_superseded(self, version: str) -> None:
        with explaining(), contextlib.suppress(UnavailableError):  # results stay readable without their files
            self._sync(version).drop_superseded()

    def review(self, mixture: Message) -> Message | None:
        """Correct the agent's report of several functions. It lacks the parts of those whose answers were restored."""
        if "functions" not in mixture:
            return mixture

        with explaining():
            heads = (record.head for _, record in self._sync(self.agent.version()).folder.records(ANSWERS))
            parts = {str(head.get("fingerprint")): head["parts"] for head in heads if type(head.get("parts")) is dict}
        return review_mixture(mixture, parts)

    def is_shared(self) -> bool:
        """Report whether the job's segments may have answers for other files than the handle's."""
        if "files" in self.agent.scope:
            return True

        with explaining():
            folders = [self._sync(version).folder for version in saved_versions(self.root, self.job)]
            return any(one.is_of_other_inputs(record.head) for one in folders for _, record in one.records(ANSWERS))

    def redo(self, body: Message) -> Any:
        """Do the work of `Job.redo`. It cancels first, or a running worker would restore the answers at once."""
        with explaining():
            keys = None if body.get("all") else body["keys"]
            cancel = self._prepare_to_delete().plan_redo(keys)
            if self.agent.lists(keys or []):
                cancel()
                return self.agent.request("POST", "/redo", body)

            # The agent may refuse a key, and then nothing must have changed.
            changed = self.agent.request("POST", "/redo", body)
            cancel()
        return changed

    def redo_rows(self, rows: dict[str, set[int]]) -> None:
        """Do the same for rows that are known to exist. `rows` has their numbers by the stored keys."""
        with explaining():
            sync = self._prepare_to_delete()
            assert isinstance(sync, PartSync)
            sync.redo_rows(rows)

    def remove(self) -> Any:
        """Do the work of `Job.remove`. It deletes only segments, and the folders that are empty then."""
        with explaining():
            try:
                self._prepare_to_delete(needs_room=False)
                changed = self.agent.request("DELETE", "")
            except NotFoundError as e:
                if e.field != "name" or not saved_versions(self.root, self.job):
                    raise
                changed = {"results": 0}  # the job has run only on other agents

            folders = version_folders(self.root, self.job)
            for folder in folders:
                for segment in (*list_segments(folder, ANSWERS), *list_segments(folder, CANCELLED), folder / KEEPER):
                    segment.unlink(missing_ok=True)

        for folder in (*folders, Path(self.root, self.job)):
            with contextlib.suppress(OSError):
                folder.rmdir()
        return changed

    def remove_own(self) -> Any:
        """Take the place of `remove` if the segments are shared: cancel the handle's answers in each version."""
        with explaining():
            self._prepare_to_delete()
            versions = [unquote(one.name.removeprefix("version-")) for one in version_folders(self.root, self.job)]
            with_absent, directory = "files" not in self.agent.scope, self.agent.directory

            # The agent keeps the listing of a deleted directory, but cannot read its files.
            is_gone = with_absent and directory.startswith("/") and not Path(directory).exists()
            plans = [self._sync(version).plan_redo([] if is_gone else None, with_absent) for version in versions]

            changed = self.agent.request("DELETE", "")
            for cancel in plans:
                cancel()
        return changed

    def _prepare_to_delete(self, needs_room: bool = True) -> FileSync | PartSync:
        """Make sure that both the agent and the directory allow it."""
        sync = self._sync(self.agent.version())
        self.agent.check_may_delete(self.root)
        try:
            sync.folder.prepare()
        except OSError as e:
            if needs_room or e.errno not in (errno.ENOSPC, errno.EDQUOT):
                raise
        return sync

    def _sync(self, version: str) -> FileSync | PartSync:
        folder = VersionFolder(self.root, self.job, version, self.agent.directory)
        calls = FileCalls(self.job, version, self.agent.first_folder)
        if self.kind:
            return PartSync(self.agent, folder, calls, self.kind, self.frames)
        return FileSync(self.agent, folder, calls)
