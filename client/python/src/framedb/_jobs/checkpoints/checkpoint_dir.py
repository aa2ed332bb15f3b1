"""Keeps a job's checkpoint directory and its agent in step: before and after a run, and for `redo` and `remove`."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ..._errors import Error, NotFoundError
from ..._transport.client import Client
from ..item import JobItem
from ..readers.results import SCAN_WAIT, read_items
from ..rows import Rows
from ..run import Run
from ..wire import Message
from .checkpoint import Checkpoint, FileCalls
from .file_checkpoints import FileCheckpoints
from .segments import ANSWERS, CANCELLED, PIECE, list_segments
from .version_folder import Index, VersionFolder, explaining, unusable
from .writer import Writer

_KEYS_AT_ONCE = 500  # of one request


@dataclass(frozen=True)
class CheckpointDir:
    """`route` and `folder` are the job's, and `first_folder` is the folder of its chain's first step."""

    root: str
    client: Client
    route: str
    job: str
    folder: str
    first_folder: str

    def serve(self, run: Run, function: Message | None, work: Callable[[Run], Message]) -> Message:
        """Let `work` do a run with checkpoints, and add `restored` to its end."""
        checkpoints = run.checkpoints = self._begin_run(run.version, function)
        if change := checkpoints.change():
            run.log_changed_function(change)

        end = work(run)
        if checkpoints.may_lack_results():
            with explaining():
                self._save_missing(checkpoints.folder, checkpoints.calls, Index(checkpoints.folder))
        return {**end, "restored": checkpoints.restored}

    def _begin_run(self, version: str, function: Message | None) -> FileCheckpoints:
        """Drop the agent's cancelled results, and save those that the directory lacks."""
        with explaining():
            folder, calls = self._open(version)
            folder.prepare()

            checkpoints = FileCheckpoints(folder, calls, function)
            self._drop_cancelled(folder, calls)
            if self._save_missing(folder, calls, checkpoints.index):
                checkpoints.index = Index(folder)
        return checkpoints

    def before_reading(self) -> None:
        with explaining():
            self._drop_cancelled(*self._open(self._present_version()))

    def redo(self, body: Message) -> Any:
        """Do the work of `Job.redo`. The agent goes first, because it refuses unknown keys."""
        with explaining():
            folder, calls = self._open(self._present_version())
            folder.prepare()

            doomed = set(self._answers_for(folder, calls, body.get("keys")))
            changed = self._request("POST", "/redo", body)
            folder.cancel(doomed)
        return changed

    def remove(self) -> Any:
        """Do the work of `Job.remove`. It deletes only segments, and the folders that are empty then."""
        with explaining():
            self._open(self._present_version())[0].prepare()
            changed = self._request("DELETE", "")

            folders = [folder for folder in Path(self.root, self.job).glob("version-*") if folder.is_dir()]
            for folder in folders:
                for segment in (*list_segments(folder, ANSWERS), *list_segments(folder, CANCELLED)):
                    segment.unlink(missing_ok=True)

        for folder in (*folders, Path(self.root, self.job)):
            with contextlib.suppress(OSError):
                folder.rmdir()
        return changed

    def _open(self, version: str) -> tuple[VersionFolder, FileCalls]:
        return VersionFolder(self.root, self.job, version), FileCalls(self.job, version, self.first_folder)

    def _answers_for(self, folder: VersionFolder, calls: FileCalls, keys: list[str] | None) -> Iterator[str]:
        """Yield the ID of each answer that one of the inputs has had or could take. None stands for all inputs."""
        matching: set[str] = set()
        uses = Index(folder).uses if keys else ()
        for query in [{}] if keys is None else ({"key": key} for key in keys):
            for item, _ in self._inputs(query):
                matching.update(calls.call(item, used) for used in uses)
                if found := calls.of_result(item):
                    yield found.id

        own = set(map(calls.relative, keys or ()))
        for _, record in folder.records(ANSWERS):
            found = Checkpoint.of(record.head)
            if found and (keys is None or found.key in own or found.call in matching):
                yield found.id

    def _drop_cancelled(self, folder: VersionFolder, calls: FileCalls) -> None:
        if not folder.cancelled:
            return

        described = ((item["key"], calls.of_result(item)) for item, _ in self._inputs({}))
        keys = [key for key, found in described if found and found.id in folder.cancelled]
        for start in range(0, len(keys), _KEYS_AT_ONCE):
            self._request("POST", "/redo", {"keys": keys[start : start + _KEYS_AT_ONCE]})

    def _save_missing(self, folder: VersionFolder, calls: FileCalls, index: Index) -> bool:
        """Report whether there were any."""
        has_saved = False
        with Writer(folder.path, None) as writer:
            for item, inline in self._inputs({}):
                found = calls.of_result(item)
                if found and not index.has(found.id) and (data := self._read(item["result"], inline)):
                    writer.add(found, data)
                    has_saved = True

                while not writer.has_room():
                    if writer.error:
                        raise unusable(writer.error)
                    writer.await_room(1)
        return has_saved

    def _read(self, result: Message, inline: bytes) -> Rows | None:
        """Return None for a result that was replaced meanwhile, or is damaged."""
        item, data = JobItem(self.client, result, inline), Rows()
        try:
            file = item.open()
            while piece := file.read(PIECE):
                data.add(piece)
        except Error as e:
            if e.code not in ("not_found", "conflict", "precondition_failed", "corrupt"):
                raise
            return None
        finally:
            item._release()
        return data

    def _inputs(self, query: Message) -> Iterator[tuple[Message, bytes]]:
        """Yield the inputs that have results, or the one with the query's key."""
        with contextlib.suppress(NotFoundError):  # the job has not run on this agent
            yield from read_items(self.client, f"{self.route}/results", {**self._query(), **query})

    def _present_version(self) -> str:
        query = {"folder": self.folder, "counts": "false"}
        return str(self.client.request("GET", self.route, query=query, wait=SCAN_WAIT).json()["version"])

    def _query(self) -> Message:
        return {"folder": self.folder, "checkpoint_dir": "true"}

    def _request(self, method: str, route: str, body: Any = None) -> Any:
        return self.client.request(
            method, self.route + route, query=self._query(), json_body=body, wait=SCAN_WAIT
        ).json()
