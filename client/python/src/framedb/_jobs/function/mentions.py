"""Finds the variables that a function's source mentions, and whether it changes them."""

from __future__ import annotations

import ast
import dis
from collections.abc import Iterator
from dataclasses import dataclass
from types import CodeType
from typing import Any, Literal

_CHANGING_METHODS = frozenset(
    {"add", "append", "clear", "discard", "extend", "insert", "pop", "popitem", "remove", "reverse", "setdefault"}
    | {"sort", "update"}
)


@dataclass(frozen=True)
class Mention:
    """A variable with the attributes after it, such as ("args", "model")."""

    path: tuple[str, ...]
    use: Literal["read", "assigned", "changed"] = "read"
    """A container is "changed" in place."""


def instructions(code: CodeType) -> Iterator[dis.Instruction]:
    """Yield those of a function, and of the functions and comprehensions within it."""
    yield from dis.get_instructions(code)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from instructions(constant)


def mentions_in_source(node: Any) -> Iterator[Mention]:
    """Take a node of a syntax tree, or a list of nodes."""
    if isinstance(node, list):
        for element in node:
            yield from mentions_in_source(element)
    elif path := _path(node):
        yield Mention(path, "read" if isinstance(node.ctx, ast.Load) else "assigned")
    else:
        if path := _path(_changed_by(node)):
            yield Mention(path, "changed")
        yield from mentions_in_source(list(ast.iter_child_nodes(node)))


def mentions_in_bytecode(code: CodeType) -> Iterator[Mention]:
    """Do without the source. If the function changes any container, all count as changed."""
    found = list(instructions(code))
    has_changes = any(
        step.opname in ("STORE_SUBSCR", "STORE_ATTR")
        or (step.opcode in dis.hasname and step.argval in _CHANGING_METHODS)
        for step in found
    )

    for step in found:
        if step.opname in ("STORE_GLOBAL", "STORE_DEREF"):
            yield Mention((step.argval,), "assigned")
        elif step.opname in ("LOAD_GLOBAL", "LOAD_DEREF"):
            yield Mention((step.argval,), "changed" if has_changes else "read")


def _path(node: ast.AST | None) -> tuple[str, ...]:
    attributes: list[str] = []
    while isinstance(node, ast.Attribute):
        attributes.insert(0, node.attr)
        node = node.value
    return (node.id, *attributes) if isinstance(node, ast.Name) else ()


def _changed_by(node: ast.AST) -> ast.AST | None:
    """Return the outermost container that a node changes, such as `stats` in `stats["calls"].append(1)`."""
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr in _CHANGING_METHODS:
        container = node.func.value
    elif isinstance(node, ast.Subscript) and not isinstance(node.ctx, ast.Load):
        container = node.value
    else:
        return None

    while isinstance(container, ast.Subscript):
        container = container.value
    return container
