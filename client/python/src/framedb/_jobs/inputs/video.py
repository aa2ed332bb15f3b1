"""The frames of objects as the parts of a job. The result for an object has a line for each frame."""

from __future__ import annotations

import contextlib
import json
import logging
import math
import threading
from collections.abc import Generator
from datetime import UTC, datetime
from typing import Any
from urllib.parse import urlencode

from ..._encoding.answers import MAX_ANSWER
from ..._encoding.boxes import from_detections, is_detections
from ..._encoding.forms import FRAMES, Place
from ..._encoding.frame_values import frame_meta, with_texts
from ..._errors import InvalidArgumentError, NotFoundError, UnavailableError
from ..._transport.client import path
from ..._values import meta_text, parse_time
from ..._video.packets import open_video
from ..._video.period import period_query
from ..bar import printable
from ..executor.parts import Part
from ..frames import JobFrame, Segment, read_frames
from ..item import JobItem
from ..lines.calls import Calls

_log = logging.getLogger("framedb")

_MAX_META = 64 << 10  # bytes of JSON, for a frame of a recording
_MIN_GAP = 1.0  # seconds between two segments that do not follow each other
_PATIENCE = 60  # seconds for an answer of the agent
_MARGIN = 30  # seconds around a segment, so that a stage's gap shows even if little of it lies within
_VALUE = b'"value":'  # in a saved answer, before the frame's line

_to_json = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False).encode


class FrameParts:
    """A `PartKind`."""

    noun, content_type, is_decoded, survives_changes = "frame", FRAMES, True, False

    def __init__(
        self, name: str, version: str, fps: float, size: str, fill: bool, is_ordered: bool, resumes: bool
    ) -> None:
        self._name, self._version, self._fps, self._size = name, version, fps, size
        self._fill, self.is_ordered, self.resumes = fill, is_ordered, resumes
        self.calls = Calls(name)
        self._restart_warning = threading.Lock()  # is taken once

    def is_skipped(self, item: JobItem) -> bool:
        segment = Segment.of(item)
        return segment is not None and self._fill and not self._has_gap(item, segment)

    def read(self, item: JobItem) -> Generator[Part]:
        with contextlib.closing(read_frames(item, self._fps, self._size)) as frames:
            for frame in frames:
                yield Part(frame, round(1000 * frame.position), fingerprint=frame._fingerprint)

    def estimate(self, item: JobItem) -> int:
        if segment := Segment.of(item):
            seconds, frames = segment.end - segment.start, float(item.meta["frames"])
        else:
            with item._open_file() as file, open_video(file) as container:
                seconds, stream = container.duration / 1e6, container.streams.video[0]
                frames = stream.frames or seconds * float(stream.average_rate or stream.guessed_rate)
        return math.ceil(min(frames, seconds * self._fps or frames))

    def content(self, part: Part) -> bytes:
        return b"%d" % part.place

    def continues(self, previous: JobItem, item: JobItem) -> bool:
        before, segment = Segment.of(previous), Segment.of(item)
        return bool(before and segment and _follows(before, segment)) and "after-loss" not in item.meta

    def copy(self, part: Part) -> Any:
        return part.argument._copy(part.follows, self.calls.usage)

    def collect(self, generator: Generator[Any]) -> Any:
        return generator

    def share_reads(self, batch: list[Part]) -> None:
        pass

    def encode(self, part: Part, value: Any) -> tuple[str, bytes]:
        if part.index and not part.follows and part.given._has_read_restarted and not part.owner.may_replay():
            self._warn_of_restart(part)
        return "", _VALUE + (b"null" if value is None else self._line(part.argument, value))

    def result_line(self, place: int, saved: bytes) -> bytes:
        line = saved.partition(_VALUE)[2].removesuffix(b"}\n")
        return b"" if line == b"null" else line + b"\n"

    def describe(self, part: Part) -> str:
        frame = part.argument
        return (
            f"the frame at {frame.position:.3f} s" if frame.time is None else f"the frame at {_time_text(frame.time)}"
        )

    def _warn_of_restart(self, part: Part) -> None:
        if self._restart_warning.acquire(blocking=False):
            note = "job %s: %s resumes with %s after an error or an interruption, so `restarted` is true there: %s"
            remedy = "if the function needs each video from its start, give the job resume=False"
            _log.warning(note, self._name, printable(part.argument.key), self.describe(part), remedy)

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

    def _line(self, frame: JobFrame, value: Any) -> bytes:
        """Return a line as a stage's: `recording.AppendResult` writes those, and their readers rely on the start."""
        meta = dict(frame_meta(value))
        if (boxes := meta.get("boxes")) is not None:
            meta = {**meta, "boxes": from_detections(boxes) if is_detections(boxes) else boxes}
            meta.setdefault("boxes_size", frame.size)

        limit = MAX_ANSWER if frame.time is None else _MAX_META
        places: list[Place] = []
        try:
            text = meta_text(meta, limit)
        except InvalidArgumentError:  # it may have dataclasses, dates, bytes or images
            meta, places = with_texts(meta)
            text = meta_text(meta, limit)

        head: dict[str, Any] = {"position": frame.position}
        if frame.time is not None:
            head = {"time": _time_text(frame.time), "source": f"{self._name}.{frame.source}", "origin": frame.source}
            head |= {"origin_id": f"{frame.source}-{round(frame.time * 1000)}", "version": self._version}
        if places:
            head["bytes"] = places
        return f'{_to_json(head)[:-1]},"meta":{text}}}'.encode()


def _follows(previous: Segment, segment: Segment) -> bool:
    return previous.camera == segment.camera and abs(segment.start - previous.end) < _MIN_GAP


def _time_text(time: float) -> str:
    return datetime.fromtimestamp(time, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
