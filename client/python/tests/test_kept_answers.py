"""Rows and frames keep their answers when their file, its columns or the job's version change."""

from __future__ import annotations

import json
import os
import pickle
import random
import re
from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import pytest
from jobs import Folder
from videos import make

import framedb
from framedb._jobs.answers import part_answers
from framedb._jobs.lines import saved_lines
from framedb._jobs.workers.connection import Connection


class Table:
    """One file of rows. Each answer has its row's `text`, and the number of its call."""

    def __init__(self, db: framedb.FrameDB, folder: Folder) -> None:
        self.db, self.folder = db, folder
        self.calls: list[list[str]] = []

    def job(self, **options: Any) -> framedb.RowJob:
        return self.db.job(self.folder.path, self.folder.name, rows=True, **options)

    def put(self, texts: Iterable[Any], **columns: Iterable[Any]) -> None:
        columns = {**columns, "text": texts}
        rows = (dict(zip(columns, values, strict=True)) for values in zip(*columns.values(), strict=True))
        self.folder.put({"a.jsonl": "".join(json.dumps(row) + "\n" for row in rows).encode()})

    def ask(self, row: framedb.JobRow) -> dict[str, Any]:
        self.calls.append(list(row))
        return {"text": row["text"], "call": len(self.calls)}

    def run(self, **options: Any) -> list[int]:
        """Return the number of the call that has answered each row."""
        self.job(**options).run(self.ask, keep_results=True)
        return [row["value"]["call"] for row in self.folder.results()["a.jsonl"]]

    def saved(self) -> list[dict[str, Any]]:
        found = self.folder.objects.items(f"results/{self.folder.name}.saved/")
        return [line for _, data in found for line in map(json.loads, data.splitlines()) if "value" in line]


@pytest.fixture
def table(db: framedb.FrameDB, folder: Folder) -> Table:
    return Table(db, folder)


# A job that data format 11 has pruned has only its results, as one of data format 9 does.
pruned = pytest.mark.parametrize("is_pruned", [False, True])


@pruned
def test_table_that_is_cut_and_put_back_repeats_no_call(table: Table, is_pruned: bool) -> None:
    table.put("abca")
    table.run()
    if is_pruned:
        table.folder.delete_saved_answers()

    for texts in "a", "abca", "ab", "abca":
        table.put(texts)
        assert table.run() == [1, 2, 3, 4][: len(texts)]
    assert len(table.saved()) == 4


@pruned
def test_partial_result_is_no_third_copy(table: Table, is_pruned: bool) -> None:
    table.put("abc")
    table.run()
    if is_pruned:
        table.folder.delete_saved_answers()

    table.put("axy")
    table.job().run(table.ask, limit=1)
    stored = b"".join(data for _, data in table.folder.objects.items(f"results/{table.folder.name}"))
    assert stored.count(b'"call":1}') == 2

    table.put("abcx")
    assert table.run() == [1, 2, 3, 4]


def test_tiny_tables_save_their_answers_with_their_results(table: Table, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(Connection, "save")
    monkeypatch.setattr(part_answers, "SAVE_INTERVAL", 3600)
    table.folder.put({f"{n}.jsonl": b'{"text": %d}' % n for n in range(50)})

    table.job().run(table.ask, workers=8)
    assert sorted(line["value"]["text"] for line in table.saved()) == list(range(50))
    assert sorted(table.job().table()["text"].to_pylist()) == list(range(50))

    table.job(version=2).run(table.ask)
    assert len(table.saved()) == 100


@pruned
def test_version_that_returns_repeats_no_row(table: Table, is_pruned: bool) -> None:
    table.put("ab")
    table.run()
    if is_pruned:
        table.folder.delete_saved_answers()
    assert table.run(version=2) == [3, 4]

    for version, calls in (1, [1, 2]), (2, [3, 4]), (1, [1, 2]):
        table.job().retry(version=version)
        assert table.run(version=version) == calls
    assert len(table.saved()) == 4


def test_frames_outlast_a_version_and_another_video(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    def run(frames: int, version: int) -> int:
        calls: list[float] = []
        folder.put({"a.mp4": videos[frames]})
        db.job(folder.path, folder.name, fps=0, version=version).run(lambda frame: calls.append(frame.position))
        return len(calls)

    videos = {frames: make(tmp_path / "a.mp4", frames=frames).read_bytes() for frames in (3, 4)}
    assert [run(3, 1), run(4, 1), run(3, 1), run(3, 2)] == [3, 4, 0, 3]
    folder.job.retry(version=1)
    assert run(4, 1) == 0


def test_trial_of_a_first_step_repeats_no_call_of_later_ones(table: Table) -> None:
    rows = table.db.job(table.job(), f"{table.folder.name}-rows", rows=True)
    whole = table.db.job(table.job(), f"{table.folder.name}-whole")
    table.put("abcd")
    table.job().run(lambda row: dict(row))
    rows.run(table.ask)
    whole.run(lambda item: item.size)

    for limit in 1, None:
        table.job(version=2).run(lambda row: {"text": row["text"]}, limit=limit)
        rows.run(table.ask)
    assert (len(table.calls), len(rows.table()), whole.run(lambda item: item.size).stored) == (4, 4, 0)


@pruned
def test_fields_alone_reach_the_function_and_count(table: Table, is_pruned: bool) -> None:
    table.put("aab", id="123")
    assert [dict(row) for row in table.job(fields="text").sample(1)] == [{"text": "a"}]
    assert (table.run(fields=["text"]), table.calls) == ([1, 2, 3], [["text"]] * 3)
    if is_pruned:
        table.folder.delete_saved_answers()

    table.put("aaXb", other="4567")
    assert table.run(fields=["text"]) == [1, 2, 4, 3]

    table.put("b", other="7")
    assert table.run(fields=["text", "other"]) == [5]


def test_prune_keeps_the_rows_whose_other_columns_have_changed(table: Table) -> None:
    table.put("abc", id="123")
    table.run()
    table.put("abc", id="456")
    table.run(fields=["text"])

    table.job(fields=["text"]).prune()
    assert table.job(fields=["text"]).table(inputs=True)["call"].to_pylist() == [1, 2, 3]
    table.put("abcd", id="4567")
    assert table.run(fields=["text"]) == [1, 2, 3, 4]


@pytest.mark.parametrize("ask", [lambda row: row.get("title", ""), lambda row: "title" in row])
def test_fields_fail_a_row_whose_function_asks_for_a_hidden_column(table: Table, ask: Any) -> None:
    table.put("ab", title="xy", id="12")
    with pytest.raises(framedb.JobFailedError, match=r"asks for the columns \['title'\]"):
        table.job(fields=["text"]).run(lambda row: [ask(row), row.get("absent")])
    assert list(table.job(fields=["text"]).results()) == []


@pytest.mark.parametrize("rows", [2, 3], ids=["unchanged", "edited"])
@pytest.mark.parametrize(
    ("read", "named"),
    [(["text"], []), (["text", "title"], ["['title']"]), (["text", "title", "id", "url"], ["['id', 'title']"])],
)
def test_fields_warn_once_of_kept_answers_that_have_seen_a_hidden_column(
    table: Table, rows: int, read: list[str], named: list[str], caplog: Any
) -> None:
    for count, fields in (2, None), (rows, ["text", "url"]):
        table.put(range(count), title=range(count), id=range(count), url=range(count))
        table.job(fields=fields).run(lambda row: [row.get(name) for name in read], errors="warn")
    assert re.findall(r"have read the columns (\[.*\])", caplog.text) == named


def test_fields_give_wholly_equal_rows_their_answers_first(table: Table) -> None:
    for ids, calls in ("12", [1, 2]), ("321", [3, 2, 1]), ("xyz", [3, 2, 1]), ("zx", [1, 3]), ("vxwu", [1, 3, 2, 4]):
        table.put("a" * len(ids), id=ids)
        assert table.run(fields=["text"]) == calls


@pruned
def test_fields_that_are_added_after_the_warning_repeat_no_call(
    table: Table, caplog: pytest.LogCaptureFixture, is_pruned: bool
) -> None:
    def interrupt(row: framedb.JobRow) -> None:
        logged.append(caplog.text)
        raise KeyboardInterrupt

    logged: list[str] = []
    table.put("aa", id="12")
    table.run()
    table.put("aab", id="123")
    assert (table.run(), caplog.text) == ([1, 2, 3], "")
    if is_pruned:
        table.folder.delete_saved_answers()

    table.put("baa", id="321", new="xyz")
    with pytest.raises(KeyboardInterrupt):
        table.job().run(interrupt, keep_results=True)
    assert all(words in logged[0] for words in ("other columns than before (['new'])", "fields="))
    assert table.run(fields=["text"]) == [3, 2, 1]

    table.put("baa", renamed="789")
    assert table.run(fields=["text"]) == [3, 2, 1]


def test_fields_that_the_function_has_read_outlast_any_other_column(table: Table) -> None:
    table.put([["a"], ["b"]], id="12")
    table.run()
    table.put([["b"], ["a"]], renamed="34")
    assert table.run(fields=["text"]) == [2, 1]


def test_fields_leave_an_answer_bound_to_its_number(table: Table) -> None:
    for texts, ids in ("aa", "12"), ("baa", "021"):
        table.put(texts, id=ids)
        table.job(fields=["text"]).run(lambda row: {**table.ask(row), "number": row.number})
    assert table.job().table().select(["number", "call"]).to_pydict() == {"number": [0, 1, 2], "call": [3, 2, 4]}


def test_fields_give_each_row_one_right_answer_under_random_edits(table: Table) -> None:
    rng, most = random.Random(int(os.environ.get("FRAMEDB_TEST_SEED", "1"))), Counter[str]()

    for step in range(12 * int(os.environ.get("FRAMEDB_TEST_ROUNDS", "1"))):
        texts = rng.choices("abc", k=rng.randint(1, 12))
        table.put(texts, **{name: rng.choices("12", k=len(texts)) for name in rng.sample("xy", rng.randint(0, 2))})
        most |= Counter(texts)

        calls = table.run(fields=["text"] if step else None)
        assert [row["value"]["text"] for row in table.folder.results()["a.jsonl"]] == texts
        assert (len(set(calls)), len(table.calls), len(table.saved())) == (len(texts), most.total(), most.total())


def test_fields_that_are_wrong_are_named(table: Table, caplog: pytest.LogCaptureFixture) -> None:
    for fields in [], [1], 1:
        with pytest.raises(framedb.InvalidArgumentError, match="does not name columns"):
            table.job(fields=fields)
    with pytest.raises(framedb.InvalidArgumentError, match="rows=True too"):
        table.db.job(table.folder.path, "whole", fields=["text"])

    table.put("ab")
    with pytest.raises(framedb.JobFailedError, match=r"none of the fields \['txet'\]: give fields= some of \['text'\]"):
        table.run(fields=["txet"])
    assert (table.run(fields=["text", "title"]), caplog.text.count("lacks the fields ['title']")) == ([1, 2], 1)

    with pytest.raises(framedb.InvalidArgumentError, match=r"a.jsonl': it has none of the fields \['txet'\]"):
        table.run(fields=["txet"])
    assert (table.run(fields=["text", "title"]), caplog.text.count("lacks the fields ['title']")) == ([1, 2], 2)


@pytest.mark.parametrize(("batch", "calls"), [(1, 4), (3, 4), (9, 9)])  # nothing tells the size of a first batch
def test_result_that_would_be_too_large_stops_the_calls(
    table: Table, monkeypatch: pytest.MonkeyPatch, batch: int, calls: int
) -> None:
    monkeypatch.setattr(part_answers, "MAX_RESULT", 5000)
    table.put(letter * 1000 for letter in "abcdefghi")

    for _ in range(2):
        with pytest.raises(framedb.JobFailedError, match=r"10 GiB: .*partial=True.*split.*checkpoint_dir"):
            table.job().run(lambda rows: list(map(table.ask, rows)), batch=batch)
        assert (len(table.calls), len(table.job().table(partial=True))) == (calls, calls)


@pytest.mark.parametrize(
    ("use", "of_row", "of_frame"),
    [
        (lambda part: part.key, "k", "k"),
        (lambda part: part.number, "n", ""),
        (lambda part: part.source, "ks", "k"),
        (pickle.dumps, "kmns", "k"),
    ],
)
@pytest.mark.parametrize("has_rows", [True, False])
def test_saved_line_records_what_the_run_has_used(
    table: Table, tmp_path: Path, has_rows: bool, use: Callable[[Any], Any], of_row: str, of_frame: str
) -> None:
    def function(part: Any) -> dict[str, Any]:
        table.calls.append(list(part) if has_rows else list(part.numpy().shape))
        if len(table.calls) == 2:
            use(part)
        return {}

    if has_rows:
        table.put("abc")
        table.job().run(function)
    else:
        table.folder.put({"a.mp4": make(tmp_path / "a.mp4", frames=3).read_bytes()})
        table.db.job(table.folder.path, table.folder.name, fps=0).run(function)

    (result,) = table.folder.objects.list(f"results/{table.folder.name}/")
    used = of_row if has_rows else of_frame
    assert [line["used"] for line in table.saved()] == ["", used, used]
    assert {line["function"] for line in table.saved()} == {result.meta["job-function"]}


def test_saved_line_keeps_its_value_whatever_damages_its_head() -> None:
    digest, value, rng = b"0" * 32, b'"value":{"function":"a:b","used":""}}\n', random.Random(1)
    whole = b'{"row":1,"hash":"%s","reads":"n","function":"a:b","used":"n","fields":"%s",' % (digest, digest)

    for _ in range(2000):
        start = rng.randrange(len(whole))
        head = saved_lines.parse(
            whole[:start] + rng.randbytes(rng.randrange(2)) + whole[start + rng.randrange(9) :] + value
        )
        assert not head or saved_lines.with_call(head, b"").endswith(value)
