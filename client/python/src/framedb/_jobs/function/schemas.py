"""Describes the user's classes by their annotations, and by the classes that those name, as in a nested schema."""

from __future__ import annotations

import annotationlib
import contextlib
import enum
import re
import sys
import typing
from collections.abc import Callable, Iterator, Mapping
from types import UnionType
from typing import Any

from .constants import Constant
from .fingerprint import Sources


def annotations_of(kind: type) -> dict[str, Any]:
    """Return a class's own annotations. They may name what is defined only for type checkers."""
    return annotationlib.get_annotations(kind, format=annotationlib.Format.FORWARDREF)


class Schemas:
    """The fields of the `mentioned` classes are described elsewhere, apart from their types."""

    def __init__(self, mentioned: list[type], is_own: Callable[[type], bool], sources: Sources) -> None:
        self._mentioned, self._is_own, self._sources = mentioned, is_own, sources
        self._classes = list(mentioned)

    def placeholder(self, value: Any) -> str:
        """Return the form of a value that is not plain. A class of the user's also gets a description."""
        if not issubclass(type(value), type):
            return "unknown"

        if self._is_own(value) and value not in self._classes:
            self._classes.append(value)
        return str(value.__name__)

    def forms(self) -> Iterator[tuple[str, Any]]:
        """Yield the name and the form of each class that has fields."""
        for kind in self._classes:  # which grows meanwhile
            with contextlib.suppress(Exception):  # an annotation may be anything
                if any(form := self._class_form(kind)):
                    yield f"class {kind.__name__}", form

    def _class_form(self, kind: type) -> list[Any]:
        for base in kind.__bases__:
            self.placeholder(base)
        if issubclass(kind, enum.Enum):
            return [Constant((), self.placeholder).form(list(kind.__members__.items()))]

        annotations, names = annotations_of(kind), getattr(sys.modules.get(kind.__module__), "__dict__", {})
        types = [self._type_form(annotation, names) for annotation in annotations.values()]
        return [types] if kind in self._mentioned else [types, list(annotations), self._sources.class_form(kind)]

    def _type_form(self, value: Any, names: Mapping[str, Any]) -> Any:
        if type(value) is typing.ForwardRef:
            value = value.__forward_arg__
        if type(value) is str:
            named = map(names.get, re.findall(r"\w+", value))
            return value, [self._type_form(one, {}) for one in named if self._is_own_type(one)]

        if origin := typing.get_origin(value):
            name = "Union" if origin is UnionType else origin.__name__
            return name, [self._type_form(one, {} if name == "Literal" else names) for one in typing.get_args(value)]
        return Constant((), self.placeholder).form(value)

    def _is_own_type(self, value: Any) -> bool:
        """Report whether a variable holds a class of the user's, or an alias such as `Literal["a", "b"]`."""
        return bool(typing.get_args(value)) or (issubclass(type(value), type) and self._is_own(value))
