"""The frames of a job's object: a video, a picture, or a segment of a recording."""

from __future__ import annotations

import contextlib
import json
import re
import struct
from collections.abc import Callable, Generator, Iterator
from dataclasses import dataclass
from datetime import datetime, timezone
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, BinaryIO

from .._encoding.formats import PICTURES, dimensions, identify
from .._errors import Error, NotFoundError
from .._frames.frame import FrameData
from .._optional import required
from .._storage.objects import ObjectInfo, Objects
from .._transport.client import path
from .._values import parse_time
from .._video.decoder import pictures, slot_of
from .._video.packets import Packets, SegmentPackets, open_video, ticks_after
from .._video.pixels import Converter
from .item import JobItem

if TYPE_CHECKING:
    from numpy.typing import NDArray

_SEGMENT = re.compile(r"recordings/([^/]+)/\d{4}-\d\d-\d\d/\d\d/\d\d-\d\d\.\d{3}\.(ts|frames)")
_LENGTHS = struct.Struct(">II")  # of a recorded frame's head and data
_HEAD = 64 << 10  # bytes that tell a picture from a video
_LONGEST_SEGMENT = 600  # seconds


class JobFrame(FrameData):
    """A frame that a job with `fps` gives to its function. It is upright, and stays valid after the call."""

    key: str
    """The key of the object."""
    source: str
    """The camera of a recording, and otherwise the object's key. `origin` is the same."""
    time: float | None
    """When a recording's frame was taken, in seconds since 1970. None for a file."""
    position: float
    """Seconds after the object's first frame."""
    restarted: bool
    """True if the frame does not follow the last one that this worker has had."""
    meta: Any
    """What a recorded frame's writer has given it, or None."""

    def __init__(self, key: str, width: int, height: int, convert: Callable[[], Any]) -> None:
        self.key = self.source = self.origin = key
        self.format, self.width, self.height, self.size = "bgr24", width, height, f"{width}x{height}"
        self.time, self.position, self.restarted, self.meta = None, 0.0, False, None
        self._convert: Callable[[], Any] | None = convert

    @cached_property
    def data(self) -> memoryview:  # type: ignore[override]
        """The pixels. They are converted only when they are first used."""
        return memoryview(self.numpy().reshape(-1)).toreadonly()

    def numpy(self, copy: bool = True, *, native: bool = False) -> NDArray[Any]:
        """Return the picture as a C-contiguous array of uint8: height x width x 3, upright, BGR as in OpenCV."""
        if self._convert is None:
            return super().numpy(copy)
        picture: NDArray[Any] = self._convert()
        return picture

    def __getstate__(self) -> dict[str, Any]:
        """Return the state for pickling, with a copy of the pixels."""
        return {**super().__getstate__(), "_convert": None}

    def __repr__(self) -> str:
        return f"<JobFrame {self.key!r} at {self.position:.3f} s, {self.size}>"


@dataclass(frozen=True)
class Segment:
    """An object of a recording. Its times are in seconds since 1970."""

    camera: str
    start: float
    end: float
    is_video: bool

    @classmethod
    def of(cls, item: JobItem) -> Segment | None:
        """Return None for any other object."""
        match = _SEGMENT.fullmatch(item.key)
        if not match or not {"start", "end", "frames"} <= item.meta.keys():
            return None
        return cls(match[1], parse_time(item.meta["start"]), parse_time(item.meta["end"]), match[2] == "ts")


def read_frames(item: JobItem, fps: float, size: str) -> Generator[JobFrame, None, None]:
    """Yield the first frame of each 1/fps, or all. Raises Error for an object that is damaged or no video."""
    segment, sides = Segment.of(item), dimensions(size) if size else None

    with item._open_file() as file:
        if segment is None:
            yield from _of_file(item, file, fps, sides)
            return

        frames = _of_video_segment if segment.is_video else _of_recorded_frames
        for frame in frames(item, segment, file, fps, sides):
            frame.source = frame.origin = segment.camera
            frame.time = segment.start + frame.position
            yield frame


def _of_file(item: JobItem, file: BinaryIO, fps: float, sides: tuple[int, int] | None) -> Iterator[JobFrame]:
    head = file.read(_HEAD)
    file.seek(0)
    format = identify(head, "", 0, 0)[0]
    is_animation = format == "gif" or (format == "png" and b"acTL" in head.partition(b"IDAT")[0])

    if format not in PICTURES or is_animation:
        with open_video(file) as container:
            if not container.format.name.endswith(("_pipe", "image2")):  # those are pictures, such as TIFF
                yield from _of_packets(item, Packets(container, file, item.size), fps, sides)
                return
    yield _of_picture(item, item.numpy(), sides)


def _of_picture(item: JobItem, pixels: Any, sides: tuple[int, int] | None) -> JobFrame:
    if pixels.dtype != "u1" or pixels.ndim != 3 or pixels.shape[2] != 3:
        raise Error("it is an array, not a picture", code="invalid_argument", remedy="use a job without fps")
    if sides in (None, pixels.shape[1::-1]):
        return JobFrame(item.key, pixels.shape[1], pixels.shape[0], pixels.copy)

    picture = required("av").VideoFrame.from_ndarray(pixels, format="bgr24")
    converter = Converter(picture, sides)
    return JobFrame(item.key, converter.width, converter.height, partial(converter.convert, picture))


def _of_packets(
    item: JobItem, packets: Packets, fps: float, sides: tuple[int, int] | None, rotate: int = 0
) -> Iterator[JobFrame]:
    converter = None
    for position, picture in pictures(packets, fps):
        converter = converter or Converter(picture, sides, rotate, packets.stream.codec_context.color_trc)
        frame = JobFrame(item.key, converter.width, converter.height, partial(converter.convert, picture))
        frame.position = round(position, 6)
        yield frame


def _of_video_segment(
    item: JobItem, segment: Segment, file: BinaryIO, fps: float, sides: tuple[int, int] | None
) -> Iterator[JobFrame]:
    rotate = int(item.meta["rotate"]) if "rotate" in item.meta else _present_rotation(item, segment.camera)

    with open_video(file, "mpegts") as container:
        packets = SegmentPackets(container, file, item.size, item.meta)
        if not fps and packets.is_open():
            packets.lead = _last_group_before(item, segment, packets.first_stamp)
        yield from _of_packets(item, packets, fps, sides, rotate)


def _present_rotation(item: JobItem, camera: str) -> int:
    """Return a camera's setting, for a segment that an earlier version has recorded."""
    try:
        with item._reading():
            return int(item._client.request("GET", path("ingestions", camera)).json().get("rotate", 0))
    except NotFoundError:
        return 0


def _last_group_before(item: JobItem, segment: Segment, first_stamp: int) -> list[Any]:
    """Return the packets of the group of pictures before a segment, or none if they are gone."""
    objects = Objects(item._client, item.bucket)
    group: list[Any] = []
    with contextlib.suppress(NotFoundError), item._reading():
        if (before := _segment_before(item, segment)) is None:
            return []

        with objects.open(before) as file, open_video(file, "mpegts") as container:
            for packet in container.demux(video=0):
                if packet.is_keyframe:
                    group.clear()
                if packet.size and packet.pts is not None:
                    packet.pts, packet.dts = min(ticks_after(packet.pts, first_stamp), -1), None
                    group.append(packet)
    return group


def _segment_before(item: JobItem, segment: Segment) -> str | None:
    """Return the key of the segment that the same connection has recorded before this one."""
    earliest = datetime.fromtimestamp(segment.start - _LONGEST_SEGMENT, timezone.utc)
    prefix = f"recordings/{segment.camera}/"
    query = {"prefix": prefix, "after": prefix + earliest.strftime("%Y-%m-%d/%H/%M")}

    before = None
    for info in map(ObjectInfo.of, item._client.pages(path("framedbs", item.bucket, "objects"), query, "objects")):
        if info.key >= item.key:
            break
        if info.key.endswith(".ts") and info.meta.get("connection") == item.meta.get("connection"):
            before = info

    is_adjacent = before is not None and abs(parse_time(before.meta["end"]) - segment.start) < 1
    return before.key if before and is_adjacent else None


def _of_recorded_frames(
    item: JobItem, segment: Segment, file: BinaryIO, fps: float, sides: tuple[int, int] | None
) -> Iterator[JobFrame]:
    seen, slot = set(), None
    while lengths := file.read(_LENGTHS.size):
        head_size, data_size = _LENGTHS.unpack(lengths)
        head, data = json.loads(file.read(head_size)), file.read(data_size)
        position = parse_time(head["time"]) - segment.start

        # A frame is recorded twice if the agent died before it could acknowledge it.
        identity = head.get("id"), head["time"]
        if identity in seen or (fps and slot_of(position, fps) == slot):
            continue
        seen.add(identity)
        slot = slot_of(position, fps)

        stored = FrameData(
            f"{segment.camera}??__0__{head['sizes'][0]['size']}", memoryview(data), head.get("format", "")
        )
        frame = _of_picture(item, stored.numpy(), sides)
        frame.position, frame.meta = round(position, 6), head.get("meta")
        yield frame
