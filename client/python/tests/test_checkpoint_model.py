"""A seeded model of checkpoint directories: no answer is wrong or cancelled, and no saved call is repeated.

FRAMEDB_TEST_SOAK, such as 30m, runs further seeds for that long. FRAMEDB_TEST_SEED gives the first.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import logging
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock

import checkpoint_model
import pytest
from agents import Machine, eventually
from checkpoint_model import (
    CHAINS,
    STEPS,
    USES,
    AgentJob,
    Function,
    Input,
    Ledger,
    Place,
    Redo,
    check_answer,
    describe,
    fits,
    held_answers,
    open_jobs,
    run_of,
)

import framedb
from framedb._jobs.segments.version_folder import VersionFolder

NAMES = ("a", "b", "c", "sub/a", "sub/é d")
WORDS = ("ant", "bee", "cat", "dog", "eel", "fox", "gnu", "large")
PADDING = " " * (1 << 20)  # such a file does not come with its item


class Model:
    """The first of the machines and the first of the directories are in use. Each `do_` method is an operation."""

    def __init__(self, seed: int, home: Path) -> None:
        self.random, self.project = random.Random(seed), home / "project"
        self.other_project, self.has_fields = home / "staged", False
        self.agent_jobs: dict[tuple[Machine, Path, str], AgentJob] = defaultdict(AgentJob)
        self.machines = [Machine(), Machine()]
        self.directories = [(home / name, Ledger()) for name in ("ours", "theirs")]
        self.versions = dict.fromkeys(STEPS, "1")
        self.uses = {step: self.some_uses() for step in STEPS}

        self.files: dict[str, str] = {}
        self.history: list[tuple[str, str]] = []
        self.runs, self.chain = itertools.count(), CHAINS[0]
        self.last_run, self.first_run_of_agent, self.first_run_of_directory = -1, 0, 0
        self.log: list[str] = []

        (self.project / "sub").mkdir(parents=True)
        (self.project / "README").touch()  # without any file that stays, the folder looks like a missing mount
        for name, suffix in itertools.product(NAMES[:3], (".txt", ".jsonl")):
            self.write(name + suffix, self.some_text(suffix))

    def close(self) -> None:
        for machine in self.machines:
            machine.close()

    def play(self, rounds: int) -> None:
        """Do each operation in each round, on either chain. Most are followed by a run."""
        operations = [name for name in dir(self) if name.startswith("do_")] * rounds
        self.random.shuffle(operations)

        for name in operations:
            self.chain = self.random.choice(CHAINS)
            self.log.append(f"{name} {self.chain[0]}")
            getattr(self, name)()
            if self.random.random() < 0.6:
                self.run_chain()

    # The files.

    def some_uses(self) -> list[str]:
        return [use for use in USES if self.random.random() < 0.25]

    def some_text(self, key: str) -> str:
        if key.endswith(".txt"):
            return self.random.choice(WORDS).replace("large", "large" + PADDING)
        return "".join(f'{{"text": "{word}"}}\n' for word in self.random.choices(WORDS, k=self.random.randint(1, 4)))

    def keys(self) -> list[str]:
        return sorted(key for key in self.files if key.endswith(".txt") == (self.chain[0] == "files"))

    def texts_of(self, keys: list[str]) -> str:
        return " ".join(text.strip() for key, text in self.history if key in keys)

    def some_key(self) -> str:
        return self.random.choice(self.keys())

    def write(self, key: str, text: str) -> None:
        self.log.append(f"  write {key} {text.strip()!r}")
        self.files[key] = text
        self.history.append((key, text))
        (self.project / key).write_text(text)

    def do_edit(self) -> None:
        key = self.some_key()
        lines = self.files[key].splitlines(keepends=True)[:5]
        lines[self.random.randrange(len(lines))] = self.some_text(key)
        self.write(key, "".join(lines))

    def do_cut(self) -> None:
        key = self.some_key()
        lines = self.files[key].splitlines(keepends=True)
        self.write(key, "".join(self.random.sample(lines, self.random.randint(1, len(lines)))))

    def do_change_column(self) -> None:
        self.chain = CHAINS[1]
        key, tag = self.some_key(), self.random.randint(1, 3)
        rows = map(json.loads, self.files[key].splitlines())
        self.write(key, "".join(json.dumps({**row, "tag": tag}) + "\n" for row in rows))

    def do_put_back(self) -> None:
        self.write(*self.random.choice(self.history))

    def do_copy(self) -> None:
        key = self.some_key()
        self.write(self.random.choice(NAMES) + Path(key).suffix, self.files[key])

    def do_rename(self) -> None:
        old = self.some_key()
        new = self.random.choice(NAMES) + Path(old).suffix
        self.log.append(f"  {old} to {new}")
        self.files[new] = self.files.pop(old)
        self.history.append((new, self.files[new]))
        (self.project / old).rename(self.project / new)

    def do_delete(self) -> None:
        if len(self.keys()) > 2:
            self.delete(self.some_key())

    def delete(self, key: str) -> None:
        self.log.append(f"  delete {key}")
        del self.files[key]
        (self.project / key).unlink()

    # The program and its places.

    def do_change_version(self) -> None:
        step = self.random.choice(self.chain)
        self.versions[step] = "2" if self.versions[step] == "1" else "1"

    def do_change_function(self) -> None:
        self.uses[self.random.choice(self.chain)] = self.some_uses()

    def do_add_fields(self) -> None:
        self.has_fields = True

    def do_switch_folder(self) -> None:
        """Go on with a copy of the files, which has a bucket of its own. The former folder stays."""
        for file in [*self.other_project.rglob("*.txt"), *self.other_project.rglob("*.jsonl")]:
            file.unlink()
        shutil.copytree(self.project, self.other_project, dirs_exist_ok=True)

        self.project, self.other_project = self.other_project, self.project
        self.first_run_of_agent = self.last_run + 1

    def do_switch_agent(self) -> None:
        self.machines.reverse()
        self.first_run_of_agent = self.last_run + 1

    def do_discard_agent(self) -> None:
        self.machines.pop(0).close()
        self.machines.insert(0, Machine())
        self.first_run_of_agent = self.last_run + 1

    def do_switch_directory(self) -> None:
        self.directories.reverse()
        self.first_run_of_directory = self.last_run + 1

    def do_merge_directories(self) -> None:
        (ours, ledger), (theirs, other) = self.directories
        if theirs.exists():
            shutil.copytree(theirs, ours, dirs_exist_ok=True)
            ledger.merge(other)

    @property
    def ledger(self) -> Ledger:
        return self.directories[0][1]

    def place(self) -> list[Any]:
        return [str(self.project), str(self.directories[0][0]), self.versions, self.has_fields]

    def job(self, step: str) -> framedb.Job:
        return open_jobs(self.machines[0].db, *self.place())[step]

    # The runs.

    def next_function(self, step: str) -> list[Any]:
        self.last_run = next(self.runs)
        self.ledger.runs.add(self.last_run)
        self.agent_job(step).versions.add(self.versions[step])
        self.agent_job(step).runs.add(self.last_run)

        arguments = [step, self.versions[step], self.last_run, self.uses[step]]
        self.log.append(f"  run {arguments}")
        return arguments

    def agent_job(self, step: str) -> AgentJob:
        return self.agent_jobs[self.machines[0], self.project, step]

    def version_folder(self, step: str) -> VersionFolder:
        return VersionFolder(str(self.directories[0][0]), step, self.versions[step])

    def run_step(self, step: str, before_call: Callable[[int], None] = lambda _: None, **options: Any) -> None:
        self.job(step).run(Function(*self.next_function(step), before_call), keep_results=True, **options)

    def run_chain(self) -> None:
        contents = self.first_contents()
        for step in self.chain:
            arguments = self.next_function(step)
            function = Function(*arguments, lambda _: None)
            before = held_answers(self.version_folder(step))
            with mock.patch.object(VersionFolder, "warn_of_difference") as warn:
                self.job(step).run(
                    function, keep_results=True, **self.random.choice([{}, {}, {"batch": 2}, {"prefetch": False}])
                )

            inputs, contents = self.read(step, contents)
            assert contents.keys() == inputs.keys(), "a run has left an input"

            called = {place: answer for place, answer in contents.items() if json.loads(answer)["run"] == arguments[2]}
            assert len(set(called.values())) == len(function.calls), "a call's answer is not among the results"
            for place in called:
                self.check_unsaved(inputs[place], contents, "has had another call")

            after, warned = held_answers(self.version_folder(step)), {call.args[0] for call in warn.call_args_list}
            for place, answer in contents.items():
                # A file takes the record of an equal file only if it has no answer of its own.
                may_borrow = step in CHAINS[0] and not self.rivals(inputs[place], before)
                if answer in after[place[0]] or (may_borrow and answer in set().union(*after.values())):
                    self.check_import(inputs[place], answer, before)
                    self.ledger.add(inputs[place], answer, self.first_run_of_agent)
                else:
                    assert place not in called, f"the directory lacks the new answer {answer}"
                    assert place[0] in warned, f"the directory lacks {answer} without a warning"
                    self.note_rivals(inputs[place], after[place[0]])

    def check_import(self, given: Input, answer: str, before: dict[str, set[str]]) -> None:
        """Fail if the directory has taken an answer although it had one for that input from elsewhere."""
        if answer not in set().union(*before.values()):
            rivals = self.rivals(given, before)
            assert not rivals, f"the directory has imported {answer} beside {rivals}"

    def rivals(self, given: Input, held: dict[str, set[str]]) -> set[str]:
        """Return the directory's answers for an input that the agent has never had."""
        saved = held[given.key].intersection(self.ledger.answers_for(given, lambda _: False, self.has_fields))
        return {one for one in saved if run_of(one) not in self.agent_job(given.step).runs}

    def note_rivals(self, given: Input, held: set[str]) -> None:
        """Follow a result that the directory has not taken. Its own answer must save that input's calls."""
        runs = [run_of(answer) for answer in held if fits(given, answer)]
        assert runs, f"the directory has no answer for {given}"
        self.ledger.rivalled.add((given, min(runs)))

    def do_run_a_part(self) -> None:
        self.run_step(self.chain[0], **self.random.choice([{"limit": 1}, {"shard": (0, 2)}, {"shard": (1, 2)}]))
        self.do_read()

    def do_change_file_during_call(self) -> None:
        def change(count: int) -> None:
            if count == 1:
                self.write(key, text)

        step, key = self.prepare_calls()
        text = self.some_text(key)
        with contextlib.suppress(framedb.JobFailedError):  # the call seems to have rewritten its file
            self.run_step(step, change)

    def do_kill_worker(self) -> None:
        step, _ = self.prepare_calls()
        number = self.random.choice([signal.SIGKILL, signal.SIGTERM])
        arguments = [self.machines[0].addr, self.place(), self.next_function(step), self.random.randint(1, 2), number]
        command = [sys.executable, checkpoint_model.__file__, json.dumps(arguments)]

        done = subprocess.run(command, capture_output=True, text=True, timeout=120)
        assert done.returncode in (0, -number, 128 + number), done.stderr
        eventually(lambda: not self.job(step).status().workers, "the worker does not leave")
        self.job(step).retry()

    def prepare_calls(self) -> tuple[str, str]:
        """Return a step and a key that needs a call in it."""
        step, key = self.random.choice(self.chain), self.some_key()
        word = f"new {next(self.runs)}"
        if key.endswith(".txt"):
            self.write(key, word + self.random.choice(["", PADDING]))
        else:
            self.write(key, 2 * f'{{"text": "{word}"}}\n' + self.some_text(key))

        if step != self.chain[0]:
            self.run_step(self.chain[0])
        return step, key

    def do_prune(self) -> None:
        self.run_chain()
        self.job(self.random.choice(self.chain)).prune()

    def do_redo(self) -> None:
        self.run_chain()
        self.redo(self.random.choice(self.chain), None if self.random.random() < 0.3 else [self.some_key()])

    def redo(self, step: str, chosen: list[str] | None) -> None:
        inputs, answers = self.read(self.chain[0], self.first_contents())
        if step != self.chain[0]:
            inputs, answers = self.read(step, answers)

        keys = chosen or self.keys()
        self.log.append(f"  redo {step} {chosen}")
        self.job(step).redo(chosen, all=not chosen)

        self.ledger.cancelled |= {(inputs[place], answer) for place, answer in answers.items() if place[0] in keys}
        self.ledger.redos.add(Redo(step, self.versions[step], next(self.runs), self.texts_of(keys)))

    # The readers.

    def do_read(self) -> None:
        contents = self.first_contents()
        for step in self.chain:
            had, is_saved = self.agent_job(step).versions, any(self.version_folder(step).path.glob("*.answers.*"))
            if had and is_saved and self.versions[step] not in had:
                with pytest.raises(framedb.ConflictError, match="only its checkpoints have the version"):
                    self.read(step, contents)
                return

            inputs, contents = self.read(step, contents)
            for place in inputs.keys() - contents.keys():
                self.check_unsaved(inputs[place], contents, "was not restored")

    def do_read_with_inputs(self) -> None:
        self.chain = CHAINS[1]
        self.run_chain()

        contents = self.first_contents()
        for step in self.chain:
            _, answers = self.read(step, contents)
            rows = self.job(step).table(inputs=True).to_pylist()
            got = {(row["key"], row["row"]): (row["text"], row["result_text"]) for row in rows}
            assert got == {place: (content, answers[place]) for place, content in contents.items()}
            contents = answers

    def do_read_on_a_new_agent(self) -> None:
        self.do_discard_agent()
        self.do_read()

    def first_contents(self) -> dict[Place, str]:
        if self.chain[0] == "files":
            return {(key, 0): self.files[key].strip() for key in self.keys()}

        tables = {key: self.files[key].splitlines() for key in self.keys()}
        return {(key, n): json.loads(line)["text"] for key, lines in tables.items() for n, line in enumerate(lines)}

    def read(self, step: str, contents: dict[Place, str]) -> tuple[dict[Place, Input], dict[Place, str]]:
        """Return a step's inputs, and its answers after checking each."""
        job, version, results = self.job(step), self.versions[step], []
        with contextlib.suppress(framedb.NotFoundError):
            results, version = list(job.results(partial=True)), job.status().version
            self.agent_job(step).note_reader(self.versions[step], version)

        if step in CHAINS[0]:
            answers = {(key, 0): answer for key, answer in results}
        else:
            answers = {(key, row["row"]): row["value"]["text"] for key, rows in results for row in rows}

        self.agent_job(step).runs.update(map(run_of, answers.values()))
        inputs = describe(step, version, contents, self.files)
        for place, answer in answers.items():
            check_answer(inputs[place], answer)
            is_cancelled = self.ledger.is_cancelled(inputs[place], answer, self.first_run_of_directory)
            assert not is_cancelled, f"{inputs[place]} has the cancelled answer {answer}"

        assert len({(key, answer) for (key, _), answer in answers.items()}) == len(answers), "rows share an answer"
        return inputs, answers

    def check_unsaved(self, given: Input, answers: dict[Place, str], fault: str) -> None:
        assert not self.ledger.has_rival_for(given), f"{given} {fault}, although the directory has kept its own answer"

        has_rival = given.word in self.texts_of([key for key in self.keys() if key != given.key])
        saved = set(
            self.ledger.answers_for(given, lambda had: had.key not in self.files and not has_rival, self.has_fields)
        )
        if given.is_row:  # each answer serves one row
            saved -= {answer for (key, _), answer in answers.items() if key == given.key}
        assert not saved, f"{given} {fault}, although the directory has {saved}"


@pytest.mark.slow
@pytest.mark.parametrize("chain", CHAINS)
@pytest.mark.parametrize("hidden_by", ["version", "absence"])
def test_cancelled_result_does_not_come_back(chain: tuple[str, str], hidden_by: str, tmp_path: Path) -> None:
    with contextlib.closing(Model(1, tmp_path)) as model:
        model.chain, step = chain[:1], chain[0]
        model.run_chain()

        key = model.keys()[-1]
        if hidden_by == "version":
            model.versions[step] = "2"
        else:
            (model.project / key).unlink()
        model.run_step(step, limit=1)

        model.versions[step] = "1"
        model.write(key, model.files[key])
        model.do_switch_agent()
        model.redo(step, None)
        model.do_switch_agent()
        model.run_chain()


@pytest.mark.slow
@pytest.mark.parametrize("chain", CHAINS)
def test_result_of_a_file_that_comes_back_is_saved(chain: tuple[str, str], tmp_path: Path) -> None:
    with contextlib.closing(Model(1, tmp_path)) as model:
        model.chain, model.uses[chain[0]] = chain[:1], []
        key, text = model.keys()[-1], '{"text": "unique"}'
        model.write(key, text)
        model.run_chain()

        (model.project / key).unlink()
        model.run_step(chain[0])
        model.write(key, text)
        model.do_switch_directory()
        model.run_chain()

        model.do_switch_agent()
        model.do_read()


@pytest.mark.slow
@pytest.mark.parametrize("redone", ["first.jsonl", "copy.jsonl"])
@pytest.mark.parametrize("then", ["merge", "delete the other table"])
def test_redo_of_an_imported_row_reaches_its_original(redone: str, then: str, tmp_path: Path) -> None:
    with contextlib.closing(Model(1, tmp_path)) as model:
        model.chain, model.uses["rows"] = ("rows",), []
        keys = ["first.jsonl", "copy.jsonl"]
        for key in keys:
            model.write(key, '{"text": "unique"}')
            model.run_chain()
            model.delete(key)
        for key in keys:
            model.write(key, '{"text": "unique"}')
        model.run_chain()

        model.do_switch_directory()
        model.run_chain()
        model.redo("rows", [redone])

        keys.remove(redone)
        if then == "merge":
            model.do_merge_directories()
        else:
            model.delete(*keys)
        model.run_chain()


@pytest.mark.slow
@pytest.mark.parametrize("chain", CHAINS)
def test_directory_from_another_machine_keeps_its_answers_and_versions(tmp_path: Path, chain: tuple[str, str]) -> None:
    with contextlib.closing(Model(1, tmp_path)) as model:
        model.chain = chain[:1]
        model.run_chain()
        model.do_switch_agent()
        model.do_switch_directory()
        model.do_add_fields()
        model.run_chain()

        model.do_switch_directory()
        model.run_chain()
        assert model.ledger.rivalled
        model.do_read_on_a_new_agent()

        model.do_change_version()
        model.run_chain()
        model.do_switch_agent()
        model.do_read()


@pytest.mark.slow
def test_import_for_an_equal_file_hides_no_difference(tmp_path: Path) -> None:
    with contextlib.closing(Model(1, tmp_path)) as model:
        model.chain, model.uses["files"] = ("files",), []
        model.write("a.txt", "unique")
        model.run_chain()

        model.do_switch_agent()
        model.do_switch_directory()
        model.run_chain()
        model.write("copy.txt", "unique")
        model.run_chain()

        model.do_switch_directory()
        model.run_chain()  # imports the answer that both files have, but only for the copy
        model.run_chain()


def seconds_of(duration: str) -> int:
    assert re.fullmatch(r"(\d+[hms])*", duration), "give FRAMEDB_TEST_SOAK a duration such as 30m"
    return sum(int(count) * 60 ** "smh".index(unit) for count, unit in re.findall(r"(\d+)(.)", duration))


@pytest.mark.slow
def test_checkpoints_give_right_answers_and_save_their_calls(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.ERROR, "framedb")
    soak = seconds_of(os.environ.get("FRAMEDB_TEST_SOAK", ""))
    first = int(os.environ.get("FRAMEDB_TEST_SEED", random.randrange(10**9) if soak else 1))
    end = time.monotonic() + soak

    for seed in itertools.count(first):
        print(f"FRAMEDB_TEST_SEED={seed}", flush=True)
        with contextlib.closing(Model(seed, tmp_path / str(seed))) as model:
            try:
                model.play(rounds=4 if soak else 1)
            except BaseException:
                print(*model.log, sep="\n")
                raise

        shutil.rmtree(tmp_path / str(seed))
        if time.monotonic() >= end:
            return
