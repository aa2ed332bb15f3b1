"""Decodes the wanted frames of a video with PyAV, and little else. It streams, and holds two groups of pictures.

internal/video decodes the same files for `framedb ingest`. tests/test_video_files.py compares the two.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from .._optional import required
from .packets import Packets, begins_afresh, damaged

_MAX_PACKETS, _MAX_BYTES = 600, 32 << 20  # of a group; a longer one is split
_MAX_REORDERING = 16  # frames by which the order of decoding may differ from that of showing


def slot_of(position: float, fps: float) -> int:
    """Return the number of the 1/fps in which a position lies."""
    return math.floor(position * fps + 0.001)


def pictures(packets: Packets, fps: float) -> Iterator[tuple[float, Any]]:
    """Yield the position and the `av.VideoFrame` of the first frame of each 1/fps, or of all. Raises Error."""
    zero, slot = packets.zero, None

    for stamp, picture in _repaired(_Decoder(packets, fps).decode(), packets.ticks_per_second):
        zero = stamp if zero is None else zero
        position = (stamp - zero) / packets.ticks_per_second
        if not fps or slot_of(position, fps) != slot:
            slot = slot_of(position, fps)
            yield position, picture


def _repaired(stamped: Iterator[tuple[int, Any]], second: float) -> Iterator[tuple[int, Any]]:
    """Make the stamps grow, as timeline.go in internal/video does. The next stamp tells a stray from a jump."""
    last: int | None = None
    step = offset = 0

    for (stamp, picture), following in itertools.pairwise(itertools.chain(stamped, [None])):  # type: ignore[misc]
        ticks, after = stamp + offset, (following[0] if following else stamp) + offset
        if last is not None:
            if after > last and (ticks > after or ticks < last):
                ticks = last + (after - last) // 2
            elif ticks < last - second / 2:
                offset, ticks = offset + last + step - ticks, last + step
            ticks = max(ticks, last + 1)
            step = ticks - last
        elif after < ticks:
            ticks = min(0, after - 1)

        last = ticks
        yield ticks, picture


@dataclass
class _Group:
    """The packets from one keyframe to the next."""

    packets: list[Any] = field(default_factory=list)
    size: int = 0

    def is_open(self) -> bool:
        """Report whether it has pictures that are shown before its keyframe, and so refer to the group before."""
        return any(packet.pts < self.packets[0].pts for packet in self.packets)

    def is_regular(self, after: float) -> bool:
        """Report whether its stamps are later than `after`, and need no repair. They then tell what is wanted."""
        stamps = [packet.pts for packet in self.packets]
        if None in stamps or len(set(stamps)) < len(stamps) or min(stamps) <= after:
            return False
        shown = sorted(range(len(stamps)), key=stamps.__getitem__)
        return all(abs(place - index) <= _MAX_REORDERING for place, index in enumerate(shown))


def _groups(packets: Iterable[Any]) -> Iterator[_Group]:
    group = _Group()
    for packet in itertools.dropwhile(lambda packet: not packet.is_keyframe, packets):
        if group.packets and (packet.is_keyframe or len(group.packets) >= _MAX_PACKETS or group.size >= _MAX_BYTES):
            yield group
            group = _Group()
        group.packets.append(packet)
        group.size += packet.size

    if group.packets:
        yield group


class _Decoder:
    """Yields at least the wanted pictures with their stamps, in the order in which they are shown."""

    def __init__(self, packets: Packets, fps: float) -> None:
        self._packets, self._fps = packets, fps
        self._codec = packets.stream.codec_context
        self._codec.thread_count = 1  # that takes the least processor time, and threads lose the marks of damage
        self._errors = required("av").FFmpegError

        self._zero = packets.zero  # the stamp of the position 0
        self._may_skip = fps > 0 and packets.has_stamps
        self._highest = -math.inf  # of the stamps in the former groups
        self._last: int | None = None  # the stamp of the latest picture

    def decode(self) -> Iterator[tuple[int, Any]]:
        for group, following in itertools.pairwise(itertools.chain(_groups(self._packets), [None])):
            assert group is not None
            yield from self._decode_group(group, following)

        yield from self._feed(None)
        if self._last is None:
            raise damaged("no picture could be decoded")

    def _decode_group(self, group: _Group, following: _Group | None) -> Iterator[tuple[int, Any]]:
        wanted = self._choose(group, following)
        is_needed_later = following is not None and (
            wanted is None or following.is_open() or not begins_afresh(following.packets[0], self._packets)
        )

        for packet in group.packets:
            may_skip = wanted is not None and self._may_skip  # the first picture may show that it may not
            if may_skip and not wanted and not is_needed_later:
                self._codec.skip_frame = "DEFAULT"
                yield from self._feed(None)
                self._codec.flush_buffers()
                return

            if self._codec.name == "h264":  # in H.265, a picture of that kind may be a reference all the same
                self._codec.skip_frame = "NONREF" if may_skip and packet.pts not in (wanted or ()) else "DEFAULT"
            if wanted:
                wanted.discard(packet.pts)
            yield from self._feed(packet)

    def _choose(self, group: _Group, following: _Group | None) -> set[int] | None:
        """Return the stamps of a group's wanted frames, or None if only decoding all of them can tell."""
        before = self._highest
        self._may_skip = self._may_skip and group.is_regular(before)
        if not self._may_skip:
            return None

        stamps = sorted(packet.pts for packet in group.packets)
        self._highest = stamps[-1]
        self._may_skip = following is None or following.is_regular(self._highest)

        # Which of these are shown is up to the decoder.
        is_first = before == -math.inf
        if any(packet.is_discard for packet in group.packets) or (is_first and group.is_open()):
            return None
        if is_first and self._zero is None:
            self._zero = stamps[0]
        if self._zero is None:
            return None

        wanted, slot = set(), None if is_first else self._slot_of(before)
        for stamp in stamps:
            if self._slot_of(stamp) != slot:
                wanted.add(stamp)
                slot = self._slot_of(stamp)
        return wanted

    def _slot_of(self, stamp: float) -> int:
        return slot_of((stamp - (self._zero or 0)) / self._packets.ticks_per_second, self._fps)

    def _feed(self, packet: Any) -> Iterator[tuple[int, Any]]:
        """Decode a packet, or what the decoder still holds."""
        try:
            decoded = self._codec.decode(packet)
        except self._errors as e:
            if self._last is None and packet is not None and not packet.is_keyframe:
                return  # it refers to pictures before the video's start
            raise damaged(e.strerror, self._position()) from None

        for picture in decoded:
            if picture.is_corrupt:
                raise damaged("a picture has errors", self._position())
            if picture.interlaced_frame:  # a packet may then be half a frame
                self._may_skip = False

            stamp = picture.pts if self._packets.has_stamps else picture.dts
            if stamp is None:
                stamp = 0 if self._last is None else self._last + self._packets.step
            if self._zero is None:
                self._zero = stamp

            if self._packets.zero is None or stamp >= self._zero:  # a segment may be decoded from the one before
                self._last = stamp
                yield stamp, picture

    def _position(self) -> float:
        return ((self._last or 0) - (self._zero or 0)) / self._packets.ticks_per_second if self._last else 0.0
