"""Tells a finalizer whether an exception has dropped its object, as in `pickle.dump(unpicklable, open(...))`.

Python hides an exception from finalizers while it is on its way to a handler, so the answer comes only with the
thread's next call or return. The hook for profilers reports those. Debuggers and coverage tools use other hooks.
"""

from __future__ import annotations

import dis
import sys
from collections.abc import Callable
from types import FrameType


def before_next_call(frame: FrameType | None, then: Callable[[bool], None]) -> None:
    """Call `then` before this thread calls anything or leaves the frame, with whether the frame's instruction failed.

    Without a frame, or if a profiler has the hook, the call is made at once, with False.
    """
    if frame is None or sys.getprofile() is not None:
        then(False)
        return

    instruction = frame.f_lasti

    def notice(current: FrameType, event: str, _: object) -> None:
        is_leaving = event == "return" and current is frame
        if not is_leaving and event not in ("call", "c_call"):
            return

        sys.setprofile(None)
        is_unwinding = is_leaving and (frame.f_lasti == instruction or last_operation(frame) == "RERAISE")
        then(is_unwinding or _is_handling(frame, instruction))

    sys.setprofile(notice)


def last_operation(frame: FrameType) -> str:
    """Return the name of the instruction at which a frame stands, or has ended."""
    return dis.opname[frame.f_code.co_code[frame.f_lasti]]


def _is_handling(frame: FrameType, instruction: int) -> bool:
    """Report whether the thread handles an error of this instruction."""
    _, exception, traceback = sys.exc_info()
    if traceback is None or isinstance(exception, (StopIteration, StopAsyncIteration)):
        return False
    return traceback.tb_frame is frame and traceback.tb_lasti == instruction
