"""What a consumer does with its frames: when they are acknowledged, and why they are returned."""

from __future__ import annotations

import atexit
import sys
import time
import weakref
from functools import partial
from typing import Any

from .._errors import Error, UnavailableError, invalid
from .connection import Request
from .frame import Frame
from .loop_exit import is_orderly, on_loop_exit, reason_of, uncaught
from .session import MAX_WAIT, Session, leave_request

MAX_FRAMES = 1000


class Member:
    """A member of a group, behind `Consumer` and `AsyncConsumer`. It is closed when nobody refers to it."""

    def __init__(self, session: Session, auto_ack: bool, until_end: bool = False) -> None:
        self.session, self._auto_ack, self._until_end = session, auto_ack, until_end
        self._ack_or_nack = partial(_ack_or_nack, weakref.ref(self))
        self._current: list[str] = []  # the frames of the last answer
        self._acking: list[str] = []  # those that the request under way acknowledges
        self._abandoned: list[str] = []  # those of a loop that has ended for a reason that is not known yet
        self._consuming = True  # False from the end of a loop until the next request for frames
        self._stopping = False  # whether that loop ended in an orderly way
        _members.add(self)

    @property
    def ended(self) -> bool:
        """Whether the consumer takes no more frames, because its sources have ended."""
        return self._until_end and self.session.ends.all

    def take(self, n: int, timeout: float | None, linger: float) -> list[Frame]:
        """Acknowledge the frames of the last answer, and return the next ones."""
        if not 1 <= n <= MAX_FRAMES:
            raise invalid("n", f"{n} is out of range: give 1 to {MAX_FRAMES}")
        if (timeout or 0) < 0 or linger < 0:
            raise invalid("timeout" if linger >= 0 else "linger", "it is negative: give 0 or more seconds")
        if self._abandoned:
            self._return_abandoned(False)
        self._consuming, self._stopping = True, False
        self._acking, self._current = (self._acking + self._current if self._auto_ack else []), []
        try:
            return self._take(n, None if timeout is None else time.monotonic() + timeout, linger)
        except Error:
            raise
        except BaseException:  # such as Ctrl-C: the program never sees what was under way
            self.session.disconnect(leave_request(self._acking))
            self._acking, self._current = [], []
            raise

    def _take(self, n: int, deadline: float | None, linger: float) -> list[Frame]:
        while True:
            wait = MAX_WAIT if deadline is None else min(MAX_WAIT, max(0.0, deadline - time.monotonic()))
            ack = self._acking = [i for i in self._acking if i in self.session.held]
            if self.ended:
                if ack:
                    self.session.request({"ack": ack}, deadline)
                self.session.ends.check()
                return []
            request = {"ack": ack, "take": n, "wait_ms": round(wait * 1000), "linger_ms": round(linger * 1000)}
            if delivered := self.session.take(request, deadline):
                frames = [Frame(description, data, self._ack_or_nack) for description, data in delivered]
                self._acking, self._current = [], [frame.id for frame in frames]
                return frames
            if deadline is not None and time.monotonic() >= deadline and not self.ended:
                return []

    def acknowledge(self, ids: list[str]) -> None:
        """Acknowledge frames if there is an agent. This does not block, like all methods below."""
        if ids := self.session.forget(ids):
            self.session.notify({"ack": ids})

    def return_frames(self, ids: list[str], unused: bool, reason: str = "") -> None:
        """Return frames to the group at once. The delivery of an unused frame does not count."""
        if ids := self.session.forget(ids):
            self.session.notify({"nack": ids, "unused": unused, "reason": reason})

    def offer_sources(self) -> None:
        """Let other consumers have the sources, until the next request for frames."""
        self.session.notify({"idle": True})

    def leave_loop(self) -> None:
        """Note that a loop has ended, so that its frames are not acknowledged. `end_loop` must follow."""
        self._abandoned, self._current, self._consuming = self._abandoned + self._current, [], False

    def end_loop(self, orderly: bool, reason: str = "") -> None:
        """Return the frames of a loop that has ended, and offer the sources to other consumers."""
        if not self._consuming:
            self._stopping = orderly
            self._return_abandoned(orderly, reason)
            self.offer_sources()

    def _return_abandoned(self, orderly: bool, reason: str = "") -> None:
        abandoned, self._abandoned = self._abandoned, []
        if orderly or self._auto_ack:  # else the program still answers for them
            self.return_frames(abandoned, unused=orderly, reason=reason)

    def close(self, error: BaseException | None) -> None:
        """Leave the group. The deliveries of held frames count, unless `error` stops the program in an orderly way."""
        if isinstance(error, GeneratorExit):  # the reason is in the caller of that generator
            on_loop_exit(self.leave_group)
        else:
            self.leave_group(is_orderly(error), reason_of(error))

    def leave_group(self, orderly: bool, reason: str = "") -> None:
        """Leave the group. Frames that were under way never count."""
        if orderly or self._stopping or not self._is_busy():
            self.session.close(leave_request(self._acking))
        else:
            self.session.close({"ack": self._acking, "nack": ["*"], "reason": reason} if reason else None)

    def _is_busy(self) -> bool:
        """Report whether the program has frames that it has not finished."""
        return not self.session.held.issubset(self._acking)

    def __del__(self) -> None:
        if not sys.is_finalizing():  # then a frozen thread may hold a lock, and the connection ends anyway
            self.leave_group(False)


def _ack_or_nack(reference: weakref.ref[Member], action: str, frame_id: str, options: Request) -> Any:
    """Acknowledge, forward or return a frame, or get its data. A frame does not keep its consumer alive."""
    member = reference()
    if member is None:
        raise UnavailableError("the frame's consumer is gone", remedy="keep the consumer for as long as its frames")
    if action == "get":
        return member.session.get(frame_id, options["name"])
    if action == "forward":
        member.session.forward(frame_id, options)
        return None
    if action == "nack":
        member.session.forget([frame_id])  # first, because it may be delivered again before the answer is noted
    member.session.request({action: [frame_id], **options}, None)
    return None


_members: weakref.WeakSet[Member] = weakref.WeakSet()


@atexit.register
def _at_exit() -> None:
    """Return the frames that a program holds when Ctrl-C ends it outside any loop over a consumer."""
    if is_orderly(uncaught()):
        for member in list(_members):
            if member._is_busy():
                member.leave_group(True)
