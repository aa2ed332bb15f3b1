"""The packets of a video's track. FFmpeg passes most damage in silence, so each packet is checked here."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, BinaryIO

from .._errors import Error
from .._optional import required
from .._values import parse_time

_TOLERANCE = 0.5  # seconds by which a file may be shorter than it declares
_DECLARES_DURATION = ("mov", "matroska", "avi", "flv", "asf", "mxf")
_HAS_NO_GAPS = ("matroska", "flv", "nut", "ivf")  # only short heads lie between the packets of these formats
_LONGEST_HEAD = 512
_SUSPECTS = 4  # packets; the parser and the reordering delay the gap that a loss leaves
_MAX_ERRORS = 100  # of the demuxer in a row, after which the rest of a file counts as lost
_PLAYLISTS = ("hls", "concat", "dash", "imf", "sdp")
_ENDINGS = {"gif": b";", "apng": b"IEND\xaeB`\x82"}

_TS_PACKET, _TS_SYNC = 188, b"G"
_TICKS, _WRAP = 90_000, 1 << 33  # of the clock of MPEG-TS
_LONGEST_SEGMENT = 600 * _TICKS
_IDR = re.compile(b"\0\0\1[\x25\x45\x65]")  # the start of a picture of H.264 that refers to nothing

# A pattern of what to include would silently leave out videos with other endings.
LEAVE_OUT = 'leave it out with kind="video", or by its name, as with exclude="*.txt"'


@dataclass(frozen=True)
class Damage:
    """Stands among the packets where some are broken or missing."""

    reason: str
    suspects: int = 0
    """How many of the packets before it may be broken too."""
    is_end: bool = False
    """The file is cut off here."""


def open_video(file: BinaryIO, format: str | None = None) -> Any:
    """Return a container of PyAV, which can open no other file and no URL. Raises Error."""
    av = required("av")
    options = {"protocol_whitelist": "none", "correct_ts_overflow": "0" if format else "1"}
    try:
        container = av.open(file, "r", format, container_options=options, buffer_size=1 << 18)
    except av.FFmpegError as e:
        message = f"it is neither a video nor a picture, or it is cut off ({e.strerror})"
        raise Error(message, code="invalid_argument", remedy=LEAVE_OUT) from None

    if container.format.name in _PLAYLISTS:
        container.close()
        raise Error("it is a playlist, not a video", code="invalid_argument", remedy="store the videos that it names")
    return container


class Packets:
    """Yields the packets of the track that players show. A `Damage` stands where it is damaged or cut off."""

    zero: int | None = None
    """The stamp of the position 0, or None if that is the first picture's."""

    def __init__(self, container: Any, file: BinaryIO, size: int) -> None:
        self._container, self._file, self._size = container, file, size
        self._format = container.format.name.partition(",")[0]
        self.stream = _shown_track(container)

        codec = self.stream.codec_context
        self.ticks_per_second = float(1 / self.stream.time_base)
        self.step = max(round(self.ticks_per_second / float(self.stream.guessed_rate or 25)), 1)
        self.has_stamps = not (self._format == "avi" and codec.has_b_frames)  # otherwise PyAV guesses them
        self.length_size = _length_size(codec.name, codec.extradata or b"")

        # The alpha channel of VP8 and VP9 lies between the packets.
        has_alpha = any(name.lower() == "alpha_mode" for name in self.stream.metadata)
        self._has_no_gaps = self._format in _HAS_NO_GAPS and not has_alpha

        self._start = (container.start_time or 0) / 1e6  # in seconds, as is the next
        self._reached = self._start  # by any track
        self._offset = 0  # where the latest packet of any track ends
        self._stamp: int | None = None  # of the latest packet of the video
        self._suspects = 0  # how many more of those follow closely on bytes that the demuxer has lost

    def __iter__(self) -> Iterator[Any]:
        errors = 0
        while errors < _MAX_ERRORS:
            try:
                for packet in self._container.demux():
                    if packet.size:
                        errors = 0
                        yield from self._checked(packet)
                break
            except required("av").FFmpegError as e:
                errors += 1
                yield Damage(e.strerror)

        if reason := self._why_cut_off():
            yield Damage(reason, suspects=int(self._format == "mpegts"), is_end=True)

    def _note(self, packet: Any) -> None:
        stamp = packet.dts if packet.pts is None else packet.pts
        if stamp is not None:
            base = packet.time_base
            self._reached = max(self._reached, (stamp + (packet.duration or 0)) * base.numerator / base.denominator)

        if self._has_no_gaps and packet.pos is not None:
            if self._offset and packet.pos - self._offset > _LONGEST_HEAD:
                self._suspects = _SUSPECTS
            self._offset = max(self._offset, packet.pos) + packet.size  # several packets may have one position

    def _checked(self, packet: Any) -> Iterator[Any]:
        """Yield a packet of the video unless it is broken, and before it any damage."""
        self._note(packet)
        if packet.stream.index != self.stream.index:
            return

        is_whole = not self.length_size or bool(_unit_heads(packet, self.length_size))
        if not is_whole or (packet.is_corrupt and self._format != "mpegts"):
            if packet.is_corrupt and (packet.pos or 0) + packet.size >= self._size:
                yield Damage(
                    f"it ends at {self._reached - self._start:.1f} s, before its data is complete", is_end=True
                )
            else:
                yield Damage("a packet is broken", suspects=1)  # a hole begins within the packet before
            return

        # A suspicion counts only if frames are missing. Where two files of MPEG-TS were joined, none are.
        if packet.is_corrupt:
            self._suspects = _SUSPECTS
        stamp = packet.pts if packet.dts is None else packet.dts
        if self._suspects and stamp is not None and self._stamp is not None and stamp - self._stamp > 1.5 * self.step:
            yield Damage("packets are missing", suspects=_SUSPECTS + 1 - self._suspects)

        self._stamp, self._suspects = stamp, max(self._suspects - 1, 0)
        yield packet

    def _why_cut_off(self) -> str:
        declared, reached = (self._container.duration or 0) / 1e6, self._reached - self._start
        if 0 < self._start < declared:  # most files declare their end instead
            declared -= self._start
        if self._format in _DECLARES_DURATION and reached + _TOLERANCE + self.step / self.ticks_per_second < declared:
            return f"it ends at {reached:.1f} s of {declared:.1f} s"
        return "" if self._ends_properly() else f"it ends at {reached:.1f} s, before its data is complete"

    def _ends_properly(self) -> bool:
        if self._format == "mpegts" and self._size % _TS_PACKET:  # some kinds have longer packets
            return self._read(0, 2 * _TS_PACKET + 1)[::_TS_PACKET] != 3 * _TS_SYNC
        if ending := _ENDINGS.get(self._format):
            return self._read(max(self._size - 64, 0), 64).rstrip(b"\0\r\n").endswith(ending)
        return True

    def _read(self, offset: int, size: int) -> bytes:
        self._file.seek(offset, os.SEEK_SET)
        return self._file.read(size)


class SegmentPackets(Packets):
    """The packets of a recording's segment, whose stamps count from its start.

    They are repaired as by `eachRepaired` in internal/cameras/recording, so that a frame has the time that the agent's
    reader gives it. `lead` may be given the end of the segment before.
    """

    zero = 0

    def __init__(self, container: Any, file: BinaryIO, size: int, meta: Mapping[str, str]) -> None:
        super().__init__(container, file, size)
        self.first_stamp = int(meta["pts"])
        self.lead: list[Any] = []
        self._length = round((parse_time(meta["end"]) - parse_time(meta["start"])) * _TICKS)
        self._half_step = max(self._length // int(meta["frames"]) // 2, 1)

    def open_seconds(self) -> float:
        """Return how long its first pictures last that refer to the segment before. That is 0 for a closed GOP."""
        start = self.stream.start_time
        ticks = 0 if start is None else ticks_after(start, self.first_stamp)
        return ticks / _TICKS if 0 < ticks <= self._length else 0

    def __iter__(self) -> Iterator[Any]:
        yield from self.lead

        shown, decoded, has_begun = -self._half_step, -self._half_step, False
        for packet in super().__iter__():
            if isinstance(packet, Damage):
                yield packet
                continue

            at = due = -1
            if packet.pts is not None:
                at = ticks_after(packet.pts, self.first_stamp)
                due = at if packet.dts is None else ticks_after(packet.dts, self.first_stamp)

            if at < 0 or max(at, due) > self._length or due <= -_LONGEST_SEGMENT or (has_begun and due < decoded):
                at, due = shown + self._half_step, decoded + self._half_step
            else:
                has_begun = True
            packet.pts, packet.dts = shown, decoded = at, due
            yield packet


def ticks_after(stamp: int, other: int) -> int:
    """Return how much later a stamp of MPEG-TS is than another. They wrap each 26.5 hours."""
    return (stamp - other + _WRAP // 2) % _WRAP - _WRAP // 2


def _shown_track(container: Any) -> Any:
    default, attached_picture = 0x1, 0x400
    flags = {stream: _disposition(stream) for stream in container.streams.video}
    tracks = [stream for stream, bits in flags.items() if not bits & attached_picture and stream.codec_context]
    if not tracks:
        raise Error("it has no video track", code="invalid_argument", remedy=LEAVE_OUT)
    return max(tracks, key=lambda stream: flags[stream] & default)


def _disposition(stream: Any) -> int:
    return int(getattr(stream.disposition, "value", stream.disposition))


def _length_size(codec: str, extradata: bytes) -> int:
    """Return the bytes of the length before each unit of H.264 or H.265, or 0 if the packets have no such lengths."""
    place = {"h264": 4, "hevc": 21}.get(codec, len(extradata))
    return (extradata[place] & 3) + 1 if len(extradata) > place and extradata[0] == 1 else 0


def _unit_heads(packet: Any, length_size: int) -> list[int]:
    """Return the first byte of each unit, or nothing if their lengths do not add up."""
    data, offset = memoryview(packet), 0
    heads: list[int] = []
    while offset + length_size < len(data):
        length = int.from_bytes(data[offset : offset + length_size], "big")
        if not length:  # some writers pad a packet with zeros
            return heads if not any(data[offset:]) else []
        heads.append(data[offset + length_size])
        offset += length_size + length
    return heads if offset <= len(data) else []


def begins_afresh(packet: Any, packets: Packets) -> bool:
    """Report whether decoding can begin at a packet. With intra refresh, H.264 has keyframes at which it cannot."""
    if not packet.is_keyframe or packets.stream.codec_context.name != "h264":
        return bool(packet.is_keyframe)
    if packets.length_size:
        return any(head & 0x1F == 5 for head in _unit_heads(packet, packets.length_size))
    return _IDR.search(memoryview(packet)) is not None
