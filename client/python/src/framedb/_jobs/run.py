"""What the workers of one call of `Job.run` share."""

from __future__ import annotations

import logging
import math
import os
import threading
import traceback
from collections import Counter
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from .._errors import ConflictError, Error
from .._transport.client import Client
from .._transport.http import Agent
from .bar import printable
from .executor.batches import BatchSize
from .executor.limiter import MAX_OUTAGE, Limiter
from .executor.parts import PartKind
from .executor.preparation import Preparer
from .executor.slots import Slots
from .executor.trial import Trial
from .wire import MAX_BATCH, Message

if TYPE_CHECKING:
    from .answers.file_checkpoints import FileCheckpoints
    from .answers.part_checkpoints import PartCheckpoints

_log = logging.getLogger("framedb")

_INLINE_BYTES = 64 << 20  # of the linked files that come with their items, for all connections together


class Run:
    """One call of `Job.run`. Without a `kind`, the function gets whole files. Any thread may use it."""

    def __init__(
        self,
        client: Client,
        target: str,
        name: str,
        hello: Message,
        function: Callable[[Any], Any],
        prefix: str = "",
        workers: int = 1,
        limit: int | None = None,
        kind: PartKind | None = None,
        preparer: Preparer | None = None,
    ) -> None:
        self.client, self.target, self.name, self.function = client, target, printable(name), function
        self.prefix = prefix  # of the keys, which the function does not see
        self._hello = {**hello, "process": os.urandom(12).hex()}
        self.has_batches = "batch" in hello
        self.batch = BatchSize(self.name, hello.get("batch", 1))

        self.has_timeout = "timeout_ms" in hello
        self.first_agent: Agent | None = None  # the first that has accepted a connection
        self.has_succeeded = False
        self.keeps_results = False  # those of another function
        self.stopping = threading.Event()  # no further call begins
        self.workers = workers
        self.limiter = Limiter(workers, hello.get("max_outage_ms", 1000 * MAX_OUTAGE) / 1000, self._log_refusal)
        self.trial = Trial(limit, self.stopping.set) if limit else None
        self.is_patient = "max_outage_ms" in hello  # also at the start
        self.version: str = hello.get("version", "")
        self.is_on_recordings = hello.get("folder") == "recordings/"
        self.replays: Counter[object] = Counter()  # how often each video has begun again, by its name
        self.broken: Message = {}  # what the end of the run says if this process has stopped itself
        self._pause = threading.Lock()  # is taken once
        self._first_failure = threading.Lock()  # is taken once
        self._agent_warning = threading.Lock()  # is taken once

        self.checkpoints: FileCheckpoints | PartCheckpoints | None = None
        self.kind, self.preparer = kind, preparer
        if kind and hello.get("function"):
            kind.calls.function = hello["function"]["fingerprint"].encode()
        self._plan_calls()

    def _plan_calls(self) -> None:
        """Decide where calls are made. The section "Jobs" of DESIGN.md has the table."""
        kind, preparer, batch = self.kind, self.preparer, self.batch.size
        self.is_ordered = kind is not None and kind.is_ordered
        shares_objects = kind is not None and not kind.is_ordered
        self.connections = 1 if shares_objects else self.workers

        needs_pool = self.workers > 1 and (shares_objects or (self.is_ordered and self.has_timeout))
        self.slots = Slots(self.workers, self.limiter.max_outage, self._log_freed_slots) if needs_pool else None
        self.batches_span_objects = kind is None or (shares_objects and preparer is not None)
        self.depth = preparer.depth(batch, self.connections) if preparer else 0

        # The agent times whole files, so that they also leave a frozen process. It cannot tell `prepare` from a call.
        self.timeout: float = self._hello.get("timeout_ms", math.inf) / 1000 if kind or preparer else math.inf

        # How many objects a connection may need at once, if each has a single part.
        self.max_open = self.workers // self.connections * (batch if self.batches_span_objects else 1)
        if preparer:
            self.max_open += 1 if self.is_ordered else self.depth

    def hello(self) -> Message:
        """Return the first message for a connection. The agent sends three times its `batch` ahead."""
        hello = {**self._hello, "proven": self.has_succeeded, "inline_bytes": _INLINE_BYTES // self.connections}
        if self.kind:  # the agent would apply the timeout to whole objects
            hello |= {"parts": True, "batch": 1 if self.is_ordered else min(self.max_open, MAX_BATCH), "timeout_ms": 0}
        elif self.preparer:
            hello["batch"] = min(self.depth, MAX_BATCH)
        return hello

    def is_at_limit(self) -> bool:
        return self.trial is not None and self.trial.left <= 0

    def stop_as_broken(self, reason: str, last_failure: Message | None = None) -> None:
        """End the run with WorkerBroken."""
        self.broken = self.broken or {"message": reason, "failures": [last_failure] if last_failure else []}
        self.stopping.set()

    def log_pause(self) -> None:
        """Log the first time that the calls for parts are spaced."""
        if self._pause.acquire(blocking=False):
            _log.warning(
                "job %s: one call after the other has failed, so it makes single ones until one works", self.name
            )

    def _log_freed_slots(self) -> None:
        note = "job %s: all its %d calls hang after their timeout, so it starts further ones beside them: %s"
        _log.warning(note, self.name, self.workers, "give the calls a timeout of their own")

    def is_at_home(self, agent: Agent) -> bool:
        """Report whether no better agent can come back. Through another node's, objects are copies."""
        first = self.first_agent or agent
        return bool(agent.address.socket) and (not first.address.socket or first.address == agent.address)

    def go_home(self) -> bool:
        """Let the client use the agent of this node, and report whether that answers."""
        try:
            if self.first_agent and self.first_agent.address.socket:
                self.client.return_to(self.first_agent)
            return self.is_at_home(self.client.recheck_preferred())
        except Error:
            return False

    def log_agent_warning(self, text: str) -> None:
        """Log the first warning of an agent, such as that it deletes the results when it stops."""
        if self._agent_warning.acquire(blocking=False):
            _log.warning("job %s: %s", self.name, printable(text))

    def refusal_of(self, change: Message) -> Error | None:
        """Return the error for results from before a change of the function, unless the run keeps them."""
        if self.keeps_results:
            return None

        message = f"job {self.name}: the function has changed under the version {printable(self.version)}"
        message += f", which has results already ({change['kept']})"
        if names := change.get("mixture", {}).get("differences"):
            message += f": it differs in {printable(', '.join(names)):.300}"
        message += ". To compute them again, give a new version= or call job.redo(all=True)"
        message += ". To keep them, give run() keep_results=True"
        return ConflictError(message, field="function")

    def _log_refusal(self, error: BaseException) -> None:
        note = "job %s: a call was refused, so it is repeated later, and the job slows down if that is frequent: %.500s"
        _log.warning(note, self.name, printable("".join(traceback.format_exception_only(error)).strip()))

    def longest_call(self) -> float:
        """Return the seconds after which a call has exceeded its timeout."""
        return float(self._hello.get("timeout_ms", math.inf) / 1000 * self._hello.get("batch", 1))

    def log_failure(self, key: str, cause: Message) -> None:
        """Log the first failure with its traceback. A run that follows has no end to tell of the others."""
        if self._first_failure.acquire(blocking=False):
            lines = (cause.get("traceback") or cause["message"]).splitlines()
            _log.warning("job %s: %s has failed:\n%s", self.name, printable(key), "\n".join(map(printable, lines)))
        elif self._hello.get("follow"):
            _log.warning("job %s: %s has failed: %.500s", self.name, printable(key), printable(cause["message"]))
