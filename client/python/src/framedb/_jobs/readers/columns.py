"""Turns the values of one field into a column of pyarrow, and finds the type that several columns share."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from itertools import accumulate, repeat
from operator import attrgetter
from typing import Any

from ..._optional import required

_NONE = type(None)
_LAYOUT = attrgetter("shape", "dtype")


def to_column(cells: Sequence[Any]) -> Any:
    """Return an array in Arrow's own memory; see `_job_forms._arrow_file`. Raises the errors of pyarrow."""
    return required("pyarrow").concat_arrays([_convert(cells)])


def _convert(cells: Sequence[Any]) -> Any:
    pa, ndarray = required("pyarrow"), getattr(sys.modules.get("numpy"), "ndarray", list)
    kinds = set(map(type, cells)) - {_NONE}
    if ndarray is not list and ndarray in kinds and 0 in map(getattr, cells, repeat("ndim"), repeat(1)):
        return _convert(_without_scalar_arrays(cells, ndarray, keep_type=len(kinds) == 1))

    if kinds and kinds <= {list, ndarray}:
        return _lists(cells)
    if kinds == {dict} and any(cells):
        return _structs(cells)
    if len(kinds) > 1 and kinds & {list, dict, ndarray}:
        return _without_empty(cells, (list, dict, ndarray))
    return pa.array(cells)


def _without_scalar_arrays(cells: Sequence[Any], ndarray: type, keep_type: bool) -> list[Any]:
    """Replace the arrays without a dimension. Those of different types become Python's numbers, which widen."""
    keep_type = keep_type and len({cell.dtype for cell in cells if cell is not None}) == 1
    scalars = [isinstance(cell, ndarray) and not cell.shape for cell in cells]  # type: ignore[attr-defined]
    return [(c[()] if keep_type else c.item()) if is_scalar else c for c, is_scalar in zip(cells, scalars, strict=True)]


def _without_empty(cells: Sequence[Any], containers: tuple[type, ...]) -> Any:
    """Return the column of values of several kinds, in which an empty container counts as missing."""
    is_empty = [type(cell) in containers and len(cell) == 0 for cell in cells]
    if not any(is_empty):
        raise required("pyarrow").ArrowTypeError("it has lists, dicts or single values side by side")
    return _convert([None if empty else cell for cell, empty in zip(cells, is_empty, strict=True)])


def _missing(cells: Sequence[Any]) -> Any:
    return required("pyarrow").array([cell is None for cell in cells])


def _structs(cells: Sequence[Any]) -> Any:
    names = list(dict.fromkeys(name for cell in cells if cell for name in cell))
    fields = [_convert([cell.get(name) if cell else None for cell in cells]) for name in names]
    return required("pyarrow").StructArray.from_arrays(fields, names, mask=_missing(cells))


def _lists(cells: Sequence[Any]) -> Any:
    pa = required("pyarrow")
    if _are_alike_arrays(cells):
        return _stacked(cells)

    offsets = pa.array(accumulate((0 if cell is None else len(cell) for cell in cells), initial=0), pa.int32())
    filled = [cell for cell in cells if cell is not None and len(cell)]

    dimensions = {getattr(cell, "ndim", 0) for cell in filled}
    if len(dimensions) == 1 and 0 not in dimensions:
        elements = _elements_of_arrays(filled)
    else:
        elements = _convert([part for cell in filled for part in _as_list(cell)])
    return pa.ListArray.from_arrays(offsets, elements, mask=_missing(cells))


def _are_alike_arrays(cells: Sequence[Any]) -> bool:
    """Report whether all cells are vectors with one length and one type of numbers, as embeddings are."""
    try:
        (shape, dtype), *others = set(map(_LAYOUT, cells))
    except AttributeError:
        return False
    return not others and len(shape) == 1 and shape[0] > 0 and dtype.kind in "iuf" and dtype.isnative


def _stacked(vectors: Sequence[Any]) -> Any:
    pa, np = required("pyarrow"), required("numpy")
    flat = np.concatenate(vectors)
    return pa.ListArray.from_arrays(np.arange(0, len(flat) + 1, len(vectors[0]), np.int32), flat)


def _as_list(cell: Any) -> Any:
    return cell.tolist() if getattr(cell, "ndim", 0) == 1 else cell


def _elements_of_arrays(arrays: list[Any]) -> Any:
    """Return what follows the first dimension of arrays, without an object of Python's for any part of them."""
    pa, np = required("pyarrow"), required("numpy")
    values = [array.ravel() for array in arrays if array.size]
    kinds = {array.dtype.kind for array in values}
    if len(kinds) > 1 and not kinds <= set("iuf"):
        raise pa.ArrowTypeError("its arrays have numbers, texts or truth values side by side")

    elements = pa.nulls(0)
    if values:
        flat = np.concatenate(values) if len(values) > 1 else values[0]
        elements = pa.array(flat.astype(flat.dtype.newbyteorder("="), copy=False))
    if arrays[0].ndim == 1:
        return elements

    shapes = np.array([array.shape for array in arrays])
    for axis in range(shapes.shape[1] - 1, 0, -1):
        offsets = np.repeat(np.int32([0, *shapes[:, axis]]), [1, *shapes[:, :axis].prod(1)])
        elements = pa.ListArray.from_arrays(np.cumsum(offsets, out=offsets), elements)
    return elements


def is_void(column: Any) -> bool:
    """Report whether a column has only missing and empty values, so that its type says nothing."""
    pa = required("pyarrow")
    if column.null_count == len(column):
        return True
    if _is_list(column.type):
        chunks = column.chunks if isinstance(column, pa.ChunkedArray) else [column]
        return not any(len(chunk.values) for chunk in chunks)
    return bool(pa.types.is_struct(column.type) and column.type.num_fields == 0)


def _is_list(kind: Any) -> bool:
    types = required("pyarrow").types
    return bool(types.is_list(kind) or types.is_large_list(kind))


def widen(known: Any, other: Any) -> Any:
    """Return the type that holds the values of two types. Raises the errors of pyarrow."""
    if known is None or known == other:
        return other

    pa = required("pyarrow")
    schemas = [pa.schema([("column", kind)]) for kind in (known, other)]
    return pa.unify_schemas(schemas, promote_options="permissive").types[0]


def conform(column: Any, kind: Any) -> Any:
    """Return a column with the type that `widen` has found. Raises the errors of pyarrow."""
    pa = required("pyarrow")
    if column.type == kind:
        return column
    if not is_void(column):
        return column.cast(kind)
    if _is_list(column.type) and _is_list(kind):
        return pa.array(column.to_pylist(), kind)
    return pa.nulls(len(column), kind)
