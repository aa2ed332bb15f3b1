"""What a worker makes of its agent's messages."""

from __future__ import annotations

from jobs import Folder

import framedb
from framedb._jobs import wire


def test_parser_waits_for_data_that_is_longer_than_a_line() -> None:
    data = bytes(wire.MAX_LINE)
    stream, parser = wire.encode({"op": "item"}, data), wire.Parser()

    assert parser.feed(stream[:-1]) == []
    assert parser.feed(stream[-1:]) == [({"op": "item", "bytes": len(data)}, data)]


def test_copy_of_a_partial_result_is_read_under_its_own_key(db: framedb.FrameDB, folder: Folder) -> None:
    data = bytes(2 << 20)  # too large to come with its item
    bucket = db.objects(folder.path.partition("/")[0])
    bucket.put(f"{folder.name}/copies/a", data, meta={"job-partial": "1"})

    assert folder.job.sample(1)[0].read() == data
