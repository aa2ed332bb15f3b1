"""Jobs on a prefix in S3. A child process finds this program's AWS credentials, and lends them to the personal agent.

They never pass through Python. internal/jobs/cli/joburl.go is that child.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import logging
import os
import re
import threading
import time
import weakref
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from .._errors import ConflictError, Error, NotFoundError, UnavailableError, error_from_json, invalid
from .._fork import register
from .._transport import personal
from .._transport.client import Client, path
from .bar import printable
from .directory import NEW_BUCKET_WAIT

if TYPE_CHECKING:
    import subprocess

_log = logging.getLogger("framedb")

_URL = re.compile(r"s3://(?P<bucket>[-_.a-z0-9]{3,63})(@[^/@]+)?(/(?P<prefix>[^\0-\x1f\ud800-\udfff]*))?")
_RECENT = 10.0  # seconds for which credentials that have worked are not tried again before a run
_WATCH_INTERVAL = 3.0  # seconds after which a run replaces a child that has ended


def names_s3(folder: Any) -> bool:
    """Report whether the first argument of a job is a URL in S3."""
    return isinstance(folder, str) and folder.startswith("s3://")


def client_for_url(client: Client) -> Client:
    """Return a client for one job and its later steps, whose requests use no other job's credentials."""
    if not client.settings.addresses[0].is_personal:
        return client

    own = Client(dataclasses.replace(client.settings, caller=os.urandom(16).hex()))
    weakref.finalize(own, own.agents()[0].close)  # in a cycle, the collector may find an open socket first
    return own


class S3Source:
    """The prefix of a job and its later steps, with the environment in which the job was made.

    A pickled copy takes the environment of its own process, so it carries no secret.
    """

    def __init__(self, client: Client, url: str, anonymous: bool) -> None:
        parsed = _URL.fullmatch(url)
        if not parsed:  # the error does not repeat it, because it may have a secret key
            raise invalid("folder", "the URL is not usable: give s3://BUCKET/PREFIX/, without credentials")

        self.url = f"s3://{parsed['bucket']}/{parsed['prefix'] or ''}".removesuffix("/") + "/"
        self._client, self._anonymous = client, anonymous
        self._located = url  # the first child adds the server, which then stays
        self._environment = dict(os.environ)
        self._loan: _Loan | None = None
        self._lock = threading.Lock()
        register(self)

    def __reduce__(self) -> tuple[Any, ...]:
        return S3Source, (self._client, self._located, self._anonymous)

    def after_fork(self) -> None:
        """Leave the parent's loan to the parent."""
        if self._loan:
            self._loan.disown()
        self._loan, self._lock = None, threading.Lock()

    def bucket(self, create: bool, reads_inputs: bool) -> str:
        """Return the bucket of the results. Raises NotFoundError if there is none, unless `create` is true."""
        self.connect(reads_inputs)
        fields = {"path": self._located, "file_id": "0:0"}  # the agent ignores the ID of a URL

        try:
            found = self._client.request("GET", path("directories"), query=fields)
        except NotFoundError:
            if not create:
                raise
            self.connect(reads_inputs=True)
            found = self._client.request("POST", path("directories"), json_body=fields, wait=NEW_BUCKET_WAIT)
        return str(found.json()["bucket"])

    def connect(self, reads_inputs: bool) -> None:
        """Let the agent read S3 while this object exists. Results alone can be read without that."""
        refusal = self._lend(anew=reads_inputs)
        if refusal and reads_inputs:
            raise refusal

        if refusal and (loan := self._loan) and not loan.has_warned:
            loan.has_warned = True
            _log.warning("%s cannot be read: %s", printable(self.url), printable(refusal.message))

    @contextlib.contextmanager
    def lending(self) -> Iterator[None]:
        """Let the agent read S3 during a run, which would wait forever if nobody replaced a killed child."""
        self.connect(reads_inputs=True)

        ended = threading.Event()
        watcher = threading.Thread(target=self._watch_child, args=(ended,), name="framedb-s3", daemon=True)
        watcher.start()
        try:
            yield
        finally:
            ended.set()
            watcher.join()

    def _watch_child(self, ended: threading.Event) -> None:
        while not ended.wait(_WATCH_INTERVAL):
            if self._loan and not self._loan.is_running():
                with contextlib.suppress(Error, OSError):  # the run says that it is paused
                    self._lend(anew=True)

    def _lend(self, anew: bool) -> Error | None:
        """Return why the agent has no credentials from this program, if it needs any."""
        if not self._client.settings.addresses[0].is_personal:
            return None

        self._client.request("GET", "/readyz")  # starts an agent that has exited
        address = self._client.current().address
        agent_started = os.stat(address.socket).st_ctime_ns

        with self._lock:
            loan = self._loan
            if not loan or not loan.stands(agent_started, anew):
                order = {"socket": address.socket, "url": self._located, "anonymous": self._anonymous}
                order["caller"] = self._client.settings.caller
                loan = _Loan(order, self._environment, agent_started)
                self._located = loan.url

                # A run in another thread may still need the previous loan.
                if not (loan.refusal and self._loan and self._loan.is_running()):
                    self._loan = loan
            return _error_of(loan.refusal) if loan.refusal else None


class _Loan:
    """One child, which ends with this object or with this process."""

    has_warned = False

    def __init__(self, order: dict[str, Any], environment: dict[str, str], agent_started: int) -> None:
        from subprocess import PIPE, Popen

        program = personal.find_program()
        try:
            self._child = Popen([program, "job", "lend-keys"], stdin=PIPE, stdout=PIPE, env=environment)
        except OSError as e:
            raise UnavailableError(f"{program} cannot start: {e}", remedy="install FrameDB again") from e
        self._end = weakref.finalize(self, _end_child, self._child)

        try:
            report = self._exchange(program, order)
        except BaseException:
            self._end()
            raise

        self.url: str = report["url"]
        self.refusal: dict[str, Any] | None = report.get("error")
        self._agent_started, self._began = agent_started, time.monotonic()
        if self.refusal:
            self._end()

    def _exchange(self, program: str, order: dict[str, Any]) -> Any:
        assert self._child.stdin
        assert self._child.stdout
        with contextlib.suppress(BrokenPipeError):  # the exit code says why
            os.write(self._child.stdin.fileno(), json.dumps(order).encode() + b"\n")

        line = self._child.stdout.readline()
        if not line and self._child.wait() == 2:  # it does not know the command
            raise ConflictError(f"{program} is too old for a job on S3", remedy="upgrade it")
        if not line:
            raise UnavailableError(f"`{program} job lend-keys` has ended with the code {self._child.returncode}")

        report = json.loads(line)
        if not report["url"]:
            raise _error_of(report["error"])
        return report

    def is_running(self) -> bool:
        return self._child.poll() is None

    def stands(self, agent_started: int, anew: bool) -> bool:
        """Report whether the outcome still counts. With `anew`, only a recent success does."""
        if self.refusal:
            return not anew

        is_recent = time.monotonic() - self._began < _RECENT
        return self.is_running() and agent_started == self._agent_started and (is_recent or not anew)

    def disown(self) -> None:
        """Close the pipes of a forked process, which would keep the child beyond its parent."""
        self._end.detach()
        with self._child:  # it is not this process's child, so nothing waits
            pass


def _error_of(refusal: dict[str, Any]) -> Error:
    error = error_from_json(refusal)
    error.remedy = ""  # the message has it; the usual one for "forbidden" is about API tokens
    return error


def _end_child(child: subprocess.Popen[bytes]) -> None:
    with child:
        child.kill()
