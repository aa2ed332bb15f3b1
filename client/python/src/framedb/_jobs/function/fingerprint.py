"""The fingerprint of a function's own code. Stored jobs have these, so the method must not change."""

from __future__ import annotations

import ast
import contextlib
import functools
import hashlib
import inspect
import linecache
import sys
import warnings
from types import CodeType
from typing import Any

type Definition = ast.Lambda | ast.FunctionDef | ast.AsyncFunctionDef

_UNCOUNTED = ("ctx", "kind", "type_comment", "annotation", "returns", "is_lazy")


def fingerprint(function: Any) -> str:
    """Return "METHOD:HASH" for the function's own code, or "" if it has none in Python.

    Comments, docstrings, annotations, the layout, the function's name and its file's path do not count.
    The agent compares only the hashes of one method.
    """
    with contextlib.suppress(Exception):  # a callable may answer anything
        code, sources = _code(function), Sources()
        method = "python" if sources.definitions(code) else sys.implementation.cache_tag  # as with `python -c`
        return f"{method}:{short_hash(sources.form(code))}"
    return ""


def short_hash(value: Any) -> str:
    return hashlib.sha256(ascii(value).encode()).hexdigest()[:16]


def _code(function: Any) -> CodeType:
    function = inspect.unwrap(function)
    if isinstance(function, functools.partial):
        return _code(function.func)
    if not inspect.isroutine(function):
        function = inspect.unwrap(getattr(function, "forward", None) or type(function).__call__)

    code: CodeType = function.__code__
    return code


class Sources:
    """Finds the source of functions and classes. It parses each file once."""

    def __init__(self) -> None:
        self._nodes = functools.cache(_parse)

    def definitions(self, code: CodeType) -> list[Definition]:
        """Return the functions of that name which begin on the code's line. Only lambdas can be several."""
        return [
            node
            for node in self._nodes(code.co_filename)
            if not isinstance(node, ast.ClassDef)
            and getattr(node, "name", "<lambda>") == code.co_name
            and min(part.lineno for part in (node, *getattr(node, "decorator_list", ()))) == code.co_firstlineno
        ]

    def form(self, code: CodeType) -> Any:
        """Return what counts of a function's source, or else of its bytecode."""
        return [[_plain(node.args), _plain(body_of(node))] for node in self.definitions(code)] or _compiled(code)

    def class_form(self, kind: type) -> Any:
        """Return what counts of a class's fields. Their annotations do, because they may be a schema."""
        file = getattr(sys.modules.get(kind.__module__), "__file__", None) or ""
        return [
            [_plain(field), _plain(getattr(field, "annotation", None))]
            for node in self._nodes(file)
            if isinstance(node, ast.ClassDef) and node.name == kind.__name__
            for field in node.body
            if isinstance(field, (ast.Assign, ast.AnnAssign))
        ]


def _parse(file: str) -> list[Definition | ast.ClassDef]:
    linecache.checkcache(file)
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # the compiler has given them already
            tree = ast.parse("".join(linecache.getlines(file)))
    except SyntaxError, ValueError:
        return []

    kinds = ast.Lambda, ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef
    return [node for node in ast.walk(tree) if isinstance(node, kinds)]


def body_of(node: Definition) -> Any:
    has_docstring = not isinstance(node, ast.Lambda) and ast.get_docstring(node) is not None
    return node.body[1:] if has_docstring and isinstance(node.body, list) else node.body


def _plain(value: Any) -> Any:
    """Return a tree without its empty fields, of which each version of Python has others."""
    if isinstance(value, list):
        return [_plain(element) for element in value]
    if not isinstance(value, ast.AST):
        return value

    fields = [(name, field) for name, field in ast.iter_fields(value) if name not in _UNCOUNTED]
    return type(value).__name__, [(name, _plain(field)) for name, field in fields if field not in (None, [])]


def _compiled(value: Any) -> Any:
    if isinstance(value, CodeType):
        return value.co_code, value.co_names, [_compiled(constant) for constant in value.co_consts]
    return sorted(map(ascii, value)) if isinstance(value, frozenset) else value
