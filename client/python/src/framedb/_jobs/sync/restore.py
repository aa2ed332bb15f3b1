"""Rebuilds an agent's results from a checkpoint directory, before they are read."""

from __future__ import annotations

import logging
from dataclasses import dataclass

from ..._errors import ConflictError, NotFoundError, PermissionDeniedError
from ..run import Run
from ..segments.blocks import Block
from ..segments.checkpoint import Checkpoint
from ..segments.layouts import is_layout
from ..segments.segments import ANSWERS
from ..segments.spare_answers import group_of_table
from ..segments.version_folder import VersionFolder, explaining, saved_versions
from ..wire import Message
from ..workers.restore_loop import work_without_calls
from .checkpoint_dir import CheckpointDir

_log = logging.getLogger("framedb")


@dataclass(frozen=True)
class Restorer:
    """For one step. `has_version` is false if the version of its `hello` is only the default."""

    directory: CheckpointDir
    hello: Message
    has_version: bool
    prefix: str
    done_after_trial: int
    """The count of the handle's last run if that had a limit, and otherwise 0."""

    def restore(self, missing_inputs: bool, only_new_job: bool) -> None:
        """Keep the version of a job that exists. Raises ConflictError or NotFoundError if none can be chosen."""
        saved = saved_versions(self.directory.root, self.directory.job)
        try:
            version = self.directory.agent.version()
        except NotFoundError:
            self._create(saved, missing_inputs)
            return

        if not only_new_job:
            self._check_version(version, saved)
            self.directory.before_reading()
            if version in saved and not self._has_only_trials(version):
                self._complete(version)

    def _check_version(self, present: str, saved: list[str]) -> None:
        """Refuse to give the agent's version to a reader that has brought the checkpoints of another."""
        job, wanted = self.directory.job, self.hello["version"]
        is_brought = self.has_version and wanted != present and wanted in saved
        if is_brought and self.directory.agent.has_never_had(job, wanted):
            message = f"job {job} has the version {present} here, and only its checkpoints have the version {wanted}"
            raise ConflictError(message, field="version", remedy="run the job with that version, which restores them")

    def _has_only_trials(self, version: str) -> bool:
        """Report whether the agent has a result for each key. To look at a trial must not hash all other files."""
        if not self.done_after_trial:
            return False

        keys: set[str] = set()
        with explaining():
            for _, record in VersionFolder(self.directory.root, self.directory.job, version).records(ANSWERS):
                if "key" in record.head:
                    keys.add(str(record.head["key"]))
                if len(keys) > self.done_after_trial:
                    return False
        return bool(self.directory.agent.request("GET", "").get("done", 0) >= len(keys))  # not so after a `redo`

    def _complete(self, version: str) -> None:
        """Add to the results that exist, which a reader's token still gives."""
        try:
            self._check_kind(version)
            self.directory.drop_superseded(version)
            self._work(version)
        except (ConflictError, NotFoundError, PermissionDeniedError) as e:
            _log.warning("job %s restores nothing from its checkpoints: %s", self.directory.job, e)

    def _create(self, saved: list[str], missing_inputs: bool) -> None:
        if not saved:
            return

        version = self._choose(saved)
        self._check_kind(version)
        if self._work(version) or missing_inputs:
            return

        # The handle may have the wrong options, and a job with those would refuse the right ones.
        status = self.directory.agent.request("GET", "")
        if not status.get("done") and not status.get("workers"):
            self.directory.agent.request("DELETE", "")
            remedy = "run the job, give its rows, fps and size, or give missing_inputs=True for files that are gone"
            message = f"no checkpoint of job {self.directory.job} fits its inputs"
            raise NotFoundError(message, field="name", remedy=remedy)

    def _check_kind(self, version: str) -> None:
        """Refuse a handle for files, rows or frames if all checkpoints are for another of these."""
        own, other = self.directory.agent.noun, ""
        with explaining():
            for _, record in VersionFolder(self.directory.root, self.directory.job, version).records(ANSWERS):
                if (noun := _noun_of(record.head)) == own:
                    return
                other = noun or other

        if other:
            message = f"no checkpoint of job {self.directory.job} is for {own}s, but some are for {other}s"
            raise NotFoundError(message, field="name", remedy="give the same rows= and fps= as for its run")

    def _choose(self, saved: list[str]) -> str:
        message = f"job {self.directory.job} has not run here, and its checkpoints have the versions {saved!r:.1000}"
        remedy = "give framedb.job one of them as version="

        if self.has_version and self.hello["version"] not in saved:
            raise NotFoundError(message, field="version", remedy=remedy)
        if not self.has_version and len(saved) > 1:
            raise ConflictError(message, field="version", remedy=remedy)
        return str(self.hello["version"]) if self.has_version else saved[0]

    def _work(self, version: str) -> int:
        directory, agent = self.directory, self.directory.agent
        hello = {**self.hello, "version": version, "checkpoint_dir": True, "restore": True, "no_prefetch": True}
        target = f"{agent.route}/work?checkpoints=true"

        run = Run(agent.client, target, directory.job, hello, _no_call, self.prefix, kind=directory.kind)
        return work_without_calls(run, lambda: directory.open(version, None))


def _noun_of(head: Message) -> str:
    """Return what a record has answers for, or "" if it has none."""
    if (block := Block.of(head)) and not is_layout(block):
        return "row" if block.group == group_of_table(block.key) else "frame"
    return "file" if Checkpoint.of(head) else ""


def _no_call(_: object) -> None:
    raise AssertionError("a reader makes no call")
