"""A consumer of a group, as programs use it."""

from __future__ import annotations

import inspect
import logging
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from operator import itemgetter
from types import TracebackType
from typing import TYPE_CHECKING, Any, TypeVar

from .._errors import InvalidArgumentError, invalid
from .._transport.client import Client
from .frame import Frame
from .loop_exit import is_orderly, on_loop_exit, reason_of
from .member import Member
from .session import Session

if TYPE_CHECKING:
    from .aio import AsyncConsumer

T = TypeVar("T")

_log = logging.getLogger("framedb")


class Consumer:
    """Gets the frames of a group, with `for`, `batches` or `take`.

    Each request acknowledges the frames of the previous one, unless `auto_ack=False`. Unacknowledged frames go to
    other consumers of the group after `close`, at the end of `with`, or when the program exits. Delivery is at
    least once: after a failure, a frame may arrive again with the same `id`. A frame fails after three deliveries,
    but one that KeyboardInterrupt or SystemExit interrupts does not count.

    Only one thread at a time may request frames, but any thread may call `Frame.ack` and `Frame.nack`. After a
    fork, the child needs its own consumer.
    """

    def __init__(self, client: Client, spec: dict[str, Any], auto_ack: bool, until_end: bool = False) -> None:
        self._member = Member(Session(client, spec), auto_ack, until_end)
        for note in self.notes:
            _log.warning("%s", note)

    @property
    def notes(self) -> list[str]:
        """Warnings from the agent, such as a pattern that matches no source yet."""
        return self._member.session.notes

    @property
    def ended(self) -> bool:
        """Whether `until_end` was given, and each source has ended."""
        return self._member.ended

    def __iter__(self) -> Iterator[Frame]:
        """Yield frames. Leaving the loop returns the current frame, and offers the sources to other consumers."""
        return self._loop(1, 0.0, itemgetter(0))

    def batches(self, n: int, linger: float = 0.0) -> Iterator[list[Frame]]:
        """Yield up to `n` frames at once, of several sources in turn.

        A batch is complete when it has `n` frames, or `linger` seconds after its first frame. It never waits for
        a particular source.
        """
        return self._loop(n, linger, list)

    def _loop(self, n: int, linger: float, select: Callable[[list[Frame]], T]) -> Iterator[T]:
        try:
            while frames := self._member.take(n, None, linger):
                last = [select(frames)]
                del frames  # the program decides how long they live
                yield last.pop()
            self._member.offer_sources()
        except BaseException as e:
            self._member.leave_loop()
            if isinstance(e, GeneratorExit):
                on_loop_exit(self._member.end_loop)
            else:
                self._member.end_loop(is_orderly(e), reason_of(e))
            raise

    def run(self, function: Callable[[Any], Any], *, batch: int | None = None) -> None:
        """Call a function for each frame, as a job with `fps` does. The consumer is closed at the end.

        A dict that it returns is forwarded as the frame's meta, which needs `forward=True`. None only acknowledges
        the frame. With `batch`, it gets a list of up to that many frames, and returns a list of the same length.
        An exception ends the call, and the frame goes back to the group, as from a loop.
        """
        from .._encoding.forms import check_batch

        if not callable(function) or inspect.iscoroutinefunction(function):
            raise invalid("function", f"{function!r:.100} is not a plain function: give one, or write an `async for`")

        with self:
            for frames in self.batches(1 if batch is None else batch):
                values = [function(frames[0])] if batch is None else check_batch(function(list(frames)), len(frames))
                for frame, value in zip(frames, values, strict=True):
                    self._finish(frame, value)

    def _finish(self, frame: Frame, value: Any) -> None:
        from .._encoding.forms import as_meta, with_lists

        if value is None:
            self._member.acknowledge([frame.id])
            return

        meta = as_meta(value)
        try:
            frame.forward(meta)
        except InvalidArgumentError as e:
            if e.field != "meta":
                raise
            frame.forward(with_lists(meta))  # it may have dataclasses or dates

    def take(self, n: int = 1, timeout: float | None = None) -> list[Frame]:
        """Return up to `n` waiting frames, or wait for the next one. Return [] after `timeout` seconds, or the end."""
        return self._member.take(n, timeout, 0.0)

    def close(self) -> None:
        """Close the consumer. Its unacknowledged frames go to other consumers of the group."""
        self._member.close(sys.exc_info()[1])

    def __enter__(self) -> Consumer:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, e: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._member.close(e)

    async def __aenter__(self) -> AsyncConsumer:
        from .aio import AsyncConsumer  # asyncio takes longer to import than this package

        self._async = AsyncConsumer(self._member)
        return self._async

    async def __aexit__(
        self, kind: type[BaseException] | None, e: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._async.close()

    def __aiter__(self) -> AsyncIterator[Frame]:
        from .aio import AsyncConsumer

        return AsyncConsumer(self._member).iterate_and_close()
