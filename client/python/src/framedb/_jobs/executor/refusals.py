"""Recognizes an API's refusal in the exceptions of HTTP clients, without importing those."""

from __future__ import annotations

import contextlib
import math
import time
from collections.abc import Mapping
from email.utils import mktime_tz, parsedate_tz
from typing import Any

from ..._errors import Error

_STATUSES = (429, 503, 529)
_MAX_CAUSES = 8

# An error within a stream has the status 200, and some of AWS's services throttle with 400.
_AWS_CODES = ("throttlingexception", "provisionedthroughputexceededexception", "serviceunavailableexception")
_ANTHROPIC_CODES = ("overloaded_error", "rate_limit_error")


def retry_after(error: BaseException) -> float | None:
    """Return the seconds that a refusal asks to wait, 0 if it names none, and None for any other error.

    A refusal has the status 429, 503 or 529, the header Retry-After, or one of the codes above. It may be the cause
    of another exception.
    """
    cause: BaseException | None = error
    for _ in range(_MAX_CAUSES):
        if cause is None or isinstance(cause, Error):
            break

        with contextlib.suppress(Exception):  # a property may raise anything
            if (seconds := _read(cause)) is not None:
                return seconds
        cause = cause.__cause__
    return None


def _read(error: BaseException) -> float | None:
    """Look at the error itself, as for urllib and aiohttp, and at its response, as for the others."""
    holders = (error, getattr(error, "response", None))
    if isinstance(holders[1], dict) and (seconds := _read_botocore(holders[1])) is not None:
        return seconds

    for holder in holders:
        if (seconds := _header(getattr(holder, "headers", None))) is not None:
            return seconds
    if any(_status(holder) in _STATUSES for holder in holders):
        return 0.0

    match getattr(error, "body", None):
        case {"error": {"type": code}} if code in _ANTHROPIC_CODES:
            return 0.0
    return None


def _read_botocore(response: dict[str, Any]) -> float | None:
    metadata, code = response.get("ResponseMetadata", {}), response.get("Error", {}).get("Code")
    if metadata.get("HTTPStatusCode") in _STATUSES or str(code).lower() in _AWS_CODES:
        return _header(metadata.get("HTTPHeaders")) or 0.0
    return None


def _status(holder: Any) -> int | None:
    statuses = (getattr(holder, name, None) for name in ("status_code", "status", "code"))
    return next((status for status in statuses if isinstance(status, int)), None)


def _header(headers: Any) -> float | None:
    if not hasattr(headers, "items"):
        return None

    values: Mapping[str, str] = {str(name).lower(): str(value) for name, value in headers.items()}
    if (milliseconds := _number(values.get("retry-after-ms", ""))) is not None:
        return milliseconds / 1000
    if "retry-after" not in values:
        return None

    if (seconds := _number(values["retry-after"])) is not None:
        return seconds
    with contextlib.suppress(ValueError, OverflowError, IndexError):
        if date := parsedate_tz(values["retry-after"]):
            return max(mktime_tz(date) - time.time(), 0.0)
    return 0.0


def _number(text: str) -> float | None:
    try:
        number = float(text)
    except ValueError:
        return None
    return max(number, 0.0) if math.isfinite(number) else None
