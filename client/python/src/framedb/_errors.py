"""The exceptions of this package: one class for each code that programs tell apart."""

from __future__ import annotations

from typing import Any

_REMEDIES = {
    "unauthorized": "in Python, give the token's file in FRAMEDB_TOKEN_FILE or as token_file",
    "forbidden": "use a token with a higher role, or run as the agent's user on its node",
    "no_leader": "look at `framedb status`: a majority of the voters must be up",
}


class Error(Exception):
    """A call that failed.

    `code` is the agent's stable error code, such as "not_found". `field` names the argument at fault, or is
    empty. `remedy` says what to do, if the message does not.
    """

    code = "internal"

    def __init__(
        self, message: str, *, code: str = "", field: str = "", remedy: str = "", retry_after: float = 0.0
    ) -> None:
        super().__init__(message)
        self.message = message
        self.code = code or type(self).code
        self.field = field
        self.remedy = remedy or _REMEDIES.get(self.code, "")
        self.retry_after = retry_after  # seconds; 0 without advice

    def __str__(self) -> str:
        return f"{self.message} ({self.remedy})" if self.remedy else self.message

    def __reduce__(self) -> tuple[Any, ...]:
        return _again, (type(self), self.message, self.code, self.field, self.remedy, self.retry_after)


def _again(kind: type[Error], message: str, code: str, field: str, remedy: str, retry_after: float) -> Error:
    return kind(message, code=code, field=field, remedy=remedy, retry_after=retry_after)


class InvalidArgumentError(Error, ValueError):
    """A value breaks a rule; `field` names it."""

    code = "invalid_argument"


class NotFoundError(Error, LookupError):
    """There is no such cluster, source, frame or object."""

    code = "not_found"


class ConflictError(Error):
    """The resource already exists, or its state does not allow the call."""

    code = "conflict"


class PermissionDeniedError(Error):
    """The agent does not know the token, or its role may not do this."""

    code = "forbidden"


class TooLargeError(Error):
    """A frame, an answer or a request is larger than its bound."""

    code = "too_large"


class UnavailableError(Error):
    """The agents or the database are unavailable. Nothing was changed."""

    code = "unavailable"


class OutcomeUnknownError(UnavailableError):
    """The answer was lost: the change may or may not have happened."""

    code = "outcome_unknown"


class RunFailedError(Error):
    """A group that a run waits for did not get and acknowledge all frames."""

    code = "run_failed"


_CLASSES: dict[str, type[Error]] = {
    "invalid_argument": InvalidArgumentError,
    "missing_field": InvalidArgumentError,
    "unknown_field": InvalidArgumentError,
    "malformed": InvalidArgumentError,
    "checksum_mismatch": InvalidArgumentError,
    "range_not_satisfiable": InvalidArgumentError,
    "unauthorized": PermissionDeniedError,
    "forbidden": PermissionDeniedError,
    "not_found": NotFoundError,
    "already_exists": ConflictError,
    "conflict": ConflictError,
    "precondition_failed": ConflictError,
    "no_live_node": ConflictError,
    "no_cluster": ConflictError,
    "too_large": TooLargeError,
    "no_leader": UnavailableError,
    "overloaded": UnavailableError,
    "unavailable": UnavailableError,
    "timeout": UnavailableError,
    "disk_full": UnavailableError,
    "operator_missing": UnavailableError,
    "outcome_unknown": OutcomeUnknownError,
}


def error_from_json(failure: dict[str, Any]) -> Error:
    """Return the exception for an agent's failure."""
    code = str(failure.get("code") or "internal")
    return _CLASSES.get(code, Error)(
        str(failure.get("message") or code),
        code=code,
        field=str(failure.get("field") or ""),
        retry_after=float(failure.get("retry_after_ms") or 0) / 1000,
    )


def invalid(field: str, message: str) -> InvalidArgumentError:
    """Return the exception for an argument; the message begins with its name."""
    return InvalidArgumentError(f"{field}: {message}", field=field)
