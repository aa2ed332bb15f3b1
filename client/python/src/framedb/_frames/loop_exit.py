"""Why a loop ended: by an orderly stop of the program, or in a way that may be the fault of its frame.

Python does not tell an iterator which exception ended its `for` loop. The iterator is only finalized, while the
exception is on its way to a handler. So the thread is traced from then until its next line, which is in that
handler if there is one. Nothing is traced while a loop runs, or after `break` and `return`.
"""

from __future__ import annotations

import atexit
import contextlib
import opcode
import sys
import threading
from collections.abc import Callable
from types import FrameType
from typing import Any

_REPORT_TIMEOUT = 1.0  # seconds until the interpreter has reported an uncaught exception
_MAX_CALLS = 100  # finalizers may run before the handler; more calls mean that the program has gone on
_MAX_REASON = 500  # bytes

OnExit = Callable[[bool, str], None]
"""Gets whether a loop has ended in an orderly way, and the text of the exception if one is known."""


def is_orderly(error: BaseException | None) -> bool:
    """Report whether an exception stops a program on request: KeyboardInterrupt, SystemExit or a cancellation."""
    return error is not None and not isinstance(error, (Exception, GeneratorExit))


def reason_of(cause: BaseException | str | None) -> str:
    """Return the text that tells the agent why a frame goes back."""
    if isinstance(cause, BaseException):
        name = type(cause).__name__
        try:
            text = str(cause)
        except Exception:  # its class is broken
            text = ""
        cause = f"{name}: {text}" if text else name
    return (cause or "")[:_MAX_REASON].encode(errors="replace")[:_MAX_REASON].decode(errors="ignore")


def uncaught() -> BaseException | None:
    """Return the last exception that the interpreter, or a notebook, has reported."""
    return getattr(sys, "last_value", None)


def on_loop_exit(callback: OnExit) -> ExitTracer:
    """Call `callback` once, with whether the caller's caller is stopping in an orderly way. It must not block."""
    current = sys.gettrace()
    tracer = current if isinstance(current, ExitTracer) else ExitTracer()
    tracer.add(callback)
    if sys.is_finalizing():  # the connections end anyway, and a frozen thread may hold their locks
        return tracer
    if current is tracer:
        return tracer
    frame = sys._getframe(1).f_back
    if frame is None or _instruction(frame) in ("POP_TOP", "POP_ITER"):  # `break` or `return` discards the iterator
        tracer.resolve(False)
    elif current is not None or not tracer.trace(frame):  # a debugger or a coverage tool keeps its trace function
        tracer.resolve_later(False)
    return tracer


def _instruction(frame: FrameType) -> str:
    return opcode.opname[frame.f_code.co_code[frame.f_lasti]]


class ExitTracer:
    """A trace function that finds the exception in flight, and then removes itself."""

    def __init__(self) -> None:
        self._callbacks: list[OnExit] = []
        self._frames: list[FrameType] = []
        self._calls = 0
        self._reported = id(uncaught())
        self._exits = False

    def add(self, callback: OnExit) -> None:
        """Add a function to call with the result."""
        self._callbacks.append(callback)

    def trace(self, frame: FrameType | None) -> bool:
        """Trace a stack frame and its callers. Return False if an audit hook forbids that."""
        while frame:
            self._frames.append(frame)
            frame.f_trace, frame = self, frame.f_back
        try:
            sys.settrace(self)
        except Exception:
            return False
        return True

    def __call__(self, frame: FrameType, event: str, arg: Any) -> None:
        error = arg[1] if event == "exception" else sys.exc_info()[1]
        instruction = _instruction(frame)
        if is_orderly(error):
            self.resolve(True)
        elif isinstance(error, GeneratorExit) or instruction == "PUSH_EXC_INFO":
            pass  # a generator around the loop is being closed, or a handler is about to begin
        elif event == "call":
            self._calls += 1
            if self._calls > _MAX_CALLS:
                self.resolve(False)
        elif event != "return" or instruction.startswith("RETURN"):
            self.resolve(False, error)
        elif frame.f_back is None:  # no handler is left; the interpreter reports every exception but SystemExit
            self.resolve_later(frame.f_code.co_name in ("<module>", "_run_module_as_main"))

    def resolve(self, orderly: bool, error: BaseException | None = None) -> None:
        """Stop tracing, and pass the result on unless that has been done."""
        self._stop()
        callbacks, self._callbacks = self._callbacks, []
        for callback in callbacks:
            callback(orderly, reason_of(error))

    def resolve_later(self, exits: bool) -> None:
        """Decide by the exception that the interpreter reports. If it reports none, `exits` is the result."""
        self._stop()
        self._exits = exits
        atexit.register(self._resolve_from_report)
        timer = threading.Timer(_REPORT_TIMEOUT, self._resolve_from_report)
        timer.daemon = True
        with contextlib.suppress(RuntimeError):  # the interpreter is shutting down
            timer.start()

    def _resolve_from_report(self) -> None:
        error = uncaught()
        if id(error) == self._reported:
            self.resolve(self._exits)
        else:
            self.resolve(is_orderly(error), error)
        atexit.unregister(self._resolve_from_report)

    def _stop(self) -> None:
        if sys.gettrace() is self:
            sys.settrace(None)
        while self._frames:
            self._frames.pop().f_trace = None
