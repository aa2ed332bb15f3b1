"""Decides which values count as a function's constants, and gives them a form that is the same in each process."""

from __future__ import annotations

import dataclasses
import enum
import re
import string
from collections.abc import Callable, Container
from types import SimpleNamespace
from typing import Any

_MAX_ELEMENTS = 100_000  # a larger value is data, and would delay each run
_SCALARS = (str, bytes, int, float, complex, bool, type(None))
_WORD_START = re.compile(r"(?<=[a-z0-9])(?=[A-Z])")
_SECRET = re.compile(
    r"secret|passw|passphrase|credential|api_?key|"
    r"(?<![a-z])(key|token|auth|authorization|bearer|cookies?|dsn|pass|pwd)(?![a-z])"
)


class NotPlainError(Exception):
    """A value has no form that is the same in each process."""


def is_secret(name: str) -> bool:
    """Report whether a name marks a secret, as `API_KEY` and `hfToken` do, and `MAX_TOKENS` does not."""
    return bool(_SECRET.search(_WORD_START.sub("_", name).lower()))


def is_record(value: Any) -> bool:
    """Report whether an object only holds its attributes, as parsed arguments and dataclasses do."""
    kind = type(value)
    is_namespace = kind is SimpleNamespace or (kind.__module__, kind.__name__) == ("argparse", "Namespace")
    return is_namespace or dataclasses.is_dataclass(kind)


class Constant:
    """Finds the form of one value. `changed` has the `id` of each container that the function changes.

    `placeholder` gives the form of an element that is not plain. Without it, the whole value is not plain.
    """

    def __init__(self, changed: Container[int], placeholder: Callable[[Any], Any] | None = None) -> None:
        self._changed, self._placeholder = changed, placeholder
        self._left = _MAX_ELEMENTS

    def form(self, value: Any) -> Any:
        """Return something with a stable `ascii`. Raises NotPlainError, and RecursionError for a cycle."""
        self._left -= 1
        kind = type(value)  # `isinstance` would run the code of a proxy

        if self._left < 0:
            raise NotPlainError
        if kind in _SCALARS:
            return value
        if id(value) in self._changed:
            return "changed"

        if issubclass(kind, enum.Enum):
            return self.form(value.value)
        if kind is re.Pattern:
            return value.pattern, value.flags
        if kind is string.Template:
            return value.template
        return self._form_of_container(kind, value)

    def _form_of_container(self, kind: type, value: Any) -> Any:
        if issubclass(kind, tuple) and hasattr(kind, "_fields"):
            return self.form(value._asdict())
        if kind in (list, tuple):
            return [self.form(element) for element in value]
        if kind in (set, frozenset):
            return sorted(ascii(self.form(element)) for element in value)

        if kind is dict:
            public = (pair for pair in value.items() if not (type(pair[0]) is str and is_secret(pair[0])))
            return sorted(ascii(self.form(pair)) for pair in public)
        if is_record(value) and hasattr(value, "__dict__"):
            return self.form(vars(value))
        if self._placeholder:
            return self._placeholder(value)
        raise NotPlainError
