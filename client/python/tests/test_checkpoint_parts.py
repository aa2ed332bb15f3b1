"""With `checkpoint_dir`, the answers for rows and frames outlive their agent, their path and their file."""

from __future__ import annotations

import functools
import json
import os
import shutil
import signal
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

import pytest
from agents import Agent, eventually
from jobs import Folder, results_so_far
from test_checkpoint_dir import calls_of, forget
from videos import make

import framedb
from framedb._jobs.answers import part_answers
from framedb._jobs.segments import layouts, segments, writer
from framedb._jobs.segments.block_index import BlockIndex
from framedb._jobs.segments.version_folder import VersionFolder
from framedb._jobs.sync import part_sync


class Project:
    """Each answer is the number of its call. `use` gets each row or frame."""

    def __init__(self, db: framedb.FrameDB, folder: Folder, root: Path) -> None:
        self.db, self.folder, self.root = db, folder, root
        self.options: dict[str, Any] = {"rows": True, "checkpoint_dir": root}
        self.use: Callable[[Any], Any] = id
        self.calls: list[None] = []
        self.restored = 0

    def job(self, **options: Any) -> Any:
        return self.db.job(self.folder.path, self.folder.name, **{**self.options, **options})

    def put(self, files: dict[str, bytes]) -> None:
        """Replace all files."""
        for info in list(self.folder.objects.list(f"{self.folder.name}/")):
            self.folder.objects.delete(info.key)
        self.folder.put(files)

    def tables(self, **tables: Iterable[str]) -> None:
        """A row's first letter is its `text`, and the rest its `id`."""
        lines = {name: (json.dumps({"text": row[0], "id": row[1:]}) for row in rows) for name, rows in tables.items()}
        self.put({f"{name}.jsonl": "\n".join(rows).encode() for name, rows in lines.items()})

    def ask(self, part: Any) -> Any:
        if isinstance(part, list):
            return list(map(self.ask, part))

        self.use(part)
        self.calls.append(None)
        return None if getattr(part, "position", None) == 0 else {"call": len(self.calls)}

    def run(self, **options: Any) -> list[int]:
        job = self.job(**options)
        self.restored = job.run(self.ask).restored
        return [(line.get("value") or line["meta"])["call"] for _, lines in results_so_far(job) for line in lines]

    def run_elsewhere(self, **options: Any) -> list[int]:
        forget(self.job())
        return self.run(**options)


@pytest.fixture
def project(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> Project:
    return Project(db, folder, tmp_path / "checkpoints")


@pytest.fixture(scope="module")
def video(tmp_path_factory: pytest.TempPathFactory) -> bytes:
    return make(tmp_path_factory.mktemp("video") / "a.mp4", frames=3).read_bytes()


@pytest.fixture(params=["rows", "frames", "whole videos"])
def any_parts(request: pytest.FixtureRequest, project: Project, video: bytes) -> Project:
    """One file with three parts."""
    if request.param == "rows":
        project.tables(a="xyx")
    else:
        project.put({"a.mp4": video})
        project.options |= {"rows": False, "fps": 0, "resume": request.param == "frames"}
    return project


@pytest.fixture
def linked(agent: Agent, db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> Iterator[Path]:
    (tmp_path / "files").mkdir()
    db.create_link(folder.path, (tmp_path / "files").resolve())
    yield tmp_path / "files"
    agent.run("bucket", "unlink", folder.path)


@pytest.mark.parametrize("options", [{}, {"batch": 2, "workers": 2}])
def test_parts_are_restored_without_a_write_or_a_comparison(
    any_parts: Project, options: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr(part_sync, "PartImport")
    assert any_parts.job().run(any_parts.ask, **options).restored == 0
    answers, files = any_parts.run(), set(any_parts.root.rglob("*"))

    assert (any_parts.run_elsewhere(), len(any_parts.calls)) == (answers, 3)
    assert any_parts.restored == (3 if any_parts.options.get("resume", True) else 2)
    assert (any_parts.run(), set(any_parts.root.rglob("*"))) == (answers, files)


@pytest.mark.parametrize("any_parts", ["rows", "frames"], indirect=True)
@pytest.mark.parametrize("first", [{}, {"checkpoint_dir": None}])
def test_limit_counts_only_the_calls_for_parts(any_parts: Project, first: Any) -> None:
    any_parts.job(**first).run(any_parts.ask, limit=1)
    for restored in 1, 2:
        assert any_parts.job().run(any_parts.ask, limit=1).restored == restored == len(any_parts.calls) - 1
        forget(any_parts.job())


@pytest.mark.parametrize("before", ["no option", "pruned", "lost directory"])
def test_parts_of_an_existing_job_are_saved_once(any_parts: Project, before: str) -> None:
    answers = any_parts.run(checkpoint_dir=any_parts.root.with_name("lost") if before == "lost directory" else None)
    if before == "pruned":
        any_parts.folder.delete_saved_answers()

    assert any_parts.run() == any_parts.run() == answers
    assert len(list(any_parts.root.rglob("*" + segments.ANSWERS))) == 1
    assert any_parts.run_elsewhere() == answers


@pytest.mark.parametrize(("is_pruned", "answers"), [(False, [1, 2]), (True, [3, 4])])
def test_imported_row_depends_on_its_key_unless_it_denies_that(project: Project, is_pruned: bool, answers: Any) -> None:
    project.tables(a="xy")
    project.run(checkpoint_dir=None)
    if is_pruned:
        project.folder.delete_saved_answers()
    project.run()

    project.tables(b="xy")
    assert project.run() == answers


def test_import_takes_no_saved_row_of_another_version(project: Project) -> None:
    project.tables(a="xy")
    project.run(checkpoint_dir=None)
    project.job(checkpoint_dir=None, version="2").run(project.ask, limit=1)
    assert project.run(version="2") == [3, 4]


def test_import_takes_no_saved_frame_of_a_replaced_video(project: Project, video: bytes, tmp_path: Path) -> None:
    project.options |= {"rows": False, "fps": 0}
    project.put({"a.mp4": video})
    project.run(checkpoint_dir=None)

    project.folder.put({"a.mp4": make(tmp_path / "other.mp4", frames=4).read_bytes()})
    assert project.run() == [5, 6, 7]


def test_frame_checkpoint_depends_on_the_rate(project: Project, video: bytes) -> None:
    project.options |= {"rows": False, "fps": 0}
    project.put({"a.mp4": video})
    assert (project.run(), project.run_elsewhere(fps=100)) == ([2, 3], [5, 6])


def test_rows_take_the_answers_of_absent_tables_each_once(project: Project) -> None:
    project.tables(a="xyxx")
    assert project.run() == [1, 2, 3, 4]

    project.tables(a="xyxx", b="y")
    assert project.run(include="b*") == [5]

    project.tables(b="y", c="xy", d="xxx")
    assert (project.run(), project.restored) == ([5, 1, 2, 3, 4, 6], 4)
    assert project.run_elsewhere(include="d*") == [3, 4, 6]

    project.tables(b="y", c="xy", e="yxxxx")
    assert sorted(project.run()) == [1, 2, 3, 4, 5, 6, 7, 8]


@pytest.mark.parametrize("first", [None, "text"])
def test_fields_give_wholly_equal_rows_of_absent_tables_their_answers(project: Project, first: Any) -> None:
    project.tables(a=["x1", "x2", "y3"])
    project.use = lambda row: row["text"]
    project.run(fields=first)

    project.tables(b=["x2", "x1", "y9", "y8"])
    assert project.run(fields="text") == project.run_elsewhere(fields="text") == [2, 1, 3, 4]

    project.tables(b=["x1", "x2"])
    project.run_elsewhere(fields="text")
    assert project.job(fields="text").table(inputs=True).select(["id", "call"]).to_pydict() == {
        "id": ["1", "2"],
        "call": [1, 2],
    }


@pytest.mark.parametrize(
    ("name", "after_rename", "after_move"), [("number", 0, 2), ("key", 2, 0), ("source", 2, 2), ("keys", 0, 0)]
)
def test_row_checkpoint_depends_on_what_its_run_has_used(
    project: Project, name: str, after_rename: int, after_move: int
) -> None:
    def use(row: framedb.JobRow) -> None:
        if row["text"] == "x":
            getattr(row, name)

    for tables, calls in ({"a": "xy"}, 2), ({"b": "xy"}, after_rename), ({"b": "yx"}, after_move), ({"b": "xy"}, 0):
        project.tables(**tables)
        assert calls_of(project.job(), use) == calls
        forget(project.job())


@pytest.mark.parametrize(("use", "after_rename"), [(id, 0), (repr, 3)])
@pytest.mark.parametrize("resume", [True, False])
def test_frame_checkpoint_depends_on_its_video_and_its_size(
    project: Project, video: bytes, use: Any, after_rename: int, resume: bool
) -> None:
    project.options |= {"rows": False, "fps": 0, "resume": resume}
    other = video + b"\0\0\0\x08free"

    for name, data, size, calls in [
        ("a", video, None, 3),
        ("b", video, None, after_rename),
        ("a", other, None, 3),
        ("a", video, "32x32", 3),
    ]:
        project.put({f"{name}.mp4": data})
        assert calls_of(project.job(size=size), use) == calls
        forget(project.job())


def test_chain_on_parts_inherits_the_directory(any_parts: Project) -> None:
    first = any_parts.job()
    rows = any_parts.db.job(first, f"{first.name}-rows", rows=True)
    whole = any_parts.db.job(rows, f"{first.name}-whole")

    for expected in [3, 3, 1], [0, 0, 0]:
        steps = (first, lambda _: {"a": 1}), (rows, lambda row: row.source.size), (whole, lambda item: item.size)
        assert [calls_of(*step) for step in steps] == expected
        forget(whole, rows, first)


@pytest.mark.parametrize("value", [None, {"same": "again"}])
@pytest.mark.parametrize("is_imported", [False, True])
def test_redo_of_parts_is_not_undone_by_an_agent(any_parts: Project, value: Any, is_imported: bool) -> None:
    job, hidden = any_parts.job(), any_parts.root.with_name("hidden")
    calls_of(any_parts.job(checkpoint_dir=None) if is_imported else job, lambda _: value)
    job.redo(all=True)

    # The agent gets the answers back, as if it had not seen the redo.
    (cancellation,) = any_parts.root.rglob("*" + segments.CANCELLED)
    cancellation.rename(hidden)
    assert calls_of(job, lambda _: value) == 0
    hidden.rename(cancellation)

    assert (list(results_so_far(job)), calls_of(job, lambda _: value), len(list(job.results()))) == ([], 3, 1)
    forget(job)
    assert calls_of(job, lambda _: value) == 0


@pytest.mark.parametrize("skew", [-3600, 3600])
def test_redo_on_a_wrong_clock_cancels_only_earlier_answers(any_parts: Project, skew: int) -> None:
    job, wrong_time = any_parts.job(), time.time_ns() + skew * 10**9
    calls_of(job, lambda _: "equal")

    for _ in range(2):
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(time, "time_ns", lambda: wrong_time)
            job.redo(all=True)

        assert calls_of(job, lambda _: "equal") == 3
        forget(job)
        assert calls_of(job, lambda _: "equal") == 0


def test_redo_of_parts_refuses_a_handle_for_files(any_parts: Project) -> None:
    any_parts.run()
    with pytest.raises(framedb.ConflictError, match=r"this handle is for files.*rows= and fps="):
        any_parts.job(rows=False, fps=None, resume=True).redo(all=True)


def test_redo_of_rows_reaches_their_copies_and_spares_other_absent_tables(project: Project) -> None:
    project.tables(a="xx", absent="y", kept="z")
    assert project.run() == [1, 2, 3, 4]

    project.tables(b="x", kept="z")
    assert project.run() == [1, 4]
    project.job().redo(f"{project.folder.name}/b.jsonl")
    assert project.run() == [5, 4]

    project.tables(c="x")
    project.job().redo(all=True)
    project.tables(a="xx", absent="y")
    assert project.run() == [6, 7, 3]


@pytest.mark.parametrize("fields", [None, "text"])
def test_redo_of_a_row_cancels_all_that_it_could_take(project: Project, fields: Any) -> None:
    project.options["fields"] = fields
    project.tables(a=["x1", "x2", "y3", "x4", "x5"], absent=["x2", "z"])
    project.run()
    project.tables(a=["x1", "x2", "y3"])
    assert project.run_elsewhere() == [1, 2, 3]

    assert project.job().redo([(f"{project.folder.name}/a.jsonl", 1)]) == 1
    assert project.run() == project.run_elsewhere() == [1, 8, 3]


@pytest.mark.parametrize("first", [{}, {"checkpoint_dir": None}])
def test_redo_of_a_row_that_has_read_a_linked_source(project: Project, linked: Path, first: Any) -> None:
    (linked / "a.csv").write_text("text\nx\ny\nz\n")
    project.use = lambda row: row.source.read()
    project.job(**first).run(project.ask, limit=2)

    assert project.job().redo([(f"{project.folder.name}/a.csv", 1)]) == 1
    assert project.run() == [1, 3, 4]
    assert project.job().redo([(f"{project.folder.name}/a.csv", 0)]) == 1
    assert project.run_elsewhere() == [5, 3, 4]


@pytest.mark.parametrize("rows", [False, True])
def test_redo_is_not_undone_by_a_file_that_gets_its_name_back(project: Project, linked: Path, rows: bool) -> None:
    (linked / "a.csv").write_text("text\nx\n")
    job = project.job(rows=rows)
    calls_of(job, id)

    (linked / "a.csv").rename(linked / "b.csv")
    job.redo(all=True)
    (linked / "b.csv").rename(linked / "a.csv")
    assert calls_of(job, id) == 1


def test_split_rows_and_their_inputs_follow_a_renamed_table(project: Project) -> None:
    first = project.job()
    judge = project.db.job(first, f"{first.name}-judge", rows=True)
    steps = (first, lambda _: ({"n": n} for n in range(2))), (judge, lambda row: row.input["text"] + str(row["n"]))

    for tables, calls in ({"a": "xy"}, [2, 4]), ({"b": "zyx"}, [1, 2]):
        project.tables(**tables)
        assert [calls_of(*step) for step in steps] == calls
        forget(judge, first)

    assert judge.redo([(judge.table()["key"][0].as_py(), 1)]) == 2
    assert judge.table(inputs=True, partial=True)["value"].drop_null().to_pylist() == ["z0", "z1", "x0", "x1"]
    assert calls_of(*steps[1]) == 2
    assert judge.table()["value"].to_pylist() == ["z0", "z1", "y0", "y1", "x0", "x1"]


def test_parts_of_another_function_stop_a_run_until_their_redo(any_parts: Project) -> None:
    def ask(prompt: str, _: Any) -> str:
        return prompt

    job = any_parts.job()
    job.run(functools.partial(ask, "old"))
    forget(job)
    with pytest.raises(framedb.ConflictError, match="it differs in prompt"):
        job.run(functools.partial(ask, "new"))

    job.run(functools.partial(ask, "new"), keep_results=True)
    job.redo(all=True)
    forget(job)
    job.run(functools.partial(ask, "new"))


@pytest.mark.parametrize("has_frames", [False, True])
@pytest.mark.parametrize("keeps_time", [False, True])
def test_part_checkpoint_is_not_made_of_a_file_that_changes_during_its_call(
    project: Project, linked: Path, video: bytes, has_frames: bool, keeps_time: bool
) -> None:
    def write(letter: bytes, time: float = 1e9) -> bool:
        before = file.stat().st_ctime_ns
        with file.open("r+b") as out:
            out.write(front + letter * (2 << 20))
        os.utime(file, (time, time))
        return file.stat().st_ctime_ns != before

    def last_letter(part: Any) -> str:
        if swaps:
            eventually(functools.partial(write, swaps.pop(), 1e9 + 9 * (not keeps_time)), "the ctime stays the same")
        return str(part.source and file.read_bytes()[-1:])

    front = video + b"\0\x20\0\x08free" if has_frames else b"text,rest\nx,"
    swaps, file = [b"b"], linked / ("a.mp4" if has_frames else "a.csv")
    file.touch()
    write(b"a")
    job = project.job(rows=False, fps=0) if has_frames else project.job(fields="text")
    job.run(last_letter)

    for letter, has_calls in (b"a", True), (b"b", False):
        forget(job)
        write(letter)
        assert (calls_of(job, last_letter) > 0, set(job.table()["value"].to_pylist())) == (has_calls, {str(letter)})


def test_rows_that_have_read_a_linked_source_are_imported(project: Project, linked: Path) -> None:
    (linked / "a.jsonl").write_text('{"text": "x"}\n')
    project.use = lambda row: row.source.read()
    assert project.run(checkpoint_dir=None) == project.run() == project.run_elsewhere() == [1]


@pytest.mark.parametrize("any_parts", ["rows", "frames"], indirect=True)
def test_part_checkpoints_are_synced_at_sigterm(any_parts: Project) -> None:
    options = {**any_parts.options, "checkpoint_dir": str(any_parts.root)}
    worker = any_parts.folder.start(f"""
        def function(part):
            if part.number == 2:
                os.kill(os.getpid(), signal.SIGTERM)
                time.sleep(3600)

        framedb.job({any_parts.folder.path!r}, job.name, **{options}).run(function)
    """)
    assert worker.wait(120) == -signal.SIGTERM
    forget(any_parts.job())
    assert calls_of(any_parts.job(), id) == 1


def test_checkpoint_dir_that_vanishes_pauses_the_rows(
    project: Project, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def use(row: framedb.JobRow) -> None:
        if row["text"] == "y":
            project.root.rename(away)
        elif row["text"] == "z":
            eventually(lambda: "pauses until checkpoint_dir" in caplog.text, "the run does not warn")
        elif row["text"] == "!":
            assert not away.exists()

    def mount_again(self: writer.Writer) -> bool:
        if len(project.calls) < 2:
            return True
        if away.exists():
            away.rename(project.root)
        return has_room(self)

    away, has_room, project.use = project.root.with_name("away"), writer.Writer.has_room, use
    monkeypatch.setattr(writer, "INTERVAL", 0.01)
    monkeypatch.setattr(part_answers, "SAVE_INTERVAL", 0)
    monkeypatch.setattr(writer.Writer, "has_room", mount_again)
    project.tables(a="yz!")
    assert project.run() == project.run_elsewhere() == [1, 2, 3]


@pytest.mark.parametrize(
    ("damage", "answers"),
    [
        (lambda data: data.replace(b'"call":2', b'"call":7'), [1, 4, 3]),
        (lambda data: data.replace(b'"group"', b'"grump"', 1), [1, 2, 3]),
        (lambda data: data[: data.index(b'"call":3')], [1, 2, 4]),
    ],
)
def test_damaged_block_costs_only_the_rows_that_it_touches(
    project: Project, caplog: pytest.LogCaptureFixture, damage: Callable[[bytes], bytes], answers: list[int]
) -> None:
    project.tables(a="xyz")
    project.run()
    (segment,) = project.root.rglob("*" + segments.ANSWERS)
    segment.write_bytes(damage(segment.read_bytes()))

    assert project.run_elsewhere() == project.run_elsewhere() == answers
    assert "restore the file if you have a copy" in caplog.text


def test_merged_directories_give_the_oldest_answer(any_parts: Project) -> None:
    other = any_parts.root.with_name("other")
    oldest = any_parts.run(checkpoint_dir=other)
    assert any_parts.run_elsewhere() != oldest

    shutil.copytree(other, any_parts.root, dirs_exist_ok=True)
    assert any_parts.run_elsewhere() == oldest


@pytest.mark.parametrize("first", [{}, {"checkpoint_dir": None}])
def test_layout_rebuilds_a_result_without_its_file(any_parts: Project, first: Any) -> None:
    def rebuilt() -> list[bytes]:
        index = BlockIndex(VersionFolder(str(any_parts.root), any_parts.folder.name, "1"))
        keys = {found.block.key for found in index.all_blocks()}
        return [data.read(1 << 20) for _, _, data in layouts.newest_results(index, keys, lambda _: True)]

    any_parts.run(**first)
    any_parts.run()
    assert rebuilt() == [data for _, data in any_parts.folder.objects.items(f"results/{any_parts.folder.name}/")]

    any_parts.job().redo(all=True)
    assert rebuilt() == []


@pytest.mark.parametrize("reads_source", [False, True])
def test_split_rows_and_their_input_come_back(project: Project, reads_source: bool) -> None:
    def run() -> list[tuple[int, int, int]]:
        first = project.job()
        first.run(lambda _: (project.calls.append(None) or "same" for _ in range(2)))
        second = project.db.job(first, f"{first.name}-next", rows=True)
        second.run(project.ask)

        rows = second.table().to_pylist()
        forget(second)
        forget(first)
        return [(row["row"], row["part"], row["call"]) for row in rows]

    project.use = lambda row: (row.input, reads_source and row.source)
    project.tables(a="xy")
    assert run() == run() == [(0, 0, 5), (0, 1, 6), (1, 0, 7), (1, 1, 8)]

    project.tables(a="yz")
    assert [call for _, _, call in run()] == ([11, 12, 13, 14] if reads_source else [7, 8, 11, 12])

    as_first_step = project.db.job(project.folder.path, f"{project.folder.name}-next", **project.options)
    assert as_first_step.run(project.ask).done == 1
