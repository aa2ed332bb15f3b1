"""Pairs the agent's answers with the directory's by their rows.

Two answers for one row have different hashes if their runs had other `fields`, or only one has read the row's number.
"""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Callable, Iterator

from ..._errors import Error
from ..._transport.client import Client
from ..answers.dry_run import DryRun
from ..answers.loading import saves_of
from ..inputs.row_parts import RowParts
from ..item import JobItem
from ..lines.hashtable import HashTable
from ..lines.saved_lines import digest_in, parse, with_call
from ..segments.groups import Group
from ..wire import Message


def find_rivals(
    client: Client, kind: RowParts, group: Group, item: Message, result_lines: Callable[[], Iterator[bytes]]
) -> Iterator[tuple[bytes, bytes]]:
    """Yield the agent's hash and the directory's for each row to which they give different values.

    An answer that the agent has too is no rival, because equal rows may take their answers in any order.
    """
    parts, result, known = item["parts"], item.get("result", {}), HashTable("B")

    with contextlib.suppress(Error):  # results stay readable without their tables
        saves = saves_of(JobItem(client, item, b""), parts.get("saved"), parts["version"])
        saved = (line for _, lines in saves for line in lines)
        for line in filter(None, map(parse, itertools.chain(saved, result_lines()))):
            known.set(group.digest(with_call(line, b"")), 1)
        if all(known.get(line.digest()) for line in group.lines() if line.head):  # as after a kill
            return

        dry_run = DryRun(client, item, kind, None)
        if parts.get("done") and result["user"].get("job-rows", "") == kind.options_text():
            heads = (parse(line) for line in result_lines())
        else:
            answers = dry_run.answers((), {**parts, "previous": result.get("key")})
            heads = (found.head if found else None for _, found in answers)

        for (_, rival), head in zip(dry_run.answers(group.lines(), {}), heads, strict=False):
            if not head or not rival or known.get(group.digest(rival.head.string)):
                continue
            if head.string[head.end() :] != rival.head.string[rival.head.end() :]:
                yield digest_in(head, "hash"), digest_in(rival.head, "hash")
