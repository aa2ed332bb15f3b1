"""What a consumer does with its frames: when they are acknowledged, and why they are returned."""

from __future__ import annotations

import atexit
import sys
import time
import weakref
from functools import partial

from ._ending import is_orderly, uncaught, when_known
from ._errors import Error, UnavailableError, invalid
from ._frame import Frame
from ._line import Request
from ._link import LONGEST_WAIT, Link, farewell

MOST_FRAMES = 1000


class Member:
    """A member of a group, behind `Consumer` and `AsyncConsumer`. It is closed when nobody refers to it."""

    def __init__(self, link: Link, auto_ack: bool, until_end: bool = False) -> None:
        self.link, self._auto_ack, self._until_end = link, auto_ack, until_end
        self._end_frame = partial(_end, weakref.ref(self))
        self._current: list[str] = []  # the frames of the last answer
        self._done: list[str] = []  # those that the request under way acknowledges
        self._left: list[str] = []  # those of a loop that has ended for a reason that is not known yet
        self._asking = True  # False from the end of a loop until the next request for frames
        self._stopping = False  # whether that loop ended in an orderly way
        _members.add(self)

    @property
    def ended(self) -> bool:
        """Whether the consumer takes no more frames, because its sources have ended."""
        return self._until_end and self.link.ends.all

    def take(self, n: int, timeout: float | None, linger: float) -> list[Frame]:
        """Acknowledge the frames of the last answer, and return the next ones."""
        if not 1 <= n <= MOST_FRAMES:
            raise invalid("n", f"{n} is out of range: give 1 to {MOST_FRAMES}")
        if (timeout or 0) < 0 or linger < 0:
            raise invalid("timeout" if linger >= 0 else "linger", "it is negative: give 0 or more seconds")
        if self._left:
            self._return_left(False)
        self._asking, self._stopping = True, False
        self._done, self._current = (self._done + self._current if self._auto_ack else []), []
        try:
            return self._take(n, None if timeout is None else time.monotonic() + timeout, linger)
        except Error:
            raise
        except BaseException:  # such as Ctrl-C: the program never sees what was under way
            self.link.let_go(farewell(self._done))
            self._done, self._current = [], []
            raise

    def _take(self, n: int, until: float | None, linger: float) -> list[Frame]:
        while True:
            wait = LONGEST_WAIT if until is None else min(LONGEST_WAIT, max(0.0, until - time.monotonic()))
            ack = self._done = [i for i in self._done if i in self.link.held]
            if self.ended:
                if ack:
                    self.link.ask({"ack": ack}, until)
                self.link.ends.check()
                return []
            request = {"ack": ack, "take": n, "wait_ms": round(wait * 1000), "linger_ms": round(linger * 1000)}
            if delivered := self.link.take(request, until):
                frames = [Frame(told, data, self._end_frame) for told, data in delivered]
                self._done, self._current = [], [frame.id for frame in frames]
                return frames
            if until is not None and time.monotonic() >= until and not self.ended:
                return []

    def acknowledge(self, ids: list[str]) -> None:
        """Acknowledge frames if there is an agent. This does not block, like all methods below."""
        if ids := self.link.forget(ids):
            self.link.tell({"ack": ids})

    def give_back(self, ids: list[str], unused: bool) -> None:
        """Return frames to the group at once. The delivery of an unused frame does not count."""
        if ids := self.link.forget(ids):
            self.link.tell({"nack": ids, "unused": unused})

    def offer_sources(self) -> None:
        """Let other consumers have the sources, until the next request for frames."""
        self.link.tell({"idle": True})

    def leave_loop(self) -> None:
        """Note that a loop has ended, so that its frames are not acknowledged. `end_loop` must follow."""
        self._left, self._current, self._asking = self._left + self._current, [], False

    def end_loop(self, orderly: bool) -> None:
        """Return the frames of a loop that has ended, and offer the sources to other consumers."""
        if not self._asking:
            self._stopping = orderly
            self._return_left(orderly)
            self.offer_sources()

    def _return_left(self, orderly: bool) -> None:
        left, self._left = self._left, []
        if orderly or self._auto_ack:  # else the program still answers for them
            self.give_back(left, unused=orderly)

    def close(self, error: BaseException | None) -> None:
        """Leave the group. The deliveries of held frames count, unless `error` stops the program in an orderly way."""
        if isinstance(error, GeneratorExit):  # the reason is in the caller of that generator
            when_known(self.leave_group)
        else:
            self.leave_group(is_orderly(error))

    def leave_group(self, orderly: bool) -> None:
        """Leave the group. Frames that were under way never count."""
        harmless = orderly or self._stopping or not self._is_busy()
        self.link.close(farewell(self._done) if harmless else None)

    def _is_busy(self) -> bool:
        """Report whether the program has frames that it has not finished."""
        return not self.link.held.issubset(self._done)

    def __del__(self) -> None:
        if not sys.is_finalizing():  # then a frozen thread may hold a lock, and the connection ends anyway
            self.leave_group(False)


def _end(member: weakref.ref[Member], how: str, frame_id: str, options: Request) -> None:
    """Acknowledge or return a frame. A frame does not keep its consumer alive."""
    it = member()
    if it is None:
        raise UnavailableError("the frame's consumer is gone", remedy="keep the consumer for as long as its frames")
    if how == "nack":
        it.link.forget([frame_id])  # first, because it may be delivered again before the answer is noted
    it.link.ask({how: [frame_id], **options}, None)


_members: weakref.WeakSet[Member] = weakref.WeakSet()


@atexit.register
def _at_exit() -> None:
    """Return the frames that a program holds when Ctrl-C ends it outside any loop over a consumer."""
    if is_orderly(uncaught()):
        for member in list(_members):
            if member._is_busy():
                member.leave_group(True)
