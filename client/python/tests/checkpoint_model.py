"""The jobs and the oracle of test_checkpoint_model.py. As a program, it is a worker that kills itself."""

from __future__ import annotations

import json
import os
import random
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import framedb
from framedb._jobs.segments.block_index import BlockIndex
from framedb._jobs.segments.checkpoint import Checkpoint
from framedb._jobs.segments.groups import Group
from framedb._jobs.segments.segments import ANSWERS, Segment
from framedb._jobs.segments.spare_answers import group_of_table
from framedb._jobs.segments.version_folder import VersionFolder

CHAINS = (("files", "files-next"), ("rows", "rows-next"))
STEPS = (*CHAINS[0], *CHAINS[1])
USES = ("key", "number", "source")

Place = tuple[str, int]
"""A relative key, and a row's number or 0."""


def open_jobs(
    db: framedb.FrameDB, project: str, root: str, versions: dict[str, str], has_fields: bool
) -> dict[str, framedb.Job]:
    jobs: dict[str, framedb.Job] = {}
    for (first, later), include, rows in zip(CHAINS, ("*.txt", "*.jsonl"), (False, True), strict=True):
        options = {"include": include, "rows": rows, "fields": ["text"] if rows and has_fields else None}
        jobs[first] = db.job(project, first, version=versions[first], checkpoint_dir=root, **options)
        jobs[later] = db.job(jobs[first], later, version=versions[later], rows=rows)
    return jobs


class Function:
    """Each answer says who has computed it from what, so it can be checked at any later time. No two are equal."""

    def __init__(self, step: str, version: str, run: int, uses: list[str], before_call: Callable[[int], None]) -> None:
        self._about = {"step": step, "version": version, "run": run, "uses": uses}
        self._uses, self._before_call, self._random = uses, before_call, random.Random(run)
        self.calls: list[None] = []

    def __call__(self, given: Any) -> Any:
        if isinstance(given, list):
            return list(map(self, given))

        self.calls.append(None)
        self._before_call(len(self.calls))

        is_row = isinstance(given, framedb.JobRow)
        readers = {
            "key": lambda: given.key,
            "number": lambda: given.number if is_row else 0,
            "source": lambda: given.source.text().strip(),
        }
        saw = {use: readers[use]() for use in self._uses if self._random.random() < 0.6}
        saw["content"] = given["text"] if is_row else given.text().strip()

        answer = json.dumps({**self._about, "saw": saw, "nonce": self._random.getrandbits(48)})
        return {"text": answer} if is_row else answer


class Input(NamedTuple):
    """All that a call may depend on. `occurrence` tells the equal rows of a table apart."""

    step: str
    version: str
    key: str
    number: int
    content: str
    occurrence: int
    source: str
    tag: int
    """A column of the first table that no function reads."""

    @property
    def is_row(self) -> bool:
        return self.step in CHAINS[1]

    @property
    def word(self) -> str:
        """The content with which its chain has begun."""
        return json.loads(self.content)["saw"]["content"] if self.step.endswith("next") else self.content


class Redo(NamedTuple):
    """`texts` has all that its files have ever held, and `run` counts the runs before it."""

    step: str
    version: str
    run: int
    texts: str

    def may_cancel(self, had: Input, run: int) -> bool:
        return (had.step, had.version) == (self.step, self.version) and run < self.run and had.word in self.texts


def describe(step: str, version: str, contents: dict[Place, str], files: dict[str, str]) -> dict[Place, Input]:
    inputs, seen = {}, Counter[tuple[str, str, int]]()
    for (key, number), content in sorted(contents.items()):
        tag = json.loads(files[key].splitlines()[number]).get("tag", 0) if step == "rows" else 0
        seen[key, content, tag] += 1
        occurrence = seen[key, content, tag]
        inputs[key, number] = Input(step, version, key, number, content, occurrence, files[key].strip(), tag)
    return inputs


def run_of(answer: str) -> int:
    return json.loads(answer)["run"]


def fits(given: Input, answer: str) -> bool:
    """Report whether a fresh call of the answer's function would see the same."""
    fields = json.loads(answer)
    got = {"step": fields["step"], "version": fields["version"], **fields["saw"]}
    return got == {name: getattr(given, name) for name in got}


def check_answer(given: Input, answer: str) -> None:
    assert fits(given, answer), f"{given} has the wrong answer {answer}"


def held_answers(folder: VersionFolder) -> dict[str, set[str]]:
    """Return the answers in the segments that are not cancelled, by their keys."""
    held = defaultdict[str, set[str]](set)
    for path, record in folder.records(ANSWERS):
        if (found := Checkpoint.of(record.head)) and found.id not in folder.cancelled:
            with path.open("rb") as file:
                held[found.key].add(b"".join(Segment(path, file).data_of(record)).decode())

    index = BlockIndex(folder)
    for key in {found.block.key for found in index.all_blocks()}:
        lines = Group(index, group_of_table(key), key).lines()
        held[key] = {json.loads(line.text)["value"]["text"] for line in lines if line.head}
    return held


@dataclass
class AgentJob:
    """The versions that one agent has had for a step on one folder, and the runs of which it has got answers."""

    versions: set[str] = field(default_factory=set)
    runs: set[int] = field(default_factory=set)

    def note_reader(self, wanted: str, got: str) -> None:
        """A reader may create the job, but adds no version to one that exists."""
        self.versions = self.versions or {wanted}
        assert got in self.versions, f"a reader has got the version {got}, want one of {self.versions}"


@dataclass
class Ledger:
    """What one checkpoint directory surely has. It may have more, such as the answers of a killed worker."""

    saved: set[tuple[Input, str]] = field(default_factory=set)
    cancelled: set[tuple[Input, str]] = field(default_factory=set)
    redos: set[Redo] = field(default_factory=set)
    runs: set[int] = field(default_factory=set)
    """Those that have written to this directory. The answers of other runs were imported."""
    keyed: set[str] = field(default_factory=set)
    """Imported rows that may come from a result. Unlike a saved line, that does not say whether the key was used."""
    rivalled: set[tuple[Input, int]] = field(default_factory=set)
    """The inputs for which it has another answer than an agent, each with the first run that may have made that."""

    def has_rival_for(self, given: Input) -> bool:
        runs = (run for had, run in self.rivalled if had == given)
        return any(not any(redo.may_cancel(given, run) for redo in self.redos) for run in runs)

    def merge(self, other: Ledger) -> None:
        self.rivalled |= other.rivalled
        self.saved |= other.saved
        self.cancelled |= other.cancelled
        self.redos |= other.redos
        self.runs |= other.runs
        self.keyed |= other.keyed

    def add(self, given: Input, answer: str, first_run_of_agent: int) -> None:
        """An agent has saved lines only for the calls that were made with it."""
        run = json.loads(answer)["run"]
        if run not in self.runs and run < first_run_of_agent and (given, answer) not in self.saved:
            self.keyed.add(answer)
        self.saved.add((given, answer))

    def is_cancelled(self, given: Input, answer: str, first_run_of_directory: int) -> bool:
        """A redo reaches each copy of an answer. But an imported row is no copy: its ID derives from its own input."""
        redone = {had._replace(source="") for had, cancelled in self.cancelled if cancelled == answer}
        may_be_imported = given.is_row and json.loads(answer)["run"] < first_run_of_directory
        return given._replace(source="") in redone if may_be_imported else bool(redone)

    def answers_for(self, wanted: Input, is_spare: Callable[[Input], bool], has_fields: bool) -> Iterator[str]:
        """Yield the answers that save an input's call. `is_spare` says whether another table may take a row's."""
        for had, answer in self.saved:
            about = json.loads(answer)
            names = ["step", "version", "content", "occurrence", *about["uses"]]
            if wanted.is_row and ("source" in names or answer in self.keyed or not is_spare(had)):
                names.append("key")
            if not has_fields or answer in self.keyed:
                names.append("tag")

            is_doubtful = any(redo.may_cancel(had, about["run"]) for redo in self.redos)
            if not is_doubtful and all(getattr(had, name) == getattr(wanted, name) for name in names):
                yield answer


def work_until_killed(addr: str, place: list[Any], function: list[Any], last_call: int, signal: int) -> None:
    def before_call(count: int) -> None:
        if count == last_call:
            os.kill(os.getpid(), signal)

    open_jobs(framedb.connect(addr), *place)[function[0]].run(Function(*function, before_call), keep_results=True)


if __name__ == "__main__":
    work_until_killed(*json.loads(sys.argv[1]))
