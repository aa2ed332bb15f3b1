"""Names the files that stand in for a picture or a video whose bytes are elsewhere."""

from __future__ import annotations

from .._errors import InvalidArgumentError

# The first bytes of a pointer file, its tool, and the command that fetches the content.
_POINTERS = (
    (b"version https://git-lfs.github.com/spec/", "Git LFS", "git lfs pull"),
    (b"/annex/objects/", "git-annex", "git annex get"),
)
_HEAD = max(len(start) for start, _, _ in _POINTERS)


def refuse_placeholder(data: bytes | memoryview) -> None:
    """Raise InvalidArgumentError for a file that is empty or a pointer. Its first bytes are enough."""
    head = bytes(data[:_HEAD])
    if not head:
        raise InvalidArgumentError("the file is empty", remedy="copy it again, or leave it out with exclude")

    for start, tool, command in _POINTERS:
        if head.startswith(start):
            raise InvalidArgumentError(f"the file is a pointer of {tool}", remedy=f"fetch its content with `{command}`")
