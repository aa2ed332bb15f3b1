"""The package's modules import each other in one direction, and `import framedb` loads little."""

from __future__ import annotations

import ast
import functools
import graphlib
import importlib.util
import subprocess
import sys
from pathlib import Path

import framedb

PACKAGE = Path(framedb.__file__).parent
BASICS = {"_errors", "_fork", "_libc", "_optional", "_values"}

# What each subpackage may import beside the basics. The other modules at the top put the subjects together.
MAY_IMPORT = {
    "_transport": set(),
    "_encoding": set(),
    "_frames": {"_transport", "_encoding"},
    "_storage": {"_transport"},
    "_video": {"_transport"},
    "_jobs": {"_transport", "_encoding", "_frames", "_storage", "_video"},
}

# Each folder of `_jobs` may import only the folders before it.
JOB_FOLDERS = ["function", "lines", "segments", "executor", "inputs", "answers", "workers", "readers", "sync"]


@functools.cache
def import_graph() -> dict[str, set[str]]:
    """Return the modules that each one imports. Imports in functions and for type checkers count, too."""
    paths = {".".join(path.relative_to(PACKAGE).with_suffix("").parts): path for path in PACKAGE.rglob("*.py")}
    graph = {}
    for module, path in paths.items():
        package = f"framedb.{module}".rpartition(".")[0]
        names = set()
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Import):
                names.update(name.name for name in node.names)
            elif isinstance(node, ast.ImportFrom):
                origin = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
                names.update([origin, *(f"{origin}.{name.name}" for name in node.names)])
        graph[module] = {other for other in paths if f"framedb.{other}" in names}
    return graph


def test_imports_have_no_cycle() -> None:
    order = list(graphlib.TopologicalSorter(import_graph()).static_order())
    assert order.index("_frames.aio") < order.index("_frames.consumer")


def test_imports_between_subpackages_point_one_way() -> None:
    assert {path.parent.name for path in PACKAGE.glob("*/__init__.py")} == set(MAY_IMPORT)

    wrong = []
    for module, imported in import_graph().items():
        part = module.partition(".")[0]
        if part in MAY_IMPORT or part in BASICS:
            allowed = {part, *BASICS, *MAY_IMPORT.get(part, ())}
            wrong += [f"{module} imports {other}" for other in imported if other.partition(".")[0] not in allowed]
    assert not wrong


def test_imports_between_the_folders_of_jobs_point_one_way() -> None:
    assert {path.parent.name for path in PACKAGE.glob("_jobs/*/__init__.py")} == set(JOB_FOLDERS)

    wrong = []
    for position, folder in enumerate(JOB_FOLDERS):
        later = tuple(f"_jobs.{name}." for name in JOB_FOLDERS[position + 1 :])
        for module, imported in import_graph().items():
            if module.startswith(f"_jobs.{folder}."):
                wrong += [f"{module} imports {other}" for other in imported if other.startswith(later)]
    assert not wrong


def test_import_of_the_package_leaves_slow_modules_for_later() -> None:
    program = "import sys; before = set(sys.modules); import framedb; print(*set(sys.modules) - before)"
    loaded = set(subprocess.check_output([sys.executable, "-c", program], text=True).split())
    assert "framedb._jobs.job" in loaded

    slow = {"asyncio", "av", "cv2", "fsspec", "multiprocessing", "numpy", "PIL", "pyarrow", "zipfile"}
    ours = {
        "framedb._encoding.decode",
        "framedb._encoding.forms",
        "framedb._jobs.workers.worker",
        "framedb._storage.clusters",
        "framedb._storage.copies",
        "framedb._storage.local",
        "framedb._storage.mapping",
        "framedb._storage.upload",
    }
    assert not loaded & (slow | ours)
