"""The rows of tables as people and programs save them. No agent takes part."""

from __future__ import annotations

import contextlib
import csv
import gzip
import io
import itertools
import json
import random
from typing import Any

import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import framedb
from framedb._encoding import lines
from framedb._encoding.arrow_rows import refuse_periods
from framedb._jobs.inputs.records import read_records
from framedb._jobs.inputs.row_options import RowOptions
from framedb._jobs.lines.hashtable import HashTable

ROWS = [{"id": "1", "prompt": "Grüße, du"}, {"id": "2", "prompt": 'say "hi"\ntwice'}, {"id": "3", "prompt": ""}]
CSV = 'id,prompt\n1,"Grüße, du"\n2,"say ""hi""\ntwice"\n3,\n'
JSONL = "".join(json.dumps(row, ensure_ascii=False) + "\n" for row in ROWS)


def numbered(
    name: str, data: bytes | str, warnings: list[str] | None = None, guesses: bool = True, **options: Any
) -> list[tuple[int, lines.Record]]:
    data = data.encode() if isinstance(data, str) else data
    fields = {"key": name, "size": len(data), "bucket": "b", "checksum": "", "inline": True}
    item = framedb.JobItem(None, fields, data)  # type: ignore[arg-type]
    try:
        warn = ([] if warnings is None else warnings).append
        return list(read_records(item, warn, RowOptions.of(options), guesses=guesses))
    finally:
        item._release()


def read(name: str, data: bytes | str, warnings: list[str] | None = None, **options: Any) -> list[Any]:
    """Return the fields of each row, or its line and its fault."""
    records = numbered(name, data, warnings, **options)
    assert all(first < second for (first, _), (second, _) in itertools.pairwise(records))
    return [(record.line, record.fault) if record.fault else record.fields for _, record in records]


SAME = {
    "plain.csv": CSV,
    "windows.CSV": CSV.replace("\n", "\r\n").encode("utf-8-sig"),
    "mac.csv": CSV.replace("\n", "\r"),
    "german.csv": 'id;prompt\n1;Grüße, du\n2;"say ""hi""\ntwice"\n3;',
    "declared.csv": 'sep=|\nid|prompt\n1|Grüße, du\n2|"say ""hi""\ntwice"\n3\n',
    "spaced.csv": 'id, prompt\n1, "Grüße, du"\n2, "say ""hi""\ntwice"\n3, \n',
    "padded.csv": 'id ,prompt,,\n1,"Grüße, du",,\n,,,\n\n2,"say ""hi""\ntwice",,\n3,,,\n,,,\n\x1a',
    "joined.csv": CSV.replace("3,", "\ufeffid,prompt\n3,"),
    "unicode.tsv": 'id\tprompt\r\n1\tGrüße, du\r\n2\t"say ""hi""\ntwice"\r\n3\t\r\n'.encode("utf-16"),
    "packed.csv.gz": gzip.compress(CSV.encode()),
    "chat.csv": f"```csv\n{CSV}```",
    "chat.jsonl": f"```json\n{JSONL}```\n",
    "plain.jsonl": JSONL,
    "windows.ndjson": JSONL.replace("\n", "\r\n\r\n").rstrip().encode("utf-8-sig"),
    "powershell.json": JSONL.encode("utf-16"),
    "packed": gzip.compress(JSONL[:20].encode()) + gzip.compress(JSONL[20:].encode()),
}


@pytest.mark.parametrize("name", SAME)
def test_table_gives_the_same_rows_however_it_was_saved(name: str) -> None:
    warnings: list[str] = []
    assert (read(name, SAME[name], warnings), warnings) == (ROWS, [])


def test_csv_says_what_it_guesses() -> None:
    warnings: list[str] = []
    assert read("a.csv", "Prompts of May,\n,\n" + CSV, warnings) == ROWS
    assert ["line 3 is taken for the header" in text for text in warnings] == [True]


@pytest.mark.parametrize("delimiter", [",", ";", "\t"])
@pytest.mark.parametrize("odd", [",,", ",", " , , ", '"","",""', '""', "", "  ", "\xa0", "id,b,c"])
def test_csv_numbers_its_records_as_pandas_does(delimiter: str, odd: str) -> None:
    text = f"id,b,c\nx,1,2\n{odd}\ny,3,4\n{odd}\n\nz,5,6\n".replace(",", delimiter)
    ids = pd.read_csv(io.StringIO(text), sep=delimiter)["id"]
    assert [ids[number] + record.fields["id"] for number, record in numbered("a.csv", text)] == ["xx", "yy", "zz"]


def test_row_prints_whole_as_a_dict() -> None:
    fields = {"text": "long " * 200}
    row = framedb.JobRow(None, 0, fields)
    assert f"{row} {[row]}" == f"{fields} {[fields]}"


def test_row_prints_what_the_function_has_changed_and_counts_as_read() -> None:
    row = framedb.JobRow(None, 0, {"id": 1, "messages": ["question"]})
    row["messages"].insert(0, "system")
    assert f"{row}" == "{'id': 1, 'messages': ['system', 'question']}"
    assert row._read_names == {"id", "messages"}


def test_csv_of_one_column_keeps_a_cell_that_equals_its_header() -> None:
    assert read("a.csv", "word\ncat\nword\n") == [{"word": "cat"}, {"word": "word"}]


def test_csv_of_one_column_keeps_its_commas() -> None:
    texts = ["Hello, world", "Bye", "One; two, three, four", "Hi, you"]
    assert read("a.csv", "\n".join(["prompt", *texts])) == [{"prompt": text} for text in texts]


def test_csv_names_a_column_that_has_no_name() -> None:
    assert read("a.csv", ",prompt\n0,a\n1,b\n") == [{"column_1": "0", "prompt": "a"}, {"column_1": "1", "prompt": "b"}]


def test_tsv_may_have_quotes_that_mean_nothing() -> None:
    rows = read("a.tsv", 'a\tb\n"Hi" she said\t1\n"open\t2\n5" nail\t3\n')
    assert [row["a"] for row in rows] == ['"Hi" she said', '"open', '5" nail']


@pytest.mark.parametrize(
    ("name", "bad", "fault"),
    [
        ("a.jsonl", b'{"a": "1"', "not JSON"),
        ("a.jsonl", b'{"a": "1"} {"a": "2"}', "not JSON"),
        ("a.jsonl", b'"text"', "not an object"),
        ("a.jsonl", b'{"a": "\xff"}', "not UTF-8"),
        ("a.jsonl", b'{"a":' * 200_000, "nested too deeply"),
        ("a.csv", b"1,2,3", "3 cells, but the header has 2"),
        ("a.csv", b'"open,2', "quote"),
        ("a.csv", b'"a"b,2', "closing quote"),
        ("a.csv", "Привет,2".encode("cp1251"), "not UTF-8"),
    ],
    ids=range(9),
)
def test_malformed_row_fails_alone_with_its_line(name: str, bad: bytes, fault: str) -> None:
    head, good = (b"\n", b'{"a": "1", "b": "2"}\n') if name == "a.jsonl" else (b"a,b\n", b'1,"2"\n')
    first, (line, message), *rest = read(name, head + good + bad + b"\n" + good * 3)
    assert ([first, *rest], line) == ([{"a": "1", "b": "2"}] * 4, 3)
    assert fault in message


@pytest.mark.parametrize(
    ("name", "data", "words"),
    [
        ("a.jsonl", '[\n{"a": 1}\n]', "not JSON Lines"),
        ("README.md", "# Prompts", "not JSONL, CSV"),
        ("a.csv", b"PK\3\4", "workbook"),
        ("a.csv", "a,b,a\n1,2,3", "column 'a' twice"),
        ("a.jsonl.gz", gzip.compress(JSONL.encode() * 50)[:-20], "cut off"),
        ("a.parquet", b"PAR1 and nothing else", "Parquet file is damaged"),
    ],
    ids=range(6),
)
def test_file_that_is_no_table_is_refused(name: str, data: bytes | str, words: str) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match=words):
        read(name, data)


def test_row_above_the_limit_is_refused_without_unpacking_it_all(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lines, "MAX_ROW", 1000)
    monkeypatch.setattr(lines, "_MAX_SKIPPED", 8000)

    rows = read("a.jsonl.gz", gzip.compress(b'{"a": "%s"}\n{"a": 1}\n' % (b"x" * 3000)))
    assert rows == [(1, lines.TOO_LARGE), {"a": 1}]

    with pytest.raises(framedb.InvalidArgumentError, match=r"line 1: .* the rest of the file is not read"):
        read("a.jsonl.gz", gzip.compress(b"x" * 1_000_000) + b"what follows is never reached")


@pytest.mark.parametrize("is_nested", [False, True])
def test_parquet_that_repeats_a_long_value_is_unpacked_in_small_batches(is_nested: bool) -> None:
    long = "x" * (1 << 20)
    column = pa.DictionaryArray.from_arrays([None, 0, *[1] * 510], ["short", long])
    table = pa.table({"a": pa.StructArray.from_arrays([column], ["b"]) if is_nested else column})
    pq.write_table(table, file := io.BytesIO(), store_schema=False)

    data, before = file.getvalue(), pa.total_allocated_bytes()
    fields = {"key": "a", "size": len(data), "bucket": "b", "checksum": "", "inline": True}
    item = framedb.JobItem(None, fields, data)  # type: ignore[arg-type]
    try:
        with contextlib.closing(read_records(item, print)) as records:  # type: ignore[type-var]
            values = [record.fields["a"] for _, record in itertools.islice(records, 3)]
            assert pa.total_allocated_bytes() - before < 256 << 20
    finally:
        item._release()
    assert values == [{"b": value} if is_nested else value for value in (None, "short", long)]


def test_csv_reads_what_the_standard_library_writes() -> None:
    rng = random.Random(1)
    for _ in range(300):
        names, out = ["a", "b", "c"][: rng.randint(2, 3)], io.StringIO()
        rows = [
            {name: "x" + "".join(rng.choices(' ,;\t"\né', k=rng.randint(0, 4))) for name in names} for _ in range(5)
        ]

        quoting = rng.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
        writer = csv.DictWriter(out, names, delimiter=rng.choice(",;\t"), quoting=quoting)
        writer.writeheader()
        writer.writerows(rows)
        assert read("a.csv", out.getvalue()) == rows, out.getvalue()


def test_readers_survive_any_bytes() -> None:
    rng = random.Random(2)
    for _ in range(2000):
        name = rng.choice(list(SAME))
        data = bytearray(SAME[name].encode() if isinstance(SAME[name], str) else SAME[name])
        for _ in range(rng.randint(1, 4)):
            at = rng.randrange(len(data) + 1)
            data[at : at + rng.randint(0, 3)] = rng.choice([b'"', b"\n", b",", b"\0", b"", rng.randbytes(2)])

        options = {"delimiter": rng.choice(["", " ", ","]), "header": rng.choice([False, 1, ["a"]])}
        options |= {"quoting": rng.random() < 0.5, "encoding": rng.choice(["cp932", "utf-32"])}
        try:
            rows = read(name, bytes(data), **{option: value for option, value in options.items() if rng.random() < 0.2})
        except framedb.InvalidArgumentError:
            continue
        assert all(isinstance(row, dict) or row[0] > 0 for row in rows), data


def test_hash_table_agrees_with_a_dict() -> None:
    rng, table, model = random.Random(3), HashTable("I"), {}
    keys = [bytes(8), *(rng.randbytes(8) for _ in range(500))]
    for value in range(1, 3000):
        key = rng.choice(keys)
        assert table.get(key) == model.get(key, 0)
        if value % 2:
            table.set(key, value)
            model[key] = value
        else:
            assert table.increment(key) == model.get(key, 0)
            model[key] = model.get(key, 0) + 1


@pytest.mark.parametrize("write", [pd.DataFrame.to_parquet, pd.DataFrame.to_feather])
def test_period_of_pandas_is_not_given_as_a_number(write: Any) -> None:
    write(pd.DataFrame({"month": pd.period_range("2026-01", periods=2, freq="M")}), file := io.BytesIO())
    with pytest.raises(framedb.InvalidArgumentError, match=r"'month'.*astype"):
        read("a", file.getvalue())


def test_period_is_refused_in_a_program_without_pandas() -> None:
    month = pa.field("month", pa.int64(), metadata={"ARROW:extension:name": "pandas.period"})
    with pytest.raises(framedb.InvalidArgumentError, match="Period"):
        refuse_periods(pa.schema([month]))
