"""The stored forms of results, their table, and the messages that carry them."""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import enum
import io
import json
import random
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pydantic
import pytest
from jobs import BUCKET, Folder
from PIL import Image

import framedb
from framedb._encoding import npz
from framedb._encoding.forms import decode, encode
from framedb._jobs import wire as job_wire
from framedb._jobs.readers import results as job_results
from framedb._jobs.readers import table as job_table
from framedb._jobs.workers import connection as job_connection

NAN, VECTOR = float("nan"), np.array([0.1, float("nan")], np.float32)
COLUMNS = {"n": [1, 2], "text": ["a", "ü"]}
FORMS = [
    (None, "application/x-empty"),
    (b"", "application/octet-stream"),
    (b"\xff\0", "application/octet-stream"),
    ("", "text/plain; charset=utf-8"),
    ("ü\r\n", "text/plain; charset=utf-8"),
    (False, "application/json"),
    ({"a": [1, 1.0, -0.0, 2**70, None, {"ü": True}]}, "application/json"),
    ({"a": [NAN, float("-inf")]}, "application/json5"),
    (VECTOR, "application/x-npy"),
    (np.array(3, np.int8), "application/x-npy"),
    (np.arange(6).reshape(2, 3).T, "application/x-npy"),
    ({"z": 1, "vector": VECTOR, "a": NAN}, "application/x-npz"),
    ([{"a/b": VECTOR, "a": {"b": np.array(["x"]), "../\0": b"\xff"}}, None], "application/x-npz"),
    (pa.table(COLUMNS), "application/vnd.apache.parquet; library=pyarrow"),
    (pd.DataFrame(COLUMNS, index=[5, 7]), "application/vnd.apache.parquet; library=pandas"),
    (pl.DataFrame(COLUMNS), "application/vnd.apache.parquet; library=polars"),
]


class Tensor:
    """Behaves as one of PyTorch that has a gradient and the type bfloat16."""

    def __init__(self, dtype: str = "torch.bfloat16") -> None:
        self.dtype = dtype

    def __array__(self) -> Any:
        raise RuntimeError("it requires grad")

    def detach(self) -> Tensor:
        return self

    cpu = detach

    def float(self) -> Tensor:
        return Tensor("torch.float32")

    def numpy(self) -> Any:
        return {"torch.float32": VECTOR}[self.dtype]


class Kind(enum.Enum):
    CAT = "cat"


@dataclasses.dataclass
class Found:
    kind: Kind
    seen: datetime.datetime
    vector: Any


class Page(pydantic.BaseModel):
    day: datetime.date
    extra: Any


def test_results_come_back_as_they_were_returned(folder: Folder) -> None:
    folder.fill(len(FORMS))
    folder.job.run(lambda item: FORMS[int(item.text())][0])

    assert [repr(value) for value in folder.results().values()] == [repr(value) for value, _ in FORMS]
    stored = folder.objects.list(f"results/{folder.name}/")
    assert [info.content_type for info in stored] == [content_type for _, content_type in FORMS]


@pytest.mark.parametrize(
    ("value", "wanted"),
    [
        (np.float32(0.1), float(np.float32(0.1))),
        ({"n": np.uint64(2**64 - 1), "b": (np.True_, np.str_("x"))}, {"n": 2**64 - 1, "b": [True, "x"]}),
        (bytearray(b"a"), b"a"),
        (datetime.date(2026, 1, 2), "2026-01-02"),
        (
            [Found(Kind.CAT, datetime.datetime(2026, 1, 2, tzinfo=datetime.UTC), VECTOR)],
            [{"kind": "cat", "seen": "2026-01-02T00:00:00+00:00", "vector": VECTOR}],
        ),
        (Page(day=datetime.date(2026, 1, 2), extra=VECTOR), {"day": "2026-01-02", "extra": VECTOR}),
        (Page(day=datetime.date(2026, 1, 2), extra={3}), {"day": "2026-01-02", "extra": [3]}),
        (Tensor(), VECTOR),
        ({"t": Tensor()}, {"t": VECTOR}),
    ],
)
def test_result_is_converted_without_loss(value: Any, wanted: Any) -> None:
    assert repr(decode(*encode(value))) == repr(wanted)


def test_npz_opens_in_numpy_and_is_the_same_each_time() -> None:
    _, data = encode({"vector": np.arange(2), "n": 1})
    with np.load(io.BytesIO(data), allow_pickle=False) as archive:
        assert (archive["vector"].tolist(), json.loads(archive["framedb.json"])["value"]["n"]) == ([0, 1], 1)
        assert {entry.date_time[0] for entry in archive.zip.infolist()} == {1980}


@pytest.mark.parametrize("mode", ["1", "P", "RGBA", "I;16", "F", "CMYK"])
def test_picture_comes_back_with_its_pixels(mode: str) -> None:
    picture = Image.linear_gradient("L").resize((4, 3)).convert(mode)
    for got in decode(*encode(picture)), decode(*encode({"mask": picture}))["mask"]:
        assert (got.mode, got.size, got.tobytes()) == (mode, (4, 3), picture.tobytes())
    assert decode("image/png", b"another program's") == b"another program's"


def test_npz_has_the_bytes_of_numpy_and_zipfile() -> None:
    arrays = [VECTOR, np.array(3), np.zeros((0, 4)), np.eye(3, 2, dtype=">i2"), np.eye(3, 2).T, np.array([True])]
    for array in arrays:
        np.save(file := io.BytesIO(), array)
        assert npz.to_npy(array) == file.getvalue()
        got = npz.from_npy(file.getvalue())
        assert (repr(got), got.flags.writeable) == (repr(array), True)

    for entries in {"a/b.npy": b"one", "c": b""}, {"ü": b"two"}:
        assert npz.to_zip(entries) == npz._with_zipfile(entries)
        assert npz.from_zip(npz.to_zip(entries)) == entries

    np.savez_compressed(file := io.BytesIO(), vector=VECTOR)
    assert repr(decode("application/x-npz", file.getvalue())) == repr({"vector": VECTOR})
    with pytest.raises(ValueError):
        npz.from_npy(npz.to_npy(VECTOR)[:-1])


@pytest.mark.parametrize("directory", [None, "/proc/none"])
def test_generator_needs_no_temporary_directory(folder: Folder, monkeypatch: Any, directory: str | None) -> None:
    """A container may have a read-only root."""
    folder.put({"a": b""})
    rows = [{"text": letter * (2 << 20)} for letter in "abcd"]

    with monkeypatch.context() as patch:
        patch.setattr("tempfile.tempdir", directory)
        folder.job.run(lambda item: (row for row in rows))
    assert folder.results() == {"a": rows}


def test_generator_gives_a_row_for_each_dict(folder: Folder) -> None:
    def sentences(item: framedb.JobItem) -> Iterator[Any]:
        row: dict[str, Any] = {}
        for word in item.text().split():
            row.update(word=word, vector=np.int8([len(word)]))
            yield {"bytes": b"", "text": word}.get(word, row)

    folder.put({"a": b"one three", "b": b"", "c": b"one text", "d": b"bytes"})
    with pytest.raises(framedb.JobFailedError, match=r"c: result\[1\] cannot be stored: it has the type str"):
        folder.job.run(sentences)

    rows = [{"word": "one", "vector": [3]}, {"word": "three", "vector": [5]}]
    assert folder.results() == {"a": rows, "b": []}
    assert folder.job.table().to_pylist() == [{"key": f"{folder.name}/a", **row} for row in rows]


def test_item_gives_text_without_its_mark_and_an_upright_image(folder: Folder) -> None:
    exif = Image.Exif()
    exif[0x112] = 6  # turned by a quarter
    Image.new("RGB", (4, 2), "red").save(photo := io.BytesIO(), "png", exif=exif)
    texts = {name: "\ufeffü".encode(name) for name in ("utf-8", "utf-16-le", "utf-16-be", "utf-32-le")}
    folder.put({"photo": photo.getvalue(), **texts})

    folder.job.run(lambda item: item.image() if item.key.endswith("photo") else item.text())
    results = folder.results()
    image = results.pop("photo")
    assert (image.mode, image.size, image.getpixel((0, 0))) == ("RGB", (2, 4), (255, 0, 0))
    assert results == dict.fromkeys(texts, "ü")


def test_pickle_is_never_loaded() -> None:
    np.save(file := io.BytesIO(), np.array([{}]), allow_pickle=True)
    with pytest.raises(ValueError, match="allow_pickle"):
        decode("application/x-npy", file.getvalue())


def holds_itself() -> list[Any]:
    value: list[Any] = []
    value.append(value)
    return value


@pytest.mark.parametrize(
    ("value", "words"),
    [
        ({"a": [{1}]}, r"result\['a'\]\[0\] cannot be stored: it has the type set \(return bytes"),
        ({1: 2}, r"use str\(key\)"),
        (np.array([{}]), "tolist"),
        (np.ma.masked_array([1], [True]), "mask"),
        (np.datetime64("2020"), "convert it"),
        ({"t": pa.table(COLUMNS)}, "table alone"),
        (["\ud800"], "as bytes"),
        (holds_itself(), "contain itself"),
    ],
    ids=range(8),
)
def test_result_without_a_form_names_the_remedy(value: Any, words: str) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match=words):
        encode(value)


def test_result_is_encoded_before_the_next_call(folder: Folder, tmp_path: Path) -> None:
    """The backlog is smaller than a result, so the worker also has to wait for room."""
    folder.fill(6)
    array, path, size = np.zeros(2 << 20, np.uint8), tmp_path / "out", 2 << 20

    def function(item: framedb.JobItem) -> Any:
        number = int(item.text())
        array[:] = number
        path.write_bytes(bytes([number]) * (size + number))
        return path if number % 2 else array

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(job_connection, "MAX_BACKLOG", 1 << 20)
        folder.job.run(function)
    got = [(len(value), set(np.unique(np.frombuffer(value, "u1")))) for value in folder.results().values()]
    assert got == [(size + n * (n % 2), {n}) for n in range(6)]


def test_returned_file_is_stored_whole_or_not_at_all(folder: Folder) -> None:
    class Breaks(io.BytesIO):
        def read(self, size: int | None = -1) -> bytes:
            if self.tell() >= 2 << 20:
                raise OSError("the disk has failed")
            return super().read(size)

    def written(item: framedb.JobItem) -> Any:
        file = tempfile.NamedTemporaryFile()  # noqa: SIM115
        file.write(b"just written")
        return file

    ways = {
        "written": written,
        "itself": lambda item: item.open(),
        "path": lambda item: Path(item.path),
        "breaks": lambda item: Breaks(bytes(3 << 20)),
        "text": lambda item: io.StringIO("a"),
    }
    folder.put({name: name.encode() for name in ways})
    with pytest.raises(framedb.JobFailedError, match=r"(?s)disk has failed.*'rb'|'rb'.*disk has failed"):
        folder.job.run(lambda item: ways[item.text()](item))
    assert folder.results() == {"itself": b"itself", "path": b"path", "written": b"just written"}


def test_table_has_a_column_for_each_field(folder: Folder) -> None:
    values = [
        {"vector": np.float32([1, 2]), "boxes": np.int32([[1, 2], [3, 4]]), "n": 1, "key": "own"},
        None,
        pl.DataFrame({"n": [2.5, 3.5]}),
        "text",
    ]
    folder.fill(len(values))
    folder.job.run(lambda item: values[int(item.text())])

    table = folder.job.table()
    assert table.schema.field("vector").type == pa.list_(pa.float32())
    assert table.to_pydict() == {
        "key": [f"{folder.name}/00{n}" for n in (0, 1, 2, 2, 3)],
        "vector": [[1, 2], None, None, None, None],
        "boxes": [[[1, 2], [3, 4]], None, None, None, None],
        "n": [1, None, 2.5, 3.5, None],
        "result_key": ["own", None, None, None, None],
        "value": [None, None, None, None, "text"],
    }


def test_table_of_nothing_and_of_mixed_types() -> None:
    assert job_table.join([], BUCKET).to_pydict() == {"key": []}
    with pytest.raises(framedb.InvalidArgumentError, match=r"field 'n' of the result for 'b'.*results\(\)"):
        job_table.join([(BUCKET, "a", *encode({"n": 1})), (BUCKET, "b", *encode({"n": "x"}))], BUCKET)


def test_results_of_a_set_name_their_buckets(folder: Folder, monkeypatch: pytest.MonkeyPatch) -> None:
    values = [{"bucket": "own"}, pa.table({"bucket": ["x", "y"]})]
    keys = [f"{folder.name}/{name}" for name in folder.fill(len(values))]
    folder.job.run(lambda item: values[int(item.text())])
    assert folder.job.table().to_pydict() == {"key": [*keys, keys[1]], "bucket": ["own", "x", "y"]}

    def as_members(response: Any, messages: Any = job_results._messages) -> Iterator[Any]:
        """A set with two members needs two agents."""
        for message, data in messages(response):
            if message["op"] == "item":
                message["item"]["bucket"] = "a" if message["item"]["key"].endswith(keys[0]) else "b"
            yield message, data

    monkeypatch.setattr(job_results, "_messages", as_members)
    assert list(folder.job.table().to_pydict().items()) == [
        ("bucket", ["a", "b", "b"]),
        ("key", [*keys, keys[1]]),
        ("result_bucket", ["own", "x", "y"]),
    ]
    assert list(folder.job.results(with_bucket=True)) == [("a", keys[0], values[0]), ("b", keys[1], values[1])]
    assert list(folder.job.results()) == [(keys[0], values[0]), (keys[1], values[1])]


def random_stream(rng: random.Random) -> tuple[list[tuple[int, bytes]], bytes]:
    sent = [(n, rng.randbytes(rng.choice([0, 1, 300]))) for n in range(rng.randrange(5))]
    return sent, b"".join(job_wire.encode({"op": "item", "id": n, "key": "ü\n"}, data) for n, data in sent)


def test_job_parser_finds_the_messages_in_any_pieces() -> None:
    for rng in map(random.Random, range(300)):
        sent, stream = random_stream(rng)
        parser, step = job_wire.Parser(), rng.randrange(1, 400)

        found = [pair for start in range(0, len(stream), step) for pair in parser.feed(stream[start : start + step])]
        assert [(message["id"], data) for message, data in found] == sent


def test_job_parser_raises_only_value_errors() -> None:
    for rng in map(random.Random, range(2000)):
        stream = bytearray(random_stream(rng)[1] or b"\n")
        stream[rng.randrange(len(stream))] = rng.choice(b'\n"-.9[{\xff')
        with contextlib.suppress(ValueError):
            job_wire.Parser().feed(bytes(stream))

    for bad in (
        b"[]\n",
        b'{"op":"a","bytes":-1}\n',
        b'{"op":"a","bytes":"1"}\n',
        b"[" * 500_000 + b"\n",
        bytes(1 << 20),
    ):
        with pytest.raises(ValueError):
            job_wire.Parser().feed(bad)
