"""Put and get what each line of stdin asks for, and answer with a newline. See internal/test/bench/objectcosts.go."""

import functools
import hashlib
import json
import logging
import mmap
import os
import sys
from collections.abc import Callable
from typing import Any

import framedb
from framedb_api.env import Env
from framedb_api.framedb import FrameDB

Calls = dict[str, Callable[..., Any]]

SIZE = "608x608"
RANGE_START, RANGE = 1_234_567, 64 << 10
TRAINING_BATCH = 64
END = 32  # bytes at each end of an object that every read compares


def object_calls(address: str, instance: str) -> Calls:
    """Return the calls of an instance's objects."""
    objects = framedb.connect(address).objects(instance)
    return {
        "put": objects.put,
        "get": objects.get,
        "get_into": objects.get_into,
        "get_many": objects.get_many,
        "view": objects.view,
        "range": lambda key: b"".join(objects.stream(key, RANGE_START, RANGE_START + RANGE)),
        "delete": objects.delete,
    }


def file_calls(folder: str) -> Calls:
    """Return the calls of plain files. A put syncs its file and the folder."""
    directory = os.open(folder, os.O_RDONLY)
    opener = functools.partial(os.open, mode=0o600, dir_fd=directory)

    def put(key: str, data: bytes) -> None:
        with open(key, "wb", opener=opener) as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        os.fsync(directory)

    def reading(read: Callable[..., Any]) -> Callable[..., Any]:
        def call(key: str, *arguments: Any) -> Any:
            with open(key, "rb", buffering=0, opener=opener) as file:
                return read(file, *arguments)

        return call

    get = reading(lambda file: file.read())
    return {
        "put": put,
        "get": get,
        "get_into": reading(lambda file, buffer: file.readinto(buffer)),
        "get_many": lambda keys: [get(key) for key in keys],
        "view": reading(lambda file: mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ)),
        "range": reading(lambda file: os.pread(file.fileno(), RANGE, RANGE_START)),
        "delete": lambda key: os.unlink(key, dir_fd=directory),
    }


def class_calls(address: str, source: str) -> Calls:
    """Return the calls of the FrameDB class. It writes a reference count with each frame."""
    db: Any = FrameDB({}, Env(addr=address), logging.getLogger())
    _, connection = db._FrameDB__handle_new_connection(source)

    def count_of(key: str) -> str:
        return "ref__" + key.removesuffix("__" + SIZE)

    return {
        "put": lambda key, data: db.push_sync(connection, {key: data, count_of(key): 1}),
        "get": lambda key: db.get_frames_from(source, [key])[1][0],
        "delete": lambda key: db.decr_batch_keys(source, {count_of(key): (1, [SIZE])}),
    }


def redis_calls(socket: str, password: str) -> Calls:
    """Return the calls of redis-py."""
    import redis

    # hiredis copies a value several times to pack its command. The packer in Python sends it as it is.
    connection: Any = redis.connection
    packer = connection.PythonRespSerializer(6000, connection.Encoder("utf-8", "strict", False).encode)
    pool = redis.ConnectionPool.from_url(f"unix://{socket}", password=password or None, command_packer=packer)
    server = redis.Redis(connection_pool=pool)
    return {"put": server.set, "get": server.get, "delete": server.delete}


@functools.cache
def data_of(size: int) -> bytes:
    """Return the bytes of each object of a size. They are incompressible, and the same in each process."""
    return hashlib.shake_128().digest(size)


@functools.cache
def buffer_of(size: int) -> bytearray:
    """Return the buffer that get_into fills."""
    return bytearray(b"x") * size


def keys_of(load: dict[str, Any]) -> list[str]:
    """Return this client's share of the objects. For get_many it is a whole batch, which may overlap with others."""
    numbers = list(range(load["Client"], load["Objects"], load["Clients"]))
    if load["Call"] == "get_many":
        first = load["Client"] * TRAINING_BATCH
        numbers = [(first + i) % load["Objects"] for i in range(TRAINING_BATCH)]
    return [f"bench?{load['Series']}?0__{i}__{SIZE}" for i in numbers]


def verify(got: Any, want: bytes, whole: bool) -> None:
    """Compare the length and both ends, or all bytes."""
    if len(got) != len(want) or got[:END] != want[:END] or got[-END:] != want[-END:] or (whole and bytes(got) != want):
        sys.exit(f"read {len(got)} bytes that differ from the {len(want)} written")


def run_pass(calls: Calls, load: dict[str, Any], keys: list[str]) -> None:
    """Make the load's call for each key."""
    name, data, whole = load["Call"], data_of(load["Size"]), load["Compare"]

    if name == "put":
        for key in keys:
            calls[name](key, data)
    elif name == "delete":
        for key in keys:
            calls[name](key)
    elif name == "get_many":
        for got in calls[name](keys):
            verify(got, data, whole)
    elif name == "get_into":
        buffer = buffer_of(len(data))
        for key in keys:
            buffer[:END] = buffer[-END:] = bytes(END)
            calls[name](key, buffer)
            verify(buffer, data, whole)
    elif name.endswith("view"):
        for key in keys:
            view = memoryview(calls["view"](key))
            view[:: mmap.PAGESIZE].tobytes()  # touches each page
            verify(view, data, whole)
    else:
        want = data[RANGE_START : RANGE_START + RANGE] if name == "range" else data
        for key in keys:
            verify(calls[name](key), want, whole)


def main(kind: str, *arguments: str) -> None:
    """Make the data at the call `prepare`, which is not measured."""
    clients: dict[str, Callable[..., Calls]] = {
        "objects": object_calls,
        "files": file_calls,
        "class": class_calls,
        "redis": redis_calls,
    }
    calls = clients[kind](*arguments)

    for load in map(json.loads, sys.stdin):
        if load["Call"] == "prepare":
            data_of(load["Size"])
        else:
            keys = keys_of(load)
            for _ in range(1 + load["Repeats"]):
                run_pass(calls, load, keys)
        print(flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
