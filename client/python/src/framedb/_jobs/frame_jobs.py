"""The handles of jobs with `fps`: on a folder of videos, and on the recordings of cameras."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
import itertools
import logging
import math
import os
import re
from collections.abc import Callable, Iterator, Sequence
from datetime import timedelta
from typing import TYPE_CHECKING, Any, TypeVar

from .._errors import ConflictError, Error, NotFoundError, UnavailableError, invalid
from .._optional import required
from .._transport.client import Client, path
from .._video.cameras import _lifetime
from .._video.period import When, period_query
from .job import Job, JobCounts, JobFailedError, JobFailure, JobParts, JobStatus, WorkerBroken
from .readers.reading import Reading
from .wire import Message

if TYPE_CHECKING:
    from .executor.parts import PartKind
    from .frames import JobFrame

T = TypeVar("T")

_log = logging.getLogger("framedb")

_MAX_FPS = 1000
_FOLDER = "recordings/"


class FrameJob(Job):
    """A job whose function gets frames, returned by `framedb.job` with `fps`.

    An object's result is a list with a dict for each frame for which the function has returned one. That has the
    frame's `position` or `time`, and the function's dict as `meta`. `table` has a row for each.

    A file's intervals count from its first frame, and a recording's from 1970. HDR is tone-mapped, and all frames
    have the size of the first one. An image counts as a video of one frame. A Hugging Face detector's list becomes
    `boxes`, and a classifier's list becomes `labels` and `scores`. A function cannot be a generator.
    """

    _has_parts = _is_ordered = _resumes = True

    def __init__(self, *arguments: Any, fps: float, size: str | None, resume: bool = True) -> None:
        super().__init__(*arguments)
        if isinstance(fps, bool) or not isinstance(fps, (int, float)) or not 0 <= fps <= _MAX_FPS:
            raise invalid("fps", f"{fps!r:.100} is out of range: give up to {_MAX_FPS}, or 0 for all frames")
        if size is not None and not (isinstance(size, str) and re.fullmatch("[1-9][0-9]{0,3}x[1-9][0-9]{0,3}", size)):
            raise invalid("size", f'{size!r:.100} is not a size: give one such as "640x360"')

        self.fps, self.size, self._resumes = fps, size, bool(resume)
        self._fields: Message = {}  # of one call on a recording

    def run(self, function: Callable[[Any], Any], *, ordered: bool = True, **options: Any) -> JobCounts:
        """Call a function for the first frame of each 1/fps of each object that has no result.

        It gets a `JobFrame`, and returns any result. With `batch`, it gets a list of up to that many frames of one
        object, and returns a list of the same length. An object's calls follow each other, as a tracker needs.
        With `ordered=False`, `workers` of them run at the same time, and with `prepare` a batch may span objects.

        A frame that fails, fails alone, and damage costs the frames up to the next keyframe. The object then counts as
        failed, and `partial=True` reads its other frames. Finished frames are saved every few seconds.
        The other options and the errors are those of `Job.run`, but `timeout` and `limit` count frames.
        """
        if not callable(function):
            raise invalid("function", f"{function!r:.100} cannot be called: give a function that takes a frame")
        required("av")
        required("numpy")

        job = copy.copy(self)
        job._is_ordered = bool(ordered)
        try:
            counts: JobCounts = Job.run(job, function, **options)
        finally:
            self._last_run, self._done_after_trial = job._last_run, job._done_after_trial
            self._has_finished = job._has_finished
        return counts

    def sample(self, n: int = 10) -> list[JobFrame]:  # type: ignore[override]
        """Return up to `n` frames as a sample: the first ones of as many objects as there are. It stores nothing."""
        from .frames import read_frames

        frames: list[JobFrame] = []
        items = self._sample(n, {"fps": self.fps})
        for left, item in zip(range(len(items), 0, -1), items, strict=True):
            with contextlib.closing(read_frames(item, self.fps, self.size or "")) as found:
                try:
                    first = list(itertools.islice(found, math.ceil((n - len(frames)) / left)))
                except Error as e:
                    e.message = f"{item.key!r}: {e.message}"
                    raise
            for frame in first[:1]:
                frame.restarted = True
            frames += first
        return frames

    def _part_kind(self) -> PartKind:
        from .inputs.video import FrameParts

        fill = self._fields.get("fill", False)
        return FrameParts(self.name, self.version, self.fps, self.size or "", fill, self._is_ordered, self._resumes)

    def _hello(self) -> Message:
        return {**super()._hello(), "frames": {"fps": self.fps, "size": self.size or ""}, **self._fields}


class _BucketJob(FrameJob):
    """A job on the recordings in one bucket or set."""

    def _selection(self) -> Message:
        return {name: self._fields[name] for name in ("cameras", "from", "to") if name in self._fields}


class RecordingJob:
    """A job on the recordings of some cameras, returned by `Recording.job`. It can be pickled.

    Its methods are those of a job with `fps`. Each bucket that has a part of the recordings has a job of this name,
    and they go through all of these. `start` and `end` are as in `Recording.results`, and select whole segments.
    """

    def __init__(
        self,
        client: Client,
        cameras: str,
        name: str,
        version: str | int,
        fps: float,
        size: str | None,
        keep: float | timedelta | None,
        bucket: str | None,
        resume: bool = True,
    ) -> None:
        folder = f"{bucket or 'any'}/{_FOLDER}"
        self._model = _BucketJob(client, folder, name, version, (), fps=fps, size=size, resume=resume)
        self._client, self._bucket = client, bucket
        self._keep_ms = 0 if keep is None else _lifetime("keep", keep)
        self.cameras, self.name, self.version, self.fps, self.size = cameras, name, str(version), fps, size

    def run(
        self,
        function: Callable[[Any], Any],
        *,
        start: When = None,
        end: When = None,
        fill: bool = False,
        follow: bool = False,
        **options: Any,
    ) -> JobCounts:
        """Call a function for the frames of each segment that has no result, as `FrameJob.run` does.

        Without `end`, it takes what was recorded when it began. With `follow`, it goes on with new segments.
        `fill` leaves a segment to the live stage of the job's name, if that has no gap in it.
        It looks for gaps once a segment is a minute old. `follow` serves one bucket or set, so restart the workers if
        the recording moves. A narrow token needs the camera and the bucket, and for `fill` also the stage's source.
        """
        jobs, current = self._jobs(start, end, bool(follow), keep_ms=self._keep_ms, fill=bool(fill))
        followed = [job for job in jobs if job.bucket in current] or jobs[-1:]
        if follow and len(followed) > 1:
            names = " and ".join(job.bucket for job in followed)
            raise invalid("follow", f"{self.cameras} is recorded in {names}: start a program for each, with bucket=")

        counts, failed, empty = [], None, []
        for job in sorted(jobs, key=followed.__contains__):
            try:
                counts.append(job.run(function, follow=bool(follow) and job in followed, **options))
            except WorkerBroken:
                raise
            except JobFailedError as e:
                counts.append(e.counts)
                failed = failed or e
            except NotFoundError as e:  # the period may lie in another bucket
                if e.field != "folder":
                    raise
                empty.append(e)

        if not counts:
            raise empty[0]
        total = JobCounts(*map(sum, zip(*map(dataclasses.astuple, counts), strict=True)))
        if failed:
            failed.counts = total
            raise failed
        return total

    def sample(self, n: int = 10, *, start: When = None, end: When = None) -> list[JobFrame]:
        """Return up to `n` frames as a sample. It stores nothing."""
        return [frame for frames in self._each(lambda job: job.sample(n), start, end) for frame in frames][:n]

    def results(self, *, start: When = None, end: When = None, partial: bool = False) -> Iterator[tuple[str, Any]]:
        """Yield the key of each segment that has a result, and its lines. Those whose video is gone come too."""
        from .._encoding.forms import decode_result

        for _, key, content_type, data in self._read_results(
            start, end, Reading(partial, warns=False, in_pieces=False)
        ):
            yield key, decode_result(key, content_type, data)

    def table(
        self, columns: Sequence[str] | None = None, *, start: When = None, end: When = None, partial: bool = False
    ) -> Any:
        """Return a `pyarrow.Table` with a row for each result: `key`, `origin`, `time`, `version` and its fields.

        If two nodes have recorded the same seconds, it has both results.
        """
        from .readers.table import join

        return join((("", *result[1:]) for result in self._read_results(start, end, Reading(partial))), "", columns)

    def export(
        self,
        path: str | os.PathLike[str],
        columns: Sequence[str] | None = None,
        *,
        start: When = None,
        end: When = None,
        partial: bool = False,
        flatten: bool = False,
        escape_formulas: bool = True,
    ) -> int:
        """Write the rows of `table` to a file, as `Job.export` does."""
        from .readers.export import export
        from .readers.export_files import refuse_url
        from .readers.flatten import FlatRows
        from .readers.result_rows import ResultRows

        refuse_url(path)
        reading = Reading(partial)
        results = (("", *result[1:]) for result in self._read_results(start, end, reading))
        return export((FlatRows if flatten else ResultRows)(results, "", columns), path, reading, escape_formulas)

    def status(self) -> JobStatus:
        """Return the counts for the last run's cameras and period, the segments in work, and the first failures."""
        first, *others = self._each(Job.status)
        summed = ("done", "left", "failed", "workers", "read_locally", "read_remotely", "in_work", "failures")
        for other in others:
            first = dataclasses.replace(first, **{name: getattr(first, name) + getattr(other, name) for name in summed})
            first = dataclasses.replace(first, parts=_sum_of_parts(first.parts, other.parts))
        return first

    def failures(self) -> Iterator[JobFailure]:
        """Yield each failed segment with its cause."""
        return itertools.chain.from_iterable(self._each(lambda job: list(job.failures())))

    def retry(self, *, version: str | int | None = None) -> int:
        """Let all failed segments be tried again, as `Job.retry` does."""
        return sum(self._each(lambda job: job.retry(version=version)))

    def redo(self, *, all: bool = False) -> int:
        """Delete the results whose video is still there, as `Job.redo` does with `all=True`."""
        return sum(self._each(lambda job: job.redo(all=all)))

    def prune(self) -> int:
        """Delete what `Job.prune` does, except the results that have outlived their video."""
        return sum(self._each(Job.prune))

    def remove(self) -> int:
        """Delete the job with its results for all cameras, and return their number."""
        return sum(self._each(Job.remove))

    def _read_results(self, start: When, end: When, reading: Reading) -> Iterator[tuple[str, str, str, bytes]]:
        def begin(job: _BucketJob) -> Iterator[tuple[str, str, str, bytes]]:
            results = job._read_results(reading)
            return itertools.chain(list(itertools.islice(results, 1)), results)

        return itertools.chain.from_iterable(self._each(begin, start, end))

    def _each(self, call: Callable[[_BucketJob], T], start: When = None, end: When = None) -> Iterator[T]:
        """Yield what a call returns for each bucket. NotFoundError counts only if all raise it."""
        jobs, errors = self._jobs(start, end)[0], []
        for job in jobs:
            try:
                yield call(job)
            except NotFoundError as e:
                errors.append(e)

        if len(errors) == len(jobs):
            raise errors[0]

    def _jobs(self, start: When, end: When, follows: bool = False, **fields: Any) -> tuple[list[_BucketJob], list[str]]:
        """Return the job of each bucket, and the buckets into which the cameras are recorded now."""
        route = path("recordings", self.cameras, "jobs")
        places = self._client.request("GET", route, query=period_query(start, end)).json()

        fields |= {"cameras": self.cameras} | {name: places[name] for name in ("from", "to") if name in places}
        jobs = []
        for bucket in [self._bucket] if self._bucket else self._buckets(places, follows):
            job = copy.copy(self._model)
            job.bucket, job._path, job._fields = bucket, path("jobs", bucket, self.name), fields
            jobs.append(job)
        return jobs, places.get("current", [])

    def _buckets(self, places: Message, follows: bool) -> list[str]:
        unreachable = places.get("unreachable", ())
        if unreachable and not (follows and places["buckets"]):  # a run that follows never claims to be complete
            message = f"{unreachable[0]} did not answer, and may hold a part of the recording of {self.cameras}"
            raise UnavailableError(message, remedy="try again later, or name the one bucket that you want with bucket=")

        others = places.get("others")
        if places["buckets"] and not others:
            for name in unreachable:
                _log.warning("job %s: %s did not answer, and may hold more of the recording", self.name, name)
            return list(places["buckets"])

        flag = self._client.settings.addr_flag
        if others:
            message = f"the recording of {self.cameras} is in {others[0]}, which is not a bucket, as a job needs"
            remedy = (
                f"copy it with `framedb object cp {others[0]}/{_FOLDER} BUCKET/{_FOLDER}{flag}`, "
                f"or send it through a stage with `framedb recording replay SOURCE{flag}`. "
                "With bucket=, the job takes only what that bucket has"
            )
            raise ConflictError(message, remedy=remedy)
        remedy = f"start one with `framedb recording start SOURCE --to BUCKET{flag}`"
        raise NotFoundError(f"{self.cameras} has no recording", remedy=remedy)

    def __repr__(self) -> str:
        return f"<RecordingJob {self.name} on {self.cameras!r}, version {self.version}>"


def _sum_of_parts(a: JobParts | None, b: JobParts | None) -> JobParts | None:
    if not a or not b:
        return a or b

    sums = a.done + b.done, a.left + b.left, a.failed + b.failed
    return JobParts(a.unit, *sums, a.estimated or b.estimated, a.seconds_left or b.seconds_left)
