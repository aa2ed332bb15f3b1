"""Turns decoded pictures into upright BGR arrays, with the filters that internal/cameras/video gives to ffmpeg."""

from __future__ import annotations

import struct
import threading
from fractions import Fraction
from typing import Any

from .._optional import required

type _Filter = tuple[str, str]

_TURNS: dict[int, list[_Filter]] = {
    90: [("transpose", "clock")],
    180: [("hflip", ""), ("vflip", "")],
    270: [("transpose", "cclock")],
}

# The light of an HDR signal in 1000 cd/m², by the number of its transfer function: PQ and HLG. See toneMapping.
_LIGHT = {
    16: "st(0,pow(ld(0),1/78.84375));10*pow(max(ld(0)-0.8359375,0)/(18.8515625-18.6875*ld(0)),1/0.1593017578)",
    18: "pow(if(lte(ld(0),0.5),ld(0)*ld(0)/3,(exp((ld(0)-0.55991073)/0.17883277)+0.28466892)/12),1.2)",
}
_SIGNAL = "st(0,ld(0)*1000/203);pow(if(lte(ld(0),0.5),ld(0),1-0.25/ld(0)),1/2.4)"
_PRIMARIES = "1.6605:-0.5876:-0.0728:0:-0.1246:1.1329:-0.0083:0:-0.0182:-0.1006:1.1187:0"


class Converter:
    """Gives all pictures of one video the same size: `sides`, or else that of the first. Any thread may use it."""

    def __init__(self, first: Any, sides: tuple[int, int] | None, rotate: int = 0, transfer: int = 0) -> None:
        turns = [*_turns_of(first), *_TURNS.get(rotate, ())]
        is_sideways = sum(name == "transpose" for name, _ in turns) % 2
        own: tuple[int, int] = (first.height, first.width) if is_sideways else (first.width, first.height)
        self.width, self.height = sides or own

        scale = ("scale", f"{self.width}:{self.height}:flags=area")
        self._filters = [*turns, scale, *_tone_mapping(transfer), ("format", "bgr24")]
        self._lock = threading.Lock()
        self._graph: Any = None
        self._kind: tuple[Any, ...] = ()  # of the pictures that the graph takes

    def convert(self, picture: Any) -> Any:
        """Return the pixels of an `av.VideoFrame`, which share no memory with it."""
        kind = (picture.width, picture.height, picture.format.name)
        with self._lock:
            if kind != self._kind:
                self._graph, self._kind = self._build(*kind), kind
            self._graph.push(picture)
            pixels = self._graph.pull().to_ndarray()

        if picture.format.name == "bgr24":  # the filters may have passed it on as it is
            return pixels.copy()
        return required("numpy").require(pixels, requirements=["C", "W"])

    def describe(self, picture: Any) -> str:
        """Return all that decides how a picture's samples become its pixels. A file's header can change that."""
        colors = (picture.format.name, int(picture.colorspace), int(picture.color_range))
        return repr((picture.width, picture.height, colors, self._filters))

    def _build(self, width: int, height: int, format: str) -> Any:
        graph = required("av.filter").Graph()
        if hasattr(graph, "threads"):
            graph.threads = 1

        last = graph.add_buffer(width=width, height=height, format=format, time_base=Fraction(1, 1000))
        for name, arguments in [*self._filters, ("buffersink", "")]:
            following = graph.add(name, arguments or None)
            last.link_to(following)
            last = following
        graph.configure()
        return graph


def _turns_of(picture: Any) -> list[_Filter]:
    """Return the filters for the matrix with which a file asks to be turned or mirrored."""
    matrix = picture.side_data.get("DISPLAYMATRIX")
    if matrix is None:
        return []

    a, b, _, c, d = struct.unpack_from("5i", bytes(matrix))
    if abs(b) <= abs(a):
        return [(name, "") for name, factor in (("hflip", a), ("vflip", d)) if factor < 0]
    if b > 0:
        return [("transpose", "cclock_flip" if c > 0 else "clock")]
    return [("transpose", "clock_flip" if c < 0 else "cclock")]


def _tone_mapping(transfer: int) -> list[_Filter]:
    if transfer not in _LIGHT:
        return []
    return [("format", "gbrp16le"), _table(_LIGHT[transfer]), ("colorchannelmixer", _PRIMARIES), _table(_SIGNAL)]


def _table(function: str) -> _Filter:
    expression = f"st(0,val/65535);65535*min(1,({function}))"
    return "lutrgb", ":".join(f"{channel}='{expression}'" for channel in "rgb")
