"""Shows a job's progress on a terminal, in a notebook or in a log, and says why it pauses."""

from __future__ import annotations

import collections
import contextlib
import logging
import os
import sys
import time
from collections.abc import Callable, Mapping
from typing import Any

_log = logging.getLogger("framedb")

_WIDTH = 20  # of the bar itself
_INTERVAL = 0.2  # seconds between two drawings
_LOG_INTERVAL = 60.0  # seconds between two lines in a log
_WINDOW = 60.0  # seconds over which the rate is taken


def printable(text: str) -> str:
    """Return a text without the characters that would steer a terminal."""
    return "".join(c if c.isprintable() else ascii(c)[1:-1] for c in text)


def describe(name: str, progress: Mapping[str, Any], rate: float) -> str:
    """Return the line for a job that finishes `rate` objects a second. Rows and frames bring their own rate."""
    counts = progress.get("parts", progress)
    done, left, failed = (counts.get(field, 0) for field in ("done", "left", "failed"))
    total, is_counting = done + left + failed, progress.get("counting")

    filled = 0 if is_counting or not total else _WIDTH * (done + failed) // total
    parts = [f"{done:,} of {total:,}{'+' if is_counting else ''}"]
    if "unit" in counts:
        parts = [f"{done:,} of {'~' if counts.get('estimated') else ''}{total:,} {counts['unit']}"]
        rate = counts.get("per_second", 0)

    if failed:
        parts.append(f"{failed:,} failed")
    elif files := progress.get("failed"):
        parts.append(f"{files:,} {'file' if files == 1 else 'files'} failed")

    if progress.get("paused"):
        parts.append("paused")
    elif rate and left:
        parts.append(f"{rate:,.1f}/s" if rate >= 1 else f"{_duration(1 / rate)} each")
        if not is_counting:
            parts.append(f"{_duration(left / rate)} left")
    return f"{printable(name)} [{'#' * filled:-<{_WIDTH}}] {', '.join(parts)}"


def _duration(seconds: float) -> str:
    minutes, rest = divmod(round(seconds), 60)
    if minutes >= 60:
        return f"{minutes // 60}h{minutes % 60:02}m"
    return f"{minutes}m{rest:02}s" if minutes else f"{rest}s"


class Bar:
    """One line on stderr, or a new one each minute if that is a log. Only one thread at a time may use it."""

    def __init__(self, name: str) -> None:
        self._name, self._out = name, sys.stderr
        self._is_terminal = self._out is not None and self._out.isatty() and os.environ.get("TERM") != "dumb"
        self._is_notebook = type(self._out).__module__.startswith("ipykernel")
        self._logged_at, self._width = time.monotonic(), 0  # the width is that of the longest line in a notebook
        self._progress: Mapping[str, Any] = {}
        self._samples: collections.deque[tuple[float, int]] = collections.deque()  # times, and the finished objects
        self._drawn_at = -_INTERVAL
        self._pause = ""  # the reason that has been said
        self._has_noted_case = self._has_noted_patterns = False
        self.note: Callable[[], str] = str  # gives what follows the counts of an agent that counts no parts

    def update(self, progress: Mapping[str, Any]) -> None:
        """Take the counts of the whole job."""
        reason = progress.get("paused", "")
        if not reason and progress.get("done", 0) > self._progress.get("done", 0):
            self._pause = ""
        self._progress = progress

        if reason and reason != self._pause:
            self._pause = reason
            self._show("")
            _log.warning("job %s is paused: %s", printable(self._name), printable(reason))

        if (count := progress.get("other_case")) and not progress.get("counting") and not self._has_noted_case:
            self._has_noted_case = True
            self._show("")
            note = "job %s: include leaves out %d objects only because of letter case; %s takes both"
            _log.warning(note, printable(self._name), count, 'a pattern such as "*.[jJ][pP][gG]"')

        if (lines := progress.get("unmatched")) and not self._has_noted_patterns:
            self._has_noted_patterns = True
            self._show("")
            for line in lines.split("\n"):
                _log.warning("job %s: %s", printable(self._name), printable(line))
        self.draw()

    def draw(self) -> None:
        """Draw the line, unless that has just been done."""
        now = time.monotonic()
        if not self._progress or now - self._drawn_at < _INTERVAL:
            return

        self._drawn_at, rate = now, self._rate(now)
        if self._is_terminal or self._is_notebook:
            self._show(self._line(rate))
        elif now - self._logged_at >= _LOG_INTERVAL:
            self._logged_at = now
            self._write(self._text(rate) + "\n")

    def close(self) -> None:
        """Leave the last counts on the screen."""
        if self._progress:
            self._show(self._line(0), end="\n")

    def _show(self, line: str, end: str = "\r") -> None:
        """Replace the line. On a terminal, what the function prints covers it."""
        if self._is_notebook:  # it knows no escape sequence that erases
            self._width = max(self._width, len(line))
            self._write(f"\r{line:{self._width}}{end}")
        elif self._is_terminal:
            self._write(f"\r{line}\x1b[K{end}")

    def _rate(self, now: float) -> float:
        finished = self._progress.get("done", 0) + self._progress.get("failed", 0)
        samples = self._samples
        if self._progress.get("counting") or (samples and finished < samples[-1][1]):
            samples.clear()  # the counts also grow by the results of earlier runs
        if not samples or finished != samples[-1][1]:
            samples.append((now, finished))
        while len(samples) > 10 and now - samples[0][0] > _WINDOW:
            samples.popleft()

        (start, before), (end, after) = samples[0], samples[-1]
        return (after - before) / (end - start) if end > start else 0.0

    def _text(self, rate: float) -> str:
        return describe(self._name, self._progress, rate) + ("" if "parts" in self._progress else self.note())

    def _line(self, rate: float) -> str:
        columns = 0
        with contextlib.suppress(OSError, ValueError, AttributeError):
            columns = os.get_terminal_size(self._out.fileno()).columns
        return self._text(rate)[: (columns or 80) - 1]

    def _write(self, text: str) -> None:
        if self._out is not None:
            with contextlib.suppress(OSError, ValueError):
                self._out.write(text)
                self._out.flush()
