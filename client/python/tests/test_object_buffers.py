"""`get_into`, `view`, and puts of arrays."""

from __future__ import annotations

import array
import asyncio
import ctypes
import errno
import io
import json
import os
import random
import threading
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa
import pytest
from agents import descriptors
from jobs import BUCKET, Folder

import framedb

DATA = random.Random(4).randbytes(2_400_000)
SIZES = [0, 1000, len(DATA)]


@pytest.fixture
def bucket(db: framedb.FrameDB, job_bucket: None) -> framedb.Objects:
    return db.objects(BUCKET)


def mapped_files() -> int:
    return Path("/proc/self/maps").read_text().count("/bodies/")


@pytest.mark.usefixtures("way")
@pytest.mark.parametrize("size", SIZES)
def test_get_into_fills_the_start_of_a_buffer(db: framedb.FrameDB, instance: str, prefix: str, size: int) -> None:
    store = db.objects(instance)
    store.put(prefix + "a", DATA[:size])

    for spare in (b"", b"spare"):
        buffer = bytearray(size) + spare
        assert store.get_into(prefix + "a", buffer) == size
        assert buffer == DATA[:size] + spare
        buffer.clear()  # it fails while a view exists

    with pytest.raises(framedb.NotFoundError):
        store.get_into(prefix + "none", bytearray(1))


@pytest.mark.parametrize("dtype", ["u1", "f2", ">f4", "c16", "M8[ns]", "m8[s]", "S3", "?", "i4,f8", [("O", "M8[s]")]])
def test_get_into_takes_an_array_of_any_type(bucket: framedb.Objects, prefix: str, dtype: Any) -> None:
    bucket.put(prefix + "a", DATA[:4800])
    target = np.zeros((2, 2400 // np.dtype(dtype).itemsize), dtype)

    assert bucket.get_into(prefix + "a", target) == 4800
    assert target.tobytes() == DATA[:4800]


def test_get_into_takes_other_buffers(bucket: framedb.Objects, prefix: str) -> None:
    bucket.put(prefix + "a", DATA[:8])
    for target in (array.array("i", [0, 0]), ctypes.c_double(), np.zeros(()), memoryview(bytearray(9))[1:]):
        assert bucket.get_into(prefix + "a", target) == 8
        assert memoryview(target).tobytes() == DATA[:8]

    bucket.put(prefix + "empty", b"")
    assert bucket.get_into(prefix + "empty", np.zeros((0, 3))) == 0


@pytest.mark.usefixtures("way")
@pytest.mark.parametrize("size", SIZES[1:])
def test_get_into_leaves_a_small_buffer_unchanged(db: framedb.FrameDB, instance: str, prefix: str, size: int) -> None:
    store, buffer = db.objects(instance), bytearray(size - 1)
    store.put(prefix + "a", DATA[:size])

    with pytest.raises(framedb.InvalidArgumentError, match=f"buffer: it has {size - 1} bytes, .* has {size}"):
        store.get_into(prefix + "a", buffer)
    assert buffer == bytes(size - 1)
    assert store.get(prefix + "a") == DATA[:size]


@pytest.mark.parametrize(
    ("buffer", "problem"),
    [
        (bytes(8), "read-only"),
        (np.frombuffer(bytes(8)), "read-only"),
        (np.zeros(8)[::2], "contiguous"),
        (np.zeros(8, "M8[s]")[::2], "contiguous"),
        (np.zeros((2, 2), order="F"), "contiguous"),
        (np.zeros(8, object), "Python objects"),
        (np.zeros(8, "i4,O"), "Python objects"),
        ((ctypes.py_object * 2)(), "Python objects"),
        ([0] * 8, "it is a list"),
    ],
)
def test_get_into_refuses_a_bad_buffer(bucket: framedb.Objects, buffer: Any, problem: str) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match=problem) as e:
        bucket.get_into("never", buffer)
    assert e.value.field == "buffer"


@pytest.mark.parametrize("dtype", ["M8[ns]", "m8[s]", [("O", "M8[s]")], [("O", "i8")]])
@pytest.mark.parametrize("step", [1, 2])
def test_put_takes_the_arrays_that_get_into_fills(bucket: framedb.Objects, prefix: str, dtype: Any, step: int) -> None:
    values = np.frombuffer(DATA[:4800], dtype)[::step]

    bucket.put(prefix + "a", values)
    assert bucket.get(prefix + "a") == values.tobytes()


@pytest.mark.parametrize("values", [np.array(["cat", "dog"], object), np.zeros(2, "i4,O"), (ctypes.py_object * 2)()])
def test_put_refuses_an_array_of_python_objects(bucket: framedb.Objects, prefix: str, values: Any) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match="content: it holds Python objects"):
        bucket.put(prefix + "a", memoryview(values))
    with pytest.raises(framedb.InvalidArgumentError, match="content: it holds Python objects"):
        bucket.put(prefix + "a", [values])
    assert not bucket.exists(prefix + "a")


@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("client", ["db", "remote"])
def test_view_is_read_only_and_keeps_its_version(
    request: Any, client: str, instance: str, prefix: str, size: int
) -> None:
    store = request.getfixturevalue(client).objects(instance)
    store.put(prefix + "a", DATA[:size])

    view = store.view(prefix + "a")
    store.put(prefix + "a", b"other")
    store.delete(prefix + "a")

    assert (view.readonly, memoryview(view.obj).readonly, view.tobytes()) == (True, True, DATA[:size])
    assert isinstance(view.obj, bytes) != ((client, instance, size) == ("db", BUCKET, len(DATA)))
    with pytest.raises(framedb.NotFoundError):
        store.view(prefix + "a")


def test_views_keep_no_descriptor_and_unmap_with_their_last_user(bucket: framedb.Objects, prefix: str) -> None:
    bucket.put(prefix + "a", DATA)
    bucket.view(prefix + "a")
    before, mappings = descriptors(), mapped_files()

    arrays = [np.frombuffer(bucket.view(prefix + "a")[8:], np.uint8) for _ in range(50)]
    assert descriptors() <= before
    assert mapped_files() == mappings + 50
    assert arrays[0].tobytes() == DATA[8:]

    arrays.clear()
    assert mapped_files() == mappings


def test_view_is_a_copy_if_mapping_fails(bucket: framedb.Objects, prefix: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*arguments: object, **options: object) -> None:
        raise OSError(errno.ENOMEM, "Cannot allocate memory")

    bucket.put(prefix + "a", DATA)
    monkeypatch.setattr("mmap.mmap", refuse)
    assert bucket.view(prefix + "a").obj == DATA


def test_view_of_a_linked_file_survives_its_truncation(db: framedb.FrameDB, folder: Folder, tmp_path: Path) -> None:
    original = tmp_path / "a"
    original.write_bytes(DATA)
    os.utime(original, (1e9, 1e9))  # a scan waits for a new file
    db.create_link(folder.path, tmp_path.resolve())

    view = folder.objects.view(f"{folder.name}/a")
    assert isinstance(view.obj, bytes)  # a mapping would kill this process below
    os.truncate(original, 0)
    assert view == DATA


def test_view_serves_arrow_without_a_copy(bucket: framedb.Objects, prefix: str) -> None:
    table = pa.table({"n": np.arange(100_000)})
    with bucket.open(prefix + "a.arrow", "wb") as file, pa.ipc.new_file(file, table.schema) as writer:
        writer.write(table)

    buffer = pa.py_buffer(bucket.view(prefix + "a.arrow"))
    read = pa.ipc.open_file(buffer).read_all()
    assert read == table
    assert 0 < read["n"].chunk(0).buffers()[1].address - buffer.address < buffer.size


def test_view_serves_the_tensors_of_a_safetensors_file(bucket: framedb.Objects, prefix: str) -> None:
    weights = np.arange(100_000, dtype="<f4").reshape(100, 1000)
    header = json.dumps({"w": {"dtype": "F32", "shape": [100, 1000], "data_offsets": [0, 400_000]}}).ljust(120)
    bucket.put(prefix + "a", len(header).to_bytes(8, "little") + header.encode() + weights.tobytes())

    view = bucket.view(prefix + "a")
    start = 8 + int.from_bytes(view[:8], "little")
    entry = json.loads(bytes(view[8:start]))["w"]
    first, end = entry["data_offsets"]
    assert np.array_equal(np.frombuffer(view[start + first : start + end], "<f4").reshape(entry["shape"]), weights)


def test_async_get_into_and_view_read_an_object(bucket: framedb.Objects, prefix: str) -> None:
    async def main() -> None:
        async with bucket as store:
            await store.put(prefix + "a", DATA)
            buffer = bytearray(len(DATA))
            assert await store.get_into(prefix + "a", buffer) == len(DATA)
            assert buffer == await store.view(prefix + "a") == DATA

    asyncio.run(main())


@pytest.mark.parametrize(
    ("name", "buffer"),
    [("get_into", bytearray(1)), ("download", io.BytesIO()), ("put", bytearray(1)), ("put", io.BytesIO(b"b"))],
)
def test_async_call_leaves_its_buffer_alone_however_often_it_is_cancelled(
    bucket: framedb.Objects, prefix: str, monkeypatch: pytest.MonkeyPatch, name: str, buffer: object
) -> None:
    bucket.put(prefix + "a", b"a")
    began, go_on, method = threading.Event(), threading.Event(), getattr(framedb.Objects, name)

    def stalled(*arguments: object, **options: object) -> object:
        began.set()
        go_on.wait()
        return method(*arguments, **options)

    async def main() -> None:
        async with bucket as store:
            call = asyncio.create_task(getattr(store, name)(prefix + "a", buffer))
            await asyncio.to_thread(began.wait)
            for _ in range(3):  # as anyio does
                call.cancel()
                await store.stat(prefix + "a")  # the task has had its turn by then
            was_done = call.done()
            go_on.set()

            await asyncio.wait([call])
            assert (was_done, call.cancelled()) == (False, True)

    monkeypatch.setattr(framedb.Objects, name, stalled)
    asyncio.run(main())
