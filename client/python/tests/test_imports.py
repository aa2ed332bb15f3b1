"""The package's modules import each other in one direction."""

from __future__ import annotations

import ast
import graphlib
from pathlib import Path

import framedb


def test_imports_have_no_cycle() -> None:
    """Imports in functions and for type checkers count, too."""
    graph: dict[str, set[str]] = {}
    for path in Path(framedb.__file__).parent.glob("*.py"):
        imports = [node for node in ast.walk(ast.parse(path.read_text())) if isinstance(node, ast.ImportFrom)]
        graph[path.stem] = {node.module or name.name for node in imports if node.level for name in node.names}
    order = list(graphlib.TopologicalSorter(graph).static_order())
    assert order.index("_aio") < order.index("_consumer")
