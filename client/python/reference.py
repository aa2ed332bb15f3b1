"""Writes docs/reference/python-api.md from the docstrings of the package's public names. `make docs` runs it.

An argument names another file.
"""

from __future__ import annotations

import functools
import inspect
import re
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
PAGE = HERE.parents[1] / "docs" / "reference" / "python-api.md"

HEAD = """# Python API reference

This page is generated from the docstrings of the package `framedb`; `make docs` updates it.
[Objects](../store/python.md), [jobs](../jobs/quickstart.md) and [frames](../cameras/consumers.md) have examples."""


class Elided:
    """Stands for a default that has no short literal."""

    def __repr__(self) -> str:
        return "..."


def parameters(function: Any) -> str:
    """Return the parameters of a function in brackets, without their types and without `self`."""
    shown = []
    for parameter in inspect.signature(function).parameters.values():
        default = parameter.default
        if default is not parameter.empty and not isinstance(default, (str, bytes, int, float, tuple, type(None))):
            default = Elided()
        if parameter.name != "self":
            shown.append(parameter.replace(annotation=parameter.empty, default=default))
    return str(inspect.Signature(shown))


def is_ours(value: Any) -> bool:
    """Report whether the package has defined a class or a function."""
    return str(getattr(value, "__module__", "")).startswith("framedb")


def members(cls: type) -> Iterator[tuple[str, Any]]:
    """Yield the heading and the function of each public method and property. A public base class has its own."""
    import framedb

    private_bases = [base for base in cls.__mro__[1:] if is_ours(base) and base.__name__ not in framedb.__all__]
    found: dict[str, Any] = {}
    for owner in reversed([cls, *private_bases]):
        found.update(vars(owner))

    for name, value in sorted(found.items()):
        if name.startswith("_"):
            continue
        if isinstance(value, property):
            yield name, value.fget
        elif isinstance(value, functools.cached_property):
            yield name, value.func
        elif inspect.isfunction(value):
            yield name + parameters(value), value


def text_of(value: Any) -> str:
    """Return a docstring, with its indented examples in fences."""
    example = re.compile(r"(?<=\n\n) {4}.*(?:\n+ {4}.*)*")
    return example.sub(lambda code: f"```python\n{textwrap.dedent(code[0])}\n```", inspect.getdoc(value) or "")


def describe(name: str, value: Any) -> Iterator[str]:
    """Yield the paragraphs about one public name."""
    yield f"## {name}"
    if not inspect.isclass(value):
        yield f"```python\nframedb.{name}{parameters(value)}\n```"
        yield text_of(value)
        return

    if bases := [base.__name__ for base in value.__bases__ if is_ours(base) and not base.__name__.startswith("_")]:
        yield f"A kind of {' and '.join(f'`{base}`' for base in bases)}."
    yield inspect.cleandoc(value.__doc__ or "")

    if fields := [field for field in inspect.get_annotations(value) if not field.startswith("_")]:
        yield "Fields: " + ", ".join(f"`{field}`" for field in fields) + "."
    for heading, function in members(value):
        yield f"**`{name}.{heading}`**"
        yield text_of(function)


def page() -> str:
    """Return the text of the page, with the functions first."""
    import framedb

    names = sorted(framedb.__all__, key=lambda name: (name[0].isupper(), name))
    paragraphs = [paragraph for name in names for paragraph in describe(name, getattr(framedb, name))]
    return "\n\n".join(filter(None, [HEAD, *paragraphs])) + "\n"


if __name__ == "__main__":
    sys.path.insert(0, str(HERE / "src"))
    Path(sys.argv[1] if sys.argv[1:] else PAGE).write_text(page(), encoding="utf-8")
