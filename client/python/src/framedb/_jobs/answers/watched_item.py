"""Notes what a function uses of a whole file beside its bytes. When in doubt, that is everything."""

from __future__ import annotations

from typing import Any

from ..item import JobItem
from ..lines.calls import KEY, META, SOURCE, Usage

_USES: dict[str, tuple[int, ...]] = {
    **dict.fromkeys(("size", "read", "text", "numpy", "image", "__class__"), ()),
    **dict.fromkeys(("key", "name", "path", "unguarded_path", "open", "bucket", "checksum"), (KEY,)),
    **dict.fromkeys(("meta", "content_type", "value"), (META,)),
}


class WatchedItem(JobItem):
    """Stands for an item. Methods run on the item itself, so their own use of its key does not count."""

    def __init__(self, item: JobItem, usage: Usage) -> None:
        object.__setattr__(self, "_watch", (item, usage))

    def __getattribute__(self, name: str) -> Any:
        item, usage = object.__getattribute__(self, "_watch")
        value = getattr(item, name)

        if name == "source" and value is item:
            return self
        if name == "source":
            usage.note(SOURCE)
            return WatchedItem(value, usage)

        for what in _USES.get(name, (KEY, META, SOURCE)):
            usage.note(what)
        return value

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(object.__getattribute__(self, "_watch")[0], name, value)
