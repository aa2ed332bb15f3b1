"""What a reader asks of a job, and what it learns on the way."""

from __future__ import annotations

from dataclasses import dataclass

from ..wire import Message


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

    def query(self) -> Message:
        query = {}
        if self.partial:
            query["partial"] = "true"
        if self.missing_inputs:
            query["missing_inputs"] = "true"
        return query
