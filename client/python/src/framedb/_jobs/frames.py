"""The frames of a job's object: a video, a picture, or a segment of a recording."""

from __future__ import annotations

import contextlib
import json
import re
import struct
from collections.abc import Callable, Generator, Iterator
from copy import deepcopy
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, BinaryIO

from .._encoding.formats import PICTURES, dimensions, identify
from .._encoding.imagefiles import AVIF, HEIC, RAW, kind_of
from .._encoding.placeholders import refuse_placeholder
from .._errors import Error, InvalidArgumentError, NotFoundError
from .._frames.frame import FrameData
from .._optional import required
from .._storage.object_values import ObjectInfo
from .._storage.objects import Objects
from .._transport.client import path
from .._values import parse_time
from .._video.decoder import Rate, pictures
from .._video.fingerprints import Fingerprints
from .._video.losses import DamagedVideoError, Loss
from .._video.packets import Packets, SegmentPackets, open_video, ticks_after
from .._video.pixels import Converter
from .bad_input import Decoding
from .item import JobItem
from .lines.calls import KEY, Usage, watched

if TYPE_CHECKING:
    from numpy.typing import NDArray

_SEGMENT = re.compile(r"recordings/([^/]+)/\d{4}-\d\d-\d\d/\d\d/\d\d-\d\d\.\d{3}\.(ts|frames)")
_LENGTHS = struct.Struct(">II")  # of a recorded frame's head and data
_HEAD = 64 << 10  # bytes that tell a picture from a video
_LONGEST_SEGMENT = 600  # seconds
_MJPEG = (".mjpeg", ".mjpg")  # any other file with several JPEGs is a photo with its previews


class JobFrame(FrameData):
    """A frame that a job with `fps` gives to its function. It is upright, and stays valid after the call."""

    key: str = watched(KEY)
    """The key of the object."""
    source: str = watched(KEY)
    """The camera of a recording, and otherwise the object's key. `origin` is the same."""
    origin = watched(KEY)
    time: float | None
    """When a recording's frame was taken, in seconds since 1970. None for a file."""
    position: float
    """Seconds after the object's first frame."""
    number: int
    """Counts the frames of the object that the job selects, from 0."""
    meta: Any
    """What a recorded frame's writer has given it, or None."""

    _fingerprint = b""  # only the frames of a linked video have one
    _has_read_restarted = False
    _usage: Usage | None = None

    def __init__(self, key: str, width: int, height: int, convert: Callable[[], Any]) -> None:
        self.key = self.source = self.origin = key
        self.format, self.width, self.height, self.size = "bgr24", width, height, f"{width}x{height}"
        self.time, self.position, self.restarted, self.meta = None, 0.0, False, None
        self.number = 0
        self._convert: Callable[[], Any] | None = convert

    @property
    def restarted(self) -> bool:
        """True if the frame does not follow the last one that this worker has had, or if that call has failed."""
        self._has_read_restarted = True
        return bool(self.__dict__["restarted"])  # pickles have it under this name

    @restarted.setter
    def restarted(self, value: bool) -> None:
        self.__dict__["restarted"] = value

    def _copy(self, follows: bool, usage: Usage) -> JobFrame:
        """Return the frame for one attempt. Unlike `copy.copy`, it converts no pixels."""
        frame = JobFrame.__new__(JobFrame)
        frame.__dict__.update(self.__dict__, meta=deepcopy(self.meta), _usage=usage)
        if not follows:
            frame.restarted = True
        return frame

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
        if self._usage:
            self._usage.note(KEY)
        return {**super().__getstate__(), "_convert": None, "_usage": None}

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


def read_frames(item: JobItem, fps: float, size: str) -> Generator[JobFrame]:
    """Yield the first frame of each 1/fps, or all. The first one after a loss is `restarted`.

    Raises DamagedVideoError after the last frame if some are lost, and Error for an object that is no video.
    """
    segment, sides = Segment.of(item), dimensions(size) if size else None
    losses: list[Loss] = []
    passed = 0  # of the losses

    with item._open_file() as file, Decoding(item):
        if segment is None:
            frames = _of_file(item, file, Rate(fps), sides, losses)
        else:
            read = _of_video_segment if segment.is_video else _of_recorded_frames
            frames = read(item, segment, file, _rate_of(item, segment, fps), sides, losses)

        for number, frame in enumerate(frames):
            while passed < len(losses) and losses[passed].is_over_at(frame.position):
                frame.restarted, passed = True, passed + 1

            frame.number = number
            if segment:
                frame.source = frame.origin = segment.camera
                frame.time = segment.start + frame.position
            yield frame

    if losses:
        raise DamagedVideoError(losses)


def _rate_of(item: JobItem, segment: Segment, fps: float) -> Rate:
    """Return the rate for a segment. Its intervals count from 1970, so its first one may have had a frame before."""
    rate, step = Rate(fps, segment.start), (segment.end - segment.start) / max(int(item.meta["frames"]), 1)
    if not fps:
        return rate
    if segment.is_video:
        return Rate(fps, segment.start, rate.slot_of(-step))

    # Other sources may pause for any time.
    with item._reading():
        before = _segment_before(item, segment, ".frames")
    if before is None:
        return rate

    start, end = parse_time(before.meta["start"]), parse_time(before.meta["end"])
    last = end - (end - start) / max(int(before.meta["frames"]), 1)
    return Rate(fps, segment.start, rate.slot_of(last - segment.start))


def _of_file(
    item: JobItem, file: BinaryIO, rate: Rate, sides: tuple[int, int] | None, losses: list[Loss]
) -> Iterator[JobFrame]:
    head = file.read(_HEAD)
    file.seek(0)
    refuse_placeholder(head)

    format = identify(head, "", 0, 0)[0]
    is_apng = format == "png" and b"acTL" in head.partition(b"IDAT")[0]
    is_animation = format == "gif" or is_apng or head[4:12] == b"ftypavis"
    is_mjpeg = format == "jpeg" and item.name.lower().endswith(_MJPEG)
    is_picture = format in PICTURES or kind_of(head) in (HEIC, AVIF, RAW)  # FFmpeg gives a tile or a preview of these

    if is_mjpeg or is_animation or not is_picture:
        with open_video(file, "mjpeg" if is_mjpeg else None) as container:
            if not container.format.name.endswith(("_pipe", "image2")):  # those are pictures, such as TIFF
                yield from _of_packets(item, Packets(container, file, item.size), rate, sides, losses)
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
    item: JobItem, packets: Packets, rate: Rate, sides: tuple[int, int] | None, losses: list[Loss], rotate: int = 0
) -> Iterator[JobFrame]:
    converter = None
    fingerprints = Fingerprints(packets, item.size) if item._is_linked else None

    for position, picture in pictures(packets, rate, losses, fingerprints.add_packet if fingerprints else None):
        converter = converter or Converter(picture, sides, rotate, packets.stream.codec_context.color_trc)
        frame = JobFrame(item.key, converter.width, converter.height, partial(converter.convert, picture))
        frame.position = round(position, 6)
        if fingerprints:
            frame._fingerprint = fingerprints.of_frame(frame.position, converter.describe(picture))
        yield frame


def _of_video_segment(
    item: JobItem, segment: Segment, file: BinaryIO, rate: Rate, sides: tuple[int, int] | None, losses: list[Loss]
) -> Iterator[JobFrame]:
    rotate = int(item.meta["rotate"]) if "rotate" in item.meta else _present_rotation(item, segment.camera)

    with open_video(file, "mpegts") as container:
        packets = SegmentPackets(container, file, item.size, item.meta)
        leading = packets.open_seconds()
        if leading and (not rate.fps or rate.slot_of(leading) != rate.taken):  # one of those pictures may be wanted
            packets.lead = _last_group_before(item, segment, packets.first_stamp)
        yield from _of_packets(item, packets, rate, sides, losses, rotate)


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
        before = _segment_before(item, segment, ".ts")
        if before is None or abs(parse_time(before.meta["end"]) - segment.start) >= 1:
            return []

        with objects.open(before.key) as file, open_video(file, "mpegts") as container:
            for packet in container.demux(video=0):
                if packet.is_keyframe:
                    group.clear()
                if packet.size and packet.pts is not None:
                    packet.pts, packet.dts = min(ticks_after(packet.pts, first_stamp), -1), None
                    group.append(packet)
    return group


def _segment_before(item: JobItem, segment: Segment, ending: str) -> ObjectInfo | None:
    """Return the segment of a kind that the same connection has recorded before this one."""
    earliest = datetime.fromtimestamp(segment.start - _LONGEST_SEGMENT, UTC)
    prefix = f"recordings/{segment.camera}/"
    query = {"prefix": prefix, "after": prefix + earliest.strftime("%Y-%m-%d/%H/%M")}

    before = None
    for info in map(ObjectInfo.of, item._client.pages(path("framedbs", item.bucket, "objects"), query, "objects")):
        if info.key >= item.key:
            break
        is_segment = info.key.endswith(ending) and {"start", "end", "frames"} <= info.meta.keys()
        if is_segment and info.meta.get("connection") == item.meta.get("connection"):
            before = info
    return before


def _of_recorded_frames(
    item: JobItem, segment: Segment, file: BinaryIO, rate: Rate, sides: tuple[int, int] | None, losses: list[Loss]
) -> Iterator[JobFrame]:
    seen, slot = set(), rate.taken
    while lengths := file.read(_LENGTHS.size):
        head_size, data_size = _LENGTHS.unpack(lengths)
        head, data = json.loads(file.read(head_size)), file.read(data_size)
        position = parse_time(head["time"]) - segment.start

        # A frame is recorded twice if the agent died before it could acknowledge it.
        identity = head.get("id"), head["time"]
        is_lost = bool(losses) and losses[-1].end is None
        if identity in seen or (rate.fps and rate.slot_of(position) == slot):
            continue
        seen.add(identity)

        stored = FrameData(
            f"{segment.camera}??__0__{head['sizes'][0]['size']}", memoryview(data), head.get("format", "")
        )
        try:
            frame = _of_picture(item, stored.numpy(), sides)
        except InvalidArgumentError as e:
            if not is_lost:
                losses.append(Loss(position, None, e.message))
            continue

        if is_lost:
            losses[-1].end = position
        slot, frame.position, frame.meta = rate.slot_of(position), round(position, 6), head.get("meta")
        yield frame
