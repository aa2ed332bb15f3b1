"""HTTP requests to one agent, with connection reuse and error decoding."""

from __future__ import annotations

import array
import http.client
import io
import json
import socket
import ssl
import sys
import threading
from collections.abc import Iterable, Mapping
from typing import Any
from urllib.parse import unquote

from .._errors import ConflictError, Error, UnavailableError, error_from_json
from .dead_peer import keep_alive
from .localpool import Pool
from .patience import patient_response
from .settings import Address, Settings, dial_unix

type Body = bytes | bytearray | memoryview | Iterable[bytes | memoryview] | None

DESCRIPTOR_HEADER = "X-Framedb-Descriptor"  # asks for an object's file, on the unix socket
DATA_FORMAT = 14  # as Go's feature.Format

_AGENT_NAME = "framedb-agent"  # in each agent's certificate, whatever its address
_CONNECT_TIMEOUT = 1.0
_ALIVE_TIMEOUT = 5.0
_MAX_IDLE = 8
_STATUS_CODES = {401: "unauthorized", 403: "forbidden", 404: "not_found", 413: "too_large", 429: "overloaded"}


def _repeatable(body: Body) -> bool:
    return body is None or isinstance(body, (bytes, bytearray, memoryview, tuple))


class NoResponseError(UnavailableError):
    """The agent did not answer. `sent` says whether it may have got the request.

    `denied` says that this user may not open the agent's socket.
    """

    def __init__(self, agent: Agent, cause: BaseException, sent: bool) -> None:
        super().__init__(f"no answer from {agent.address}: {str(cause) or type(cause).__name__}")
        self.agent, self.sent = agent, sent
        self.denied = isinstance(cause, PermissionError) and bool(agent.address.socket)

    def __reduce__(self) -> tuple[Any, ...]:
        return UnavailableError, (self.message,)


class OlderAgentError(ConflictError):
    """The agent has an earlier data format than this package, and would ignore what it does not know."""


def _is_older_agent(ready: http.client.HTTPResponse) -> bool:
    """Judge a response to /readyz. A refusal or a proxy's error page says nothing about the agent."""
    if ready.status not in (200, 503) or ready.headers.get_content_type() != "application/json":
        return False
    announced = ready.headers.get("X-Framedb-Data-Format", "")
    return not announced.isdecimal() or int(announced) < DATA_FORMAT


class Response:
    """A response: its body is read whole, unless the caller streams it."""

    def __init__(self, response: http.client.HTTPResponse) -> None:
        self.status = response.status
        self.headers = response.headers
        self.body = b""
        self.file: io.FileIO | None = None  # from DESCRIPTOR_HEADER; the caller closes it

    def json(self) -> Any:
        """Return the decoded body."""
        return json.loads(self.body)


class _Connection(http.client.HTTPConnection):
    """An HTTP connection. It has no reference to its Agent, because a cycle would delay closing it."""

    def __init__(self, address: Address, ca_file: str, timeout: float) -> None:
        super().__init__("agent" if address.socket else address.host, address.port or 80)
        self._address, self._ca_file, self.timeout = address, ca_file, timeout
        self.file: io.FileIO | None = None  # what the latest response has carried

    def connect(self) -> None:
        self.sock = dial(self._address, self._ca_file, self.timeout or _CONNECT_TIMEOUT)


def _is_usable(idle: socket.socket) -> bool:
    """Report whether an idle connection has had neither bytes nor its end."""
    try:
        idle.settimeout(0)
        idle.recv(1)
    except OSError as e:
        return isinstance(e, (BlockingIOError, ssl.SSLWantReadError))
    return False


def _peek_file(s: socket.socket) -> io.FileIO | None:
    """Wait for a response, and return the file that its first byte carries. The byte stays for http.client."""
    descriptors = array.array("i")
    _, messages, _, _ = s.recvmsg(1, socket.CMSG_LEN(descriptors.itemsize), socket.MSG_PEEK | socket.MSG_CMSG_CLOEXEC)
    for level, kind, data in messages:
        if (level, kind) == (socket.SOL_SOCKET, socket.SCM_RIGHTS):
            descriptors.frombytes(data)
    return io.FileIO(descriptors[0]) if descriptors else None


def dial(a: Address, ca_file: str, timeout: float) -> socket.socket:
    """Return a new connection, over TLS if the address says so."""
    if a.socket:
        s = dial_unix(a.socket, _CONNECT_TIMEOUT, only_own=a.is_personal)
        s.settimeout(timeout)
        return s
    s = socket.create_connection((a.host, a.port), _CONNECT_TIMEOUT)
    try:
        s.settimeout(timeout)
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        keep_alive(s)
        if not a.tls:
            return s
        context = ssl.create_default_context(cafile=ca_file or None)
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # as Go does: the authority may be an intermediate one
        return context.wrap_socket(s, server_hostname=_AGENT_NAME if ca_file else a.host)
    except BaseException:
        s.close()
        raise


def read_body(response: http.client.HTTPResponse, n: int | None) -> bytes:
    """Return the next bytes of a download, or none if it has broken off and must be resumed."""
    try:
        return response.read(n)
    except OSError, http.client.HTTPException:
        return b""


class Agent:
    """One address of an agent, with its idle connections."""

    def __init__(self, address: Address, settings: Settings, deployment: str = "") -> None:
        self.address = address
        self.deployment = deployment  # expected at a discovered address; "" for one from the user
        self.failed_at = 0.0
        self.staleness = 0.0  # seconds without word from the leader, as of the latest read
        self.index = 0  # Raft index of the latest read
        self._settings = settings
        self.token = settings.token()
        self._lock = threading.RLock()  # the garbage collector may store a dropped file while this is held
        self.local = Pool(settings.timeout)  # only a unix socket has local connections
        self._idle: list[_Connection] = []

    def dial(self, timeout: float) -> socket.socket:
        """Return a new connection."""
        return dial(self.address, self._settings.ca_file, timeout)

    def headers(self) -> dict[str, str]:
        """Return the headers that each request to this agent has."""
        headers = {"Host": "agent" if self.address.socket else str(self.address).partition("://")[2]}
        if self.token:
            headers["Authorization"] = f"Bearer {self.token}"
        if self._settings.caller:
            headers["Framedb-Caller"] = self._settings.caller
        if self.deployment:
            headers["X-Framedb-Deployment"] = self.deployment
        return headers

    def request(
        self,
        method: str,
        target: str,
        body: Body = None,
        headers: Mapping[str, str] | None = None,
        timeout: float = 30.0,
        once: bool = False,
    ) -> Response:
        """Send a request and read the whole answer. Raises NoResponseError, and Error for a refusal."""
        connection, response = self.open(method, target, body, headers or {}, timeout, once)
        try:
            result = Response(response)
            result.body = response.read()
            result.file, connection.file = connection.file, None
        except BaseException as e:
            connection.close()
            if isinstance(e, (OSError, http.client.HTTPException)):
                raise NoResponseError(self, e, sent=True) from e
            raise
        self.release(connection, response)
        return result

    def open(
        self, method: str, target: str, body: Body, headers: Mapping[str, str], timeout: float, once: bool = False
    ) -> tuple[_Connection, http.client.HTTPResponse]:
        """Send a request and return the response before its body is read.

        With `once` it is sent on a new connection, so that it cannot arrive twice.
        """
        connection, response = self._exchange(method, target, body, headers, timeout, once)
        if response.status == 401 and _repeatable(body) and self.has_new_token():
            connection.close()
            connection, response = self._exchange(method, target, body, headers, timeout, once)
        if target == "/readyz" and _is_older_agent(response):
            response.close()  # it has the socket if the server ends each connection
            connection.close()
            raise self._refusal_of_older()
        if method == "GET":
            self._note_freshness(response.headers)
        if response.status < 400:
            return connection, response
        try:
            failure = response.read()
        except (OSError, http.client.HTTPException) as e:
            connection.close()
            raise NoResponseError(self, e, sent=True) from e
        self.release(connection, response)
        raise self.decode_error(response.status, response.headers, failure)

    def _refusal_of_older(self) -> OlderAgentError:
        remedy = "upgrade the agents before the programs"
        if self.address.is_personal:
            remedy = "end it with `framedb agent stop`, and the next call starts the new version"
        return OlderAgentError(
            f"the agent is older than this program: {self.address} lacks data format {DATA_FORMAT}", remedy=remedy
        )

    def _note_freshness(self, headers: http.client.HTTPMessage) -> None:
        if (staleness := headers.get("X-Framedb-Staleness", "")).isdecimal():
            self.staleness = int(staleness) / 1000
        if (index := headers.get("X-Framedb-Index", "")).isdecimal():
            self.index = int(index)

    def decode_error(self, status: int, headers: http.client.HTTPMessage, body: bytes) -> Exception:
        """Return the error in a failed response."""
        try:
            failure = json.loads(body)
            is_agent_error = isinstance(failure, dict) and bool(failure.get("code"))
        except ValueError:
            is_agent_error = False
        if not is_agent_error and headers.get("X-Framedb-Code"):  # an answer to HEAD
            field = headers.get("X-Framedb-Field", "")
            message = unquote(headers.get("X-Framedb-Message", ""))
            failure = {"code": headers["X-Framedb-Code"], "field": field, "message": message}
            is_agent_error = True
        if is_agent_error and failure["code"] != "wrong_deployment":
            return error_from_json(failure)
        text = f"the server answered {status}, which is not from FrameDB: is the address right?"
        if status >= 500 or self.deployment:
            return NoResponseError(self, UnavailableError(text), sent=True)
        return error_from_json({"code": _STATUS_CODES.get(status, "internal"), "message": f"{self.address}: {text}"})

    def _exchange(
        self, method: str, target: str, body: Body, headers: Mapping[str, str], timeout: float, once: bool
    ) -> tuple[_Connection, http.client.HTTPResponse]:
        if DESCRIPTOR_HEADER in headers and not (self.address.socket and sys.platform == "linux"):
            headers = {name: value for name, value in headers.items() if name != DESCRIPTOR_HEADER}

        may_resend = _repeatable(body) and (method != "DELETE" or "Idempotency-Key" in headers)
        while True:
            with self._lock:
                reused = self._idle.pop() if self._idle and not once else None
            if reused and reused.sock and not may_resend and not _is_usable(reused.sock):
                reused.close()
                continue

            connection = reused or _Connection(self.address, self._settings.ca_file, timeout)
            connection.timeout = timeout
            sent = False
            try:
                if connection.sock is None:
                    connection.connect()
                else:
                    connection.sock.settimeout(timeout)
                sent = True
                try:
                    connection.request(method, target, body=body, headers={**self.headers(), **headers})
                except BrokenPipeError, ConnectionResetError:
                    if _repeatable(body):
                        raise
                    # The agent refused a long body before its end: the answer says why.
                if DESCRIPTOR_HEADER in headers:
                    connection.file = _peek_file(connection.sock)
                return connection, connection.getresponse() if _repeatable(body) else self._await_upload(connection)
            except (OSError, http.client.HTTPException) as e:
                connection.close()
                # The agent may have closed a kept connection before it got the request.
                if reused and may_resend and not isinstance(e, TimeoutError):
                    continue
                raise NoResponseError(self, e, sent) from e
            except BaseException:
                connection.close()
                raise

    def _await_upload(self, connection: _Connection) -> http.client.HTTPResponse:
        """Return the answer to an upload. The timeout ends the wait only if the agent answers nothing else."""
        connection.response_class = patient_response(self.is_alive)
        try:
            return connection.getresponse()
        finally:
            del connection.response_class

    def is_alive(self) -> bool:
        """Report whether the agent answers another request."""
        try:
            self.request("GET", "/v1/status?brief=true", timeout=_ALIVE_TIMEOUT)
        except Error as e:
            return not isinstance(e, NoResponseError)
        return True

    def has_new_token(self) -> bool:
        """Read the token's file again, and report whether it holds another one."""
        try:
            token = self._settings.token()
        except Error:
            return False
        changed, self.token = token != self.token, token
        return changed

    def release(self, connection: _Connection, response: http.client.HTTPResponse) -> None:
        """Keep a connection for the next request, if its answer was read to the end."""
        with self._lock:
            if not response.will_close and response.isclosed() and len(self._idle) < _MAX_IDLE:
                self._idle.append(connection)
                return
        response.close()  # it has the socket if the server announced to close the connection
        connection.close()

    def close(self) -> None:
        """Close the kept connections."""
        with self._lock:
            idle, self._idle = self._idle, []
        for connection in idle:
            connection.close()
        self.local.close()

    def __del__(self) -> None:
        if hasattr(self, "_idle"):
            self.close()

    def after_fork(self) -> None:
        """Drop the parent's connections in a forked child."""
        self._lock = threading.RLock()
        self.close()
