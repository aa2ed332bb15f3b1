"""Jobs: a function processes the objects of a folder, and its results are stored beside them."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import logging
import numbers
import os
import shlex
import time
from collections.abc import AsyncIterable, Awaitable, Callable, Generator, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal, get_args, overload

from .._errors import ConflictError, Error, NotFoundError, invalid
from .._transport import temporary
from .._transport.client import Client, path
from .._values import whole_number
from .bar import printable
from .caveats import forget_caveats
from .chain import first_key, warn_of_earlier_steps
from .directory import Directory, check_exists, checkpoint_root, existing_bucket, names_directory, suggesting_directory
from .function.fingerprint import fingerprint
from .item import JobItem
from .readers.reading import Reading
from .readers.results import SCAN_WAIT, ListedInput, read_results, read_sample, warn_of_mixture
from .s3 import S3Source
from .sources import join_source
from .starter import BROKEN, tell_starter
from .wire import MAX_BATCH, Message

if TYPE_CHECKING:
    from .executor.parts import PartKind
    from .readers.last_run import LastRun
    from .readers.result_rows import Result, ResultRows
    from .sync.checkpoint_dir import CheckpointDir

Kind = Literal["image", "video", "audio", "table"]

_log = logging.getLogger("framedb")

_MAX_SAMPLE = 10_000
_MAX_TIMEOUT = 365 * 24 * 3600  # seconds
_MAX_WORKERS = 1024  # each is a connection
_MAX_CRASHES = 3  # as in the agent
_MAX_LIMIT = 1_000_000_000


class _DefaultVersion(str):
    """A version that the program has not given."""

    __slots__ = ()


DEFAULT_VERSION: str = _DefaultVersion("1")


@dataclass(frozen=True)
class JobCounts:
    """The objects of a job, over all its workers and runs.

    `stored` counts the results of this call of `run`, without those of a connection that was lost. `reused`
    counts the linked files that it has found to have other times and the same bytes. `earlier_left` and
    `earlier_failed` count the objects that have not reached this job, because an earlier step has no result for them.
    `restored` counts the answers for files, rows or frames that have come from checkpoints. Equality ignores it.
    """

    done: int = 0
    left: int = 0
    failed: int = 0
    stored: int = 0
    reused: int = 0
    earlier_left: int = 0
    earlier_failed: int = 0
    restored: int = dataclasses.field(default=0, compare=False)

    def __repr__(self) -> str:
        usual = ("done", "left", "failed", "stored")
        shown = [f"{name}={count!r}" for name, count in dataclasses.asdict(self).items() if count or name in usual]
        return f"JobCounts({', '.join(shown)})"


@dataclass(frozen=True)
class JobFailure:
    """Why an object has no result. `node` is where its last attempt ran, and `time` is in RFC 3339."""

    key: str = ""
    message: str = ""
    traceback: str = ""
    bucket: str = ""
    node: str = ""
    time: str = ""
    crashes: int = 0
    """How many workers have died while they processed it."""
    row: int | None = None
    """The number of a row that has failed. Only `Job.failures` gives single rows."""


@dataclass(frozen=True)
class JobParts:
    """The rows or frames of a job, as its `unit` says. `left` is `estimated` until all objects have been read."""

    unit: str = ""
    done: int = 0
    left: int = 0
    failed: int = 0
    estimated: bool = False
    seconds_left: float | None = None
    """At the workers' present rate, or None if that is unknown."""


@dataclass(frozen=True)
class JobWork:
    """An object that a worker has been processing for some `seconds`."""

    key: str
    bucket: str
    node: str
    seconds: float


@dataclass(frozen=True)
class JobStatus:
    """The state of a job. `in_work` and `failures` have the first objects of their kind."""

    version: str = ""
    done: int = 0
    left: int = 0
    failed: int = 0
    workers: int = 0
    counting: bool = False
    """True while not all objects have been counted."""
    paused: str = ""
    """What holds the job up, such as a full disk."""
    read_locally: int = 0
    """The done objects whose worker ran on their node."""
    read_remotely: int = 0
    in_work: Sequence[JobWork] = ()
    failures: Sequence[JobFailure] = ()
    unreachable: Sequence[str] = ()
    """The buckets of a set whose objects are missing from the counts."""
    earlier_left: int = 0
    """The objects that an earlier step of the job's chain has not processed yet."""
    earlier_failed: int = 0
    earlier_job: str = ""
    """The first step that lacks results."""
    left_out: str = ""
    """What the folder has beside the job's objects, such as "200 .xml, 10 symbolic links"."""
    stopped: str = ""
    """Why the last run has stopped a worker as broken, while objects are left and no worker runs."""
    parts: JobParts | None = dataclasses.field(default=None, compare=False)
    """The rows or frames, once a worker has counted some. Equality ignores it."""


class JobFailedError(Error):
    """Objects of a job have failed, or this worker was stopped because it seems to be broken.

    `counts` are those of the whole job, and `failures` has the first causes. `traceback` is that of a stopped
    worker's last failure, and otherwise empty.
    """

    __module__ = "framedb"  # for tracebacks
    code = "job_failed"
    counts = JobCounts()
    failures: Sequence[JobFailure] = ()
    traceback = ""

    def __reduce__(self) -> tuple[Any, ...]:
        return *super().__reduce__(), self.__dict__


class WorkerBroken(JobFailedError):  # noqa: N818
    """The worker was stopped, because its function fails for every object. A new process may succeed.

    The objects that it has failed count as left.
    """

    __module__ = "framedb"


class Job:
    """The processing of a folder, returned by `framedb.job`. It can be pickled.

    With `checkpoint_dir`, a file takes a saved answer for equal bytes. Once a call of the run has used an item's key,
    name, path or `open`, later answers also depend on the key. The same goes for its metadata and its `source`. Files
    that the function opens by itself are not tracked.

    A row takes a saved answer for equal fields, and a frame for the same video and position. Each answer passes to
    one row only. To split a table without new calls, remove the original, and give no piece its name.

    If the agent and the directory have different answers, a run or a reader warns. It replaces the agent's result
    only if that is older and was made with checkpoints. To take the directory's answers in any other case, first call
    `remove` with an empty `checkpoint_dir`.

    A reader first restores what the agent lacks, which needs the role `writer`. The directory may be read-only. If
    the agent lacks the job, and the directory has several versions, the reader needs `version`.
    """

    name: str
    folder: str
    _client: Client

    directory = ""
    """The real path, for a job on a directory, or the URL in S3. For a file or a pattern, it is their directory."""
    _files = ""  # the pattern of a job on a file or a pattern, and of its later steps
    kind: Kind | None = None
    _checkpoint_root = ""
    _selected_fields: tuple[str, ...] | None = None
    _earlier_step: Job | None = None
    _done_after_trial = 0
    _last_run: LastRun | None = None
    _has_finished = False  # by this handle's last run. Objects that arrive later do not undo that
    _has_version = _has_parts = False
    _s3: S3Source | None = None
    _first_step: Job | None = None  # of a later step

    def __init__(
        self,
        client: Client,
        folder: str | os.PathLike[str] | Job | S3Source,
        name: str,
        version: str | int,
        include: str | Sequence[str],
        exclude: str | Sequence[str] = (),
        kind: Kind | None = None,
        checkpoint_dir: str | os.PathLike[str] | None = None,
    ) -> None:
        if not isinstance(folder, (Job, S3Source)) and not names_directory(folder):
            _check_folder(folder)
        if not isinstance(name, str) or not name or "." in name or "/" in name:
            raise invalid("name", f'{name!r:.100} is not the name of a job: give letters, digits, "-" and "_"')
        if not isinstance(version, (str, int)) or version == "":
            raise invalid("version", f'{version!r:.100} is not a version: give a text, such as "minilm-2"')
        if kind is not None and kind not in get_args(Kind):
            raise invalid("kind", f'{kind!r:.100} is not a kind of file: give "image", "video", "audio" or "table"')

        self.name, self.version, self.kind = name, str(version), kind
        self._has_version = not isinstance(version, _DefaultVersion)
        self.include, self.exclude = _patterns("include", include), _patterns("exclude", exclude)

        self._earlier_step = folder if isinstance(folder, Job) else None
        self._checkpoint_root = self._choose_checkpoints(checkpoint_dir, folder)
        try:
            self._locate(client, folder)
        except Error as e:
            if not (self._checkpoint_root and temporary.helps(e)):
                raise
            self._locate(Client(client.settings.for_temporary_agent()), folder)

    def _choose_checkpoints(self, given: str | os.PathLike[str] | None, folder: object) -> str:
        if given is not None:
            return checkpoint_root(given)
        return folder._checkpoint_root if isinstance(folder, Job) else ""

    def _checkpoints(self) -> CheckpointDir | None:
        if not self._checkpoint_root:
            return None

        from .sync.agent_job import AgentJob
        from .sync.checkpoint_dir import CheckpointDir

        first_folder = first_key((self._first_step or self).folder.rstrip("/") + "/")
        kind = self._part_kind()
        noun = kind.noun if kind else "file"
        agent = AgentJob(self._client, self._path, self._scope(), first_folder, self.directory, noun)
        return CheckpointDir(self._checkpoint_root, self.name, agent, kind, self._hello().get("frames"))

    def _has_checkpoints(self) -> bool:
        if not self._checkpoint_root:
            return False

        from .segments.version_folder import saved_versions

        return bool(saved_versions(self._checkpoint_root, self.name))

    def _restore(self, missing_inputs: bool = False, only_new_job: bool = False) -> None:
        """Give the agent the results that the checkpoints of this step and of the earlier ones have."""
        if not (checkpoints := self._checkpoints()):
            return

        from .sync.restore import Restorer

        if self._earlier_step:
            with contextlib.suppress(NotFoundError):  # this step then has no inputs
                self._earlier_step._restore(missing_inputs, only_new_job and checkpoints.agent.exists())

        restorer = Restorer(checkpoints, self._hello(), self._has_version, self._prefix, self._done_after_trial)
        with self._explaining():
            restorer.restore(missing_inputs, only_new_job)

    def _folder_of_inputs(self) -> str:
        """Return what the stored key of an input has before its relative key."""
        if earlier := self._earlier_step:
            return f"results/{earlier.name}/{earlier._folder_of_inputs()}"
        return self.folder and self.folder.removesuffix("/") + "/"

    def _locate(self, client: Client, folder: str | os.PathLike[str] | Job | S3Source) -> None:
        self._client = client
        if isinstance(folder, Job):
            self.directory, self._client, self._s3 = folder.directory, folder._client, folder._s3
            self._first_step, self._files = folder._first_step or folder, folder._files
            bucket, self.folder = vars(folder).get("bucket", ""), f"results/{folder.name}/{folder._prefix}"
        elif isinstance(folder, S3Source):
            self._s3, self.directory, bucket, self.folder = folder, folder.url, "", Directory.folder
        elif names_directory(folder):
            self.directory, bucket, self.folder, self._files = dataclasses.astuple(Directory.of_source(client, folder))
        else:
            bucket, _, self.folder = str(folder).partition("/")

        if bucket:
            self.bucket = bucket

    @functools.cached_property
    def bucket(self) -> str:
        """The bucket or the set. A directory gets its bucket from `run`, `sample` or this attribute."""
        if self._s3:
            return self._s3.bucket(create=True, reads_inputs=True)
        return Directory.find(self._client, self.directory, create=True, files=self._files).bucket

    def _existing_bucket(self) -> str:
        """Return `bucket` for a reader, which creates one only to restore checkpoints."""
        if "bucket" not in vars(self) and self._s3:
            self.bucket = self._s3.bucket(create=self._has_checkpoints(), reads_inputs=False)
        elif "bucket" not in vars(self) and not self._has_checkpoints():
            self.bucket = existing_bucket(self._client, self.directory, self._files, self._checkpoint_root)
        return self.bucket

    @functools.cached_property
    def _path(self) -> str:
        return path("jobs", self._existing_bucket(), self.name)

    @overload
    def run(
        self,
        function: Callable[[JobItem], Any],
        *,
        batch: None = None,
        workers: int = ...,
        follow: bool = ...,
        timeout: float | None = ...,
        prefetch: bool = ...,
        limit: int | None = ...,
        shard: tuple[int, int] | None = ...,
        max_outage: float | None = ...,
        errors: Literal["raise", "warn"] = ...,
        keep_results: bool = ...,
    ) -> JobCounts: ...

    @overload
    def run(
        self,
        function: Callable[[list[JobItem]], Iterable[Any] | Awaitable[Iterable[Any]] | AsyncIterable[Any]],
        *,
        batch: int,
        workers: int = ...,
        follow: bool = ...,
        timeout: float | None = ...,
        prefetch: bool = ...,
        limit: int | None = ...,
        shard: tuple[int, int] | None = ...,
        max_outage: float | None = ...,
        errors: Literal["raise", "warn"] = ...,
        keep_results: bool = ...,
    ) -> JobCounts: ...

    @overload
    def run(
        self,
        function: Callable[[Any], Any],
        *,
        batch: int | None = ...,
        prepare: Callable[[JobItem], Any],
        prepare_workers: int | None = ...,
        workers: int = ...,
        follow: bool = ...,
        timeout: float | None = ...,
        prefetch: bool = ...,
        limit: int | None = ...,
        shard: tuple[int, int] | None = ...,
        max_outage: float | None = ...,
        errors: Literal["raise", "warn"] = ...,
        keep_results: bool = ...,
    ) -> JobCounts: ...

    def run(
        self,
        function: Callable[[Any], Any],
        *,
        batch: int | None = None,
        prepare: Callable[[Any], Any] | None = None,
        prepare_workers: int | None = None,
        workers: int = 1,
        follow: bool = False,
        timeout: float | None = None,
        prefetch: bool = True,
        limit: int | None = None,
        shard: tuple[int, int] | None = None,
        max_outage: float | None = None,
        errors: Literal["raise", "warn"] = "raise",
        keep_results: bool = False,
    ) -> JobCounts:
        """Call a function for each object that has no result, and store what it returns.

        The function runs in this thread, and gets a `JobItem`. With `batch`, it gets a list of up to that many, and
        returns a list or a table as long. It may return None, bytes, a string, a file or `Path`, what JSON can hold,
        arrays and tensors, also within dicts and lists, or a table of pyarrow, pandas or polars. Dataclasses and
        pydantic's models count as dicts. Without `batch`, it may be a generator of dicts, each of which is a row.

        `workers` calls run at the same time, each in a thread. Those of an `async def` are tasks of one event loop.

        `prepare` gets each item first, in other threads and ahead of the calls. The function then gets its values
        instead of the items. Decode there, so that a model does not wait. `prepare_workers` is the number of those
        threads, by default the cores that the process may use. An item whose `prepare` fails leaves its batch.

        `prepare` must be safe to call from several threads, and has `timeout` too. Memory holds its values for about
        three batches. Call APIs in the function, because a refusal in `prepare` counts as an ordinary error.

        An `async def` runs in an event loop of FrameDB, so create a client that binds itself to a loop within the
        function. Read a large file with `await asyncio.to_thread(item.read)`. A function that starts a process pool
        needs the job below `if __name__ == "__main__":`.

        Any number of programs may call this at the same time. It returns when the objects of its start are done.
        With `follow`, it goes on with the objects that arrive later. `timeout` is the seconds that one object may take.

        With `prefetch=False`, no large object is fetched ahead, so `item.open()` transfers only what is read.
        `limit` makes a trial: it processes at most that many objects, keeps their results, and returns with work left.
        `shard=(i, n)` processes and counts one of `n` disjoint parts of the objects, where `i` is from 0 to `n - 1`.
        Machines without a common agent can thus share a job, and meet in its `checkpoint_dir`.

        If the job's version has results of another function, the run stops before its first call. `keep_results` keeps
        those, and processes the other objects. Give it also if the function reads a value that differs in each run.

        That comparison covers the code of the function and of `prepare`, your own helpers and classes, and the plain
        values that they read. It leaves out comments, installed libraries, files and environment variables. It also
        leaves out objects such as models, variables that the function changes, and values whose names mark a secret.

        An exception fails its object, after three attempts. A refusal, such as the status 429, 503 or 529, is no
        attempt, and the run slows down until those are rare. While all calls fail, the run pauses, and no object fails.
        It stops after `max_outage` seconds of that, by default 120. If you give those, they also apply at the start.
        Ctrl-C and SIGTERM keep the finished results. With `workers`, they also wait for the calls in progress.

        Any exception counts, also a library's panic, but `SystemExit` and `KeyboardInterrupt` end the worker. A file
        that `image`, `numpy` or `text` cannot decode fails at once. With `follow`, a failed object is tried again for
        a day. `timeout` interrupts Python code and blocking calls in the main thread, and cancels a task. It
        interrupts neither another thread nor a computation within a library.

        Raises JobFailedError at the end if objects have failed, WorkerBroken if the function does not work any more,
        NotFoundError (there is no such bucket or folder), ConflictError (the name is in use, the version is superseded,
        or the function has changed) and UnavailableError. With `errors="warn"`, it logs failed objects instead, and
        returns the counts.
        """
        from .executor.preparation import Preparer
        from .function.function import describe_function
        from .run import Run
        from .workers.threads import work

        if not callable(function):
            raise invalid("function", f"{function!r:.100} cannot be called: give a function that takes an item")
        if prepare is not None and not callable(prepare):
            raise invalid("prepare", f"{prepare!r:.100} cannot be called: give a function that takes one input")
        if errors not in ("raise", "warn"):
            raise invalid("errors", f'{errors!r:.100} is not known: give "raise", or "warn" to log the failures')
        if prepare_workers is not None:
            if prepare is None:
                raise invalid("prepare_workers", "it counts the threads of prepare=: give that too, or use workers=")
            prepare_workers = whole_number("prepare_workers", prepare_workers, 1, _MAX_WORKERS)

        hello = self._hello()
        hello["follow"] = bool(follow)
        if batch is not None:
            hello["batch"] = whole_number("batch", batch, 1, MAX_BATCH)
        if timeout is not None:
            hello["timeout_ms"] = _milliseconds("timeout", timeout)
        if max_outage is not None:
            hello["max_outage_ms"] = _milliseconds("max_outage", max_outage)
        if shard is not None:
            hello["shard"] = _shard(shard)
        if limit is not None:
            limit = whole_number("limit", limit, 1, _MAX_LIMIT)
        hello["fingerprint"] = fingerprint(function)
        hello["function"] = describe_function(function, prepare, self._selected_fields)
        if self._checkpoint_root:
            hello["checkpoint_dir"] = True
        if not prefetch:
            hello["no_prefetch"] = True

        workers = whole_number("workers", workers, 1, _MAX_WORKERS)
        target, kind = path("jobs", self.bucket, self.name, "work"), self._part_kind()
        if self._has_checkpoints():
            target += "?checkpoints=true"
        preparer = None if prepare is None else Preparer(prepare, prepare_workers)
        run = Run(self._client, target, self.name, hello, function, self._prefix, workers, limit, kind, preparer)
        run.keeps_results = bool(keep_results)
        forget_caveats()
        began = time.monotonic()
        with self._explaining(reads_inputs=True):
            checkpoints = self._checkpoints()
            end = checkpoints.serve(run, hello["function"], work) if checkpoints else work(run)
        if run.trial and run.trial.left <= 0:
            end = self._end_of_trial(end, list(run.trial.failures.values()))

        counts = _from_json(
            JobCounts, end.get("progress") or {}, stored=end.get("stored", 0), restored=end.get("restored", 0)
        )
        self._done_after_trial = counts.done if limit else 0
        self._has_finished = not (shard or counts.left or counts.earlier_left)
        self._last_run = None
        if self.directory and counts.done and not self._s3:
            self._note_run(counts, time.monotonic() - began, shard[1] if shard else 1)

        warn_of_earlier_steps(self.name, end.get("progress") or {}, self._status_command_for_any())
        if left_out := (end.get("progress") or {}).get("left_out"):
            _log.warning("job %s left out: %s", printable(self.name), printable(left_out))
        if shard and self._has_parts and "progress" in end and counts == JobCounts():
            note = "job %s: the shard %s has no file: a table or a video falls into one shard, so split a large one"
            _log.warning(note, self.name, shard)
        self._note_last_scan(end.get("progress") or {})
        if end.get("message") or (counts.failed and errors == "raise"):
            raise self._failed(counts, end)
        if counts.failed:
            _log.warning("%s", self._failed(counts, end))
        return counts

    def _note_run(self, counts: JobCounts, seconds: float, shards: int) -> None:
        from .readers.last_run import LastRun

        self._last_run = LastRun(self._client, f"{self._path}/results", self._selection(), self.directory, counts.done)
        self._last_run.remember(shards * (counts.done + counts.left + counts.failed), seconds)

    def _note_last_scan(self, progress: Message) -> None:
        """Name the files that have come or gone."""
        for line in progress.get("drift", "").splitlines():
            _log.warning("job %s: %s", printable(self.name), printable(line))

    def _end_of_trial(self, end: Message, failures: list[Message]) -> Message:
        """Complete the counts. The agent takes a trial's failures for left, because they have had only one attempt."""
        progress = end.get("progress")
        if progress and not progress.get("counting") and not failures:
            return end

        status = self._request("GET", "")
        stored = {failure["key"]: failure for failure in status.get("failures") or ()}
        own = [{**failure, "key": self._prefix + failure["key"]} for failure in failures]
        own = [failure for failure in own if failure["key"] not in stored]

        failed = min(len(own), status["left"])
        progress = {**status, "left": status["left"] - failed, "failed": status["failed"] + failed}
        return {**end, "progress": progress, "failures": [*own, *stored.values()][:10]}

    def sample(self, n: int = 10) -> list[JobItem]:
        """Return up to `n` of the job's objects as a sample. It stores nothing, and creates no job.

        They are spread over the folder, and the same each time. Links are scanned first. Raises NotFoundError if
        there are none.
        """
        return self._sample(n, {})

    def _sample(self, n: int, fields: Message) -> list[JobItem]:
        query = {"n": whole_number("n", n, 1, _MAX_SAMPLE), "folder": self.folder, **self._selection(), **fields}
        with self._explaining(reads_inputs=True):
            items = read_sample(self._client, path("jobs", self.bucket, self.name, "sample"), query, self._prefix)

        for item in items:
            item._s3 = self._s3
        return items

    @property
    def _prefix(self) -> str:
        """The beginning of the stored keys that programs do not see."""
        return self.folder if self.directory else ""

    @property
    def _source(self) -> str:
        """The path of the directory, the file or the pattern. It is empty for a bucket."""
        return join_source(self.directory, self._files)

    def _status_command(self) -> str:
        return f"{self._status_command_for_any()} {self.name}"

    def _status_command_for_any(self) -> str:
        flag = "" if self.directory else self._client.settings.addr_flag
        return f"framedb job status {printable(shlex.quote(self._source or self.bucket))}{flag}"

    def _explaining(self, reads_inputs: bool = False) -> contextlib.AbstractContextManager[None]:
        """Return the context of a request, which explains a directory that is gone or was taken for a bucket."""
        if not self.directory:
            return suggesting_directory(self._client, f"{self.bucket}/{self.folder}".removesuffix("/"))

        if self._s3 and reads_inputs:
            return self._s3.lending()
        if self._s3:
            self._s3.connect(reads_inputs=False)
        elif reads_inputs:
            check_exists(self.directory)
        return contextlib.nullcontext()

    def _about_next_run(self) -> str:
        if self._has_parts:
            return "partial=True reads their good parts. The next run tries only the parts that have failed."
        return "The next run tries them again."

    def _failed(self, counts: JobCounts, end: Message) -> JobFailedError:
        failures = _failures(end, self._prefix)
        causes = [f"  {printable(failure.key)}: {printable(failure.message)}" for failure in failures]
        trace = failures[0].traceback if failures else ""

        if reason := end.get("message"):
            tell_starter(BROKEN)
            lines = [f"job {self.name} has stopped this worker: {printable(reason)}", *causes]
        else:
            total = counts.done + counts.left + counts.failed
            lines = [f"job {self.name}: {counts.failed} of {total} objects failed:", *causes]
            if counts.failed > len(failures):
                lines.append(f"  and {counts.failed - len(failures)} more")
            lines.append(f"{self._about_next_run()} For the causes: {self._status_command()}")
            if any(failure.crashes >= _MAX_CRASHES for failure in failures):
                lines.append("An object that has killed its workers is tried again only after job.retry().")
            trace = ""

        kind = WorkerBroken if reason else JobFailedError
        error = kind("\n".join([*lines, *map(printable, trace.splitlines())]))
        error.counts, error.failures, error.traceback = counts, failures, trace
        return error

    @overload
    def results(
        self, *, with_bucket: Literal[False] = False, partial: bool = False, missing_inputs: bool = False
    ) -> Iterator[tuple[str, Any]]: ...

    @overload
    def results(
        self, *, with_bucket: Literal[True], partial: bool = False, missing_inputs: bool = False
    ) -> Iterator[tuple[str, str, Any]]: ...

    def results(
        self, *, with_bucket: bool = False, partial: bool = False, missing_inputs: bool = False
    ) -> Iterator[tuple[Any, ...]]:
        """Yield the key of each input that has a result, and what the function has returned for it.

        Only results of the present inputs that this handle selects, and of the job's present version count. They
        come in the order of the keys, bucket by bucket. The stream resumes if an agent fails. Raises NotFoundError if
        the job has never run. With `checkpoint_dir`, it first restores the results that the agent lacks.

        The buckets of a set may have the same keys. `with_bucket` yields the bucket, the key and the result.

        After the last result, it raises ConflictError if objects are left, unless `partial` is true or this handle has
        run the job to its end. Without `partial`, it logs a warning for any object without a result. With rows or
        frames, `partial` also gives all that is saved for the unfinished objects, also during a run.

        A value comes back as the function has returned it, with some exceptions. A tuple or a generator becomes a
        list, and a dataclass or a pydantic model a dict. A date becomes a text in ISO 8601, and a tensor a numpy
        array.

        A directory is scanned first. Results whose files are gone are left out with a warning.
        `missing_inputs=True` includes them.
        """
        from .._encoding.forms import decode_result

        reading = Reading(partial, missing_inputs, warns=not partial, needs_all=not partial, in_pieces=False)
        for bucket, key, content_type, data in self._read_results(reading):
            result = decode_result(key, content_type, data)
            yield (bucket, key, result) if with_bucket else (key, result)

    def table(
        self,
        columns: Sequence[str] | None = None,
        *,
        inputs: bool = False,
        partial: bool = False,
        missing_inputs: bool = False,
    ) -> Any:
        """Return the results as a `pyarrow.Table`, whose column `key` has the keys of the inputs.

        A dict gives one row, with a column for each field. Arrays become lists. A table and a generator give all their
        rows. A NamedTuple and a Series give their names, and `label, score` the columns `value_0` and `value_1`.
        Any other result is in the column `value`. A result's own field `key` is named `result_key`.
        `columns` selects fields. Numbers widen, and empty results take the type of the others.

        A job with `fps` has a row for each frame, with its `position` in seconds. The flags are as in `results`.
        A job on another job's results also has `first_key`, the key of the object with which that chain began.

        For a set of buckets, the column `bucket` names the member, and a field `bucket` is named `result_bucket`.
        Objects that are left or have failed count as in `results`.

        With rows, `inputs=True` gives every input row in its order: its own columns, those of its answer, and then
        `key` and `row`. A row without an answer has empty cells there, and a failed one has its cause in `error`.
        """
        from .readers.table import join, table_of

        if _wants_inputs(inputs):
            return table_of(self._input_rows(Reading(missing_inputs=missing_inputs), columns))

        results = self._read_results(Reading(partial, missing_inputs, needs_all=not partial))
        return join(results, self._existing_bucket(), columns, files=bool(self.directory))

    def export(
        self,
        path: str | os.PathLike[str],
        columns: Sequence[str] | None = None,
        *,
        inputs: bool = False,
        partial: bool = False,
        missing_inputs: bool = False,
        flatten: bool = False,
        escape_formulas: bool = True,
    ) -> int:
        """Write the results to a file that ends with .csv, .parquet or .jsonl, and return the number of rows.

        The rows are those of `table`, except that a list of dicts gives a row for each. `flatten` gives each field of a
        nested dict a column, such as `box.xmin`. In CSV, other nested values are JSON, and a text that a spreadsheet
        would compute gets an apostrophe before it, unless `escape_formulas` is false. In Parquet, vectors of one
        length are fixed-size lists. Only Parquet needs pyarrow.

        In CSV and JSON lines, NaN and infinity count as missing, and bytes that are not UTF-8 are in Base64 after
        "base64:". A CSV file that is not ASCII begins with a byte-order mark. CSV and Parquet need room for a
        temporary file beside the target.

        Memory does not grow with the results. Missing directories are created, and the file is replaced when it is
        complete. Objects that are left or have failed count as in `table`. If there is no row then, an existing file
        stays, and it raises ConflictError.

        A path that ends with a slash gets a file for each result, such as `masks/2026/a.jpg.png`, and their number is
        returned. It deletes nothing. Raises InvalidArgumentError for a file that would be an input of the job.
        """
        from .readers.export_files import refuse_url
        from .readers.export_job import JobExport

        refuse_url(path)
        self._restore(missing_inputs, only_new_job=True)  # only an agent that has the job can tell its inputs

        bucket, first = self._existing_bucket(), self._first_step or self
        export = JobExport(
            self._client,
            self._path,
            bucket,
            self.directory,
            first.folder,
            first._selection(),
            first._list_inputs,
            self._read_results,
        )

        reading = Reading(partial, missing_inputs)
        if _wants_inputs(inputs):
            return export.write_inputs(path, self._input_rows(reading, columns, flatten), reading, escape_formulas)

        reading.needs_all = not partial
        return export.write(path, columns, reading, flatten, escape_formulas)

    def _input_rows(self, reading: Reading, columns: Sequence[str] | None, flatten: bool = False) -> ResultRows:
        raise invalid("inputs", "only the rows of tables have columns: give framedb.job rows=True, or leave it out")

    def failures(self) -> Iterator[JobFailure]:
        """Yield each failed object with its cause, in the order of the keys. A job on rows yields each failed row.

        It also works during a run, and after an interrupted one. Raises NotFoundError if the job has never run.
        """
        from .readers.unfinished import failures_of

        kind = self._part_kind()
        for listed in self._list_inputs(Reading.listing("only_begun")):
            yield from (_from_json(JobFailure, fields) for fields in failures_of(listed, kind))

    def status(self) -> JobStatus:
        """Return the counts, the objects in work and the first failures. Raises NotFoundError."""
        self._restore(only_new_job=True)
        fields = self._request("GET", "")
        in_work = [
            JobWork(work["key"].removeprefix(self._prefix), work["bucket"], work["node"], work["running_ms"] / 1000)
            for work in fields.get("in_work") or ()
        ]
        if parts := fields.get("parts"):
            fields["parts"] = _from_json(JobParts, parts, seconds_left=parts.get("left_ms", 0) / 1000 or None)

        unreachable = tuple(fields.get("unreachable") or ())
        return _from_json(
            JobStatus, fields, in_work=tuple(in_work), failures=_failures(fields, self._prefix), unreachable=unreachable
        )

    def retry(self, *, version: str | int | None = None) -> int:
        """Let all failed objects be tried again, also those that have killed their workers. Return their number.

        With `version`, the job goes back to that superseded version.
        """
        body = {} if version is None else {"version": str(version)}
        return int(self._request("POST", "/retry", body)["failures"])

    def redo(self, keys: Iterable[str | tuple[str, int]] | None = None, *, all: bool = False) -> int:
        """Delete the results of these inputs, so that the next run computes them again. Return their number.

        The keys are those of `results` and `table`. `all=True` takes all results, and an empty list none.
        With rows, a pair of a key and a row deletes only the answer of that row, which counts as one.
        Raises NotFoundError, and changes nothing, if a key is not one of the job's inputs.

        With checkpoints, it also cancels every saved answer that matches those inputs, on each machine that uses the
        directory. It may miss the rows and frames that a running worker has answered in the last 10 s. If the
        directory is lost, give the job an empty one.
        """
        if (keys is None) != bool(all):
            raise invalid("keys", "give either the keys of the inputs, or all=True")

        whole, rows = _keys(() if keys is None else keys, self._prefix)
        body = {"all": True} if keys is None else {"keys": whole}
        return self._redo_rows(body, rows) if rows else self._redo(body)

    def _redo_rows(self, body: Message, rows: dict[str, set[int]]) -> int:
        raise invalid("keys", "only a job with rows=True takes pairs of a key and a row: give keys alone")

    def _redo(self, body: Message) -> int:
        if checkpoints := self._checkpoints():
            self._restore(missing_inputs=True, only_new_job=True)
            return int(checkpoints.redo(body)["results"])

        return int(self._request("POST", "/redo", body)["results"])

    def prune(self, *, force: bool = False) -> int:
        """Delete the results of deleted inputs and the outdated ones of failed inputs. Return their number.

        A missing mount looks like deleted files, so the results of linked files stay unless `force` is true.

        It also deletes the saved answers of other versions and of finished videos, so going back to a version then
        repeats their calls. It never touches `checkpoint_dir`.
        """
        changed = self._request("POST", "/prune", force=force)
        if kept := changed.get("kept"):
            advice = "if no mount is missing, delete them with force=True"
            logging.getLogger("framedb").warning("kept %d results of linked files that are gone: %s", kept, advice)
        return int(changed["results"])

    def remove(self) -> int:
        """Delete the job with all its results and checkpoints, and return the number of results. The inputs stay.

        A job on a file or a pattern deletes only what belongs to its files. The checkpoints of another folder stay.
        """
        if checkpoints := self._checkpoints():
            if checkpoints.is_shared():  # only the agent knows which files are the handle's
                self._restore(missing_inputs=True, only_new_job=True)
                return int(checkpoints.remove_own()["results"])
            return int(checkpoints.remove()["results"])
        return int(self._request("DELETE", "")["results"])

    def _read_results(self, reading: Reading) -> Generator[tuple[str, str, str, bytes]]:
        has_saves = self._has_parts and self.folder.rstrip("/") != "recordings"
        reading.inputs = "begun" if reading.partial and has_saves else ""
        return self._read_after_run(reading, self._last_run) if self._last_run else self._read(reading)

    def _read_after_run(self, reading: Reading, last_run: LastRun) -> Generator[Result]:
        """Give the results of the run if there are no others, and all its inputs have vanished."""
        last_run.look(is_lazy=True)
        keys = set() if reading.missing_inputs else last_run.vanished()

        with contextlib.closing(self._read(dataclasses.replace(reading, warns=False, is_for_user=False))) as present:
            is_needed = bool(keys) and next(present, None) is None
        if not is_needed:
            yield from self._read(reading)
            return

        if reading.is_for_user:
            note = "job %s: all files of its last run are gone (%d), so these are their results: %s"
            _log.warning(note, self.name, len(keys), "another program needs missing_inputs=True for them")
        reading.missing_inputs = True
        yield from (result for result in self._read(reading) if result[1] in keys)

    def _list_inputs(self, reading: Reading) -> Iterator[ListedInput]:
        return self._read(reading)

    def _read(self, reading: Reading) -> Generator[Any]:
        """Yield results, or a `ListedInput` for each object if only inputs are wanted."""
        from .readers.last_run import before_scan

        query = {"folder": self.folder, **self._selection(), **reading.query()}
        with self._explaining():
            before_scan(self._client, self.directory)
            self._restore(reading.missing_inputs)
            self._check_version()
            target = f"{self._path}/results"
            found = read_results(self._client, target, query, self._prefix, reading.in_pieces)
            if reading.inputs == "begun" and (kind := self._part_kind()):
                from .readers.unfinished import with_saved

                found = with_saved(found, kind, reading.in_pieces)
            counts = yield from self._with_gone(found) if reading.missing_inputs else found

        if reason := counts.get("scan_error"):
            note = "job %s: the scan has failed, so the results are for the files as last seen: %s"
            _log.warning(note, self.name, printable(reason))
        if (gone := counts.get("missing_inputs")) and not reading.missing_inputs and reading.is_for_user:
            reading.is_incomplete = True
            note = "job %s: results whose files are gone are left out (%d): missing_inputs=True includes them"
            _log.warning(note, self.name, gone)
        if "mixture" in counts and reading.is_for_user:
            checkpoints = self._checkpoints()
            mixture = checkpoints.review(counts["mixture"]) if checkpoints else counts["mixture"]
            if mixture is not None:
                warn_of_mixture(self.name, mixture)
        if not reading.warns:
            return

        counts = counts if "left" in counts else self._request("GET", "")
        reading.is_incomplete |= any(map(counts.get, ("left", "failed", "earlier_left", "earlier_failed")))
        if reading.needs_all and not self._has_finished:
            self._check_finished(counts)

        warn_of_earlier_steps(self.name, counts, self._status_command_for_any())
        if missing := counts["left"] + counts["failed"]:
            note = "the results of job %s lack objects that are left or have failed (%d): see %s"
            if reading.inputs == "all":
                note = "the table of job %s has rows without an answer, in unfinished or failed objects (%d): see %s"
            elif self._has_parts:
                note += "; they have their good parts" if reading.partial else "; partial=True adds their good parts"
            _log.warning(note, self.name, missing, self._status_command())

    def _check_finished(self, counts: Message) -> None:
        """Raise ConflictError if objects are left. A stream of results counts the failed ones as left too."""
        missing = counts["left"] + counts["failed"]
        left = max(missing - self._request("GET", "")["failed"], 0) if missing else 0

        if left := left + counts.get("earlier_left", 0):
            message = f"job {self.name} is unfinished, so its results lack objects ({left})"
            raise ConflictError(message, remedy="run it to its end, or give partial=True for the results so far")

    def _with_gone(self, results: Generator[Any, None, Message]) -> Generator[Result, None, Message]:
        if not (checkpoints := self._checkpoints()):
            return results

        from .sync.gone_results import GoneResults

        gone = GoneResults(checkpoints, self._selection(), self.bucket, self._folder_of_inputs(), self._prefix)
        return gone.merge(results)

    def _check_version(self) -> None:
        if not self._has_version:
            return

        query = {"folder": self.folder, "counts": "false"}
        current = self._client.request("GET", self._path, query=query, wait=SCAN_WAIT).json()["version"]
        if current != self.version:
            message = f"job {self.name} has the version {printable(current)}, and not {printable(self.version)}"
            remedy = "leave out version= to read its present results; two models need two job names"
            raise ConflictError(message, field="version", remedy=remedy)

    def _part_kind(self) -> PartKind | None:
        """Return the rows or frames for one call of `run`, if the function gets those."""
        return None

    def _hello(self) -> Message:
        return {"folder": self.folder, "version": self.version, **self._selection()}

    def _selection(self) -> Message:
        """Return the fields that choose this handle's objects, for a hello or a query."""
        selection = {**self._scope(), "include": self.include, "exclude": self.exclude}
        return selection | ({"kind": self.kind} if self.kind else {})

    def _scope(self) -> Message:
        """Return the fields that each request about this job needs."""
        return {"folder": self.folder} | ({"files": self._files} if self._files else {})

    def _request(self, method: str, route: str, body: Any = None, force: bool = False) -> Any:
        query = self._scope() | ({"force": "true"} if force else {})
        with self._explaining():
            return self._client.request(method, self._path + route, query=query, json_body=body, wait=SCAN_WAIT).json()

    def __repr__(self) -> str:
        return f"<Job {self.name} on {self._source or self.bucket + '/' + self.folder!r}, version {self.version}>"


def _check_folder(folder: Any) -> None:
    if isinstance(folder, Iterable) and not isinstance(folder, (str, bytes)):
        remedy = 'give a pattern, such as "./photos/**/*.jpg", or save the paths as a table and give it with rows=True'
        raise invalid("folder", f"a job takes one path, not a {type(folder).__name__}: {remedy}")
    if not isinstance(folder, str) or not folder.partition("/")[0].strip("."):
        remedy = 'give BUCKET/FOLDER/, such as "corpus/docs/", or a directory, such as "./docs"'
        raise invalid("folder", f"{folder!r:.100} names no bucket: {remedy}")
    if (scheme := folder.partition("/")[0]).endswith(":"):  # the rest may have a secret key
        remedy = "give s3://BUCKET/PREFIX/, and set AWS_ENDPOINT_URL for any S3-compatible server but Amazon's"
        raise invalid("folder", f"{scheme + '//...'!r:.100} is a URL: {remedy}")


def _wants_inputs(given: object) -> bool:
    if given and isinstance(given, Iterable):
        raise invalid("inputs", f"{given!r:.100} is not True or False: give True, and choose some with columns=")
    return bool(given)


def _patterns(field: str, given: Any) -> tuple[str, ...]:
    patterns = tuple(given) if isinstance(given, (list, tuple)) else (given,)
    if not all(isinstance(pattern, str) for pattern in patterns):
        raise invalid(field, f'{given!r:.100} is not a pattern: give one such as "*.txt", or a list of them')
    return patterns


def _keys(given: Any, prefix: str) -> tuple[list[str], dict[str, set[int]]]:
    """Return the stored keys of whole objects, and the rows of others. Also take one entry, and values of pyarrow."""
    is_one = isinstance(given, str) or not isinstance(given, Iterable) or (type(given) is tuple and _is_pair(given))
    whole: list[str] = []
    rows: dict[str, set[int]] = {}

    for entry in map(_from_arrow, [given] if is_one else given):
        if isinstance(entry, str):
            whole.append(prefix + entry)
        elif _is_pair(entry):
            rows.setdefault(prefix + entry[0], set()).add(int(entry[1]))
        else:
            remedy = "give texts, such as those that results() yields, or pairs of a key and a row"
            raise invalid("keys", f"{entry!r:.100} is not a key: {remedy}")
    return whole, {key: rows[key] for key in sorted(rows.keys() - whole)}


def _from_arrow(value: Any) -> Any:
    if isinstance(value, (tuple, list)):
        return tuple(map(_from_arrow, value))
    return value.as_py() if hasattr(value, "as_py") else value


def _is_pair(entry: Any) -> bool:
    match entry:
        case (str(key), numbers.Integral() as row):
            return bool(key) and not isinstance(row, bool)
    return False


def _shard(given: Any) -> Message:
    if not isinstance(given, (tuple, list)) or len(given) != 2:
        raise invalid("shard", f"{given!r:.100} is not a shard: give its index and the count, such as (0, 3)")

    count = whole_number("shard", given[1], 1, _MAX_LIMIT)
    return {"index": whole_number("shard", given[0], 0, count - 1), "count": count}


def _milliseconds(field: str, seconds: Any) -> int:
    if not isinstance(seconds, (int, float)) or not 0 < seconds <= _MAX_TIMEOUT:
        without = "no limit" if field == "timeout" else "the default"
        raise invalid(field, f"{seconds!r:.100} is out of range: give seconds up to a year, or None for {without}")
    return max(round(seconds * 1000), 1)


def _from_json[T](kind: type[T], fields: Mapping[str, Any], **converted: Any) -> T:
    """Return a dataclass with those of an agent's fields that it knows."""
    names = [field.name for field in dataclasses.fields(kind)]  # type: ignore[arg-type]
    return kind(**{name: fields[name] for name in names if name in fields} | converted)


def _failures(fields: Mapping[str, Any], prefix: str) -> tuple[JobFailure, ...]:
    failures = (_from_json(JobFailure, failure) for failure in fields.get("failures") or ())
    return tuple(dataclasses.replace(failure, key=failure.key.removeprefix(prefix)) for failure in failures)
