"""Tells whether a job's function has changed between two runs."""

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

_UNCOUNTED = ("ctx", "kind", "type_comment", "annotation", "returns")


def fingerprint(function: Any) -> str:
    """Return "METHOD:HASH" for the function's own code, or "" if it has none in Python.

    Comments, docstrings, annotations, the layout, the function's name and its file's path do not count.
    The agent compares only the hashes of one method.
    """
    with contextlib.suppress(Exception):  # a callable may answer anything
        code = _code(function)
        if found := _definitions(code):
            return _hash("python", [[_plain(node.args), _plain(_body(node))] for node in found])
        return _hash(str(sys.implementation.cache_tag), _compiled(code))  # as with `python -c`
    return ""


def _hash(method: str, value: Any) -> str:
    return f"{method}:{hashlib.sha256(ascii(value).encode()).hexdigest()[:16]}"


def _code(function: Any) -> CodeType:
    function = inspect.unwrap(function)
    if isinstance(function, functools.partial):
        return _code(function.func)
    if not inspect.isroutine(function):
        function = inspect.unwrap(getattr(function, "forward", None) or type(function).__call__)

    code: CodeType = function.__code__
    return code


def _definitions(code: CodeType) -> list[ast.Lambda | ast.FunctionDef | ast.AsyncFunctionDef]:
    """Return the functions of that name which begin on the code's line. Only lambdas can be several."""
    linecache.checkcache(code.co_filename)
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # the compiler has given them already
            tree = ast.parse("".join(linecache.getlines(code.co_filename)))
    except (SyntaxError, ValueError):
        return []

    return [
        node
        for node in ast.walk(tree)
        if isinstance(node, (ast.Lambda, ast.FunctionDef, ast.AsyncFunctionDef))
        and getattr(node, "name", "<lambda>") == code.co_name
        and min(part.lineno for part in (node, *getattr(node, "decorator_list", ()))) == code.co_firstlineno
    ]


def _body(node: ast.Lambda | ast.FunctionDef | ast.AsyncFunctionDef) -> Any:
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
