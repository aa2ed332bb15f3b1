"""What a reader asks of a job, and what it learns on the way."""

from __future__ import annotations

import time
from dataclasses import dataclass

from ..wire import Message

_RECENT = 60.0  # seconds for which the last scan of a run stands


@dataclass
class Reading:
    """One pass over a job's results. The options are those of `Job.results`."""

    partial: bool = False
    missing_inputs: bool = False
    warns: bool = True
    """Log what is left or has failed."""
    in_pieces: bool = True
    """That of `read_results`."""
    is_incomplete: bool = False
    """Is set after the last result, if objects are left or have failed, or if results have lost their files."""

    def query(self, last_run: float) -> Message:
        """Return the fields for a handle whose last run has ended at that time."""
        query = {"scan": "false"} if 0 <= time.time() - last_run < _RECENT else {}
        if self.partial:
            query["partial"] = "true"
        if self.missing_inputs:
            query["missing_inputs"] = "true"
        return query
