"""program.py NAME does what users' programs do, and fails unless frames and files come without a copy.

NAME is that of the job and the source that it creates.
"""

import sys
from pathlib import Path

import framedb


def measure(item: framedb.JobItem) -> int:
    """Return the size of an object, which must be the bucket's own file if it is the large one."""
    if item.key == "inbox/large":
        assert Path(item.unguarded_path).is_symlink(), "the object is a copy"

        # The containers do not see the agent's files. On a server, another user does.
        assert Path(item.path).is_symlink() == (name == "as-nobody"), "the path is of the wrong kind"
    return Path(item.path).resolve().stat().st_size


name = sys.argv[1]
with framedb.connect(retry_for=120) as db:
    with db.consume("gate") as frames:
        for _ in range(5):
            (frame,) = frames.take(1, timeout=120)
            assert (frame.width, frame.height) == (640, 360)
        mappings = Path("/proc/self/maps").read_text().splitlines()
        assert any("memfd" in line and "outbox" not in line for line in mappings), "the frames are copies"

    assert db.job("archive/inbox/", name).run(measure).stored > 0

    # A container does not see the linked folder, and gets its files from the agent.
    linked = db.job("corpus/docs/", name)
    linked.run(lambda item: len(Path(item.path).read_bytes().split()))
    assert dict(linked.results()) == {"docs/large": 300000, "docs/small": 2}

    db.map(name)
    key = db.put(name, {"1x1": b"the frame"})
    assert bytes(db.get(key).data) == b"the frame"
