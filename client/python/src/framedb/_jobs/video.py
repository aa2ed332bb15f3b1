"""Makes a function for frames the function of a job, whose result for an object has a line for each frame."""

from __future__ import annotations

import contextlib
import inspect
import itertools
import json
import threading
from collections.abc import Callable, Iterator
from datetime import datetime, timezone
from typing import Any
from urllib.parse import urlencode

from .._encoding.boxes import from_detections, is_detections
from .._encoding.forms import FRAMES, SKIPPED, as_meta, check_batch, with_lists
from .._errors import InvalidArgumentError, NotFoundError, UnavailableError
from .._transport.client import path
from .._values import meta_text, parse_time
from .._video.period import period_query
from .frames import JobFrame, Segment, read_frames
from .item import JobItem
from .rows import Rows
from .run import BatchSize, ReorderedError, check_order

_MAX_META = 64 << 10  # bytes of JSON
_MIN_GAP = 1.0  # seconds between two segments that do not follow each other
_PATIENCE = 60  # seconds for an answer of the agent
_MARGIN = 30  # seconds around a segment, so that a stage's gap shows even if little of it lies within

_to_json = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False).encode


class FrameWork:
    """One call of `run`. Several threads or tasks may use it at once."""

    def __init__(self, name: str, version: str, fps: float, size: str, batch: int | None, fill: bool) -> None:
        self._name, self._version, self._fps, self._size = name, version, fps, size
        self._batch, self._fill = batch, fill
        self._size_of_batch = BatchSize(name, batch or 1)
        self._thread = threading.local()  # `finished` is the segment that the thread has done last

    def wrap(self, function: Callable[[Any], Any]) -> Callable[[JobItem], Any]:
        """Return the function for an object."""

        def process(item: JobItem) -> Rows:
            with self._calls(item) as (rows, calls):
                for frames in calls:
                    with _naming(frames[0]):
                        given = self._argument(frames)
                        self._add(rows, frames, given, function(given))
            return rows

        async def process_async(item: JobItem) -> Rows:
            with self._calls(item) as (rows, calls):
                for frames in calls:
                    with _naming(frames[0]):
                        given = self._argument(frames)
                        self._add(rows, frames, given, await function(given))
            return rows

        is_async = any(map(inspect.iscoroutinefunction, (function, type(function).__call__)))
        return process_async if is_async else process

    def _argument(self, frames: list[JobFrame]) -> Any:
        return frames[0] if self._batch is None else list(frames)

    @contextlib.contextmanager
    def _calls(self, item: JobItem) -> Iterator[tuple[Rows, Iterator[list[JobFrame]]]]:
        """Give an object's empty result, and the frames for each call of the function."""
        segment, previous = Segment.of(item), getattr(self._thread, "finished", None)
        self._thread.finished = None
        if segment and self._fill and not self._has_gap(item, segment):
            yield Rows(SKIPPED), iter(())
            return

        rows = Rows(FRAMES)
        follows = bool(segment and previous and _follows(previous, segment)) and "after-loss" not in item.meta
        with contextlib.closing(read_frames(item, self._fps, self._size)) as frames:
            yield rows, self._batches(frames, rows, restarted=not follows)
        self._thread.finished = segment

    def _batches(self, frames: Iterator[JobFrame], rows: Rows, restarted: bool) -> Iterator[list[JobFrame]]:
        while not rows.error and (batch := list(itertools.islice(frames, self._size_of_batch.size))):
            batch[0].restarted, restarted = restarted, False
            yield batch

    def _has_gap(self, item: JobItem, segment: Segment) -> bool:
        """Report whether the live stage of the job's name has missed a part of a segment."""
        query = {**period_query(segment.start - _MARGIN, segment.end + _MARGIN), "live": "true"}
        target = f"{path('recordings', f'{self._name}.{segment.camera}', 'results')}?{urlencode(query)}"

        with item._reading():
            try:
                connection, response = item._client.run(lambda agent: agent.open("GET", target, None, {}, _PATIENCE))
            except NotFoundError:
                return True
            with contextlib.closing(connection), response:
                covers = json.loads(response.headers["X-Framedb-Covers"])
            if unreachable := covers.get("unreachable"):
                raise UnavailableError(f"{unreachable[0]} did not answer, and may have results of the live stage")

        gaps = ((parse_time(gap["from"]), parse_time(gap["to"])) for gap in covers["gaps"])
        return any(start < segment.end and end > segment.start for start, end in gaps)

    def _add(self, rows: Rows, frames: list[JobFrame], given: Any, returned: Any) -> None:
        values = [returned] if self._batch is None else check_batch(returned, len(frames))
        if self._batch is not None:
            self._check_order(given, frames)

        for frame, value in zip(frames, values, strict=True):
            try:
                if value is not None:
                    rows.add(self._line(frame, value))
            except InvalidArgumentError as e:
                rows.error = _name_frame(e, frame)
                return

    def _check_order(self, given: list[JobFrame], frames: list[JobFrame]) -> None:
        """After a call that has reordered its frames, the worker begins the object again with batches of one."""
        try:
            check_order(given, frames)
        except ReorderedError:
            self._size_of_batch.end_batches()
            raise

    def _line(self, frame: JobFrame, value: Any) -> bytes:
        """Return a line as a stage's: `recording.AppendResult` writes those, and their readers rely on the start."""
        meta = as_meta(value)
        if (boxes := meta.get("boxes")) is not None:
            meta = {**meta, "boxes": from_detections(boxes) if is_detections(boxes) else boxes}
            meta.setdefault("boxes_size", frame.size)

        try:
            text = meta_text(meta, _MAX_META)
        except InvalidArgumentError:  # it may have dataclasses or dates
            text = meta_text(with_lists(meta), _MAX_META)

        head: dict[str, Any] = {"position": frame.position}
        if frame.time is not None:
            head = {"time": _time_text(frame.time), "source": f"{self._name}.{frame.source}", "origin": frame.source}
            head |= {"origin_id": f"{frame.source}-{round(frame.time * 1000)}", "version": self._version}
        return f'{_to_json(head)[:-1]},"meta":{text}}}\n'.encode()


def _follows(previous: Segment, segment: Segment) -> bool:
    return previous.camera == segment.camera and abs(segment.start - previous.end) < _MIN_GAP


def _time_text(time: float) -> str:
    return datetime.fromtimestamp(time, timezone.utc).isoformat(timespec="milliseconds").replace("+00:00", "Z")


@contextlib.contextmanager
def _naming(frame: JobFrame) -> Iterator[None]:
    try:
        yield
    except BaseException as e:
        _name_frame(e, frame)
        raise


def _name_frame(error: Any, frame: JobFrame) -> Any:
    """Note the frame in an exception, for the cause of the object's failure."""
    with contextlib.suppress(AttributeError):
        error._framedb_frame = f"{frame.position:.3f} s" if frame.time is None else _time_text(frame.time)
    return error
