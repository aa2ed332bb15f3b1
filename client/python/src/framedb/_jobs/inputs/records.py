"""The rows of a job's object: a table in a file, or the result of an earlier job."""

from __future__ import annotations

import contextlib
import gzip
import re
import zlib
from collections.abc import Callable, Generator, Iterable, Iterator
from pathlib import PurePosixPath
from typing import IO, Any, cast

from ..._encoding import forms
from ..._encoding.answers import decode_answers
from ..._encoding.arrow_rows import ARROW_FILE, ARROW_STREAM, read_arrow, refuse_periods
from ..._encoding.compressed import unpacked
from ..._encoding.delimited import DelimitedReader
from ..._encoding.dialect import Dialect
from ..._encoding.json_array import read_json_array
from ..._encoding.jsonl import read_jsonl
from ..._encoding.lines import MAX_ROW, TOO_LARGE, Lines, Record, SkippedRecord, read_plain_lines
from ..._encoding.placeholders import refuse_placeholder
from ..._encoding.sheet import read_sheet
from ..._errors import InvalidArgumentError
from ..._optional import required
from ..item import JobItem
from ..places import place_of
from .row_options import NO_OPTIONS, RowOptions

_GZIP, _PARQUET = b"\x1f\x8b", b"PAR1"
_ZIP, _OLD_WORKBOOK = b"PK\3\4", b"\xd0\xcf\x11\xe0"
_COMPRESSION = re.compile(r"\.(gz|xz|zst)$")
_JSONL, _CSV, _TSV = (".jsonl", ".ndjson", ".jsonlines"), (".csv",), (".tsv", ".tab")
_VALUES = (forms.JSON, forms.JSON5, forms.NPZ, forms.NOTHING)
_MAX_BATCH = 1024  # rows of Parquet that are Python's objects at the same time
_MAX_UNPACKED = 4 * MAX_ROW  # bytes that the dictionaries of Parquet may add to a batch

_Note = Callable[[str], None]


def read_records(
    item: JobItem,
    warn: _Note,
    options: RowOptions = NO_OPTIONS,
    note_skipped: Callable[[int, Record], None] | None = None,
    *,
    guesses: bool = False,
) -> Generator[tuple[int, Record]]:
    """Yield the place and the record of each row. Raises Error where the rest of the object cannot be read.

    That is also where a delimiter, a header or a quote is in doubt. With `guesses`, the doubt goes to `warn` instead.
    """
    form = forms.form_of(item.content_type)

    with item._open_file() as file:
        try:
            if form in forms.OF_ROWS:  # they keep their numbers, so that the tables of all steps can be joined
                yield from _of_answers(file)
            elif form in (forms.ROWS, forms.FRAMES):
                yield from enumerate(_of_line(form, line) for line in file)
            elif form in _VALUES and "job-input" in item.meta:
                yield from enumerate(_of_result(item.value()))
            else:
                for number, record in enumerate(_of_file(item, file, warn, warn if guesses else _refuse, options)):
                    if type(record) is not SkippedRecord:
                        yield number, record
                    elif note_skipped:
                        note_skipped(number, record)
        except InvalidArgumentError:
            raise
        except ValueError as e:
            raise InvalidArgumentError(f"it is not what its content type {item.content_type!r} says: {e}") from e


def _refuse(doubt: str) -> None:
    raise InvalidArgumentError(f"it is not clear how the table is written: {doubt}")


def _of_answers(lines: Iterable[bytes]) -> Iterator[tuple[int, Record]]:
    for line in lines:
        for answer in decode_answers(line):
            if answer["value"] is not None:
                yield place_of(answer["row"], answer.get("part")), _of_value(answer["value"])


def _of_value(value: Any) -> Record:
    return Record(value if isinstance(value, dict) else {"value": value})


def _of_result(value: Any) -> Iterable[Record]:
    return map(_of_value, value if isinstance(value, list) else [] if value is None else [value])


def _of_line(form: str, line: bytes) -> Record:
    (value,) = forms.decode(form, line)
    if form == forms.ROWS:
        return _of_value(value)
    return Record({name: value[name] for name in ("origin", "time", "position") if name in value} | value["meta"])


def _of_file(item: JobItem, file: IO[bytes], warn: _Note, doubt: _Note, options: RowOptions) -> Iterator[Record]:
    head = _head_of(file)
    if head:
        refuse_placeholder(head)

    if head.startswith(_PARQUET):
        yield from _of_parquet(item)
    elif head.startswith((ARROW_FILE, ARROW_STREAM)):
        yield from read_arrow(item.unguarded_path, head)
    elif head.startswith(_ZIP):
        yield from read_sheet(file, options.sheet, options.header, doubt)
    else:
        file, head = _as_text(file, head)
        with contextlib.closing(Lines(file, head, options.encoding)) as lines:
            if options.format:
                yield from read_plain_lines(lines)
            else:
                yield from _of_text(item, lines, head, options.dialect(), warn, doubt)


def _as_text(file: IO[bytes], head: bytes) -> tuple[IO[bytes], bytes]:
    """Return a file and its first bytes without their compression."""
    if head.startswith(_GZIP):
        file = cast("IO[bytes]", gzip.GzipFile(fileobj=file))
        head = _head_of(file)
    elif stream := unpacked(file, head):
        file, head = stream, stream.peek()

    if head.startswith((_ZIP, _OLD_WORKBOOK)):
        message = "it is a workbook that is old, encrypted or compressed"
        raise InvalidArgumentError(message, remedy="save it as .xlsx without a password, or as CSV")
    return file, head


def _of_text(item: JobItem, lines: Lines, head: bytes, dialect: Dialect, warn: _Note, doubt: _Note) -> Iterable[Record]:
    ending, form = PurePosixPath(_COMPRESSION.sub("", item.name.lower())).suffix, forms.form_of(item.content_type)
    first = head.lstrip(b"\0\xef\xbb\xbf\xfe\xff \t\r\n")[:1]

    has_delimiter = dialect.delimiter is not None and ending not in (*_JSONL, ".json")
    if has_delimiter or ending in _CSV + _TSV or form in ("text/csv", "text/tab-separated-values"):
        return DelimitedReader(lines, ending in _TSV, dialect, doubt)
    if ending in _JSONL or not head or first == b"{":
        return read_jsonl(lines, warn)
    if first == b"[" and (ending in (".json", "") or form == forms.JSON):  # logs and Markdown may begin so too
        return read_json_array(lines)
    if ending == ".json":
        raise InvalidArgumentError("it does not begin with [ or {", remedy="remove any comment or fence of Markdown")

    remedy = (
        'give the job kind="table" to leave it out, or rows={"format": "lines"} to read each line of a text. '
        'A table needs an ending such as .csv or .json, or rows={"delimiter": …}'
    )
    raise InvalidArgumentError("it is not JSONL, CSV, TSV, a JSON array, Parquet, Arrow or .xlsx", remedy=remedy)


def _head_of(file: IO[bytes]) -> bytes:
    try:
        head = file.read(64)
        file.seek(0)
    except (EOFError, gzip.BadGzipFile, zlib.error) as e:
        raise InvalidArgumentError(f"the file is damaged or cut off ({e})") from e
    return head


def _of_parquet(item: JobItem) -> Iterator[Record]:
    pa, parquet = required("pyarrow"), required("pyarrow.parquet")
    source = item.unguarded_path  # Arrow's threads must not own a file of Python's; see forms._arrow_file

    try:
        with parquet.ParquetFile(source, buffer_size=1 << 20, pre_buffer=False) as file:
            refuse_periods(file.schema_arrow)
            for group in range(file.num_row_groups):
                yield from _of_row_group(source, file, group)
    except (pa.ArrowException, OSError) as e:
        raise InvalidArgumentError(f"the Parquet file is damaged or cut off ({e})") from e


def _of_row_group(source: str, file: Any, group: int) -> Iterator[Record]:
    metadata = file.metadata.row_group(group)
    average = metadata.total_byte_size // max(metadata.num_rows, 1) + 1
    if average > MAX_ROW:  # it is refused before it is unpacked
        yield from (Record(None, fault=TOO_LARGE) for _ in range(metadata.num_rows))
        return

    size = min(MAX_ROW // average, _MAX_BATCH)
    if min(size, metadata.num_rows) * metadata.total_byte_size > _MAX_UNPACKED:
        # A dictionary stores a value once, and each row may repeat its longest one.
        size = min(size, max(_MAX_UNPACKED // _size_of_dictionaries(source, file, group), 1))

    for batch in file.iter_batches(size, [group], use_threads=False):
        if batch.nbytes <= MAX_ROW:
            yield from map(Record, batch.to_pylist())
            continue

        for row in (batch.slice(index, 1) for index in range(len(batch))):
            yield Record(None, fault=TOO_LARGE) if row.nbytes > MAX_ROW else Record(row.to_pylist()[0])


def _size_of_dictionaries(source: str, file: Any, group: int) -> int:
    """Return the bytes of a row group's dictionaries, and at least 1. Arrow gives them whole with the first row."""
    pa, parquet = required("pyarrow"), required("pyarrow.parquet")
    metadata = file.metadata.row_group(group)
    columns = [i for i in range(metadata.num_columns) if "DICTIONARY" in " ".join(metadata.column(i).encodings)]

    try:
        with parquet.ParquetFile(
            source, metadata=file.metadata, read_dictionary=columns, buffer_size=1 << 20, pre_buffer=False
        ) as encoded:
            return int(next(encoded.iter_batches(1, [group], use_threads=False)).get_total_buffer_size()) + 1
    except pa.ArrowException, StopIteration:  # reading the rows finds any damage
        return int(metadata.total_byte_size)
