"""Tells a finalizer whether an exception has dropped its object, as in `pickle.dump(unpicklable, open(...))`.

Python hides an exception from finalizers while it is on its way to a handler. Only a trace function sees it, one step
later.
"""

from __future__ import annotations

import opcode
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

_HANDLER_START = opcode.opmap.get("PUSH_EXC_INFO")  # from Python 3.11 on


def before_next_step(frame: FrameType | None, then: Callable[[bool], None]) -> None:
    """Call `then` before this thread runs any other Python code, with whether the frame's instruction has failed.

    Without a frame, or under a debugger, the call is made at once, with False.
    """
    if frame is None or sys.gettrace() is not None:
        then(False)
        return

    instruction = frame.f_lasti

    def trace(traced: FrameType, event: str, detail: Any) -> None:
        sys.settrace(None)
        frame.f_trace, frame.f_trace_opcodes = None, False

        has_raised = event == "exception" and detail[0] not in (StopIteration, StopAsyncIteration)
        is_unwinding = (has_raised or event == "return") and frame.f_lasti == instruction
        then(traced is frame and (is_unwinding or frame.f_code.co_code[frame.f_lasti] == _HANDLER_START))

    frame.f_trace, frame.f_trace_opcodes = trace, True
    sys.settrace(trace)
