"""Tells a finalizer whether an exception has dropped its object, as in `pickle.dump(unpicklable, open(...))`.

Python hides an exception from finalizers while it is on its way to a handler, so the answer comes only with the
thread's next call or return. The hook for profilers reports those. If a profiler has it, the hook for debuggers is
borrowed instead, because a profiler in C cannot be put back.
"""

from __future__ import annotations

import dis
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

_ENDS_OF_LOOPS = (StopIteration, StopAsyncIteration)


def before_next_call(frame: FrameType | None, then: Callable[[bool], None]) -> None:
    """Call `then` before this thread calls anything or leaves the frame, with whether the frame's instruction failed.

    Without a frame, the call is made at once, with False.
    """
    if frame is None:
        then(False)
    elif sys.getprofile() is None:
        _profile(frame, then)
    else:
        _trace(frame, then)


def _profile(frame: FrameType, then: Callable[[bool], None]) -> None:
    instruction = frame.f_lasti

    def notice(current: FrameType, event: str, _: object) -> None:
        is_leaving = event == "return" and current is frame
        if is_leaving or event in ("call", "c_call"):
            sys.setprofile(None)
            then(_has_failed(frame, instruction, is_leaving))

    sys.setprofile(notice)


def _trace(frame: FrameType, then: Callable[[bool], None]) -> None:
    """Use the hook that reports the frame's next line and its exception, but no call of a built-in function."""
    instruction, of_thread, of_frame = frame.f_lasti, sys.gettrace(), frame.f_trace

    def notice(current: FrameType, event: Any, argument: Any) -> Any:
        if current is not frame and event != "call":
            return None

        sys.settrace(of_thread)
        frame.f_trace = of_frame
        is_raising = event == "exception" and not issubclass(argument[0], _ENDS_OF_LOOPS)
        then(is_raising or _has_failed(frame, instruction, event == "return"))

        owner = of_thread if event == "call" else of_frame
        return owner(current, event, argument) if owner else None

    frame.f_trace = notice
    sys.settrace(notice)


def _has_failed(frame: FrameType, instruction: int, is_leaving: bool) -> bool:
    is_unwinding = is_leaving and (frame.f_lasti == instruction or last_operation(frame) == "RERAISE")
    return is_unwinding or _is_handling(frame, instruction)


def last_operation(frame: FrameType) -> str:
    """Return the name of the instruction at which a frame stands, or has ended."""
    return dis.opname[frame.f_code.co_code[frame.f_lasti]]


def _is_handling(frame: FrameType, instruction: int) -> bool:
    """Report whether the thread handles an error of this instruction."""
    _, exception, traceback = sys.exc_info()
    if traceback is None or isinstance(exception, _ENDS_OF_LOOPS):
        return False
    return traceback.tb_frame is frame and traceback.tb_lasti == instruction
