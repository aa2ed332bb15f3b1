"""Writes a job's rows as Parquet. The pieces wait in a file until the last of them has settled the types."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import IO, Any

from ..._optional import required
from .columns import to_column
from .result_rows import ResultRows
from .table import Piece, TableBuilder

_GROUP_BYTES, _GROUP_ROWS = 16 << 20, 1 << 16  # of a row group, which is in memory as a whole


def write_parquet(rows: ResultRows, spool: IO[bytes], out: IO[bytes]) -> int:
    """Return the number of rows."""
    pq, builder = required("pyarrow.parquet"), _SpooledBuilder(rows, spool)
    builder.collect(explode=True)

    types = builder.types()
    fields = [(name, builder.stored_type(name, kind)) for name, kind in types.items()]
    schema = required("pyarrow").schema(fields, rows.metadata(types))
    tables = (builder.join([piece], types).cast(schema) for piece in builder.spooled())

    # The numbers of vectors never repeat, so their dictionary would only cost memory and time.
    has_vectors = any(map(required("pyarrow").types.is_fixed_size_list, schema.types))
    repeating = [field.name for field in schema if not field.type.num_fields] if has_vectors else True

    with pq.ParquetWriter(out, schema, use_dictionary=repeating) as writer:
        for group in _groups(tables):
            writer.write_table(group)
    return builder.count


def _groups(tables: Iterable[Any]) -> Iterator[Any]:
    pa = required("pyarrow")
    group: list[Any] = []
    size = count = 0

    for table in tables:
        group.append(table)
        size, count = size + table.nbytes, count + len(table)
        if size >= _GROUP_BYTES or count >= _GROUP_ROWS:
            yield pa.concat_tables(group)
            group, size, count = [], 0, 0

    if group:
        yield pa.concat_tables(group)


class _SpooledBuilder(TableBuilder):
    """Keeps its pieces in a file, and notes which columns have lists of one length."""

    def __init__(self, rows: ResultRows, spool: IO[bytes]) -> None:
        super().__init__(rows)
        self.count = 0
        self._spool = spool
        self._sizes: list[int] = []  # of the pieces in the spool
        self._lengths: dict[str, set[int]] = {}  # the least and the greatest of each piece, until they differ
        self._lists: dict[str, int] = {}  # the rows that have a list

    def _to_column(self, cells: list[Any]) -> Any:
        column = to_column(cells)
        has_empty_dict = "struct<>" in str(column.type)  # Parquet has no type for it
        return to_column(list(map(_without_empty_dicts, cells))) if has_empty_dict else column

    def _keep(self, piece: Piece) -> None:
        pa = self._pa
        self.count += len(piece["key"])
        for name, column in piece.items():
            if pa.types.is_list(column.type) or pa.types.is_large_list(column.type):
                self._note_lengths(name, column)

        table, sink = pa.table(piece), pa.BufferOutputStream()
        with pa.ipc.new_stream(sink, table.schema) as writer:
            writer.write_table(table)
        self._sizes.append(self._spool.write(sink.getvalue()))

    def _note_lengths(self, name: str, column: Any) -> None:
        compute, lengths = required("pyarrow.compute"), self._lengths.setdefault(name, set())
        self._lists[name] = self._lists.get(name, 0) + len(column) - column.null_count
        if len(lengths) < 2:
            lengths.update(compute.min_max(compute.list_value_length(column)).as_py().values())

    def stored_type(self, name: str, kind: Any) -> Any:
        """Return a fixed-size list for vectors. pyarrow cannot read such a column with a null, so that stays a list."""
        types, lengths = self._pa.types, self._lengths.get(name, set())
        if len(lengths) != 1 or 0 in lengths or self._lists[name] != self.count:
            return kind
        if self._rows.typed_column(name, []) is not None:
            return kind

        is_vector = types.is_floating(kind.value_type) or types.is_integer(kind.value_type)
        return self._pa.list_(kind.value_type, *lengths) if is_vector else kind

    def spooled(self) -> Iterator[Piece]:
        """Yield the pieces from Arrow's own memory; see `forms._arrow_file`."""
        self._spool.seek(0)
        for size in self._sizes:
            buffer = self._pa.allocate_buffer(size)
            self._pa.FixedSizeBufferWriter(buffer).write(self._spool.read(size))

            table = self._pa.ipc.open_stream(buffer).read_all()
            yield dict(zip(table.column_names, table.columns, strict=True))


def _without_empty_dicts(value: Any) -> Any:
    if type(value) is dict:
        return {name: _without_empty_dicts(part) for name, part in value.items()} or None
    return list(map(_without_empty_dicts, value)) if type(value) is list else value
