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
    needs_all: bool = False
    """Raise ConflictError after the last result, if objects are left. It needs `warns`."""
    in_pieces: bool = True
    """That of `read_results`."""
    is_incomplete: bool = False
    """Is set after the last result, if objects are left or have failed, or if results have lost their files."""
    inputs: str = ""
    """Which objects come as a `ListedInput`: "all", "begun" or "only_begun"."""
    key: str = ""
    """With `inputs`, the stored key of the only object that is wanted."""
    scans: bool = True
    """Whether a directory is scanned first."""
    is_for_user: bool = True
    """Log the results whose files are gone, and a mixture of functions."""

    @classmethod
    def listing(cls, inputs: str, key: str = "", scans: bool = True) -> Reading:
        """Return a pass that only looks at inputs, and logs nothing."""
        return cls(warns=False, is_for_user=False, inputs=inputs, key=key, scans=scans)

    def query(self) -> Message:
        query = {} if self.scans else {"scan": "false"}
        if self.inputs:
            query |= {"inputs": self.inputs, "key": self.key}
        if self.partial:
            query["partial"] = "true"
        if self.missing_inputs:
            query["missing_inputs"] = "true"
        return query
