"""The stored forms of results, their table, and the messages that carry them."""

from __future__ import annotations

import contextlib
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
import pytest
from jobs import BUCKET, Folder

import framedb
from framedb import _job_connection, _job_results, _job_table, _job_wire
from framedb._job_forms import decode, encode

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
        patch.setattr(_job_connection, "MAX_BACKLOG", 1 << 20)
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
    assert _job_table.join([], BUCKET).to_pydict() == {"key": []}
    with pytest.raises(framedb.InvalidArgumentError, match=r"field 'n'.*results\(\)"):
        _job_table.join([(BUCKET, "a", *encode({"n": 1})), (BUCKET, "b", *encode({"n": "x"}))], BUCKET)


def test_results_of_a_set_name_their_buckets(folder: Folder, monkeypatch: pytest.MonkeyPatch) -> None:
    values = [{"bucket": "own"}, pa.table({"bucket": ["x", "y"]})]
    keys = [f"{folder.name}/{name}" for name in folder.fill(len(values))]
    folder.job.run(lambda item: values[int(item.text())])
    assert folder.job.table().to_pydict() == {"key": [*keys, keys[1]], "bucket": ["own", "x", "y"]}

    def as_members(response: Any, messages: Any = _job_results._messages) -> Iterator[Any]:
        """A set with two members needs two agents."""
        for message, data in messages(response):
            if message["op"] == "item":
                message["item"]["bucket"] = "a" if message["item"]["key"].endswith(keys[0]) else "b"
            yield message, data

    monkeypatch.setattr(_job_results, "_messages", as_members)
    assert list(folder.job.table().to_pydict().items()) == [
        ("bucket", ["a", "b", "b"]),
        ("key", [*keys, keys[1]]),
        ("result_bucket", ["own", "x", "y"]),
    ]
    assert list(folder.job.results(with_bucket=True)) == [("a", keys[0], values[0]), ("b", keys[1], values[1])]
    assert list(folder.job.results()) == [(keys[0], values[0]), (keys[1], values[1])]


def random_stream(rng: random.Random) -> tuple[list[tuple[int, bytes]], bytes]:
    sent = [(n, rng.randbytes(rng.choice([0, 1, 300]))) for n in range(rng.randrange(5))]
    return sent, b"".join(_job_wire.encode({"op": "item", "id": n, "key": "ü\n"}, data) for n, data in sent)


def test_job_parser_finds_the_messages_in_any_pieces() -> None:
    for rng in map(random.Random, range(300)):
        sent, stream = random_stream(rng)
        parser, step = _job_wire.Parser(), rng.randrange(1, 400)

        found = [pair for start in range(0, len(stream), step) for pair in parser.feed(stream[start : start + step])]
        assert [(message["id"], data) for message, data in found] == sent


def test_job_parser_raises_only_value_errors() -> None:
    for rng in map(random.Random, range(2000)):
        stream = bytearray(random_stream(rng)[1] or b"\n")
        stream[rng.randrange(len(stream))] = rng.choice(b'\n"-.9[{\xff')
        with contextlib.suppress(ValueError):
            _job_wire.Parser().feed(bytes(stream))

    for bad in (
        b"[]\n",
        b'{"op":"a","bytes":-1}\n',
        b'{"op":"a","bytes":"1"}\n',
        b"[" * 500_000 + b"\n",
        bytes(1 << 20),
    ):
        with pytest.raises(ValueError):
            _job_wire.Parser().feed(bad)
