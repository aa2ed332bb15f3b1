"""Tables in xz, Zstandard, JSON arrays, Arrow, workbooks and plain lines."""

from __future__ import annotations

import contextlib
import datetime
import gzip
import io
import json
import lzma
import random
import zipfile
from collections.abc import Callable
from typing import Any

import polars as pl
import pyarrow as pa
import pytest
from jobs import Folder
from test_row_files import CSV, JSONL, ROWS, numbered, read

import framedb
from framedb._encoding import arrow_rows, arrow_sizes, delimited, json_array, lines, workbook, xml_elements


def zstd(data: bytes) -> bytes:
    return pa.compress(data, "zstd", asbytes=True)


def arrow_stream(table: Any) -> bytes:
    with pa.ipc.new_stream(out := pa.BufferOutputStream(), table.schema) as writer:
        writer.write_table(table)
    return bytes(out.getvalue())


def texts(*rows: str) -> str:
    """Return the XML of rows whose cells are words."""
    cells = ("".join(f'<c t="inlineStr"><is><t>{word}</t></is></c>' for word in row.split(" ")) for row in rows)
    return "".join(f"<row>{row}</row>" for row in cells)


def xlsx(shared: str = "", settings: str = "", prolog: str = "", **sheets: str) -> bytes:
    """The styles 1 to 3 are a date, a duration and a number. A sheet named `hidden` is hidden."""
    formats = '<numFmt numFmtId="164" formatCode="[h]:mm"/><numFmt numFmtId="165" formatCode=\'[Red]0 "days"\'/>'
    styles = "".join(f'<xf numFmtId="{number}"/>' for number in (0, 14, 164, 165))
    parts = {name: f"<sheetData>{rows}</sheetData>" for name, rows in sheets.items()}
    parts |= {"sharedStrings": shared, "styles": f"<numFmts>{formats}</numFmts><cellXfs>{styles}</cellXfs>"}

    links = "".join(f'<Relationship Id="r{name}" Type="x/{name}" Target="{name}"/>' for name in parts)
    names = "".join(f'<sheet name="{name}" r:id="r{name}"/>' for name in sheets)
    parts["workbook.xml"] = settings + names.replace('"hidden"', '"hidden" state="hidden"')

    with zipfile.ZipFile(out := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        for name, xml in {**parts, "_rels/workbook.xml.rels": links}.items():
            archive.writestr(f"xl/{name}", f"{prolog}<root>{xml}</root>")
    return out.getvalue()


SAME = {
    "a.jsonl.zst": zstd(JSONL[:20].encode()) + zstd(JSONL[20:].encode()),
    "a.csv.xz": lzma.compress(CSV.encode()),
    "a.json": json.dumps(ROWS, indent=2).encode("utf-16"),
    "a.json.zst": zstd(json.dumps(ROWS).encode()),
    "stream.arrow": arrow_stream(pa.Table.from_pylist(ROWS)),
    "polars.feather": pl.DataFrame(ROWS).write_ipc(None, compression="lz4").getvalue(),
}


@pytest.mark.parametrize("name", SAME)
def test_format_gives_the_same_rows_unless_it_is_cut_off(name: str) -> None:
    assert read(name, SAME[name]) == ROWS
    with pytest.raises(framedb.InvalidArgumentError, match="cut off"):
        read(name, SAME[name][:-20])


def as_jsonl(values: list[str]) -> bytes:
    return "\n".join(json.dumps({"a": value}) for value in values).encode()


WRITERS: dict[str, Callable[[list[str]], bytes]] = {
    "a.jsonl.xz": lambda values: lzma.compress(as_jsonl(values)),
    "a.jsonl.zst": lambda values: zstd(as_jsonl(values)),
    "a.json": lambda values: json.dumps([{"a": value} for value in values]).encode(),
    "a.json.gz": lambda values: gzip.compress(WRITERS["a.json"](values)),
    "a.json.zst": lambda values: zstd(WRITERS["a.json"](values)),
    "a.csv.xz": lambda values: lzma.compress("\n".join(["a", *values]).encode()),
    "a.arrow": lambda values: arrow_stream(pa.table({"a": values})),
    "dictionary.arrow": lambda values: arrow_stream(pa.table({"a": pa.array(values).dictionary_encode()})),
    "a.xlsx": lambda values: xlsx(one=texts("a", *values)),
    "shared.xlsx": lambda values: xlsx(
        "".join(f"<si><t>{value}</t></si>" for value in values),
        one=texts("a") + "".join(f'<row><c t="s"><v>{n}</v></c></row>' for n in range(len(values))),
    ),
}


@pytest.mark.parametrize("name", WRITERS)
def test_format_fails_a_long_row_alone_and_gives_up_on_an_endless_one(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in (lines, json_array, arrow_rows, workbook):
        monkeypatch.setattr(module, "MAX_ROW", 1000)
    monkeypatch.setattr(delimited, "_SAMPLE_SIZE", 100)
    for module, limit in ((lines, "_MAX_SKIPPED"), (workbook, "_MAX_SHARED"), (xml_elements, "_MAX_GAP")):
        monkeypatch.setattr(module, limit, 8000)

    first, (_, fault), last = read(name, WRITERS[name](["x", "y" * 3000, "z"]))
    assert (first, fault, last) == ({"a": "x"}, lines.TOO_LARGE, {"a": "z"})

    if not name.endswith(".arrow"):  # which is read batch by batch
        with pytest.raises(framedb.InvalidArgumentError, match="MiB"):
            read(name, WRITERS[name](["y" * 1_000_000]))


@pytest.mark.parametrize("writer", ["file", "stream", "dictionary", "polars"])
def test_compressed_arrow_is_measured_before_it_is_unpacked(writer: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def packed(text: str) -> bytes:
        table = pa.table({"a": pa.array(["x", text]).dictionary_encode() if writer == "dictionary" else ["x", text]})
        if writer == "polars":
            return pl.from_arrow(table).write_ipc(None, compression="lz4").getvalue()

        new = pa.ipc.new_stream if writer == "stream" else pa.ipc.new_file
        with new(out := io.BytesIO(), table.schema, options=pa.ipc.IpcWriteOptions(compression="zstd")) as file:
            file.write_table(table, max_chunksize=1)
        return out.getvalue()

    rng = random.Random(4)
    monkeypatch.setattr(arrow_rows, "_MAX_UNPACKED", 50_000)
    for text in "y" * 49_000, rng.randbytes(50_000).hex():
        assert read("a.arrow", packed(text)) == [{"a": "x"}, {"a": text}]
    with pytest.raises(framedb.InvalidArgumentError, match="would take 2 MiB"):
        read("a.arrow", packed("y" * (2 << 20)))

    for _ in range(300):
        data = bytearray(packed("y"))
        data[rng.randrange(len(data))] = rng.randrange(256)
        assert all(size >= 0 for _, size in arrow_sizes.unpacked_sizes(io.BytesIO(data), writer != "stream"))


def damaged(rng: random.Random, text: str) -> str:
    at = rng.randrange(len(text))
    return text[:at] + rng.choice(["", *'"\\[]{},-9A<']) + text[at + 1 :]


def test_json_array_reads_what_the_standard_library_writes(monkeypatch: pytest.MonkeyPatch) -> None:
    def value(rng: random.Random) -> Any:
        text = "".join(rng.choices('"\\[]{},\né ', k=rng.randrange(5)))
        return rng.choice([text, 1, None]) if rng.random() < 0.6 else rng.choice([[value(rng), []], {text: text}])

    for rng in map(random.Random, range(500)):
        monkeypatch.setattr(json_array, "_PIECE", rng.choice([1, 2, 7, 1000]))
        values = [value(rng) for _ in range(rng.randrange(5))]
        text = json.dumps(values, indent=rng.choice([None, 1]), ensure_ascii=False)

        assert read("a.json", f" {text}\n") == [one if isinstance(one, dict) else {"value": one} for one in values]
        with contextlib.suppress(framedb.InvalidArgumentError):
            read("a.json", damaged(rng, text))


def test_json_array_fails_a_malformed_element_alone_with_its_line() -> None:
    first, (line, _), last = read("a.json", '\n[{"a":\n1},\n {a: 2},\n{"a": 3},\n]')
    assert (first, line, last) == ({"a": 1}, 4, {"a": 3})


CELLS = {
    '<c t="s"><v>0</v></c>': "rich text\r",
    "<c><v>-7</v></c>": -7,
    '<c s="3"><v>1.5</v></c>': 1.5,
    '<c t="b"><v>0</v></c>': False,
    '<c t="str"><f>A1</f><v>007</v></c>': "007",
    '<c t="e"><v>#N/A</v></c>': "#N/A",
    '<c s="1"><v>46024.5</v></c>': datetime.datetime(2026, 1, 2, 12),
    '<c s="1"><v>1</v></c>': datetime.datetime(1900, 1, 1),
    '<c s="1"><v>0.25</v></c>': datetime.time(6),
    '<c s="1"><v>1e20</v></c>': 1e20,
    '<c s="2"><v>1.5</v></c>': datetime.timedelta(hours=36),
}
RICH = "<si><r><t>rich </t></r><r><t>text_x000D_</t></r><rPh><t>sound</t></rPh></si>"
TYPED = texts("a") + "".join(f"<row>{cell}</row>" for cell in CELLS)


def test_workbook_keeps_the_types_of_its_cells() -> None:
    assert repr([row["a"] for row in read("a.xlsx", xlsx(RICH, one=TYPED, hidden=""))]) == repr(list(CELLS.values()))
    assert {"a": datetime.datetime(1904, 1, 2)} in read("a", xlsx(RICH, '<workbookPr date1904="1"/>', one=TYPED))


def test_workbook_has_titles_gaps_and_formulas() -> None:
    sparse = '<row r="7"><c r="B7"><v>1</v></c><c r="AA7"><v>2</v></c></row><row><c><f>1+1</f><v/></c></row>'
    warnings: list[str] = []
    records = dict(numbered("a.xlsx", xlsx(one=texts("Title", "a b", "x y", " ") + sparse), warnings))

    assert "no saved value" in records.pop(5).fault
    assert {n: one.fields for n, one in records.items()} == {
        0: {"a": "x", "b": "y"},
        4: {"a": None, "b": 1, "column_27": 2},
    }
    assert ["line 2 is taken for the header" in text for text in warnings] == [True]

    for untitled in (texts(" a", "i x", "j y"), texts("a", "x note", "y")):
        assert [row["a"] for row in read("a.xlsx", xlsx(one=untitled))] == ["x", "y"]


def test_workbook_survives_any_damage() -> None:
    for rng in map(random.Random, range(300)):
        data = bytearray(xlsx(RICH, one=damaged(rng, TYPED)))
        data[rng.randrange(len(data))] ^= rng.choice([0, 1, 64])
        with contextlib.suppress(framedb.InvalidArgumentError):
            read("a.xlsx", bytes(data))


@pytest.mark.parametrize(
    ("name", "data", "words"),
    [
        ("a.xlsx", xlsx(one="", two=""), r"several sheets.*\['one', 'two'\]"),
        ("a.xlsx", xlsx(one=texts("a a")), "a column twice"),
        ("a.xlsx", xlsx(one="", prolog="<!DOCTYPE root>"), "document type"),
        ("a.xlsx", xlsx(one="<a>" * 100), "nested too deeply"),
        ("a.xlsx", xlsx(one='<row r="2"/><row r="2"/>'), "follows row 2"),
        ("a.xls", b"\xd0\xcf\x11\xe0", r"save it as \.xlsx"),
        ("a.json", "[]\n[]", "goes on after"),
        ("a.txt", "[12:00] started", '"format": "lines"'),
        ("a.json", "// prompts\n[]", "remove any comment"),
        ("a.csv", "version https://git-lfs.github.com/spec/v1\noid sha256:1f0c\n", "git lfs pull"),
    ],
    ids=range(10),
)
def test_format_names_what_it_cannot_read(name: str, data: bytes | str, words: str) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match=words):
        read(name, data)


def test_lines_of_a_text_keep_their_numbers() -> None:
    records = numbered("a.txt", b'{"a", b\r\n \n\xff\n last', format="lines")
    assert [(n, one.fields) for n, one in records] == [(0, {"text": '{"a", b'}), (2, None), (3, {"text": " last"})]


def test_options_of_rows_read_a_file_again_and_keep_its_answers(db: framedb.FrameDB, folder: Folder) -> None:
    folder.put({"a.xlsx": xlsx(one=texts("a", "x", "y"), two=texts("a", "y", "z")), "README.md": b"# Data"})
    calls: list[str] = []

    for sheet, want in (("one", ["x", "y"]), ("two", ["y", "z"])):
        job = db.job(folder.path, folder.name, kind="table", rows={"sheet": sheet})
        job.run(lambda row: calls.append(row["a"]) or row["a"])
        assert db.job(folder.path, folder.name, kind="table").table()["value"].to_pylist() == want
    assert calls == ["x", "y", "z"]

    with pytest.raises(framedb.JobFailedError, match="no sheet 'three'"):
        db.job(folder.path, folder.name, kind="table", rows={"sheet": "three"}).run(dict)


def test_options_of_rows_are_checked(db: framedb.FrameDB) -> None:
    assert isinstance(db.job("bucket/a/", "name", rows={}), framedb.RowJob)
    for options in ({"sheets": "a"}, {"sheet": 0}, {"format": "csv"}):
        with pytest.raises(framedb.InvalidArgumentError, match=r"rows.*give"):
            db.job("bucket/a/", "name", rows=options)
