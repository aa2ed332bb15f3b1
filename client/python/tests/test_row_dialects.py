"""Tables whose delimiter, header, quotes or encoding are in doubt, and the options that settle them."""

from __future__ import annotations

import csv
import io
import random
import re
from typing import Any

import pandas as pd
import pytest
from jobs import Folder
from test_row_files import read
from test_row_formats import texts, xlsx
from test_row_jobs import answers, calls_of

import framedb
from framedb._jobs.inputs.row_options import RowOptions

OPTIONS = 'rows={"delimiter": …, "header": …, "quoting": …, "encoding": …}'
STRAY = 'id\tprompt\n1\t"open\n2\tplain\n3\tnail of 5"\n4\tlast\n'
SQL = [f"SELECT {name}, b FROM t" for name in "wxyz"]
TITLES = ["Home | Shop", "News | Paper", "Help | Desk"]


def table(names: list[str], *rows: Any) -> list[dict[str, str]]:
    return [dict(zip(names, [row] if len(names) == 1 else row, strict=True)) for row in rows]


UNMERGED = table(["id", "prompt"], ("1", '"open'), ("2", "plain"), ("3", 'nail of 5"'), ("4", "last"))
NUMBERED = ["column_1", "column_2"]

# A file, the number of its rows as guessed, the doubt, and the options that give the right rows.
DOUBTS = {
    "merged.tsv": (STRAY, 2, "line 2 joins", {"quoting": False}, UNMERGED),
    "merged.csv": (STRAY.replace("\t", ","), 2, "line 2 joins", {"quoting": False}, UNMERGED),
    "cells.tsv": ('a\tb\n"\t"\n"x\ty"\n', 1, "joins", {"quoting": False}, table(["a", "b"], '""', ('"x', 'y"'))),
    "stray.tsv": ('a\n"x"\n"y" z\n', 2, "line 3 keeps", {"quoting": False}, table(["a"], '"x"', '"y" z')),
    "quoted.tsv": ('a\n"x\ny"\n', 1, "joins", {"quoting": True}, table(["a"], "x\ny")),
    "sql.csv": ("\n".join(["sql", *SQL]), 3, "for a title", {"delimiter": ""}, table(["sql"], *SQL)),
    "first.csv": ("\n".join(["sql", *SQL]), 3, "for a title", {"header": True}, table(["sql"], *SQL)),
    "titles.csv": ("\n".join(TITLES), 2, "split at '|'", {"header": ["title"]}, table(["title"], *TITLES)),
    "ragged.csv": ("a, b\nx\ny\n", 2, "split at ','", {"delimiter": ";"}, table(["a, b"], "x", "y")),
    "number.tsv": ("1\tx\n\ty\n", 1, "like data", {"header": False}, table(NUMBERED, "1x", ("", "y"))),
    "label.tsv": ("h\tx\nh\ty\n", 1, "like data", {"header": ["a", "b"]}, table(["a", "b"], "hx", "hy")),
    "names.csv": ("a1.jpg\na2.jpg\n", 1, "like data", {"header": False}, table(["column_1"], "a1.jpg", "a2.jpg")),
    "years.csv": ("a,2026\nx,y\n", 1, "like data", {"header": 0}, table(["a", "2026"], "xy")),
    "title.csv": ("May,\n\na,b\nx,y\n", 1, '"header": 2 confirms', {"header": 2}, table(["a", "b"], "xy")),
    "number.xlsx": (xlsx(one=texts("1 x", "2 y")), 1, "like data", {"header": False}, table(NUMBERED, "1x", "2y")),
    "names.xlsx": (xlsx(one=texts("1", "2")), 1, "like data", {"header": ["a"]}, table(["a"], "1", "2")),
    "title.xlsx": (xlsx(one=texts("May", "a b", "x y")), 1, '"header": 1 ', {"header": 1}, table(["a", "b"], "xy")),
}


@pytest.mark.parametrize("name", DOUBTS)
def test_doubt_is_refused_until_an_option_settles_it(name: str) -> None:
    data, count, words, options, rows = DOUBTS[name]
    assert len(read(name, data, doubts := [])) == count
    assert any(words in text for text in doubts), doubts

    with pytest.raises(framedb.InvalidArgumentError, match=re.escape(OPTIONS)):
        read(name, data, guesses=False)
    assert read(name, data, guesses=False, **options) == rows


def test_doubt_spares_a_text_of_two_lines() -> None:
    read("a.csv", 'id,text\n1,"Hello\nHi, you"\n', warnings := [])
    assert warnings == []


@pytest.mark.parametrize("orient", ["columns", "index", "split", "table"])
def test_json_of_pandas_is_not_taken_for_one_row(orient: str) -> None:
    text = pd.DataFrame({"a": [1, 2], "b": ["x", "y"]}).to_json(orient=orient)
    with pytest.raises(framedb.InvalidArgumentError, match='orient="records"'):
        read("a.json", text)

    assert len(read("a.json", '{"data": [{"a": 1}]}', warnings := [])) == 1
    assert ['orient="records"' in warning for warning in warnings] == [True]

    for other in f"{text}\n\n{text}", '{"a": 1}', '{"a": {"b": 1}, "c": {"d": 1}}':
        read("a.json", other, warnings := [])
        assert warnings == []


@pytest.mark.parametrize("encoding", ["cp1252", "utf-8"])
def test_csv_goes_on_after_no_break_spaces(encoding: str) -> None:
    cells = ["\xa0" * 6 + "total", "«\xa0été\xa0»\xa0:", "……………", "café"]
    text = "a,b\n" + "".join(f'"x"\xa0,{cell}\n' for cell in cells)
    assert read("a.csv", text.encode(encoding), encoding=encoding) == [{"a": "x", "b": cell} for cell in cells]
    assert read("a.tsv", 'a\n"x"\xa0\n'.encode(encoding), encoding=encoding) == [{"a": '"x"\xa0'}]


def test_encoding_is_not_guessed_for_a_row() -> None:
    data = "name\nPaweł\nAnna\n".encode("cp1250")
    (line, fault), other = read("a.csv", data)
    assert (line, 'rows={"encoding": "cp1252"}' in fault, other) == (2, True, {"name": "Anna"})
    assert read("a.csv", data, encoding="cp1250") == table(["name"], "Paweł", "Anna")


@pytest.mark.parametrize("encoding", ["cp1250", "utf-16-le", "utf-16-be"])
def test_encoding_is_not_guessed_for_a_file(encoding: str) -> None:
    data = "imię\nPaweł\n".encode(encoding)
    with pytest.raises(framedb.InvalidArgumentError, match=r'not UTF-8.*"encoding"'):
        read("a.csv", data)
    assert read("a.csv", data, encoding=encoding) == [{"imię": "Paweł"}]


def test_encoding_takes_no_byte_order_from_one_zero_byte() -> None:
    data = "一二\n三\n".encode("utf-16-le")  # begins with a zero, as ASCII does in the other byte order
    with pytest.raises(framedb.InvalidArgumentError):
        read("a.csv", data, encoding="utf-16")
    assert read("a.csv", data, encoding="utf-16-le") == [{"一二": "三"}]


TEXTS = {"a.csv": "a\n表", "a.jsonl": '{"a": "表"}', "a.json": '[{"a": "表"}]'}


@pytest.mark.parametrize("name", TEXTS)
def test_encoding_applies_to_each_text_format(name: str) -> None:
    assert read(name, TEXTS[name].encode("cp932"), encoding="cp932") == [{"a": "表"}]


@pytest.mark.parametrize("name", TEXTS)
@pytest.mark.parametrize(
    ("written", "fitting", "others"),
    [
        ("utf-8", ["UTF8", "utf-8-sig"], ["cp932", "utf-16"]),
        ("utf-16-le", ["utf-16", "utf-16-le"], ["utf-16-be", "utf-8", "utf-32", "cp1252"]),
        ("utf-16-be", ["utf-16", "utf-16-be"], ["utf-16-le"]),
        ("utf-32-le", ["utf-32", "utf-32-le"], ["utf-16-le"]),
    ],
)
def test_encoding_is_refused_if_the_mark_contradicts_it(
    name: str, written: str, fitting: list[str], others: list[str]
) -> None:
    data = ("\ufeff" + TEXTS[name]).encode(written)
    for encoding in fitting:
        assert read(name, data, encoding=encoding) == [{"a": "表"}]
    for encoding in others:
        with pytest.raises(framedb.InvalidArgumentError, match=f"mark of {written}, but the encoding '{encoding}'"):
            read(name, data, encoding=encoding)


def test_option_fails_a_row_that_a_guess_would_take() -> None:
    rows = read("a.tsv", b'a\ncaf\xe9\n"x" y\nz\n', encoding="UTF8", quoting=True)
    assert ('"encoding"' in rows[0][1], '"quoting"' in rows[1][1], rows[2]) == (True, True, {"a": "z"})


def test_delimiter_makes_any_text_but_json_a_table() -> None:
    rng = random.Random(1)
    for _ in range(300):
        delimiter, out = rng.choice(" :^\t\x01"), io.StringIO()
        rows = [["x", *("".join(rng.choices(' :,\t"\n', k=rng.randint(0, 3))) for _ in "bc")] for _ in range(3)]
        csv.writer(out, delimiter=delimiter).writerows(rows)
        assert read("a.txt", out.getvalue(), delimiter=delimiter, header=list("abc")) == table(list("abc"), *rows)
    assert read("a.jsonl", '{"a": 1}', delimiter=":") == [{"a": 1}]


@pytest.mark.parametrize(
    ("name", "values"),
    [
        ("delimiter", ["\\t", '"', "\n", None]),
        ("header", [None, -1, "a", [], ["a", "a"], [""], [1]]),
        ("quoting", [csv.QUOTE_NONE, csv.QUOTE_MINIMAL]),
        ("encoding", ["ansi!", "hex", "idna", "", "\0"]),
    ],
)
def test_option_with_a_bad_value_is_refused(name: str, values: list[Any]) -> None:
    for value in values:
        with pytest.raises(framedb.InvalidArgumentError, match=f"{name}: give"):
            RowOptions.of({name: value})


def test_options_have_a_lasting_text() -> None:
    options = RowOptions.of({"quoting": False, "header": 0, "delimiter": "", "encoding": "Windows-1252"})
    assert options.text() == '{"delimiter": "", "encoding": "cp1252", "header": 0, "quoting": false}'
    with pytest.raises(framedb.InvalidArgumentError, match='"lines" has no header'):
        RowOptions.of({"format": "lines", "header": True})


def test_option_costs_only_the_rows_that_it_changes(db: framedb.FrameDB, folder: Folder) -> None:
    folder.put({"a.tsv": 2 * STRAY.encode()})
    with pytest.raises(framedb.JobFailedError, match="a quote in line 2 joins"):
        db.job(folder.path, folder.name, rows=True).run(pytest.fail)

    job = db.job(folder.path, folder.name, rows={"quoting": True})
    assert calls_of(job) == 2 * ["open\n2\tplain\n3\tnail of 5", "last"]

    job = db.job(folder.path, folder.name, rows={"quoting": False})
    assert calls_of(job) == 2 * ['"open', "plain", 'nail of 5"']
    assert answers(job) == 2 * [row["prompt"] for row in UNMERGED]
    assert job.table(inputs=True)["id"].to_pylist() == [*"1234", "id", *"1234"]  # the second header has a number
