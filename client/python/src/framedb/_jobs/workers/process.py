"""What a run needs of its process. Both checks come before the first call."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Iterator

from ..._errors import ConflictError, invalid

_PER_CONNECTION = 3  # descriptors: its socket, and the two ends of its bell
_PER_CALL = 4  # an input, a request to the agent, and some for the function
_PER_PREPARED = 3  # the path of an object keeps its file and its temporary folder open
_SPARE = 16
_RUNNING = "FRAMEDB_JOB_RUNNING"  # names the job that a parent runs


def reserve_descriptors(workers: int, connections: int, prepared: int) -> None:
    """Raise the soft limit of open files for these workers, and for so many objects that are prepared at once.

    Raises InvalidArgumentError if the hard one is too low for the workers.
    """
    if sys.platform == "win32" or (workers == 1 and not prepared):
        return

    import resource

    needed = _SPARE + max(_PER_CONNECTION * connections, workers)
    with contextlib.suppress(OSError):
        needed += len(os.listdir("/dev/fd"))  # noqa: PTH208

    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    soft, hard = (sys.maxsize if limit == resource.RLIM_INFINITY else limit for limit in limits)
    if needed > hard:
        remedy = "give fewer, or raise `ulimit -Hn`"
        raise invalid("workers", f"{workers} need at least {needed} open files, and the hard limit is {hard}: {remedy}")

    if (wanted := min(needed + _PER_CALL * workers + _PER_PREPARED * prepared, hard)) > soft:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, limits[1]))


@contextlib.contextmanager
def refusing_children(job: str) -> Iterator[None]:
    """Keep the children of a process pool out of their parent's job. Each would wait for the parent's inputs."""
    process = sys.modules.get("multiprocessing.process")
    is_importing_main = process and getattr(process.current_process(), "_inheriting", False)
    if is_importing_main and os.environ.get(_RUNNING) == job:
        message = "a child of a process pool has reached job.run() while it imported the main module"
        raise ConflictError(message, remedy='put the job below `if __name__ == "__main__":`')

    os.environ[_RUNNING] = job
    try:
        yield
    finally:
        with contextlib.suppress(KeyError):  # another thread's run has ended
            del os.environ[_RUNNING]
