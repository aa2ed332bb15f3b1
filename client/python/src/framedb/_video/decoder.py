"""Decodes the wanted frames of a video with PyAV, and little else. It streams, and holds two groups of pictures.

internal/cameras/video decodes the same files for `framedb ingest`. tests/test_video_files.py compares the two.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from .._optional import required
from .losses import Loss
from .packets import Damage, Packets, begins_afresh

_MAX_PACKETS, _MAX_BYTES = 600, 32 << 20  # of a group; a longer one is split
_MAX_REORDERING = 16  # frames by which the order of decoding may differ from that of showing
_B_PICTURE = 3  # FFmpeg's number of that type


@dataclass(frozen=True)
class Rate:
    """Selects the first frame of each 1/fps, or all for 0. client/testdata/frame_rates.json has the cases."""

    fps: float
    origin: float = 0.0
    """The time of the position 0, from which the intervals count."""
    taken: int | None = None
    """The interval whose first frame lies before the position 0, if any."""

    def slot_of(self, position: float) -> int:
        """Return the number of a position's interval. A frame may be a millisecond early, as Matroska rounds."""
        return math.floor((self.origin + position) * self.fps + 0.001 * max(self.fps, 1))


def pictures(
    packets: Packets, rate: Rate, losses: list[Loss], on_packet: Callable[[Any], None] | None = None
) -> Iterator[tuple[float, Any]]:
    """Yield the position and the `av.VideoFrame` of the selected frames. Damage is added to `losses`, and skipped.

    `on_packet` gets each packet before the decoder does.
    """
    decoder, slot = _Decoder(packets, rate, losses, on_packet), rate.taken
    zero = packets.zero

    for stamp, picture in _repaired(decoder.decode(), packets.ticks_per_second):
        if zero is None:  # the first frames may be lost, and the others keep their positions
            zero = decoder.zero if losses and losses[0].start == 0 and decoder.zero is not None else stamp
        position = (stamp - zero) / packets.ticks_per_second
        if not rate.fps or rate.slot_of(position) != slot:
            slot = rate.slot_of(position)
            yield position, picture


def _repaired(stamped: Iterator[tuple[int, Any]], second: float) -> Iterator[tuple[int, Any]]:
    """Make the stamps grow, as timeline.go in internal/cameras/video does. The next stamp tells a stray from a jump."""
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
    damage: Damage | None = None
    """What has ended it early."""

    def end_at(self, damage: Damage) -> None:
        if self.damage is None:
            del self.packets[max(len(self.packets) - damage.suspects, 0) :]
        if self.damage is None or damage.is_end:
            self.damage = damage

    def drop_leading(self) -> None:
        """Leave out the pictures that are shown before the keyframe. They refer to the group before."""
        first = self.packets[0].pts
        self.packets = [packet for packet in self.packets if None in (first, packet.pts) or packet.pts >= first]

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
    """Leave out the packets from the start, and from any damage, to the next keyframe."""
    group = _Group()
    for packet in packets:
        if isinstance(packet, Damage):
            group.end_at(packet)
            continue

        is_full = len(group.packets) >= _MAX_PACKETS or group.size >= _MAX_BYTES
        if not packet.is_keyframe and (group.damage or not group.packets):
            continue
        if (group.packets or group.damage) and (packet.is_keyframe or is_full):
            yield group
            group = _Group()
        group.packets.append(packet)
        group.size += packet.size

    if group.packets or group.damage:
        yield group


class _DamagedError(Exception):
    """The decoder has refused a packet, or has marked a picture."""


class _Decoder:
    """Yields at least the wanted pictures with their stamps, in the order in which they are shown."""

    def __init__(
        self, packets: Packets, rate: Rate, losses: list[Loss], on_packet: Callable[[Any], None] | None
    ) -> None:
        self._packets, self._rate, self._losses, self._on_packet = packets, rate, losses, on_packet
        self._codec = packets.stream.codec_context
        self._codec.thread_count = 1  # that takes the least processor time, and threads lose the marks of damage
        self._errors = required("av").FFmpegError

        self.zero = packets.zero  # the stamp of the position 0
        self._may_skip = rate.fps > 0 and packets.has_stamps
        self._highest = -math.inf  # of the stamps in the former groups
        self._last: int | None = None  # the stamp of the latest picture
        self._loss: Loss | None = None  # that lasts until the next picture
        self._held: list[tuple[int, Any]] = []  # B pictures, which are shown before one that they refer to

    def decode(self) -> Iterator[tuple[int, Any]]:
        for group, following in itertools.pairwise(itertools.chain(_groups(self._packets), [None])):
            assert group is not None
            try:
                yield from self._decode_group(group, following)
                if group.damage or following is None:
                    yield from self._drain()
            except _DamagedError as e:
                self._held.clear()
                self._codec.flush_buffers()
                self._lose(Damage(str(e)), self._last)

            if group.damage:
                self._lose(group.damage, max((packet.pts or 0 for packet in group.packets), default=None))

        if self._last is None:
            self._lose(Damage("no picture could be decoded"), None)

    def _lose(self, damage: Damage, last_good: int | None) -> None:
        """Note a loss after the picture with this stamp, unless one has begun before."""
        if self._loss is None:
            has_begun = self._last is not None and self.zero is not None
            stamp = max(self._last or 0, last_good or 0) if self._packets.has_stamps else self._last or 0
            self._loss = Loss(self._position(stamp + self._packets.step) if has_begun else 0.0, None, damage.reason)
            self._losses.append(self._loss)

        if damage.is_end and not self._loss.is_cut_off:
            self._loss.reason, self._loss.is_cut_off = damage.reason, True

    def _decode_group(self, group: _Group, following: _Group | None) -> Iterator[tuple[int, Any]]:
        if not group.packets or (self._loss and not group.packets[0].is_keyframe):
            return
        if self._loss and self._packets.has_stamps:
            group.drop_leading()

        if following and (group.damage or not following.packets):
            following = None
        wanted = self._choose(group, following)
        is_needed_later = following is not None and (
            wanted is None or following.is_open() or not begins_afresh(following.packets[0], self._packets)
        )

        for packet in group.packets:
            may_skip = wanted is not None and self._may_skip  # the first picture may show that it may not
            if may_skip and not wanted and not is_needed_later:
                yield from self._drain()
                return

            if self._codec.name == "h264":  # in H.265, a picture of that kind may be a reference all the same
                self._codec.skip_frame = "NONREF" if may_skip and packet.pts not in (wanted or ()) else "DEFAULT"
            if wanted:
                wanted.discard(packet.pts)
            yield from self._feed(packet)

    def _drain(self) -> Iterator[tuple[int, Any]]:
        """Yield what the decoder still holds, and prepare it for a keyframe."""
        self._codec.skip_frame = "DEFAULT"
        yield from self._feed(None)
        yield from self._release()
        self._codec.flush_buffers()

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
        if is_first and self.zero is None:
            self.zero = stamps[0]
        if self.zero is None:
            return None

        # The first picture of a video, or after a loss, shows where that begins or ends.
        wanted, slot = set(), None if is_first or self._loss else self._slot_of(before)
        for stamp in stamps:
            if self._slot_of(stamp) != slot:
                wanted.add(stamp)
                slot = self._slot_of(stamp)
        return wanted

    def _slot_of(self, stamp: float) -> int:
        return self._rate.slot_of(self._position(stamp))

    def _feed(self, packet: Any) -> Iterator[tuple[int, Any]]:
        """Decode a packet, or what the decoder still holds."""
        if self._on_packet and packet is not None:
            self._on_packet(packet)

        try:
            decoded = self._codec.decode(packet)
        except self._errors as e:
            if self._last is None and packet is not None and not packet.is_keyframe:
                return  # it refers to pictures before the video's start
            raise _DamagedError(e.strerror) from None

        for picture in decoded:
            stamp = self._stamp_of(picture)
            if self.zero is None:
                self.zero = stamp
            if picture.is_corrupt:
                raise _DamagedError("a picture has errors")
            if picture.interlaced_frame:  # a packet may then be half a frame
                self._may_skip = False

            if self._packets.zero is None or stamp >= self.zero:  # a segment may be decoded from the one before
                self._held.append((stamp, picture))
            if int(picture.pict_type) != _B_PICTURE or len(self._held) > _MAX_REORDERING:
                yield from self._release()

    def _stamp_of(self, picture: Any) -> int:
        stamp: int | None = picture.pts if self._packets.has_stamps else picture.dts
        if stamp is not None:
            return stamp

        previous = self._held[-1][0] if self._held else self._last
        return 0 if previous is None else previous + self._packets.step

    def _release(self) -> list[tuple[int, Any]]:
        held, self._held = self._held, []
        if held and self._loss:
            self._loss.end, self._loss = max(self._position(held[0][0]), self._loss.start), None
        if held:
            self._last = held[-1][0]
        return held

    def _position(self, stamp: float) -> float:
        return (stamp - (self.zero or 0)) / self._packets.ticks_per_second
