"""The limits of a function's description, of a batch with a wrong count, and of the inputs' metadata."""

from __future__ import annotations

import functools
from typing import Any

import pyarrow as pa
import pytest
from numbered import Numbered, answer

from framedb._jobs.function.function import describe_function
from framedb._jobs.function.function_change import other_functions
from framedb._jobs.readers.input_schema import InputSchema


def describe_with(value: Any) -> Any:
    return describe_function(functools.partial(lambda setting, _: setting, value))


def test_function_with_an_unknown_value_keeps_its_short_fingerprint() -> None:
    assert "_" not in describe_with(object())["fingerprint"]


def test_function_with_many_classes_stays_within_the_agents_limit() -> None:
    classes = [type(f"Schema{n}", (), {"__annotations__": {"label": str}}) for n in range(100)]
    assert len(describe_with(classes)["parts"]) == 64


def test_function_equals_what_an_older_package_has_hashed() -> None:
    function = {"fingerprint": "python2:a_1", "parts": {}}
    assert list(other_functions(function, ["python2:a", "python2:a_2", "python2:b"], {})) == [
        "python2:a_2",
        "python2:b",
    ]


@pytest.mark.parametrize("inputs", ["rows"], indirect=True)
def test_batch_with_a_wrong_count_goes_straight_to_single_calls(inputs: Numbered) -> None:
    def function(batch: list[Any]) -> list[Any]:
        sizes.append(len(batch))
        return [answer(batch[0])]

    sizes: list[int] = []
    inputs.fill(4)
    inputs.run(function, batch=4)
    assert sizes == [4, 1, 1, 1, 1]


def test_inputs_drop_unknown_metadata_with_a_column() -> None:
    schema = InputSchema()
    schema.add(pa.schema([("id", pa.int64()), ("geometry", pa.binary())], {b"geo": b"geometry"}))
    assert (schema.metadata(["id", "geometry"]), schema.metadata(["id"])) == ({b"geo": b"geometry"}, {})
