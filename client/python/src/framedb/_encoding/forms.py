"""The forms in which a job stores what its function returns. The content type tells the form."""

from __future__ import annotations

import base64
import dataclasses
import datetime
import decimal
import enum
import functools
import io
import json
import operator
import os
import re
import sys
import uuid
import zipfile
from collections.abc import Iterable, Mapping, Set
from typing import Any

from .._errors import InvalidArgumentError
from .._optional import installed, required
from .._values import parse_time
from .answers import decode_answers
from .names import are_fields, is_series, names_of, note_lost_names, to_parameter
from .npz import INDEX, Bytes, early_array, from_npy, from_zip, plain_index, to_npy, to_zip

NOTHING = "application/x-empty"
BYTES = "application/octet-stream"
TEXT = "text/plain; charset=utf-8"
JSON = "application/json"
JSON5 = "application/json5"  # JSON with NaN or Infinity
NPY = "application/x-npy"
NPZ = "application/x-npz"
PARQUET = "application/vnd.apache.parquet"  # its parameter `library` names the kind of table
ROWS = "application/vnd.framedb.rows+jsonl"  # a line of JSON for each dict
FRAMES = "application/vnd.framedb.frames+jsonl"  # a line for each frame, with its place and its `meta`
ANSWERS = "application/vnd.framedb.answers+jsonl"  # a line for each row; see answers.py
PARTS = "application/vnd.framedb.parts+jsonl"  # the same, after a generator has split rows
OF_ROWS = (ANSWERS, PARTS)
SKIPPED = "application/vnd.framedb.skipped"  # empty: the live stage has the results of this segment
BASE64 = "base64:"  # begins the text for bytes in the `meta` of a frame, whose `bytes` has their places
_PILLOW = "; library=pillow"  # after the type of a picture

# The entry INDEX of an .npz has the `value` with null in place of each array. `arrays` and `bytes` map the names of the
# other entries to their places in that value. `pictures` names those of `bytes` that were pictures of PIL.
_INDEX_STARTS = (b'{"value":{', b'{"value":[')  # as `_to_npz` writes them
_EARLY_ENTRIES = 8  # for later ones, it is quicker to list all
_READABLE = re.compile(r"[\w-]{1,100}")  # a part of the name of an entry
_MAX_DEPTH = 100
_SCALARS = frozenset((str, int, float, bool, type(None)))
_PNG_MODES = ("1", "L", "LA", "I;16", "P", "RGB", "RGBA")
_REMEDY = "return bytes, a string, a file, numbers, lists, dicts, dataclasses, arrays, pictures or a table"

_to_json = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, allow_nan=False).encode
_to_json5 = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False).encode
_from_json = json.JSONDecoder().raw_decode

type Place = tuple[str | int, ...]  # the keys and indexes that lead to a part of a value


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
    if type(value) is dict and (archive := _arrays_to_npz(value)):
        return NPZ, archive
    if library := table_library(value):
        return f"{PARQUET}; library={library}", _to_parquet(value, library)
    if _is_picture(value):
        content_type, data = _to_picture_file(value, ())
        return content_type + _PILLOW, data

    parts = _Parts()
    plain = parts.split(value, ())
    names = to_parameter(value, parts.named) if parts.named else ""
    if () in parts.arrays:
        return NPY + names, to_npy(parts.arrays[()])
    if parts.arrays or parts.bytes:
        return NPZ + names, _to_npz(plain, parts)

    try:
        return JSON + names, _to_json(plain).encode()
    except ValueError:
        return JSON5 + names, _to_json5(plain).encode()


def split_result(value: Any) -> tuple[Any, dict[Place, Any], dict[Place, bytes]]:
    """Return what JSON can hold of a value, and its arrays and bytes by their places. Raises InvalidArgumentError."""
    parts = _Parts()
    return parts.split(value, ()), parts.arrays, parts.bytes


def encode_row(row: Any, number: int) -> bytes:
    """Return the line for a dict that a generator has yielded. Raises InvalidArgumentError."""
    plain = with_lists(row, (number,))
    if not isinstance(plain, dict):
        remedy = "yield a dict for each row, or return a list"
        raise _unstorable((number,), f"has the type {type(row).__name__}", remedy)

    try:
        return _to_json5(plain).encode() + b"\n"
    except UnicodeEncodeError as e:
        raise _unstorable((number,), "has a text that is not valid Unicode", "replace its surrogates") from e


def with_lists(value: Any, place: Place = ()) -> Any:
    """Return a value as JSON holds it, with lists for its arrays. Raises InvalidArgumentError."""
    plain, blobs = split_as_lists(value, place)
    for found in blobs:
        raise _unstorable(found, "has bytes or a picture, which a row cannot hold", "store them in a job of their own")
    return plain


def split_as_lists(value: Any, place: Place = ()) -> tuple[Any, dict[Place, bytes]]:
    """Like `with_lists`, but bytes and pictures become None, and are returned by their places."""
    parts = _Parts(lists=True)
    plain = parts.split(value, place)
    for part in parts.named.values():
        note_lost_names(part)
    return plain, parts.bytes


def as_meta(value: Any) -> dict[str, Any]:
    """Return what a function has returned for a live frame as a dict. Raises InvalidArgumentError."""
    meta = known_meta(value if isinstance(value, dict) else with_lists(value))
    if meta is None:
        raise _unstorable((), f"has the type {type(value).__name__}", "return a dict or None for a frame")
    return meta


def known_meta(meta: Any) -> dict[str, Any] | None:
    """Return a dict for a dict and for a list of boxes or labels, and otherwise None."""
    if isinstance(meta, dict):
        return meta

    if isinstance(meta, list) and all(isinstance(entry, dict) for entry in meta):  # as Hugging Face's pipelines return
        if all("box" in entry for entry in meta):
            return {"boxes": meta}
        if all(entry.keys() == {"label", "score"} for entry in meta):
            return {"labels": [entry["label"] for entry in meta], "scores": [entry["score"] for entry in meta]}
    return None


def batch_values(returned: Any, noun: str) -> list[Any]:
    """Return the values that a function has returned for a batch. Raises InvalidArgumentError."""
    return list(_batch_values(returned, _batch_remedy(noun)))


def _batch_remedy(noun: str) -> str:
    return f"with batch=, return a list or a table with one result for each {noun}, in their order"


def check_batch(returned: Any, count: int, noun: str = "frame") -> list[Any]:
    """Do as `batch_values`, and also refuse a wrong number of values."""
    values = batch_values(returned, noun)
    if len(values) != count:
        raise InvalidArgumentError(
            f"the function has returned {len(values)} results for {count} {noun}s", remedy=_batch_remedy(noun)
        )
    return values


def _batch_values(returned: Any, remedy: str) -> Iterable[Any]:
    """Return the elements of a list, or the rows of a table. Iterating over a table would give its columns."""
    if library := table_library(returned):
        if library == "pandas" and _is_shuffled(returned.index):
            remedy = "restore it with sort_index(), or call reset_index(drop=True) if the rows are in the inputs' order"
            raise InvalidArgumentError("the function has returned a DataFrame in another order", remedy=remedy)
        return rows_of_table(returned, library)

    is_other_table = hasattr(type(returned), "columns") or hasattr(type(returned), "__dataframe__")
    is_list = isinstance(returned, Iterable) and not isinstance(returned, (str, bytes, bytearray, Mapping, Set))
    if not is_list or is_other_table or is_file(returned):
        message = f"the function has returned a value of the type {type(returned).__name__}"
        raise InvalidArgumentError(message, remedy=remedy)

    values: Iterable[Any] = returned
    return values


def _is_shuffled(index: Any) -> bool:
    """Report whether an index of pandas has its default numbers in another order, as after `sort_values`."""
    return not index.is_monotonic_increasing and set(index) == set(range(len(index)))


def rows_of_table(table: Any, library: str) -> list[dict[str, Any]]:
    """Return a dict for each row. `library` is that of `table_library`."""
    names = [str(name) for name in (table.schema.names if library == "pyarrow" else table.columns)]
    if len(set(names)) < len(names):
        raise _unstorable((), "is a table with two columns of one name", "rename one")
    if library != "pandas":
        return list(table.to_pylist() if library == "pyarrow" else table.to_dicts())

    rows = table.astype(object).where(table.notna(), None).itertuples(index=False, name=None)
    return [dict(zip(names, row, strict=True)) for row in rows]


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

    def __init__(self, lists: bool = False) -> None:
        self._lists = lists  # arrays become lists
        self._is_in_model = False  # pydantic has its own texts for a decimal or a duration
        self.pictures: set[Place] = set()  # among the bytes
        self.arrays: dict[Place, Any] = {}
        self.bytes: dict[Place, bytes] = {}
        self.named: dict[Place, Any] = {}  # the parts whose elements have names, which their form lacks

    def split(self, value: Any, place: Place) -> Any:
        """Return the value with None in place of each array."""
        if type(value) in _SCALARS:
            return value
        if len(place) > _MAX_DEPTH:
            raise _unstorable(place[:3], f"is nested more than {_MAX_DEPTH} deep", "it must not contain itself")

        if isinstance(value, Mapping):
            fields = ((_field_name(key, place), part) for key, part in value.items())
            return {name: self.split(part, (*place, name)) for name, part in fields}
        if type(value) is not list and names_of(value):
            if is_series(value) and value.dtype.kind == "O" and are_fields(names_of(value)):  # no array can hold it
                return self.split(value.to_dict(), place)
            self.named[place] = value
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
            return self._split_object(value, place)

        array = _to_array(value, place)
        if not self._lists:
            self.arrays[place] = array
            return None
        return array.tolist() if array.dtype.kind in "biufU" else self.split(array.tolist(), place)

    def _split_object(self, value: Any, place: Place) -> Any:
        pandas = sys.modules.get("pandas")
        if any(value is getattr(pandas, name, None) for name in ("NA", "NaT")):  # NaT would pass for a date
            return None

        if isinstance(value, (datetime.date, datetime.time)):
            return value.isoformat()
        if isinstance(value, (decimal.Decimal, uuid.UUID, datetime.timedelta)) and not self._is_in_model:
            return _duration_text(value) if isinstance(value, datetime.timedelta) else str(value)
        if isinstance(value, enum.Enum):
            return self.split(value.value, place)
        if dataclasses.is_dataclass(value) and not isinstance(value, type):
            return self.split({field.name: getattr(value, field.name) for field in dataclasses.fields(value)}, place)
        if isinstance(value, getattr(sys.modules.get("pydantic"), "BaseModel", ())):
            return self._split_model(value, place)
        if not _is_picture(value):
            raise _unstorable(place, f"has the type {type(value).__name__}", _REMEDY)

        self.bytes[place] = _to_picture_file(value, place)[1]
        self.pictures.add(place)
        return None

    def _split_model(self, model: Any, place: Place) -> Any:
        """Keep a model's arrays and bytes. If it has types such as a URL or a set, pydantic converts them."""
        if not hasattr(model, "model_dump"):  # pydantic 1
            return self.split(model.dict(), place)

        was_in_model, self._is_in_model = self._is_in_model, True
        try:
            return self.split(model.model_dump(), place)
        except InvalidArgumentError as e:
            try:
                return self.split(model.model_dump(mode="json"), place)
            except ValueError:
                raise e from None
        finally:
            self._is_in_model = was_in_model


def _duration_text(duration: datetime.timedelta) -> str:
    """Return ISO 8601, as for a date."""
    sign, duration = "-" if duration.days < 0 else "", abs(duration)
    minutes, seconds = divmod(duration.seconds, 60)
    fraction = f".{duration.microseconds:06}{getattr(duration, 'nanoseconds', 0):03}".rstrip(".0")
    return f"{sign}P{duration.days}DT{minutes // 60}H{minutes % 60}M{seconds}{fraction}S"


def _is_picture(value: Any) -> bool:
    return isinstance(value, getattr(sys.modules.get("PIL.Image"), "Image", ()))


def _to_picture_file(picture: Any, place: Place) -> tuple[str, bytes]:
    """Return the content type and the bytes of a file that has all pixels."""
    format = "png" if picture.mode in _PNG_MODES else "tiff"
    try:
        picture.save(out := io.BytesIO(), format)
    except (OSError, ValueError, SystemError) as e:  # the last is Pillow's error for a picture without pixels
        raise _unstorable(place, f"is a picture that Pillow cannot save ({e})", 'use convert("RGB")') from e
    return f"image/{format}", out.getvalue()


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


def _to_npz(plain: Any, parts: _Parts) -> bytes:
    """Return an archive for `numpy.load`."""
    index: dict[str, Any] = {"value": plain, "arrays": {}, "bytes": {}}
    entries = {}

    for kind, found in (("arrays", parts.arrays), ("bytes", parts.bytes)):
        for number, (place, part) in enumerate(found.items()):
            is_readable = all(_READABLE.fullmatch(str(step)) for step in place)
            name = "/".join(map(str, place)) if is_readable else f"{kind}.{number}"
            name += ".npy" if kind == "arrays" else ".bin"

            index[kind][name] = place
            entries[name] = to_npy(part) if kind == "arrays" else part
            if place in parts.pictures:
                index.setdefault("pictures", []).append(name)
    return to_zip({**entries, INDEX: _to_json5(index).encode()})


def _arrays_to_npz(value: dict[Any, Any]) -> bytes | None:
    """Return what `_to_npz` does, if a dict has only arrays of numbers with plain names. Most embeddings look so."""
    ndarray = getattr(sys.modules.get("numpy"), "ndarray", None)
    for name, array in value.items():
        if type(name) is not str or type(array) is not ndarray or not _is_numeric(array.dtype):
            return None

    index = _index_of_arrays(tuple(value))
    if index is None:
        return None
    return to_zip({f"{name}.npy": to_npy(array) for name, array in value.items()} | {INDEX: index})


def _is_numeric(dtype: Any) -> bool:
    return dtype.kind in "biuf" and dtype.isbuiltin != 2


@functools.lru_cache(256)
def _index_of_arrays(names: tuple[str, ...]) -> bytes | None:
    if not names or not all(map(_READABLE.fullmatch, names)):
        return None

    index = {"value": dict.fromkeys(names), "arrays": {f"{name}.npy": [name] for name in names}, "bytes": {}}
    return _to_json5(index).encode()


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


@functools.lru_cache
def form_of(content_type: str) -> str:
    """Return a content type without its parameters."""
    return content_type.partition(";")[0].strip().lower()


def decode(content_type: str, data: bytes, for_table: bool = False, fields: frozenset[str] | None = None) -> Any:
    """Return the value that was stored. An unknown content type gives the bytes.

    `for_table` leaves pictures as bytes, and does not copy arrays. If `fields` is given, a dict's other fields may have
    None in place of their arrays and bytes.
    """
    form = form_of(content_type)
    if form == NPZ:
        return _from_npz(data, for_table, fields)
    if form == NPY:
        return from_npy(data, copy=not for_table)
    if form in (JSON, JSON5):
        return json.loads(data)
    if form == NOTHING and not data:
        return None
    if form == form_of(TEXT):
        return data.decode()
    if form == ROWS:
        return [json.loads(line) for line in io.BytesIO(data)]
    if form == FRAMES:
        return [_from_frame_line(line) for line in io.BytesIO(data)]
    if form in OF_ROWS:
        return [answer for line in io.BytesIO(data) for answer in decode_answers(line)]
    if form == PARQUET:
        return _from_parquet(data, content_type.partition("library=")[2])
    if content_type.endswith(_PILLOW) and not for_table:
        return _from_picture_file(data)
    return data


def decode_result(
    key: str, content_type: str, data: bytes, for_table: bool = False, fields: frozenset[str] | None = None
) -> Any:
    """Like `decode`, but an error names the input's key."""
    try:
        return decode(content_type, data, for_table, fields)
    except (ValueError, EOFError, OSError, zipfile.BadZipFile) as e:
        message = f"the result for {key!r} is not what its content type {content_type!r} says: {e}"
        raise InvalidArgumentError(message, remedy="fix the job's program, and run it with a new version") from e


def _from_frame_line(line: bytes) -> Any:
    fields = json.loads(line)
    if "time" in fields:
        fields["time"] = parse_time(fields["time"])
    for place in fields.pop("bytes", ()):
        text = functools.reduce(operator.getitem, place, fields["meta"])
        insert_part(fields["meta"], place, base64.b64decode(text.removeprefix(BASE64)))
    return fields


def _from_picture_file(data: Bytes) -> Any:
    pillow = installed("PIL.Image")
    return pillow.open(io.BytesIO(data)) if pillow else bytes(data)


def _from_npz(data: bytes, for_table: bool, fields: frozenset[str] | None) -> Any:
    entries: Mapping[str, Bytes] | None = None
    text = plain_index(data)
    if text is not None and text.startswith(_INDEX_STARTS):
        index = text.decode()
        value, end = _from_json(index, len('{"value":'))
        parts = _parts_of_index(index[end:], fields)  # most results of a job have the same
    else:
        entries = from_zip(data)
        if INDEX not in entries:  # another program has written it
            return {name.removesuffix(".npy"): from_npy(entry) for name, entry in entries.items()}

        whole = _from_json(str(entries[INDEX], "utf-8").lstrip())[0]
        value, parts = whole["value"], _parts_of(whole, fields)

    for number, name, place, kind in parts:
        is_early = for_table and kind == "arrays" and not entries and number < _EARLY_ENTRIES
        part = early_array(data, number, name) if is_early else None
        if part is None:
            entries = entries or from_zip(data)
            part = _from_entry(entries[name], kind, for_table)
        insert_part(value, place, part)
    return value


def _from_entry(entry: Bytes, kind: str, for_table: bool) -> Any:
    if kind == "arrays":
        return from_npy(entry, copy=not for_table)
    return _from_picture_file(entry) if kind == "pictures" and not for_table else bytes(entry)


@functools.lru_cache(64)
def _parts_of_index(after_value: str, fields: frozenset[str] | None) -> tuple[tuple[int, str, Place, str], ...]:
    return _parts_of(json.loads(f'{{"value":0{after_value}'), fields)


def _parts_of(index: dict[str, Any], fields: frozenset[str] | None) -> tuple[tuple[int, str, Place, str], ...]:
    """Return the number, the name, the place and the kind of each entry that is wanted."""
    pictures = index.get("pictures", ())
    entries = [(kind, *entry) for kind in ("arrays", "bytes") for entry in index[kind].items()]
    return tuple(
        (number, name, tuple(place), "pictures" if name in pictures else kind)
        for number, (kind, name, place) in enumerate(entries)
        if fields is None or not isinstance(place[0], str) or place[0] in fields
    )


def insert_part(parent: Any, place: Place, part: Any) -> None:
    """Put a part back at its place in a value."""
    for step in place[:-1]:
        parent = parent[step]
    parent[place[-1]] = part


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
