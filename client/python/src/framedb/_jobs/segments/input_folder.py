"""The folder of a job's inputs. Checkpoints record it, because two folders may share a job's name and a directory."""

from __future__ import annotations

import contextlib
import functools
import os


class InputFolder:
    """`path` is a real path or a URL in S3. It is empty for a bucket."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.is_other = functools.cache(self._is_other)

    def _is_other(self, recorded: str) -> bool:
        """Report whether a checkpoint's folder exists beside this one. Otherwise the project has only moved."""
        if not self.path or recorded == self.path:
            return False
        if self.path.startswith("s3://"):
            return recorded.startswith("s3://")  # the job's keys may not allow a look

        with contextlib.suppress(OSError, ValueError):  # either may be gone
            if os.path.samefile(recorded, self.path):  # noqa: PTH121
                return False

        try:
            with os.scandir(recorded) as entries:
                return any(entries)
        except OSError, ValueError:
            return os.path.isdir(recorded)  # noqa: PTH112 - it may be another user's
