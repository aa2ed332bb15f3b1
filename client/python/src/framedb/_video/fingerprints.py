"""Recognizes the frames of a linked video whose time or ctime has changed, without a second read of the file.

Such a file may be the same video after `touch` or `chmod`, or another one of the same size. A frame's fingerprint is a
hash of all that its pixels were computed from: the packets that the decoder has had so far, and the conversion.
"""

from __future__ import annotations

import hashlib
from typing import Any

from .packets import Packets


class Fingerprints:
    """For one pass through a video of `size` bytes."""

    def __init__(self, packets: Packets, size: int) -> None:
        codec = packets.stream.codec_context
        self._digest = hashlib.sha256(repr((size, codec.name, codec.extradata)).encode())

    def add_packet(self, packet: Any) -> None:
        self._digest.update(repr((packet.pts, packet.size)).encode())
        self._digest.update(packet)

    def of_frame(self, position: float, conversion: str) -> bytes:
        """Return the fingerprint of the frame that the decoder has just yielded."""
        self._digest.update(repr((position, conversion)).encode())
        return self._digest.digest()
