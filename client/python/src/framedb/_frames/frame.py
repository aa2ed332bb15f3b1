"""The frame objects that programs receive."""

from __future__ import annotations

import contextlib
import re
import sys
import time as clock
from collections.abc import Callable, Mapping
from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, Any

from .._encoding.boxes import corners_of, from_detections, is_detections, scale_boxes
from .._encoding.formats import dimensions, identify, is_raw
from .._errors import InvalidArgumentError, NotFoundError, UnavailableError, invalid
from .._values import meta_text, parse_time
from .loop_exit import reason_of

if TYPE_CHECKING:
    from numpy.typing import NDArray

_KEY = re.compile(r"(?P<frame>(?P<source>[^?]+)\?[^?]*\?[^?]*?__(?:0|[1-9]\d*))(?:__(?P<size>.+))?", re.DOTALL)
_JPEG_QUALITY = 90
_MAX_DELAY = 600  # seconds
_MAX_FORWARDED_META = 16384  # bytes of JSON


@lru_cache(16)  # `get` splits a key twice
def split_key(key: str) -> tuple[str, str, str]:
    """Return the frame, source and size of a key: <source>?<updates>?<restarts>__<n>[__<size>]."""
    match = _KEY.fullmatch(key)
    if not match:
        raise invalid("key", f"{key!r} is not a frame key: give what put() returned, or frame.key")
    return match["frame"], match["source"], match["size"] or ""


def count_key(frame: str) -> str:
    """Return the Redis key of a frame's reference count."""
    return f"ref__{frame}"


class FrameData:
    """The data of a frame in one size.

    `data` is a read-only view of the stored bytes. `format` is an ffmpeg name such as "jpeg" or "bgr24", "npy" for an
    array that is no picture, or empty if unknown. `width` and `height` are those of the upright picture, and 0 if
    neither the data nor the size's name gives them.
    """

    def __init__(self, key: str, data: memoryview, format: str = "", width: int = 0, height: int = 0) -> None:
        self.key, self.source, self.size = split_key(key)
        self.data = data
        if not width:
            width, height = dimensions(self.size)
        self.format, self.width, self.height, _ = identify(data, format, width, height)

    def numpy(self, copy: bool = True, *, native: bool = False) -> NDArray[Any]:
        """Return the picture as a C-contiguous array of uint8: height x width x 3, upright, BGR as in OpenCV.

        Deep pictures are scaled to 8 bits, and alpha is dropped. With `native=True` they keep their values (uint16),
        gray pictures are height x width, and those with alpha are BGRA. An array that is no picture is returned as
        it was put.

        The array is a writable copy. With `copy=False`, raw pixels that need no conversion yield a read-only view
        instead. It stays valid as long as it, or any array derived from it, is referenced.

        Raises InvalidArgumentError if the data is no picture, is cut off, or has padded rows.
        """
        from .._encoding.decode import decode

        picture: NDArray[Any] = decode(self.data, self.format, self.width, self.height, copy, native)
        return picture

    def image(self) -> Any:
        """Return the picture as a `PIL.Image.Image`: upright and RGB. Raises InvalidArgumentError as `numpy` does."""
        from .._encoding.decode import to_image

        return to_image(self.numpy(copy=False))

    def jpeg(self) -> bytes:
        """Return the picture as a JPEG file. A stored JPEG keeps its bytes, and any other picture is encoded.

        Raises InvalidArgumentError as `numpy` does.
        """
        if self.format == "jpeg":
            return bytes(self.data)

        from .._encoding.encode import encode

        (data,) = encode(self.numpy(copy=False), "jpeg", _JPEG_QUALITY)[0].values()
        return bytes(data)

    def __getstate__(self) -> dict[str, Any]:
        """Return the state for pickling, with a copy of the data."""
        return {**self.__dict__, "data": bytes(self.data)}

    def __setstate__(self, state: dict[str, Any]) -> None:
        self.__dict__.update(state, data=memoryview(state["data"]))

    def __len__(self) -> int:
        return len(self.data)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.key} {self.size} {self.format or 'data'}, {len(self.data)} bytes>"

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        """Show the picture in a notebook."""
        if self.format in ("jpeg", "png"):
            return {f"image/{self.format}": bytes(self.data)}
        if is_raw(self.format):
            with contextlib.suppress(ImportError, InvalidArgumentError):
                return {"image/jpeg": self.jpeg()}
        return {"text/plain": repr(self)}


class Frame(FrameData):
    """A frame that a consumer was given.

    `id` is unique, is safe as a file name, and stays the same when the frame is delivered again. `time` is that of
    its capture, or of its storing if the writer gave none. `dropped` counts the frames that this group has missed
    before it, and `dropped_before` those that earlier stages or the camera have missed. `restarted` means that an
    unknown number of frames may be missing.
    """

    id: str
    """Unique, the same on every delivery, and safe as a file name."""
    origin: str
    """The source that first had the frame: `source`, unless a stage has forwarded it."""
    time: float
    """When the frame was taken, in seconds since 1970, as its writer says; else when it was stored."""
    meta: Any
    """The writer's own data, or None."""
    dropped: int
    """How many frames of the source the group did not get before this one."""
    dropped_before: int
    """Like `dropped`, for the frames that earlier stages did not get."""
    deliveries: int
    """1, or more when another consumer had it before."""
    restarted: bool
    """True for the first frame after the group or an earlier stage had ended, or Redis came back empty."""
    names: tuple[str, ...]
    """The names of the data that earlier stages have added, sorted; see `get`."""

    def __init__(self, told: dict[str, Any], data: memoryview, end: Callable[[str, str, dict[str, Any]], Any]) -> None:
        super().__init__(told["key"], data, told.get("format", ""), told.get("width", 0), told.get("height", 0))
        self.id = told["id"]
        self.origin = told.get("origin", self.source)
        self.time = parse_time(told["time"])
        self.meta = told.get("meta")
        self.dropped = told.get("dropped", 0)
        self.dropped_before = told.get("dropped_before", 0)
        self.deliveries = told.get("deliveries", 1)
        self.restarted = told.get("restarted", False)
        self.names = tuple(told.get("names", ()))
        self._largest = told.get("largest", "")
        self._end = end

    def __getstate__(self) -> dict[str, Any]:
        """Return the state for pickling. The copy cannot be acknowledged."""
        return {**super().__getstate__(), "_end": _elsewhere}

    @property
    def age(self) -> float:
        """How many seconds ago the frame was taken."""
        return clock.time() - self.time

    @property
    def position(self) -> float | None:
        """Seconds after the start of the video file that `framedb ingest` has sent, or None for any other frame."""
        return self.meta.get("position") if isinstance(self.meta, dict) else None

    @cached_property
    def boxes(self) -> list[dict[str, Any]]:
        """The boxes of the meta, in whole pixels of the size that this consumer reads.

        Each has `box` as [x1, y1, x2, y2] within the picture, `label` and `score` or None, and its other keys.
        """
        return scale_boxes(self.meta, self._largest, self.size, (self.width, self.height))

    def get(self, name: str) -> Any:
        """Fetch the array or the bytes that an earlier stage has added under a name. The program owns the result.

        Raises NotFoundError if the frame lacks the name or Redis has lost the frame, ConflictError if the frame is
        finished, and UnavailableError after `retry_for` without an answer.
        """
        from .._encoding.named import decode_named

        if name not in self.names:
            raise NotFoundError(f"frame {self.id} carries no {name!r:.100}: its names are {list(self.names)}")
        return decode_named(*self._end("get", self.id, {"name": name}))

    def ack(self) -> None:
        """Acknowledge the frame. Use this with `auto_ack=False`."""
        self._end("ack", self.id, {})

    def forward(self, meta: Any = None, data: Mapping[str, Any] | None = None) -> None:
        """Acknowledge the frame and hand it on to the source GROUP.ORIGIN, in one step. Needs `forward=True`.

        The next groups get the frame in all its sizes. The keys of `meta` are laid over those of its meta, and the
        result may have 16 KiB. Arrays are written as lists. `boxes` are in the pixels of this size, and may be
        `supervision.Detections`.

        `data` has larger results by name: arrays or bytes, 64 MiB in all. They pass through all later stages, which
        read them with `get`. None removes a name. After an error, the program still holds the frame.

        Raises InvalidArgumentError, TooLargeError, and ConflictError for a frame that is already finished.
        """
        text = meta_text(self._with_plain_boxes(meta), _MAX_FORWARDED_META, "; pass large results with data=")
        options: dict[str, Any] = {"meta_text": text} if text else {}
        if data is not None:
            from .._encoding.named import encode_named

            options["data"], options["payload"] = encode_named(data)
        self._end("forward", self.id, options)

    def _with_plain_boxes(self, meta: Any) -> Any:
        """Convert detections, and drop a `boxes_size` that came with a copy of the old meta and describes old boxes."""
        boxes = meta.get("boxes") if isinstance(meta, dict) else None
        if boxes is None:
            return meta

        if is_detections(boxes):
            boxes = from_detections(boxes)
        elif not self._has_scaled(boxes):
            return meta

        meta = {**meta, "boxes": boxes}
        if isinstance(self.meta, dict) and meta.get("boxes_size") == self.meta.get("boxes_size"):
            meta.pop("boxes_size", None)
        return meta

    def _has_scaled(self, boxes: Any) -> bool:
        """Report whether boxes were made from `self.boxes`, as by filtering them or adding keys."""
        scaled = vars(self).get("boxes")
        if scaled is None or not isinstance(boxes, (list, tuple)):
            return False

        own = {id(corners_of(entry)) for entry in scaled}
        return any(id(corners_of(entry)) in own for entry in boxes)

    def nack(self, delay: float | None = None, reason: BaseException | str | None = None) -> None:
        """Return the frame to the group, which delivers it again after `delay` seconds; its source waits meanwhile.

        The default is 1 s after the first delivery, and 2 s after others. With that, frames without an order do not
        wait for this one. A frame fails after three deliveries, and `framedb ingest` then prints its last `reason`.
        That is by default the exception that is being handled.
        """
        is_backoff = delay is None
        if delay is None:
            delay = min(self.deliveries, 2)
        if not 0 <= delay <= _MAX_DELAY:
            raise invalid("delay", f"{delay} is out of range: give 0 to {_MAX_DELAY} seconds")

        if reason is None:
            reason = sys.exc_info()[1]
        elif not isinstance(reason, (str, BaseException)):
            raise invalid("reason", f"it is of type {type(reason).__name__}: give a string or an exception")

        options = {"delay_ms": round(float(delay) * 1000), "backoff": is_backoff, "reason": reason_of(reason)}
        self._end("nack", self.id, options)

    def release(self) -> None:
        """Return a frame that the program has not used. This delivery does not count towards the three."""
        self._end("nack", self.id, {"unused": True})


def _elsewhere(action: str, frame_id: str, options: dict[str, Any]) -> None:
    raise UnavailableError(f"{frame_id} is a copy: {action} the frame in the process that consumed it")
