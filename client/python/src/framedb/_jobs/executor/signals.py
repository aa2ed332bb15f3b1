"""Lets signals interrupt a job's function, but not the worker's own bookkeeping."""

from __future__ import annotations

import contextlib
import os
import signal
import socket
import threading
import time
from collections.abc import Callable
from pathlib import Path
from types import FrameType
from typing import Any, TypeVar

from ..._fork import register

T = TypeVar("T")

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)
_WAKE_SIGNAL = getattr(signal, "SIGURG", None)  # ignored by default, so a late one does no harm
_WAKE_PAUSE = 0.2  # seconds that the main thread first gets to run a handler


class Terminated(BaseException):
    """SIGTERM has arrived, and the program has no handler for it."""


class TimedOut(BaseException):
    """The job has taken the function's items away. `except Exception` does not catch this."""


class Signals:
    """Handles signals within a `with` statement, if that runs in the main thread.

    A signal raises its exception within `call`, or else at the next `check`. A second one does so anywhere.
    `bell` gets the number of each signal at once, also while the main thread is in a long call of a library.
    """

    def __init__(self, bell: socket.socket, can_time_out: bool) -> None:
        self.stop: BaseException | None = None  # what a signal has raised; the function may have swallowed it
        self.stop_number = 0  # that signal
        self._bell, self._can_time_out = bell, can_time_out
        self._former: dict[int, Any] = {}
        self._has_bell = False
        self._deferred: int | None = None
        self._is_in_call = False
        self._is_revoked: Callable[[], bool] | None = None
        self._has_noticed_stop = False
        self._wakes = 0  # how often `_on_wake` has run
        register(self)

    def __enter__(self) -> Signals:
        if threading.current_thread() is not threading.main_thread():
            return self

        for number in STOP_SIGNALS:
            if signal.getsignal(number) not in (signal.SIG_IGN, None):
                self._former[number] = signal.signal(number, self._on_stop)
        may_take = _WAKE_SIGNAL and (self._can_time_out or not _has_handler(_WAKE_SIGNAL))
        if _WAKE_SIGNAL and may_take and signal.getsignal(_WAKE_SIGNAL) is not None:
            self._former[_WAKE_SIGNAL] = signal.signal(_WAKE_SIGNAL, self._on_wake)

        former_bell = signal.set_wakeup_fd(self._bell.fileno(), warn_on_full_buffer=False)
        self._has_bell = former_bell == -1
        if not self._has_bell:  # an event loop needs it
            signal.set_wakeup_fd(former_bell)
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._restore()
        if isinstance(error, Terminated):
            signal.raise_signal(error.args[0])  # the program ends as it would have without a job
            raise SystemExit(128 + error.args[0])  # the first process of a container ignores the signal
        if self._deferred:
            signal.raise_signal(self._deferred)

    def _restore(self) -> None:
        former, self._former = self._former, {}
        for number, handler in former.items():
            if signal.getsignal(number) in (self._on_stop, self._on_wake):  # the function may have set its own
                signal.signal(number, handler)

        if self._has_bell:
            self._has_bell = False
            signal.set_wakeup_fd(-1)

    def after_fork(self) -> None:
        """Give a forked child the program's own handlers."""
        self._deferred = None
        self._restore()

    def call(self, function: Callable[..., T], *arguments: Any, is_revoked: Callable[[], bool] | None = None) -> T:
        """Call a function that signals may interrupt. So does `interrupt`, if `is_revoked` agrees."""
        try:
            self._is_in_call, self._is_revoked = True, is_revoked
            self.check()
            if is_revoked and is_revoked():
                raise TimedOut
            return function(*arguments)
        finally:
            self._is_in_call, self._is_revoked = False, None

    def call_user(self, function: Callable[[], T], is_revoked: Callable[[], bool] | None) -> T:
        """Call the user's code. If that has swallowed Ctrl-C, its value may be incomplete, and is dropped."""
        value = self.call(function, is_revoked=is_revoked)
        if self.stop:
            raise self.stop
        return value

    def raise_if_deliberate(self, error: BaseException) -> None:
        """Let a stop signal or an exit end the worker. Anything else, such as a library's panic, fails the input."""
        if self.stop:
            raise self.stop
        if isinstance(error, (KeyboardInterrupt, SystemExit, Terminated)):
            raise error

    def check(self) -> None:
        """Handle a signal that has arrived outside `call`."""
        number, self._deferred = self._deferred, None
        if number:
            self._deliver(number, None)

    def interrupt(self) -> None:
        """Raise TimedOut in the function, also in a blocking system call. Any thread may call this."""
        if self._can_time_out:
            self._wake(0, lambda: False)

    def ensure_stop(self) -> None:
        """Wake the main thread if it misses a stop signal that has arrived. Any thread may call this."""
        self._wake(_WAKE_PAUSE, lambda: self._has_noticed_stop)

    def _wake(self, delay: float, is_needless: Callable[[], bool]) -> None:
        """Signal the main thread until it runs its handlers: a signal just before a system call does not end it."""
        if not _WAKE_SIGNAL or _WAKE_SIGNAL not in self._former or is_needless():
            return
        number, wakes = _WAKE_SIGNAL, self._wakes

        def repeat(pause: float) -> None:
            time.sleep(pause)
            while self._wakes == wakes and not is_needless() and signal.getsignal(number) == self._on_wake:
                signal.pthread_kill(threading.main_thread().ident or 0, number)
                pause = max(2 * pause, _WAKE_PAUSE)  # a library may start its own timeout again at each signal
                time.sleep(pause)

        threading.Thread(target=repeat, args=[delay], name="framedb-wake", daemon=True).start()

    def _on_stop(self, number: int, frame: FrameType | None) -> None:
        self._has_noticed_stop = True
        if self._is_in_call or self._deferred:
            self._deferred = None
            self._deliver(number, frame)
        else:
            self._deferred = number

    def _deliver(self, number: int, frame: FrameType | None) -> None:
        try:
            handler = self._former.get(number)
            if not callable(handler):
                raise Terminated(number)
            handler(number, frame)
        except BaseException as e:
            self.stop, self.stop_number = e, number
            raise

    def _on_wake(self, number: int, frame: FrameType | None) -> None:
        self._wakes += 1
        if self._can_time_out and self._is_revoked and self._is_revoked():
            self._is_revoked = None
            raise TimedOut


def _has_handler(number: int) -> bool:
    """Ask Linux too, because Python does not know the handlers that libraries install."""
    with contextlib.suppress(OSError):
        for line in Path("/proc/self/status").read_bytes().splitlines():
            if line.startswith(b"SigCgt:"):
                return bool(int(line.split()[1], 16) & 1 << (number - 1))
    return callable(signal.getsignal(number))


# Python discards a signal that reaches a new child before its hooks have run, so `terminate()` right after `start()`
# would be lost. It stays pending until the child has the program's own handler again.
_forking = threading.local()


def _block_for_fork() -> None:
    is_ours = isinstance(getattr(signal.getsignal(signal.SIGTERM), "__self__", None), Signals)
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM]) if is_ours else None


def _unblock_after_fork() -> None:
    with contextlib.suppress(AttributeError):  # this module was imported during the fork
        if _forking.mask is not None:
            signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_block_for_fork, after_in_parent=_unblock_after_fork, after_in_child=_unblock_after_fork)
