"""What is recorded of a source, read through an agent."""

from __future__ import annotations

import contextlib
import http.client
import json
import math
import struct
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from typing import Any, TypeVar
from urllib.parse import urlencode

from ._errors import ConflictError, Error, UnavailableError
from ._frames.frame import FrameData
from ._jobs.frame_jobs import RecordingJob
from ._jobs.job import DEFAULT_VERSION
from ._transport.client import Client, path
from ._transport.http import Agent
from ._values import parse_time
from ._video.period import When, period_query

S = TypeVar("S", bound="_Answer[Any]")
Item = TypeVar("Item", bound="RecordedFrame | RecordedResult")
type _Opened = tuple[http.client.HTTPConnection, http.client.HTTPResponse]

_CUT_TIMEOUT = 5  # seconds
_RESUME_OVERLAP = 20  # seconds: items are not strictly in the order of their times, because segments overlap
_RESULTS_CHUNK = 16 << 10
_CHUNK_SIZE = 1 << 20
_LONGEST_WAIT = 660  # seconds: the end may be ten minutes ahead, and the agent waits a minute longer
_LENGTHS = struct.Struct(">II")  # of a frame's head and data


def _span(period: Mapping[str, Any]) -> tuple[float, float]:
    return parse_time(period["from"]) if "from" in period else 0.0, parse_time(period["to"])


def _pending(answer: Mapping[str, Any]) -> tuple[float, float] | None:
    return _span(answer["pending"]) if "pending" in answer else None


def _turning(upright: bool) -> dict[str, str]:
    return {"upright": "true"} if upright else {}


@dataclass(frozen=True)
class Ranges:
    """The recorded parts of a period and its gaps, each with its start and end in seconds since 1970.

    `unreachable` names the persistent instances that did not answer. They may fill the gaps.
    `pending` is the part whose frames are not stored yet, or None.
    """

    ranges: list[tuple[float, float]]
    gaps: list[tuple[float, float]]
    unreachable: list[str]
    pending: tuple[float, float] | None = None


class RecordedFrame(FrameData):
    """A frame of a recording, with its `time` in seconds since 1970 and its `meta`. It has no key."""

    def __init__(self, source: str, head: Mapping[str, Any], data: bytes) -> None:
        super().__init__(f"{source}??__0__{head['sizes'][0]['size']}", memoryview(data), head.get("format", ""))
        self.key = ""
        self.time = parse_time(head["time"])
        self.meta = head.get("meta")


@dataclass(frozen=True)
class RecordedResult:
    """What a stage has forwarded with a frame. `time`, in seconds since 1970, finds it in the recording of `origin`."""

    time: float
    source: str
    origin: str
    origin_id: str
    meta: dict[str, Any]
    version: str = ""
    """The version of the job that has computed it, or "" for a live stage."""


class _Answer[T]:
    """An answer that is read once. It is closed at its end, or by `close`."""

    start: float
    """The true start, in seconds since 1970. A camera's MP4 begins at the keyframe before the period."""
    end: float
    gaps: list[tuple[float, float]]
    """The first 50 parts of the period that are missing. `more_gaps` counts the others."""
    unreachable: list[str]
    """The persistent instances that did not answer. If they may hold more, UnavailableError follows the end."""
    pending: tuple[float, float] | None
    """The part of the period whose frames the source has sent, but the recording does not have yet."""

    def __init__(
        self,
        source: str,
        connection: http.client.HTTPConnection,
        response: http.client.HTTPResponse,
        cause_of_cut: Callable[[str], tuple[str, str]],
        query: dict[str, str],
    ) -> None:
        self._source, self._connection, self._response = source, connection, response
        self._cause_of_cut = cause_of_cut
        self._ended = self._closed = False
        covers = self._covers = json.loads(response.headers["X-Framedb-Covers"])
        self.start, self.end = _span(covers)
        self.gaps, self.more_gaps = [_span(gap) for gap in covers["gaps"]], int(covers.get("more_gaps", 0))
        self.unreachable = covers.get("unreachable", [])
        self.pending = _pending(covers)
        self._has_open_end = "from" not in query or "to" not in query

    def _check_whole(self) -> None:
        """Follows the last item."""
        if self.unreachable and (self.gaps or self._has_open_end):
            raise UnavailableError(
                f"{self.unreachable[0]} did not answer, and may hold a part of this period: "
                "ask again later, or give a start and an end within one of the recording's ranges"
            )

    def _read(self, n: int) -> bytes:
        """Return n bytes, or fewer at the end."""
        if self._ended:
            return b""
        if self._closed:
            raise ValueError("the recording was closed before its end")
        try:
            data = self._response.read(n)
        except (OSError, http.client.HTTPException) as e:
            self.close()
            cause, code = self._cause_of_cut(self._response.headers.get("X-Framedb-Answer", ""))
            if code == "conflict":  # the period is at fault, so another attempt cannot help
                raise ConflictError(cause) from None

            cause = cause or repr(e)
            raise UnavailableError(f"the recording is incomplete, because the agent stopped sending it: {cause}") from e
        if len(data) < n:
            self._ended = True
            self.close()
        return data

    def __iter__(self) -> Iterator[T]:
        return self

    def __next__(self) -> T:
        raise NotImplementedError

    def close(self) -> None:
        """End the transfer."""
        self._closed = True
        self._response.close()
        self._connection.close()

    def __enter__(self: S) -> S:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __del__(self) -> None:
        self.close()


class Clip(_Answer[bytes]):
    """Yields the bytes of an MP4. `start`, `end` and `gaps` say what it covers."""

    def __next__(self) -> bytes:
        if piece := self._read(_CHUNK_SIZE):
            return piece
        self._check_whole()
        raise StopIteration


class _Position:
    """Finds the last item that was yielded in an answer that repeats it."""

    def __init__(self) -> None:
        self.last = self._newest = -math.inf
        self._at_last = 0  # items in a row with the time `last`
        self._to_skip = 0  # of those, how many the current answer has not repeated yet
        self._advanced = False

    def advance(self, time: float) -> bool:
        """Return whether the next item is new."""
        if self._to_skip and time <= self._newest:
            self._to_skip -= time == self.last
            return False

        self._at_last = self._at_last + 1 if time == self.last else 1
        self.last, self._newest = time, max(time, self._newest)
        self._to_skip, self._advanced = 0, True
        return True

    def rewind(self) -> bool:
        """Prepare for another answer, and return whether the current one had a new item."""
        advanced = self._advanced
        self._to_skip, self._advanced = self._at_last, False
        return advanced


class _Resumable(_Answer[Item]):
    """An agent disconnects a slow reader, such as a loop with a model. This answer then asks for the rest."""

    def __init__(
        self,
        source: str,
        connection: http.client.HTTPConnection,
        response: http.client.HTTPResponse,
        cause_of_cut: Callable[[str], tuple[str, str]],
        query: dict[str, str],
        reopen: Callable[[dict[str, str]], _Opened],
    ) -> None:
        super().__init__(source, connection, response, cause_of_cut, query)
        self._reopen, self._position = reopen, _Position()
        self._unread = bytearray()  # of the current response

    def _decode(self) -> Item:
        raise NotImplementedError

    def __next__(self) -> Item:
        while True:
            try:
                item = self._decode()
            except StopIteration:
                self._check_whole()
                raise
            except UnavailableError:
                if not self._position.rewind():
                    raise
                self._resume()
                continue

            if self._position.advance(item.time):
                return item

    def _resume(self) -> None:
        last = self._position.last
        rest = {"from": self._covers["from"], "to": self._covers["to"]}
        if last - _RESUME_OVERLAP > self.start:
            rest.update(period_query(last - _RESUME_OVERLAP, None))

        self._connection, self._response = self._reopen(rest)
        self._closed = False
        self._unread.clear()

        covers = json.loads(self._response.headers["X-Framedb-Covers"])
        if parse_time(covers["from"]) > last or set(covers.get("unreachable", [])) - set(self.unreachable):
            self.close()
            raise UnavailableError("the recording is incomplete, because its rest has expired or become unreachable")


class RecordedFrames(_Resumable[RecordedFrame]):
    """Yields the frames of a period. `start`, `end` and `gaps` say what they cover."""

    def _decode(self) -> RecordedFrame:
        if not (lengths := self._read(_LENGTHS.size)):
            raise StopIteration
        head, data = _LENGTHS.unpack(lengths)
        return RecordedFrame(self._source, json.loads(self._read(head)), self._read(data))


class RecordedResults(_Resumable[RecordedResult]):
    """Yields the results of a period. In its `gaps`, the stage finished no frame, or results were lost."""

    def _decode(self) -> RecordedResult:
        # The response's own readline would take a broken connection for the end.
        while (end := self._unread.find(b"\n")) < 0:
            if not (piece := self._read(_RESULTS_CHUNK)):
                raise StopIteration
            self._unread += piece

        line = json.loads(self._unread[:end])
        del self._unread[: end + 1]
        fields = line["source"], line["origin"], line["origin_id"], line["meta"], line.get("version", "")
        return RecordedResult(parse_time(line["time"]), *fields)


class Recording:
    """The recording of a source.

    Times are seconds since 1970, datetimes, or texts as on the command line: "2026-12-25 10:00", "10:00", "-5m", "now".
    All methods raise NotFoundError if nothing is recorded in the period.
    """

    def __init__(self, client: Client, source: str) -> None:
        self._client, self._source, self._path = client, source, path("recordings", source)

    def ranges(self, start: When = None, end: When = None) -> Ranges:
        """Return what is recorded of a period, by default of all time."""
        found = self._client.request("GET", self._path + "/ranges", query=period_query(start, end)).json()
        ranges, gaps = [*map(_span, found["ranges"])], [*map(_span, found["gaps"])]
        return Ranges(ranges, gaps, found.get("unreachable", []), _pending(found))

    def mp4(self, start: When, end: When, *, upright: bool = False) -> Clip:
        """Return a period as MP4, without its gaps.

        It waits until `end` is recorded, for at most a minute after it. `end` may be ten minutes ahead.
        With `upright`, players turn a camera's video as its live frames were turned.
        """
        query = {**period_query(start, end), **_turning(upright)}
        return Clip(self._source, *self._open("", query), self._cause_of_cut, query)

    def frames(
        self, start: When, end: When, fps: float | None = None, size: str | None = None, *, upright: bool = False
    ) -> RecordedFrames:
        """Return the frames of a period, at most `fps` a second and scaled to a `size` such as "640x360".

        It waits like `mp4`. Recorded frames keep their bytes and meta, and a camera's video is decoded into JPEGs.
        With `upright`, those are turned as its live frames were, before they are scaled.
        """
        query = {**period_query(start, end), "fps": str(fps or 0), "size": size or "", **_turning(upright)}
        reopen = partial(self._reopen, "/frames", query)
        return RecordedFrames(self._source, *self._open("/frames", query), self._cause_of_cut, query, reopen)

    def results(self, start: When = None, end: When = None, label: str | None = None) -> RecordedResults:
        """Return what a stage has forwarded in a period. The source must be the stage's, such as "detector.gate".

        `label` selects the results whose meta, or one of whose boxes, has that label. The call waits until `end` is
        recorded, for at most 20 s after it. A period in which the stage did not work is a gap, and not an error.
        """
        query = {**period_query(start, end), "label": "" if label is None else str(label)}
        reopen = partial(self._reopen, "/results", query)
        return RecordedResults(self._source, *self._open("/results", query), self._cause_of_cut, query, reopen)

    def job(
        self,
        name: str,
        *,
        fps: float,
        size: str | None = None,
        version: str | int = DEFAULT_VERSION,
        keep: float | timedelta | None = None,
        bucket: str | None = None,
        resume: bool = True,
    ) -> RecordingJob:
        """Return a job that calls a function for the recorded frames. The source may be a pattern, such as "gate-*".

            db.recording("gate").job("people", fps=1).run(people, start="yesterday")

        `fps`, `size` and `version` are as in `FrameDB.job`. The results are those of the source "people.gate", like
        a stage's. They outlive the video for `keep` seconds, by default as long as that stage's, or 30 days.
        `bucket` takes only the part of the recording that is stored there. `resume=False` applies to each segment.
        """
        return RecordingJob(self._client, self._source, name, version, fps, size, keep, bucket, resume)

    def _cause_of_cut(self, answer: str) -> tuple[str, str]:
        """Return why the agent has stopped sending an answer, and the error's code. What it does not say is ""."""
        target = f"{self._path}/cut?{urlencode({'answer': answer})}"
        try:
            connection, response = self._client.current().open("GET", target, None, {}, _CUT_TIMEOUT)
            with contextlib.closing(connection):
                cut = json.load(response)
        except Error, OSError, http.client.HTTPException, ValueError:  # the agent may be gone
            return "", ""
        return str(cut["cause"]), str(cut.get("code", ""))

    def _reopen(self, route: str, query: dict[str, str], period: dict[str, str]) -> _Opened:
        return self._open(route, {**query, **period, "wait": "false"})

    def _open(self, route: str, query: dict[str, str]) -> _Opened:
        # A stream delivers what there is, and then raises an error if it may be incomplete.
        target = f"{self._path}{route}?{urlencode({'wait': 'true', 'partial': 'true', **query})}"
        timeout = self._client.settings.timeout

        def send(agent: Agent) -> _Opened:
            return agent.open("GET", target, None, {}, timeout + _LONGEST_WAIT)

        return self._client.run(send)
