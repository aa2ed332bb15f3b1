"""The forms in which a job stores what its function returns. The content type tells the form."""

from __future__ import annotations

import io
import json
import os
import re
import sys
import zipfile
from collections.abc import Mapping
from typing import Any, TypeAlias

from ._errors import InvalidArgumentError
from ._optional import installed, required

NOTHING = "application/x-empty"
BYTES = "application/octet-stream"
TEXT = "text/plain; charset=utf-8"
JSON = "application/json"
JSON5 = "application/json5"  # JSON with NaN or Infinity
NPY = "application/x-npy"
NPZ = "application/x-npz"
PARQUET = "application/vnd.apache.parquet"  # its parameter `library` names the kind of table

# This entry of an .npz has the `value` with null in place of each array. `arrays` and `bytes` map the names of the
# other entries to their places in that value.
_INDEX = "framedb.json"
_MAX_DEPTH = 100
_SCALARS = frozenset((str, int, float, bool, type(None)))
_REMEDY = "return bytes, a string, a file, numbers, lists, dicts, arrays or a table"

_to_json = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, allow_nan=False).encode
_to_json5 = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False).encode

Place: TypeAlias = tuple[str | int, ...]  # the keys and indexes that lead to a part of a value


def is_file(value: Any) -> bool:
    """Report whether a result is a path or an open file, whose bytes are streamed."""
    return isinstance(value, os.PathLike) or callable(getattr(value, "read", None))


def encode(value: Any) -> tuple[str, bytes]:
    """Return the content type and the bytes of a result, which share no memory with it.

    Raises InvalidArgumentError if it has no form.
    """
    try:
        return _encode(value)
    except UnicodeEncodeError as e:
        raise _unstorable((), "has a text that is not valid Unicode", "return that text as bytes") from e


def _encode(value: Any) -> tuple[str, bytes]:
    if value is None:
        return NOTHING, b""
    if isinstance(value, (bytes, bytearray, memoryview)):
        return BYTES, bytes(value)
    if isinstance(value, str):
        return TEXT, value.encode()
    if library := table_library(value):
        return f"{PARQUET}; library={library}", _to_parquet(value, library)

    parts = _Parts()
    plain = parts.split(value, ())
    if () in parts.arrays:
        return NPY, _to_npy(parts.arrays[()])
    if parts.arrays or parts.bytes:
        return NPZ, _to_npz(plain, parts)

    try:
        return JSON, _to_json(plain).encode()
    except ValueError:
        return JSON5, _to_json5(plain).encode()


def table_library(value: Any) -> str:
    """Return the library of a table, or "" for any other value. It imports none."""
    for library, name in (
        ("pyarrow", "Table"),
        ("pyarrow", "RecordBatch"),
        ("pandas", "DataFrame"),
        ("polars", "DataFrame"),
    ):
        if isinstance(value, getattr(sys.modules.get(library), name, ())):
            return library
    return ""


class _Parts:
    """Separates a value's arrays and bytes from what JSON can hold."""

    def __init__(self) -> None:
        self.arrays: dict[Place, Any] = {}
        self.bytes: dict[Place, bytes] = {}

    def split(self, value: Any, place: Place) -> Any:
        """Return the value with None in place of each array."""
        if type(value) in _SCALARS:
            return value
        if len(place) > _MAX_DEPTH:
            raise _unstorable(place[:3], f"is nested more than {_MAX_DEPTH} deep", "it must not contain itself")

        if isinstance(value, Mapping):
            fields = ((_field_name(key, place), part) for key, part in value.items())
            return {name: self.split(part, (*place, name)) for name, part in fields}
        if isinstance(value, (list, tuple)):
            if _SCALARS.issuperset(map(type, value)):
                return value
            return [self.split(part, (*place, i)) for i, part in enumerate(value)]
        return self._split_leaf(value, place)

    def _split_leaf(self, value: Any, place: Place) -> Any:
        if isinstance(value, (str, int, float)):
            return value

        if isinstance(value, (bytes, bytearray, memoryview)):
            self.bytes[place] = bytes(value)
            return None
        if _is_numpy_scalar(value):
            if value.dtype.kind in "biuf" and type(number := value.item()) in _SCALARS:
                return number
            raise _unstorable(place, f"is a numpy.{type(value).__name__}", "convert it, or put it into an array")
        if table_library(value):
            raise _unstorable(place, "is a table", "return the table alone, with the other values as columns")
        if not hasattr(value, "__array__"):
            raise _unstorable(place, f"has the type {type(value).__name__}", _REMEDY)

        self.arrays[place] = _to_array(value, place)
        return None


def _is_numpy_scalar(value: Any) -> bool:
    return isinstance(value, getattr(sys.modules.get("numpy"), "generic", ()))


def _field_name(key: Any, place: Place) -> str:
    if not isinstance(key, str):
        raise _unstorable(place, f"has the key {key!r:.40}, which would come back as a string", "use str(key)")
    return key


def _to_array(value: Any, place: Place) -> Any:
    np = required("numpy")
    if hasattr(value, "detach"):  # PyTorch
        value = value.detach().cpu()
        if re.search("bfloat16|float8", str(value.dtype)):  # numpy lacks these, and float32 holds all their values
            value = value.float()
        value = value.numpy()

    if isinstance(value, np.ndarray) and hasattr(value, "mask"):
        raise _unstorable(place, "is a masked array", "return its data and its mask in a dict")
    array = np.asarray(value)
    if array.dtype.hasobject:
        raise _unstorable(place, "is an array of Python objects", "use tolist(), or astype() with a type of numpy")
    if array.dtype.isbuiltin == 2:
        raise _unstorable(place, f"is an array of {array.dtype}, which .npy lacks", 'use astype("float32")')
    return array


def _unstorable(place: Place, reason: str, remedy: str) -> InvalidArgumentError:
    name = "result" + "".join(f"[{step!r:.40}]" for step in place)
    return InvalidArgumentError(f"{name} cannot be stored: it {reason}", field="result", remedy=remedy)


def _to_npy(array: Any) -> bytes:
    out = io.BytesIO()
    required("numpy").save(out, array, allow_pickle=False)
    return out.getvalue()


def _to_npz(plain: Any, parts: _Parts) -> bytes:
    """Return an archive for `numpy.load`. It has no times, so that the same value has the same checksum."""
    index: dict[str, Any] = {"value": plain, "arrays": {}, "bytes": {}}
    out = io.BytesIO()

    with zipfile.ZipFile(out, "w") as archive:
        for kind, found in (("arrays", parts.arrays), ("bytes", parts.bytes)):
            for number, (place, part) in enumerate(found.items()):
                is_readable = all(re.fullmatch(r"[\w-]{1,100}", str(step)) for step in place)
                name = "/".join(map(str, place)) if is_readable else f"{kind}.{number}"
                name += ".npy" if kind == "arrays" else ".bin"

                index[kind][name] = place
                archive.writestr(zipfile.ZipInfo(name), _to_npy(part) if kind == "arrays" else part)
        archive.writestr(zipfile.ZipInfo(_INDEX), _to_json5(index).encode())
    return out.getvalue()


def _to_parquet(table: Any, library: str) -> bytes:
    if library == "polars":
        table.write_parquet(file := io.BytesIO())
        return file.getvalue()
    if library == "pandas" and not installed("pyarrow"):  # it has another engine, or says what to install
        return bytes(table.to_parquet())

    pa = required("pyarrow")
    out = pa.BufferOutputStream()  # and no file of Python's; see _arrow_file
    if library == "pandas":
        table.to_parquet(out)
    else:
        required("pyarrow.parquet").write_table(pa.table(table), out)
    return bytes(out.getvalue())


def form_of(content_type: str) -> str:
    """Return a content type without its parameters."""
    return content_type.partition(";")[0].strip().lower()


def decode(content_type: str, data: bytes) -> Any:
    """Return the value that was stored. An unknown content type gives the bytes."""
    form = form_of(content_type)
    if form == NOTHING and not data:
        return None
    if form == form_of(TEXT):
        return data.decode()
    if form in (JSON, JSON5):
        return json.loads(data)
    if form == NPY:
        return _from_npy(data)
    if form == NPZ:
        return _from_npz(data)
    if form == PARQUET:
        return _from_parquet(data, content_type.partition("library=")[2])
    return data


def decode_result(key: str, content_type: str, data: bytes) -> Any:
    """Like `decode`, but an error names the input's key."""
    try:
        return decode(content_type, data)
    except (ValueError, EOFError, zipfile.BadZipFile) as e:
        message = f"the result for {key!r} is not what its content type {content_type!r} says: {e}"
        raise InvalidArgumentError(message, remedy="mend the job's program, and run it with a new version") from e


def _from_npy(data: bytes) -> Any:
    return required("numpy").load(io.BytesIO(data), allow_pickle=False)


def _from_npz(data: bytes) -> Any:
    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        if _INDEX not in archive.namelist():  # another program has written it
            return {name.removesuffix(".npy"): _from_npy(archive.read(name)) for name in archive.namelist()}

        index = json.loads(archive.read(_INDEX))
        for kind, convert in (("arrays", _from_npy), ("bytes", bytes)):
            for name, place in index[kind].items():
                parent = index["value"]
                for step in place[:-1]:
                    parent = parent[step]
                parent[place[-1]] = convert(archive.read(name))
    return index["value"]


def _from_parquet(data: bytes, library: str) -> Any:
    if library in ("pandas", "polars") and (module := installed(library)):
        uses_arrow = library == "pandas" and installed("pyarrow")
        return module.read_parquet(_arrow_file(data) if uses_arrow else io.BytesIO(data))
    return arrow_table(data)


def arrow_table(parquet: bytes) -> Any:
    """Return the bytes of a Parquet file as a table of pyarrow."""
    return required("pyarrow.parquet").ParquetFile(_arrow_file(parquet)).read()


def _arrow_file(data: bytes) -> Any:
    """Return a file with a copy of the bytes in Arrow's own memory.

    A thread of Arrow may drop the last reference to a file after the read has returned. To free an object of Python's,
    that thread needs the interpreter's lock. If the interpreter is ending by then, the process aborts.
    """
    pa = required("pyarrow")
    copy = pa.allocate_buffer(len(data))
    pa.FixedSizeBufferWriter(copy).write(data)
    return pa.BufferReader(copy)
