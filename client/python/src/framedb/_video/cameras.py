"""The calls that add, change and record cameras."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

from .._errors import UnavailableError, invalid
from .._transport.client import Client, path


@dataclass(frozen=True)
class Camera:
    """A camera with its settings and its state. It holds no secret."""

    source: str
    url: str
    """The shortened URL, such as rtsp://192.0.2.7/..."""
    node: str
    state: str
    """One of "connecting", "streaming" and "down"."""
    cause: str
    """Why the camera is down or loses frames."""
    size: str
    """The camera's own resolution, once it is known."""
    rate: float
    """The frames a second that it delivers now. `fps` is their limit, or 0."""
    fps: float
    sizes: Sequence[str]
    pixels: str
    local: bool
    record: str
    """The persistent instance that records it, or ""."""
    notes: Sequence[str]
    """What the call has decided, such as the pixels, and why."""
    record_url: str = ""
    """The shortened URL of the stream that is recorded instead of the decoded one, or ""."""
    record_offset: float = 0.0
    """The seconds by which that stream is later than the decoded one."""


class CameraCalls:
    """The part of `FrameDB` for cameras and their recordings."""

    _client: Client

    def add_camera(self, source: str, url: str, *, wait: float = 20.0, **settings: Any) -> Camera:
        """Map a source with groups, give it a camera, and wait up to `wait` seconds for its first picture.

        The settings are `login` ("user:password"), `ca`, `node`, `fps`, `pixels`, `sizes`, `keyframes`, `rotate`,
        `fit`, `record`, `record_keep` (seconds or a timedelta), `record_only`, `node_tag` and `cluster`. Without
        `pixels`, the frames are raw pixels in shared memory if they fit. Repeating the call changes nothing.
        Frames that no consumer waits for are skipped, unless `on_demand` is False.

        With TLS, `ca` is the camera's certificate or its authority in PEM. `insecure=True` accepts any certificate.

        `record_url` records another stream of the camera, such as its main stream. `record_offset` (seconds or a
        timedelta) says how much later than the decoded stream that one leaves the camera.

        Raises UnavailableError with the cause if it waits for a picture in vain, or if `record_url` gives no video.
        The camera stays.
        """
        return self._change_camera("POST", source, {"url": url, **settings}, wait)

    def update_camera(self, source: str, *, wait: float = 20.0, **settings: Any) -> Camera:
        """Change `url` or the named settings of `add_camera`, keep the others, and wait like `add_camera`.

        An empty value, 0 or False restores a default. `node_tag` and `cluster` cannot be changed here.
        """
        return self._change_camera("PATCH", source, settings, wait)

    def _change_camera(self, method: str, source: str, settings: dict[str, Any], wait: float) -> Camera:
        if (keep := settings.pop("record_keep", None)) is not None:
            settings["record_keep_ms"] = _lifetime("record_keep", keep)
        if (offset := settings.pop("record_offset", None)) is not None:
            settings["record_offset_ms"] = _offset(offset)

        query = {"wait": f"{round(wait * 1000)}ms"}
        response = self._client.request(method, path("cameras", source), json_body=settings, query=query, wait=wait)
        fields = response.json()
        camera = _camera(fields)

        if wait and camera.state != "streaming":
            raise UnavailableError(
                f"{source} sends no picture: {camera.cause or 'it is still connecting'}",
                remedy="the camera stays, and an agent keeps trying; correct it with update_camera",
            )
        if wait and fields["status"].get("record_state") == "down":
            raise UnavailableError(
                f"the record_url of {source} gives no video: {fields['status']['record_trouble']}",
                remedy="the frames go on, and an agent keeps trying; correct it with update_camera",
            )
        return camera

    def cameras(self) -> list[Camera]:
        """Return all cameras, sorted by source."""
        return [_camera(fields) for fields in self._client.request("GET", path("cameras")).json()]

    def remove_camera(self, source: str) -> None:
        """Stop a camera and unmap its source. What was recorded stays until it expires."""
        self._client.request("DELETE", path("cameras", source))

    def start_recording(self, source: str, to: str = "", *, keep: float | timedelta | None = None) -> None:
        """Record a source in the persistent instance `to`, and keep that for `keep` seconds, by default a day.

        The source's other settings stay. If it is recorded already, only what is named changes.
        """
        body = {"instance": to, "keep_ms": None if keep is None else _lifetime("keep", keep)}
        self._client.request("PUT", path("ingestions", source, "record"), json_body=body)

    def stop_recording(self, source: str) -> None:
        """End the recording of a source. What is stored stays until it expires."""
        self._client.request("DELETE", path("ingestions", source, "record"))

    def start_stage_recording(self, stage: str, to: str, *, keep: float | timedelta | None = None) -> None:
        """Record the results of a stage for all its sources, and keep them for `keep` seconds, by default 30 days."""
        body = {"stage": stage, "instance": to, "keep_ms": 0 if keep is None else _lifetime("keep", keep)}
        self._client.request("POST", path("recorded-stages"), json_body=body)

    def stop_stage_recording(self, stage: str) -> None:
        """End the recording of a stage's results. What is stored stays until it expires."""
        self._client.request("DELETE", path("recorded-stages", stage))


def _seconds(value: Any) -> float:
    """Return the seconds of a number or a timedelta, and NaN for anything else."""
    try:
        return value.total_seconds() if isinstance(value, timedelta) else float(value)
    except TypeError, ValueError:
        return math.nan


def _offset(value: Any) -> int:
    """Return seconds or a timedelta in milliseconds, which may be negative."""
    seconds = _seconds(value)
    if not math.isfinite(seconds):
        raise invalid("record_offset", f"{value!r:.100} is not a duration: give seconds or a timedelta")
    return round(seconds * 1000)


def _lifetime(field: str, value: Any) -> int:
    """Return seconds or a timedelta in milliseconds."""
    seconds = _seconds(value)
    if not 0.001 <= seconds < math.inf:
        raise invalid(field, f"{value!r:.100} is not a positive duration: give seconds or a timedelta")
    return round(seconds * 1000)


def _camera(fields: dict[str, Any]) -> Camera:
    status = fields["status"]
    return Camera(
        source=fields["source_id"],
        url=status["url"],
        node=status["node"],
        state=status["state"],
        cause=fields.get("trouble", ""),
        size=status.get("size", ""),
        rate=status["fps"],
        fps=fields.get("fps", 0),
        sizes=tuple(fields.get("sizes", ())),
        pixels=fields.get("pixels", "jpeg"),
        local=fields["local"],
        record=fields.get("record", {}).get("instance", ""),
        notes=tuple(fields.get("notes", ())),
        record_url=fields.get("record", {}).get("url", ""),
        record_offset=fields.get("record", {}).get("offset_ms", 0) / 1000,
    )
