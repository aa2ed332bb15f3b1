"""The class of the first FrameDB over the package `framedb`.

Its methods do not raise: they return whether they succeeded, and what went wrong as a text.
"""

from __future__ import annotations

import atexit
import queue
import threading
from collections.abc import Callable, Mapping, Sequence
from dataclasses import fields
from numbers import Number
from typing import Any

import framedb
from framedb._errors import invalid
from framedb._frames.data import Data
from framedb._frames.decrements import Decrementer, checked, split
from framedb._frames.delete_channel import DeleteChannel
from framedb._frames.frame import count_key, split_key

from .env import Env

type FramesCallback = Callable[..., Any]
"""Called with (is_not_error, frame_data, frame_keys, **k); frame_data is the error's text after a failure."""

_WAITING = 1024  # capacity of a frames channel; further calls block


class RedisConn:
    """Where the frames of a source are written: its cluster's master, also after a failover."""

    def __init__(self, source: str, data: Data) -> None:
        self.source, self._data = source, data

    def store(self, outputs: Mapping[str, Any]) -> None:
        """Store all values or none."""
        self._data.store(self.source, {key: _encode(key, value) for key, value in outputs.items()})


def _encode(key: str, value: Any) -> bytes | bytearray | memoryview:
    if isinstance(value, (bytes, bytearray, memoryview)):
        return value
    if not _is_plain(value):
        reason = f"the {type(value).__name__} of {key!r:.100} cannot be stored as text"
        raise invalid("outputs", f"{reason}: give bytes, or convert it with set_output_serializer")
    return str(value).encode()


def _is_plain(value: Any) -> bool:
    """Report whether a value's text has all its data. That of an array is shortened, and most objects have none."""
    if isinstance(value, dict):
        return all(map(_is_plain, value.items()))
    if isinstance(value, (list, tuple)):
        return all(map(_is_plain, value))
    return value is None or isinstance(value, (str, bytes, Number))


class FrameDB:
    """Reads and writes frames by their keys, and counts them down."""

    def __init__(self, svc_params: dict[str, Any], env: Any, logger: Any) -> None:
        """Connect at the first use. `svc_params` is not read."""
        given = {f.name: getattr(env, f.name) for f in fields(Env) if getattr(env, f.name, None)}
        self._db = framedb.connect(**given)
        self._data = self._db._data
        self._logger = logger
        self._sizes: list[str] = []
        self._serializer: Callable[[dict[str, Any]], tuple[bool, Any]] | None = None
        self._readers: dict[str, tuple[FramesCallback, queue.Queue[Any]]] = {}
        self._deleters: dict[str, DeleteChannel] = {}

    def set_required_sizes(self, sizes: list[str]) -> None:
        """Set the sizes that this program handles: a key without a size is read in these."""
        self._sizes = list(sizes)

    def get_frames_from(self, sourceID: str, keys_suffixed: list[str]) -> tuple[bool, Any]:  # noqa: N803
        """Return True and the value of each key, None for one that is not there; or False and the error."""
        try:
            keys = [full for key in keys_suffixed for full in self._with_sizes(key)]
            return True, [None if v is None else bytes(v) for v in self._data.get(sourceID, keys)]
        except framedb.Error as e:
            return self._failed("get_frames_from", sourceID, e)

    def _with_sizes(self, key: str) -> Sequence[str]:
        try:
            is_whole = not split_key(key)[2] and not key.startswith(count_key(""))
        except framedb.InvalidArgumentError:  # a key of the program's own
            is_whole = False
        return [f"{key}__{size}" for size in self._sizes] if is_whole and self._sizes else [key]

    def register_frames_channel(self, sourceID: str, cb: FramesCallback) -> tuple[bool, str]:  # noqa: N803
        """Start a thread that reads for the source and calls `cb`, for calls that name no other callback."""
        if sourceID in self._readers:
            return False, f"source {sourceID} has a frames channel"
        waiting: queue.Queue[Any] = queue.Queue(_WAITING)
        self._readers[sourceID] = cb, waiting
        threading.Thread(target=self._read_all, args=(sourceID, waiting), daemon=True).start()
        return True, "registered"

    def get_frames_async(
        self,
        sourceID: str,  # noqa: N803
        keys_suffixed: list[str],
        k: dict[str, Any] | None = None,
        cb: FramesCallback | None = None,
    ) -> tuple[bool, str]:
        """Read keys in the background and call `cb`, or the channel's callback, with the result and `k`.

        The call blocks while 1,024 reads are queued.
        """
        if sourceID not in self._readers:
            return False, f"source {sourceID} has no frames channel: call register_frames_channel first"
        usual, waiting = self._readers[sourceID]
        waiting.put((list(keys_suffixed), dict(k or {}), cb or usual))
        return True, "queued"

    def _read_all(self, source: str, waiting: queue.Queue[Any]) -> None:
        while True:
            keys, extra, call = waiting.get()
            try:
                success, result = self.get_frames_from(source, keys)
            except Exception as e:  # such as a key that is not a string; later reads need this thread
                success, result = self._failed("get_frames_async", source, e)

            try:
                call(success, result, keys, **extra)
            except Exception as e:  # a failing callback must not stop later reads
                self._logger.error(f"the callback for frames of {source} failed: {e!r}")

    def _FrameDB__handle_new_connection(self, sourceID: str) -> tuple[bool, Any]:  # noqa: N802, N803
        """Return True and a connection for `push_sync`, or False and the error."""
        try:
            if not self._data.is_direct:
                return False, "the Redis password is unavailable: set FRAMEDB_PASSWORD_FILE to a file that holds it"
            self._data.routes(sourceID)
            return True, RedisConn(sourceID, self._data)
        except framedb.Error as e:
            return self._failed("connect", sourceID, e)

    def set_output_serializer(self, cb: Callable[[dict[str, Any]], tuple[bool, Any]] | None) -> None:
        """Set the function that `push_sync` applies to outputs. It returns success and the new outputs."""
        self._serializer = cb

    def push_sync(self, connection: RedisConn, outputs: dict[str, Any]) -> tuple[bool, str]:
        """Store outputs by key, all of them or none.

        Strings and numbers, and lists and dicts of these, are stored as text. Other values that are not bytes, such
        as arrays, need a serializer.
        """
        if self._serializer:
            success, outputs = self._serializer(outputs)
            if not success:
                return False, "the output serializer failed: nothing was stored"
        try:
            connection.store(outputs)
        except framedb.Error as e:
            return self._failed("push_sync", connection.source, e)
        return True, f"stored {len(outputs)}"

    def register_frame_delete_channel(self, sourceID: str) -> tuple[bool, str]:  # noqa: N803
        """Make `decr_batch_keys` asynchronous for the source.

        That call then blocks only while 1,024 batches are queued. The channel drops a batch whose outcome stays
        unknown for nine minutes. At exit, the program waits up to 10 s for each channel, and logs what is left.
        """
        if sourceID in self._deleters:
            return False, f"source {sourceID} has a delete channel"

        def report(failure: str) -> None:
            self._logger.error(f"decr_batch_keys of {sourceID} failed: {failure}")

        channel = DeleteChannel(self._decrementer(sourceID).apply, report)
        self._deleters[sourceID] = channel
        atexit.register(channel.flush, self._db._client.settings.retry_for)
        return True, "registered"

    def decr_batch_keys(self, sourceID: str, keys: dict[str, tuple[int, list[str]]]) -> tuple[bool, str]:  # noqa: N803
        """Decrement frames: `{"ref__<frame>": (by, sizes)}`. At zero, the count and these sizes are deleted.

        An empty list of sizes means the required sizes, or all sizes if none are set.
        With a delete channel that is done in the background, with retries, and before the program ends.
        A batch above 10,000 keys or 1 MiB is applied in several steps.
        """
        channel = self._deleters.get(sourceID)
        submit = channel.put if channel else self._decrementer(sourceID).apply
        try:
            decrements = [checked(sourceID, key, by, list(sizes or self._sizes)) for key, (by, sizes) in keys.items()]
            for batch in split(decrements):
                submit(batch)
        except framedb.Error as e:
            return self._failed("decr_batch_keys", sourceID, e)
        return True, "queued" if channel else f"counted {len(decrements)} down"

    def _decrementer(self, source: str) -> Decrementer:
        return Decrementer(self._db._client, self._data, source)

    def _failed(self, what: str, source: str, error: Exception) -> tuple[bool, str]:
        self._logger.error(f"{what} of {source} failed: {error}")
        return False, str(error)
