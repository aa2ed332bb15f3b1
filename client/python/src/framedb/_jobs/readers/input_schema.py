"""The types and the metadata that the inputs of `inputs=True` declare."""

from __future__ import annotations

import contextlib
import json
import re
from collections.abc import Collection
from typing import Any

# Spark and Avro would read only the columns that these entries list, and so miss the answers.
_LISTS_ALL_COLUMNS = re.compile(rb"schema|row\.metadata")


class InputSchema:
    """Keeps what all inputs agree on."""

    def __init__(self) -> None:
        self.types: dict[str, Any] = {}
        self._metadata: dict[bytes, bytes] = {}
        self._pandas_columns: dict[str, Any] = {}
        self._is_first = True

    def add(self, schema: Any) -> None:
        """Take the schema of pyarrow, or None for a table without one."""
        metadata = dict(schema.metadata or {}) if schema else {}
        self.types = self._common(self.types, {field.name: field.type for field in schema or ()})
        self._pandas_columns = self._common(self._pandas_columns, _pandas_columns(metadata.pop(b"pandas", b"")))
        self._metadata = self._common(self._metadata, metadata)
        self._is_first = False

    def _common(self, known: dict[Any, Any], new: dict[Any, Any]) -> dict[Any, Any]:
        return {name: value for name, value in new.items() if self._is_first or known.get(name) == value}

    def metadata(self, columns: Collection[str]) -> dict[bytes, bytes]:
        """Return the metadata for a table with these columns. An index of pandas stays an ordinary column."""
        metadata = {}
        if all(name in columns for name in self.types):  # an unknown entry may name any of them
            metadata = {name: text for name, text in self._metadata.items() if not _LISTS_ALL_COLUMNS.search(name)}

        if described := [entry for name, entry in self._pandas_columns.items() if name in columns]:
            metadata[b"pandas"] = json.dumps({"index_columns": [], "column_indexes": [], "columns": described}).encode()
        return metadata


def _pandas_columns(text: bytes) -> dict[str, Any]:
    with contextlib.suppress(ValueError, TypeError, KeyError):
        return {entry["field_name"]: {**entry, "name": entry["field_name"]} for entry in json.loads(text)["columns"]}
    return {}
