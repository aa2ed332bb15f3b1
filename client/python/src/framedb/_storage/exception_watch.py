"""Tells a file for writing that its program has failed. Wrappers call `close` then, and not the file's `__exit__`."""

from __future__ import annotations

import atexit
import sys
import threading
import weakref
from types import FrameType

from .._errors import Error
from .next_call import last_operation


class ExceptionWatch:
    """Notices the exceptions that arise after its creation. A file may be opened while an earlier one is handled."""

    def __init__(self) -> None:
        self._uncaught = getattr(sys, "last_value", None)
        self._program = _program_frame()
        self._fatal: BaseException | None = None
        self._handled: list[BaseException] = []
        _watches.add(self)

        handled = sys.exc_info()[1]
        while handled is not None and not self._is_earlier(handled):
            self._handled.append(handled)
            handled = handled.__context__

    def _is_earlier(self, exception: BaseException) -> bool:
        return any(exception is earlier for earlier in self._handled)

    def passing(self) -> BaseException | None:
        """Return the new exception for which the caller runs an `except`, a `finally`, an `__exit__` or the exit."""
        exception = sys.exc_info()[1]
        return self._fatal if exception is None or self._is_earlier(exception) else exception

    def uncaught(self) -> BaseException | None:
        """Return the new exception that has ended the program, or a notebook's cell."""
        exception: BaseException | None = getattr(sys, "last_value", None)
        if exception is not self._uncaught:
            return exception

        # Python keeps neither a SystemExit nor its status. Only the program's frame shows that it did not return.
        program = self._program
        if program and program is not _program_frame() and not last_operation(program).startswith("RETURN"):
            return SystemExit()
        return None


def _program_frame() -> FrameType | None:
    """Return the outermost frame of the main script or module, while that runs."""
    frame = sys._current_frames().get(threading.main_thread().ident or 0)
    while frame and frame.f_back:
        frame = frame.f_back
    return frame if frame and frame.f_code.co_name in ("<module>", "_run_module_as_main") else None


_watches: weakref.WeakSet[ExceptionWatch] = weakref.WeakSet()


@atexit.register
def _remember_fatal() -> None:
    """Keep the exception that has ended the program. Python forgets it before it closes the wrappers of files."""
    for watch in list(_watches):
        watch._fatal = watch.uncaught()


def interrupted(name: str, cause: BaseException) -> BaseException:
    """Return what `close` raises in place of storing a part."""
    message = f"{name!r} was not stored, because it was closed during {cause!r:.300}, and may be incomplete"
    error = Error(message, code="aborted", remedy="to store it anyway, close it after the `except` block")

    # A loop that retries after each Exception must not swallow Ctrl-C.
    return KeyboardInterrupt(str(error)) if isinstance(cause, KeyboardInterrupt) else error
