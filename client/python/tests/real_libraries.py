"""What libraries write through `framedb://` equals what they write to a local folder, or their call fails.

`make test-libraries` runs this with their current releases. pytest collects this file only if it is named.
"""

from __future__ import annotations

import contextlib
import gc
import itertools
import pickle
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import dask.bag
import dask.dataframe
import datasets
import duckdb
import fsspec
import lightning
import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.csv
import pyarrow.dataset
import pyarrow.feather
import pyarrow.parquet
import pytest
import torch
import torch.distributed.checkpoint
import xarray
import zarr
from agents import write_entry_points
from jobs import BUCKET
from lightning.pytorch.callbacks import ModelCheckpoint
from lightning.pytorch.demos.boring_classes import BoringModel
from lightning.pytorch.loggers import CSVLogger

import framedb
from framedb.fsspec import FrameDBFileSystem

pytestmark = pytest.mark.filterwarnings("ignore")

FRAME = pd.DataFrame({"n": range(60), "part": [n % 20 for n in range(60)], "text": ["été", "b", "c"] * 20})
TABLE = pa.Table.from_pandas(FRAME, preserve_index=False)
GRID = xarray.Dataset({"v": (("t", "x"), np.arange(24.0).reshape(6, 4))}, {"t": range(6)})

fsspec.register_implementation("framedb", FrameDBFileSystem, clobber=True)


@pytest.fixture
def remote_folder(instance: str, prefix: str) -> Iterator[str]:
    yield f"framedb://{instance}/{prefix[:-1]}"
    FrameDBFileSystem.clear_instance_cache()


def files_of(folder: str) -> dict[str, bytes]:
    """Return the bytes of each file, unpacked because archives have a time."""
    gc.collect()
    fs, top = fsspec.url_to_fs(folder)
    found = {}
    for path in fs.find(top):
        with fs.open(path, compression="infer") as file:
            found[path.removeprefix(top)] = file.read()
    return found


def pandas_text(folder: str) -> None:
    for suffix, encoding in itertools.product(["", ".gz", ".bz2", ".xz"], ["utf-8", "cp1252"]):
        for mode in "xwa":
            FRAME.to_csv(f"{folder}/{encoding}.csv{suffix}", mode=mode, encoding=encoding)
    for mode in "wa":
        FRAME.to_csv(f"{folder}/utf-16.csv", mode=mode, encoding="utf-16", chunksize=7)
        FRAME.to_json(f"{folder}/a.jsonl", mode=mode, orient="records", lines=True)
    FRAME.to_csv(f"{folder}/a.csv.zip")


def pandas_binary(folder: str) -> None:
    FRAME.to_parquet(f"{folder}/a.parquet")
    FRAME.to_parquet(f"{folder}/parts", partition_cols=["part"], basename_template="{i}.parquet")
    FRAME.to_feather(f"{folder}/a.feather")
    FRAME.to_pickle(f"{folder}/a.pkl.gz")


def pyarrow_files(folder: str) -> None:
    fs, top = fsspec.url_to_fs(folder)
    pyarrow.parquet.write_table(TABLE, f"{top}/a.parquet", filesystem=fs)
    with pyarrow.parquet.ParquetWriter(f"{top}/groups.parquet", TABLE.schema, filesystem=fs) as writer:
        writer.write(TABLE)
        writer.write(TABLE)
    pyarrow.feather.write_feather(TABLE, fs.open(f"{top}/unclosed.feather", "wb"))

    wrapped = pa.fs.PyFileSystem(pa.fs.FSSpecHandler(fs))
    for open_stream in wrapped.open_output_stream, wrapped.open_append_stream:
        with open_stream(f"{top}/a.csv.gz") as stream:
            pyarrow.csv.write_csv(TABLE, stream)


def pyarrow_datasets(folder: str) -> None:
    fs, top = fsspec.url_to_fs(folder)
    for format, existing in itertools.product(["parquet", "csv", "ipc"], ["overwrite_or_ignore", "delete_matching"]):
        options = {"format": format, "filesystem": fs, "partitioning": ["part"], "use_threads": False}
        path = f"{top}/{format}-{existing}"
        pyarrow.dataset.write_dataset(TABLE, path, max_rows_per_file=2, max_rows_per_group=2, **options)
        pyarrow.dataset.write_dataset(TABLE[:10], path, existing_data_behavior=existing, **options)
        with pytest.raises(pa.ArrowInvalid, match="not empty"):
            pyarrow.dataset.write_dataset(TABLE, path, **options)


def duck() -> duckdb.DuckDBPyConnection:
    connection = duckdb.connect(config={"threads": 1, "autoinstall_known_extensions": False})
    connection.register_filesystem(FrameDBFileSystem())
    connection.from_arrow(TABLE).create("t")
    return connection


def duckdb_copy(folder: str) -> None:
    with duck() as connection:
        for name in "a.csv", "a.csv.gz", "a.parquet", "a.json":
            connection.sql(f"COPY t TO '{folder}/{name}'")
            connection.sql(f"COPY (FROM t LIMIT 5) TO '{folder}/{name}'")
        connection.sql(f"COPY t TO '{folder}/threads' (FORMAT parquet, PER_THREAD_OUTPUT)")
        for existing in "OVERWRITE", "OVERWRITE_OR_IGNORE":
            path = f"{folder}/{existing}"
            connection.sql(f"COPY t TO '{path}' (FORMAT parquet, PARTITION_BY part)")
            connection.sql(f"COPY (FROM t LIMIT 5) TO '{path}' (FORMAT csv, PARTITION_BY part, {existing})")


def duckdb_export(folder: str) -> None:
    with duck() as connection:
        for format in "csv", "parquet":
            connection.sql(f"EXPORT DATABASE '{folder}/{format}' (FORMAT {format})")

    fs, top = fsspec.url_to_fs(folder)
    for script in fs.glob(f"{top}/*/load.sql"):
        fs.pipe(script, fs.cat(script).replace(folder.encode(), b""))


def dask_files(folder: str) -> None:
    frame = dask.dataframe.from_pandas(FRAME, npartitions=3)
    frame.to_csv(f"{folder}/parts-*.csv")
    frame.to_csv(f"{folder}/single.csv", single_file=True)
    frame.to_csv(f"{folder}/single.csv", single_file=True, mode="a")
    frame.to_csv(f"{folder}/single.csv.gz", single_file=True, compression="gzip")
    frame.to_json(f"{folder}/json")
    dask.bag.from_sequence(["a", "b"], npartitions=2).to_textfiles(f"{folder}/bag-*.txt.gz")

    frame.to_parquet(f"{folder}/appended", write_metadata_file=True)
    frame.to_parquet(f"{folder}/appended", append=True, ignore_divisions=True)
    frame.to_parquet(f"{folder}/replaced", partition_on=["text"])
    frame.repartition(npartitions=1).to_parquet(f"{folder}/replaced", overwrite=True)


def xarray_zarr(folder: str) -> None:
    for version in 2, 3:
        path = f"{folder}/{version}.zarr"
        GRID.rename(v="old").to_zarr(path, mode="w-", zarr_format=version)
        GRID.chunk(t=2).to_zarr(path, mode="w", zarr_format=version)
        GRID.to_zarr(path, append_dim="t")
        (GRID + 1).isel(t=slice(2, 4)).to_zarr(path, region={"t": slice(2, 4)})
        with pytest.raises(FileExistsError):
            GRID.to_zarr(path, mode="w-")


def zarr_arrays(folder: str) -> None:
    for shards in None, (4, 4):
        path = f"{folder}/{bool(shards)}"
        zarr.create_array(path, data=np.ones((20, 20)), chunks=(2, 2), shards=shards)
        array = zarr.create_array(path, data=np.eye(8), chunks=(2, 2), shards=shards, overwrite=True)
        array.append(np.ones((3, 8)))
        array.resize((9, 6))

        array = zarr.open_array(path, mode="r+")
        array[1:5, 1] = 7
        array[4:8, 4:] = 0  # deletes chunks
        array.attrs["unit"] = "m"


def datasets_files(folder: str) -> None:
    data = datasets.Dataset(TABLE, fingerprint="same")
    data.save_to_disk(f"{folder}/saved", num_shards=3)
    datasets.DatasetDict(train=data).save_to_disk(f"{folder}/splits")
    data.to_parquet(f"{folder}/a.parquet")
    data.to_csv(f"{folder}/a.csv", batch_size=7)
    data.to_json(f"{folder}/a.jsonl", batch_size=7)
    data.to_json(f"{folder}/a.jsonl.gz", compression="gzip")


@pytest.mark.parametrize(
    "write",
    [
        pandas_text,
        pandas_binary,
        pyarrow_files,
        pyarrow_datasets,
        duckdb_copy,
        duckdb_export,
        dask_files,
        xarray_zarr,
        zarr_arrays,
        datasets_files,
    ],
)
def test_library_writes_the_files_of_a_local_folder(
    write: Callable[[str], None], remote_folder: str, tmp_path: Path
) -> None:
    write(str(tmp_path))
    write(remote_folder)

    got, want = files_of(remote_folder), files_of(str(tmp_path))
    assert sorted(got) == sorted(want) != []
    assert [name for name in want if got[name] != want[name]] == []


@pytest.mark.parametrize("engine", ["scipy", "h5netcdf"])
def test_netcdf_fails_because_it_seeks(remote_folder: str, engine: str) -> None:
    with pytest.raises((OSError, ValueError, framedb.Error)), fsspec.open(f"{remote_folder}/a.nc", "wb") as file:
        GRID.to_netcdf(file, engine=engine)
    assert files_of(remote_folder) == {}


@pytest.mark.parametrize("is_zip", [True, False])
def test_torch_saves_whole_or_not_at_all(remote_folder: str, is_zip: bool) -> None:
    fs, path = fsspec.url_to_fs(f"{remote_folder}/a.pt")
    weights = torch.arange(1 << 20)
    torch.save(weights, fs.open(path, "wb"), _use_new_zipfile_serialization=is_zip)

    with pytest.raises(TypeError, match="generator"), fs.open(path, "wb") as file:
        torch.save([weights + 1, (n for n in ())], file, _use_new_zipfile_serialization=is_zip)
    with fs.open(path) as file:
        assert torch.load(file, weights_only=is_zip).equal(weights)


def test_file_that_is_dropped_under_the_profiler_is_whole_or_absent(remote_folder: str) -> None:
    fs, path = fsspec.url_to_fs(f"{remote_folder}/a.pkl")
    with torch.profiler.profile(with_stack=True):
        pickle.dump("old", fs.open(path, "wb"))
        with pytest.raises(TypeError, match="generator"):
            pickle.dump([bytes(1 << 18), (n for n in ())], fs.open(path, "wb"))
    assert pickle.loads(fs.cat(path)) == "old"


def test_pyarrow_stores_no_part_through_many_streams(db: framedb.FrameDB, instance: str, prefix: str) -> None:
    """Files of `Objects.open` stream. A cluster admits only some at a time, and those then stall for a minute."""
    store, keys = db.objects(instance), [f"{prefix}{n:02}" for n in range(20)]
    table = pa.table({"n": np.random.default_rng(0).random(1 << 18)})

    with contextlib.suppress(framedb.Error):
        with contextlib.ExitStack() as files:
            for key in keys:
                pyarrow.parquet.write_table(table, files.enter_context(store.open(key, "wb")))
        assert [info.key for info in store.list(prefix)] == keys

    assert all(pyarrow.parquet.read_table(pa.BufferReader(data)) == table for _, data in store.items(prefix))


@pytest.mark.parametrize("is_async", [False, True])
def test_torch_loads_its_distributed_checkpoint(remote_folder: str, is_async: bool) -> None:
    checkpoint = torch.distributed.checkpoint
    for step in 1, 2:
        state = {"weights": torch.full((1 << 19,), step)}
        if is_async:
            checkpoint.async_save(state, checkpoint_id=remote_folder, no_dist=True).result()
        else:
            checkpoint.save(state, checkpoint_id=remote_folder)

    loaded = {"weights": torch.full((1 << 19,), 0)}
    checkpoint.load(loaded, checkpoint_id=remote_folder)
    assert loaded["weights"].equal(state["weights"])


class Model(BoringModel):
    def training_step(self, batch: Any, number: int) -> Any:
        self.log(f"in epoch {self.current_epoch}", float(number))  # a new column makes the logger rewrite its file
        return super().training_step(batch, number)


def train(folder: str, epochs: int) -> None:
    trainer = lightning.Trainer(
        accelerator="cpu",
        max_epochs=epochs,
        limit_train_batches=4,
        limit_val_batches=0,
        log_every_n_steps=1,
        logger=CSVLogger(folder, flush_logs_every_n_steps=2),
        callbacks=ModelCheckpoint(f"{folder}/checkpoints", save_last=True),
        enable_progress_bar=False,
    )
    trainer.fit(Model(), ckpt_path="last")


def test_lightning_logs_and_resumes(remote_folder: str, tmp_path: Path) -> None:
    for folder, epochs in itertools.product([str(tmp_path), remote_folder], [2, 3]):
        train(folder, epochs)

    got, want = files_of(remote_folder), files_of(str(tmp_path))
    assert sorted(got) == sorted(want)
    assert [name for name in want if name.endswith(".csv") and got[name] != want[name]] == []


@pytest.mark.parametrize("name", ["a.csv", "a.csv.gz"])
@pytest.mark.parametrize("options", [{}, {"streaming": True}, {"num_proc": 2}], ids=["plain", "streaming", "processes"])
def test_datasets_notices_a_replaced_object(
    job_bucket: None, prefix: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, options: dict[str, Any]
) -> None:
    monkeypatch.syspath_prepend(write_entry_points(tmp_path))  # for the workers, which are not forks of this process
    urls = [f"framedb://{BUCKET}/{prefix}{n}{name}" for n in range(2)]
    for number in 1, 2:
        for url in urls:
            pd.DataFrame({"n": [number]}).to_csv(url, index=False)
        data = datasets.load_dataset("csv", data_files=urls, split="train", cache_dir=str(tmp_path), **options)
        assert list(data) == [{"n": number}] * 2
    FrameDBFileSystem.clear_instance_cache()
