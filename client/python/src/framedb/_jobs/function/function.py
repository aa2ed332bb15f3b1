"""Describes a job's function by all that it reads: its code, its plain constants, and the user's own helpers.

It runs none of the user's code, so it follows no property. A value that it cannot describe is left out, and the agent
compares two functions only in the parts that both have.
"""

from __future__ import annotations

import contextlib
import enum
import functools
import inspect
import sys
from collections import defaultdict
from collections.abc import Container, Mapping, Sequence
from types import FunctionType, MemberDescriptorType, MethodType, ModuleType
from typing import Any

from ..wire import Message
from .constants import Constant, NotPlainError, is_record, is_secret
from .fingerprint import Sources, body_of, short_hash
from .mentions import Mention, instructions, mentions_in_bytecode, mentions_in_source
from .schemas import Schemas, annotations_of

_METHOD = "python2"
_CODE = "its code"
_MAX_PARTS, _MAX_ALL_PARTS, _MAX_NAME = 60, 63, 50  # within the agent's limits
_MAX_FUNCTIONS = 200
_MISSING = object()


def describe_function(function: Any, prepare: Any = None, fields: Sequence[str] | None = None) -> Message | None:
    """Return the field `function` of a hello, or None for a function without code in Python."""
    survey = _Survey(function)
    with contextlib.suppress(Exception):  # a callable may answer anything
        survey.add_callable(_CODE, function, is_main=True)
        survey.add_callable("prepare", prepare, is_main=True)

    forms = survey.forms()
    if not forms:
        return None

    forms.setdefault("prepare", [])
    if fields is not None:
        forms["fields="] = sorted(fields)

    method = _METHOD if survey.has_sources else f"{_METHOD}-{sys.implementation.cache_tag}"
    digest, parts = _hash_forms(forms, _MAX_PARTS, "other values")

    # Stored jobs have the hashes above, so further facts get parts of their own, and extend the fingerprint.
    if further := survey.further_forms():
        extension, more = _hash_forms(further, _MAX_ALL_PARTS - len(parts), "other classes")
        digest, parts = f"{digest}_{extension[:8]}", more | parts

    # The same holds for the classes that the function reaches only through their methods.
    if latest := survey.forms_of_called_classes(known={*forms, *further}):
        room = _MAX_ALL_PARTS - len(parts)
        extension, more = _hash_forms(latest, max(room, 0), "other methods")
        digest = f"{digest}_{extension[:8]}"
        if room >= 0:
            parts = more | parts
    return {"fingerprint": f"{method}:{digest}", "parts": parts}


def _hash_forms(forms: dict[str, list[Any]], limit: int, name_of_rest: str) -> tuple[str, dict[str, str]]:
    """Return the hash of all forms, and a part for each. Those beyond the limit share one part."""
    hashes = [(name, short_hash(form)[:8]) for name, form in forms.items()]
    parts = dict(hashes[:limit])
    if others := hashes[limit:]:
        parts[name_of_rest] = short_hash(others)[:8]
    return short_hash(sorted(hashes)), parts


class _Survey:
    """Collects the code and the values that a function reaches."""

    def __init__(self, main: Any) -> None:
        self.has_sources = True
        self._sources = Sources()
        self._code: defaultdict[str, list[Any]] = defaultdict(list)  # by the name in a warning
        self._visited: set[tuple[int, ...]] = set()
        self._classes: list[type] = []
        self._called_classes: list[type] = []
        self._not_plain: list[tuple[str, Any]] = []

        # A variable is the `id` of what holds it, with its name there.
        self._values: dict[tuple[int, str], tuple[str, Any]] = {}
        self._assigned: set[tuple[int, str]] = set()
        self._changed: set[int] = set()

        # The function's own package is the user's, also if that is installed.
        is_top_level = type(main) is FunctionType and "<locals>" not in main.__qualname__
        self._package = str(main.__module__).partition(".")[0] if is_top_level else ""

    def forms(self) -> dict[str, list[Any]]:
        """Return the forms of all parts, by their names."""
        forms = {name: list(code) for name, code in self._code.items()}
        self._not_plain = []
        for variable, (name, value) in self._values.items():
            is_state = variable in self._assigned or (id(value) in self._changed and _is_mutable(value))
            if is_state or (type(value) in (list, dict, set) and not value):  # somebody will fill it
                continue

            with contextlib.suppress(Exception):  # it has a cycle, or another thread is changing it
                try:
                    form = ascii(Constant(self._changed).form(value))
                    forms.setdefault(name[:_MAX_NAME], []).append(form)
                except NotPlainError:
                    self._not_plain.append((name, value))
        return forms

    def further_forms(self) -> dict[str, list[Any]]:
        """Return the forms of annotations, and of containers with an unknown element. It must follow `forms`."""
        forms: dict[str, list[Any]] = {}
        schemas = Schemas(self._classes, self._is_own_class, self._sources)

        for name, value in self._not_plain:
            with contextlib.suppress(Exception):
                form = Constant(self._changed, schemas.placeholder).form(value)
                if type(form) is list:  # and not just a placeholder
                    forms.setdefault(f"the values in {name}"[:_MAX_NAME], []).append(form)

        for name, form in schemas.forms():
            forms.setdefault(name[:_MAX_NAME], []).append(form)
        return forms

    def forms_of_called_classes(self, known: Container[str]) -> dict[str, list[Any]]:
        """Add the classes in mentions like `Answer.schema()`, and return the forms with new names. It must be last."""
        if not self._called_classes:
            return {}

        for kind in self._called_classes:  # which grows meanwhile
            with contextlib.suppress(Exception):  # a class may answer anything
                self._add_class(kind.__name__, kind)

        forms = self.forms() | self.further_forms()
        return {name: form for name, form in forms.items() if name not in known}

    def add_callable(self, name: str, value: Any, is_main: bool = False, given: Any = None) -> None:
        """Add the code behind a value. `given` is the `partial` that calls it."""
        kind = type(value)
        if issubclass(kind, functools.partial):
            self.add_callable(name, value.func, is_main, value)
        elif kind is MethodType and type(value.__func__) is FunctionType:
            self._add_function(name, value.__func__, is_main, (value.__self__,), given)
        elif kind is FunctionType:
            self._add_function(name, value, is_main, (), given)
        elif issubclass(kind, type):
            self._add_class(name, value)
        elif callable(value):
            self._add_callable_object(name, value, is_main, given)

    def _add_callable_object(self, name: str, value: Any, is_main: bool, given: Any) -> None:
        for attribute in "__wrapped__", "forward", "__call__":
            inner = _attribute(value, attribute)
            if type(inner) in (FunctionType, MethodType):
                self.add_callable(name, inner, is_main, given)
                return

    def _add_class(self, name: str, kind: type) -> None:
        """Add a class of the user's, such as the schema of an answer."""
        if not self._is_own_class(kind) or not self._is_new(kind):
            return

        self._classes.append(kind)
        self._code[name[:_MAX_NAME]].append([list(annotations_of(kind)), self._sources.class_form(kind)])
        for attribute, member in list(vars(kind).items()):
            if attribute.startswith("__annotate"):  # Python adds it, and the annotations count already
                continue
            if type(member) is FunctionType and self._sources.definitions(member.__code__):  # not a generated one
                self._add_function(name, member, False, (), None)

    def _add_function(
        self, name: str, function: FunctionType, is_main: bool, bound: tuple[Any, ...], given: Any
    ) -> None:
        if not self._is_new(function, given, *bound):
            return

        wrapped, is_own = vars(function).get("__wrapped__"), self._is_own(function.__globals__)
        if wrapped is not None:
            self.add_callable(name, MethodType(wrapped, *bound) if bound else wrapped, is_main, given)
        elif is_own or is_main:
            self._add_code(name, function, given)

        if is_own:
            self._add_mentions(function, bound, given)
        elif wrapped is None:  # a library's decorator may hold the user's function
            for _, value in _closure(function).values():
                self.add_callable(name, value)
            for parameter, (holder, value) in _arguments(function, (), given).items() if given else ():
                self._add_mention(Mention((parameter,)), holder, value)

    def _add_code(self, name: str, function: FunctionType, given: Any) -> None:
        self.has_sources &= bool(self._sources.definitions(function.__code__))
        self._code[name[:_MAX_NAME]].append(self._sources.form(function.__code__))
        if given and (given.args or given.keywords):
            self._code[name[:_MAX_NAME]].append([len(given.args), sorted(given.keywords)])

    def _add_mentions(self, function: FunctionType, bound: tuple[Any, ...], given: Any) -> None:
        code, space = function.__code__, function.__globals__
        names = {step.argval for step in instructions(code) if step.opname.endswith("_GLOBAL")}
        arguments = _arguments(function, bound, given)
        scope = {name: (space, space[name]) for name in names if name in space} | _closure(function) | arguments

        if nodes := self._sources.definitions(code):
            mentions = list(mentions_in_source([body_of(node) for node in nodes]))
        else:
            mentions = list(mentions_in_bytecode(code))

        # An argument counts also if it arrives in **options, or if the function assigns its parameter.
        mentioned = {mention.path[0] for mention in mentions}
        mentions += [Mention((name,)) for name in arguments if name not in mentioned]
        for mention in mentions:
            root = mention.path[0]
            if root in scope and not (root in arguments and mention == Mention((root,), "assigned")):
                self._add_mention(mention, *scope[root])

    def _add_mention(self, mention: Mention, holder: Any, value: Any) -> None:
        path, owner = mention.path[:1], None
        for attribute in mention.path[1:]:
            if not self._has_own_attributes(value):
                break
            path, owner, value = (*path, attribute), value, _attribute(value, attribute)
            holder = vars(owner) if type(owner) is ModuleType else owner
            if issubclass(type(owner), type) and _may_read_its_class(attribute, value):
                self._called_classes.append(owner)

        name, variable = ".".join(path), (id(holder), path[-1])
        if mention.use == "assigned" and path == mention.path:
            self._assigned.add(variable)
            self._changed.add(id(owner))
        elif mention.use == "changed":
            self._changed.add(id(value))

        if callable(value):
            self.add_callable(name, value)
        elif not is_secret(name) and not path[-1].startswith("__"):
            self._values.setdefault(variable, (name, value))

    def _is_new(self, *objects: Any) -> bool:
        key = tuple(map(id, objects))
        if key in self._visited or len(self._visited) >= _MAX_FUNCTIONS:
            return False

        self._visited.add(key)
        return True

    def _has_own_attributes(self, value: Any) -> bool:
        kind = type(value)
        if kind is ModuleType:
            return self._is_own(vars(value))
        return is_record(value) or self._is_own_class(value if issubclass(kind, type) else kind)

    def _is_own_class(self, kind: type) -> bool:
        module = sys.modules.get(kind.__module__)
        return self._is_own(vars(module) if module else {"__name__": kind.__module__})

    def _is_own(self, module: Mapping[str, Any]) -> bool:
        """Report whether the module with these variables is the user's, and no library."""
        package, file = str(module.get("__name__")).partition(".")[0], str(module.get("__file__"))
        if package in sys.stdlib_module_names or package == "framedb":
            return False
        return package == self._package or not ("site-packages" in file or "dist-packages" in file)


def _is_mutable(value: Any) -> bool:
    return type(value) in (list, dict, set) or is_record(value)


def _may_read_its_class(name: str, value: Any) -> bool:
    """Report whether a class's attribute is a method or is computed, unlike a constant or an inner class."""
    if issubclass(type(value), (type, enum.Enum)):
        return False
    return value is _MISSING or name.startswith("__") or callable(value) or hasattr(type(value), "__get__")


def _attribute(owner: Any, name: str) -> Any:
    """Return an attribute without running a property."""
    value: Any = inspect.getattr_static(owner, name, _MISSING)
    is_class = issubclass(type(owner), type)

    if type(value) in (staticmethod, classmethod):
        return value.__get__(None, owner if is_class else type(owner))

    is_slot = type(value) is MemberDescriptorType or type(value).__name__ == "_tuplegetter"
    is_method = type(value) is FunctionType and inspect.getattr_static(type(owner), name, None) is value
    if (is_slot or is_method) and not is_class:
        with contextlib.suppress(AttributeError):  # the slot is empty
            return value.__get__(owner)
    return value


def _closure(function: FunctionType) -> dict[str, tuple[Any, Any]]:
    """Return the cell and the value of each variable of an enclosing function."""
    found = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with contextlib.suppress(ValueError):  # it is not assigned yet
            found[name] = cell, cell.cell_contents
    return found


def _arguments(function: FunctionType, bound: tuple[Any, ...], given: Any) -> dict[str, tuple[Any, Any]]:
    """Return the holder and the value of each parameter that has a default, or that a method or `partial` binds."""
    names = function.__code__.co_varnames[: function.__code__.co_argcount]
    values = dict(zip(reversed(names), reversed(function.__defaults__ or ()), strict=False))
    values |= function.__kwdefaults__ or {}

    if "__wrapped__" not in vars(function):  # or the parameters have their real names further down
        for position, value in enumerate((*bound, *(given.args if given else ()))):
            values[names[position] if position < len(names) else f"argument {position + 1}"] = value
        values |= given.keywords if given else {}
    return {name: (given or function, value) for name, value in values.items()}
