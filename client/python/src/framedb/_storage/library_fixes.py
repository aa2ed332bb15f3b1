"""Corrects two libraries that would silently give another result for `framedb://` than for a local folder.

Neither asks the file system at the deciding step, so each gets a wrapper around one method. The wrappers change
nothing for other paths. tests/real_libraries.py shows whether a new release still has these methods.
"""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable
from typing import Any

_SCHEME = "framedb://"


def fix_loaded_libraries() -> None:
    """Wrap the methods of the libraries that the program has imported."""
    _wrap(getattr(sys.modules.get("datasets"), "DownloadManager", None), "download", _download_by_etag)
    for package in "lightning.pytorch", "pytorch_lightning":
        module = sys.modules.get(f"{package}.callbacks.model_checkpoint")
        _wrap(getattr(module, "ModelCheckpoint", None), "_find_last_checkpoints", _find_as_urls)


def _wrap(owner: object, name: str, fix: Callable[..., Any]) -> None:
    original = getattr(owner, name, None)
    if original is None or hasattr(original, "framedb_fix"):
        return

    @functools.wraps(original)
    def fixed(*arguments: Any, **options: Any) -> Any:
        return fix(original, *arguments, **options)

    fixed.__dict__["framedb_fix"] = fix
    setattr(owner, name, fixed)


def _download_by_etag(download: Callable[..., Any], manager: Any, *arguments: Any, **options: Any) -> Any:
    """`load_dataset` caches a download by its URL alone, so it would keep the bytes of a replaced object."""
    if _SCHEME in repr((arguments, options)):  # the URLs come in nested lists and dicts
        manager.download_config.use_etag = True
    return download(manager, *arguments, **options)


def _find_as_urls(find: Callable[..., Any], callback: Any, *arguments: Any, **options: Any) -> Any:
    """Lightning drops the scheme, looks for `ckpt_path="last"` on the local disk, and would train from scratch."""
    paths = find(callback, *arguments, **options)
    if getattr(getattr(callback, "_fs", None), "protocol", None) != "framedb":
        return paths
    return {_SCHEME + path.removeprefix(_SCHEME) for path in paths}
