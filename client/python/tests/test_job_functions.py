"""What counts as a change of a job's function, and the warnings that follow from one."""

from __future__ import annotations

import contextlib
import functools
import json
import runpy
import subprocess
from pathlib import Path
from typing import Any

import pytest
from agents import Machine, program
from jobs import Folder

import framedb
from framedb._jobs.function.fingerprint import fingerprint
from framedb._jobs.function.function import describe_function

HEAD = "import argparse, contextlib, dataclasses, enum, functools, pathlib, re, typing\n"
WRAPS = "def d(g):\n @functools.wraps(g)\n def w(*a, **k): return g(*a, **k)\n return w\n"


def differences(before: Any, after: Any) -> list[str]:
    return [name for name, part in before["parts"].items() if after["parts"].get(name, part) != part]


@pytest.mark.parametrize(
    ("source", "name"),
    [
        ("def f(x): return $", "its code"),
        ("PROMPT = '$'\ndef f(x): return [PROMPT.format(y) for y in x]", "PROMPT"),
        ("MAX_TOKENS = $\nf = lambda x: MAX_TOKENS", "MAX_TOKENS"),
        ("M = [{'role': {'$'}}]\ndef f(x): return M + [x]", "M"),
        ("R = re.compile('$')\ndef f(x): return R.match(x)", "R"),
        ("P = $\ndef f(x, p=P): p = p or 0", "p"),
        ("f = functools.partial(lambda model, x: model, $)", "model"),
        ("f = functools.partial(lambda x, **options: options, heat=$)", "heat"),
        ("def make(p):\n return lambda x: p\nf = make($)", "p"),
        ("def ask(x): return $\ndef f(x): return ask(x) or f(x)", "ask"),
        ("P = $\n@functools.cache\ndef ask(x): return P\ndef f(x): return ask(x)", "P"),
        ("def d(g):\n return lambda x: g(x)\n@d\ndef f(x): return $", "g"),
        (WRAPS + "@d\ndef f(x): return $", "its code"),
        ("P = $\n@contextlib.contextmanager\ndef f(x): yield P", "P"),
        ("args = argparse.Namespace(model=$, workers=$)\ndef f(x): return args.model", "args.model"),
        ("class C:\n def __call__(s, x): s.ask()\n def ask(s): s.p\nf = C()\nf.p = $", "s.p"),
        ("class C(typing.NamedTuple):\n p: int\nc = C($)\ndef f(x): return c.p", "c.p"),
        ("@dataclasses.dataclass\nclass C:\n p: int\nc = C($)\ndef f(x): return str(c)", "c"),
        ("class Schema:\n field$: int\ndef f(x): return Schema", "Schema"),
        ("C = {'model': '$', 'out': pathlib.Path()}\ndef f(x): return C", "the values in C"),
        ("C = {'model': 'a', 'out': pathlib.Path('$')}\ndef f(x): return C", ""),
        ("C = argparse.Namespace(model=$, log=object())\ndef f(x): return str(C)", "the values in C"),
        ("class S:\n a: typing.Literal['$']\ndef f(x): return S", "class S"),
        ("P = $\nclass S:\n a: Missing\ndef f(x): return S, P", "P"),
        ("A = typing.Literal['$']\nclass S:\n a: A\n b: list[Missing]\ndef f(x): return S", "class S"),
        ("class B:\n a$: int\nclass S(B): pass\ndef f(x): return S", "class B"),
        ("class S:\n a$: int\nC = {'format': S}\ndef f(x): return C", "class S"),
        ("class S(dict):\n a$: int\ndef f(x): return S.fromkeys(x)", "S"),
        ("class S:\n a$: int\ndef f(x): return S.__annotations__", "S"),
        ("class S:\n a$: int\n @classmethod\n def new(c): return c.mro()\ndef f(x): return S.new()", "S"),
        ("class S(typing.NamedTuple):\n a$: int\ndef f(x): return S._make(x)", "S"),
        ("P = $\nclass S(dict):\n def check(s): return P\ndef f(x): return S.fromkeys(x)", "P"),
        ("class S:\n a = 0\n b = $\ndef f(x): return S.a", ""),
        ("n = [$]\nclass S(dict):\n def g(s): return n\ndef f(x): n.append(S.fromkeys(x))", ""),
        ("P = $\nf = eval('lambda x: P')", "P"),
        ("P = $\ndef f(x):\n P = 0\n return P", ""),
        ("n = $\ndef count():\n global n\n n += 1\ndef f(x): return count(), n", ""),
        ("def make(n):\n def f(x):\n  nonlocal n\n  n += 1\n  return n\n return f\nf = make($)", ""),
        ("calls = [$]\ndef f(x): calls.append(x)", ""),
        ("calls = [$]\nf = eval('lambda x: calls.append(x)')", ""),
        ("stats = {'a': {'n': $}}\ndef f(x): stats['a']['n'] += 1", ""),
        ("class C:\n def __call__(s, x): s.n = s.n + 1\nf = C()\nf.n = $", ""),
        ("API_KEY = hfToken = '$'\ndef f(x): return API_KEY, hfToken", ""),
        ("H = {'Authorization': '$', 'a': 1}\ndef f(x): return H", ""),
        (WRAPS + "f = functools.partial(d(lambda password, x: password), '$')", ""),
        ("class C:\n @property\n def p(s): raise SystemExit\nc = C()\ndef f(x): return c.p, __file__", ""),
        ("L = [$]\nL.append(L)\nO = object()\nB = [$] * 200_000\ndef f(x): return L, O, B", ""),
    ],
)
def test_function_differs_in_what_it_reads(tmp_path: Path, source: str, name: str) -> None:
    found: list[Any] = []
    for value in "12":
        (file := tmp_path / f"{value}.py").write_text(HEAD + source.replace("$", value))
        found.append(describe_function(runpy.run_path(str(file))["f"]))

    assert differences(*found) == ([name] if name else [])
    assert (found[0]["fingerprint"] != found[1]["fingerprint"]) == bool(name)


SCHEMA = """
import enum, typing, pydantic
Tone = typing.Literal["calm"]
class Color(str, enum.Enum):
    RED = "red"
class Thing(pydantic.BaseModel):
    color: typing.Optional[Color] = pydantic.Field(description="main")
    parts: list["Thing"]
class Scene(pydantic.BaseModel):
    things: list[Thing] | None
    tone: Tone
def f(x): return """


@pytest.mark.parametrize("use", ["Scene", "Scene.model_json_schema()", "Scene.model_fields"])
@pytest.mark.parametrize("head", ["", "from __future__ import annotations"])
@pytest.mark.parametrize(("word", "name"), [("red", "class Color"), ("main", "class Thing"), ("calm", "class Scene")])
def test_function_differs_in_a_nested_schema(tmp_path: Path, head: str, use: str, word: str, name: str) -> None:
    found: list[Any] = []
    for value in word, "edited":
        file = tmp_path / f"{value}.py"
        file.write_text(f"{head}{SCHEMA.replace(word, value)}{use}\nfound = describe(f)")
        found.append(runpy.run_path(str(file), {"describe": describe_function}, "program")["found"])

    assert differences(*found) == [name]
    assert found[0]["fingerprint"] != found[1]["fingerprint"]


def test_function_includes_prepare_and_fields() -> None:
    plain, text = describe_function(ask), describe_function(ask, fields=["text"])
    assert differences(plain, describe_function(ask, prepare=lambda x: x)) == ["prepare"]
    assert differences(text, describe_function(ask, fields=["title"])) == ["fields="]
    assert (differences(plain, text), describe_function(len)) == ([], None)


def test_function_keeps_its_released_fingerprint() -> None:
    assert fingerprint(lambda x: x + 1) == "python:1ddbea2345b4626d"


@pytest.mark.parametrize(
    ("source", "stored"),
    [
        ("def f(x):\n import os\n from json import loads", "python2:f027f610b04a44c3"),
        ("class S(typing.TypedDict):\n a: int | None\ndef f(x): return S", "python2:a014c6cb4c2ec086_e93428c5"),
        (
            "class S(typing.NamedTuple):\n a: typing.Optional[int]\ndef f(x): return S",
            "python2:064c81dd38106f14_e93428c5",
        ),
    ],
)
def test_function_keeps_its_fingerprint_from_python_3_13(tmp_path: Path, source: str, stored: str) -> None:
    (file := tmp_path / "program.py").write_text(f"{HEAD}{source}\nfound = describe(f)")
    assert runpy.run_path(str(file), {"describe": describe_function}, "program")["found"]["fingerprint"] == stored


# What the package of data format 12 gives for the next test's function.
RELEASED: dict[str, Any] = {
    "fingerprint": "python2:ae0c95ce52db7747_aa3f8001",
    "parts": {"class A": "747dba8d", "its code": "f084024b", "A": "ffdaa202", "P": "31ddcada", "prepare": "4f53cda1"},
}


def test_function_that_calls_a_class_extends_its_released_description(tmp_path: Path) -> None:
    source = "P = 1\nclass A:\n a: int\nclass S(dict):\n a: A\n def g(s): return P, A\n"
    (file := tmp_path / "program.py").write_text(source + "def f(x): return S.fromkeys(x), A, P\nfound = describe(f)")
    found = runpy.run_path(str(file), {"describe": describe_function}, "program")["found"]

    assert found["fingerprint"].startswith(RELEASED["fingerprint"] + "_")
    assert found["parts"].items() > RELEASED["parts"].items()


@pytest.mark.parametrize("count", range(56, 65))
def test_function_has_no_more_parts_than_an_agent_takes(tmp_path: Path, count: int) -> None:
    names = [f"C{n}" for n in range(count)]
    source = "".join(f"class {name}(dict):\n a: int\n" for name in ["S", *names])
    (file := tmp_path / "program.py").write_text(f"{source}def f(x): return S.fromkeys(x), {', '.join(names)}")

    found: Any = describe_function(runpy.run_path(str(file))["f"])
    assert len(found["parts"]) <= 64


def ask(prompt: str, _: Any) -> dict[str, str]:
    return {"answer": prompt}


@pytest.mark.parametrize("rows", [False, True])
def test_function_that_is_edited_after_a_trial_is_refused(
    db: framedb.FrameDB, folder: Folder, caplog: pytest.LogCaptureFixture, tmp_path: Path, rows: Any
) -> None:
    def function(prompt: str, _: Any) -> dict[str, str]:
        calls.append(prompt)
        return {"answer": prompt}

    calls: list[str] = []
    lines = {f"{i}.jsonl": json.dumps({"n": i}).encode() for i in range(4)}
    folder.put({"a.jsonl": b"\n".join(lines.values())} if rows else lines)
    job = db.job(folder.path, folder.name, rows=rows)

    job.run(functools.partial(function, "old"), limit=1)
    for workers in (1, 3):
        with pytest.raises(framedb.ConflictError, match=r"\(1\): it differs in prompt.*version=.*redo.*keep_results"):
            job.run(functools.partial(function, "new"), workers=workers)
    assert calls == ["old"]

    job.run(functools.partial(function, "new"), keep_results=True)
    assert calls == ["old", "new", "new", "new"]
    with pytest.raises(framedb.ConflictError, match=r"\(\d\): it differs"):  # also with nothing left to do
        job.run(functools.partial(function, "corrected"))

    for read in job.table, lambda: list(job.results()), functools.partial(job.export, tmp_path / "a.csv"):
        caplog.clear()
        read()
        assert "several functions, which differ in prompt" in caplog.text

    caplog.clear()
    job.redo(all=True)
    job.run(functools.partial(function, "new"))
    assert (job.table()["answer"].to_pylist(), caplog.text) == (["new"] * 4, "")


@pytest.mark.slow
def test_function_of_a_restored_backup_warns_its_reader(tmp_path: Path, caplog: Any) -> None:
    def backup(machine: Machine, *arguments: str | Path) -> str:
        command = [program(), "--addr", machine.addr, "backup", *arguments]
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout

    def function(prompt: str, _: Any) -> dict[str, str]:
        return {"answer": prompt}

    docs, target = tmp_path / "docs", tmp_path / "usb"
    docs.mkdir()
    target.mkdir()
    for name in "ab":
        (docs / name).write_text(name)

    with contextlib.closing(Machine()) as colleague, contextlib.closing(Machine()) as own:
        colleague.db.job(docs, "ask", include="a").run(functools.partial(function, "theirs"))
        backup(colleague, "init", target)
        name = backup(colleague, "create", docs, "--target", target).splitlines()[1].split()[0]

        own.db.job(docs, "ask", include="b").run(functools.partial(function, "ours"))
        backup(own, "restore", docs, name, "--target", target)

        job = own.db.job(docs, "ask")
        assert [result["answer"] for _, result in job.results()] == ["theirs", "ours"]
        assert caplog.text.count("several functions") == 1
