"""The lines of a generator's result and of an object's answers, in memory and in a temporary file."""

from __future__ import annotations

import errno
import io
import random
import tempfile
from typing import Any

import pytest

from framedb._jobs import rows


class SmallDisk(io.BytesIO):
    """A file without a buffer, on a disk that has this much room."""

    room = 0

    def write(self, data: Any) -> int:
        if self.tell() >= self.room:
            raise OSError(errno.ENOSPC, "No space left on device")
        return super().write(data[: self.room - self.tell()])


@pytest.mark.parametrize("rooms", [[0], [30_000], [1 << 30], [0, 30_000, 1 << 30]], ids=str)
def test_lines_survive_a_full_temporary_folder(monkeypatch: pytest.MonkeyPatch, rooms: list[int]) -> None:
    monkeypatch.setattr(rows, "_MAX_MEMORY", 5000)
    monkeypatch.setattr(rows, "_PIECE", 1000)
    disk, rng, kept, lines = SmallDisk(), random.Random(1), rows.Rows(), dict[int, bytes]()
    monkeypatch.setattr(tempfile, "TemporaryFile", lambda **_: disk)

    for disk.room in rooms:
        for _ in range(100 + 2 * len(lines)):
            line = rng.randbytes(rng.choice([0, 5, 1500])).hex().encode() + b"\n"
            lines[kept.add(line)] = line
            assert kept.line_at(offset := rng.choice(list(lines))) == lines[offset]

    whole = b"".join(lines.values())
    assert b"".join(iter(lambda: kept.read(7000), b"")) == whole
    if rooms[-1] > len(whole):
        assert len(whole) - len(disk.getvalue()) <= 1000
