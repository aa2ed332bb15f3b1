"""The folder of a job's inputs. Checkpoints record it, because two folders may share a job's name and a directory."""

from __future__ import annotations

import functools
import os


class InputFolder:
    """`path` is a real path or a URL in S3. It is empty for a bucket."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.is_other = functools.cache(self._is_other)

    def _is_other(self, recorded: str) -> bool:
        """Report whether a checkpoint's folder exists beside this one. Otherwise the project has only moved."""
        if recorded == self.path:
            return False
        if self.path.startswith("s3://"):
            return recorded.startswith("s3://")  # the job's keys may not allow a look

        try:
            with os.scandir(recorded) as entries:
                return any(entries) and not os.path.samefile(recorded, self.path)  # noqa: PTH121
        except (OSError, ValueError):
            return False
