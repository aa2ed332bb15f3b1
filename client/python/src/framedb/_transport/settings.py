"""How to reach FrameDB: arguments first, then the environment, then the places where agents listen."""

from __future__ import annotations

import contextlib
import json
import os
import re
import socket
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from urllib.parse import unquote, urlsplit

from .._errors import invalid
from . import personal, temporary

_SOCKETS = ("/run/framedb/agent.sock", "/var/lib/framedb/agent.sock")
_TCP = "127.0.0.1:5000"
_WITH_USER = re.compile(r"([A-Za-z]+://)?(.*)@([^@]*)", re.DOTALL)  # urlsplit would stop at a slash in a token
_SEND_BUFFER = 208 << 10  # bytes; Linux doubles it, which halves the wake-ups for a large frame


@dataclass(frozen=True)
class Address:
    """Where an agent listens: a unix socket, or host and port."""

    socket: str = ""
    host: str = ""
    port: int = 0
    tls: bool = False
    is_personal: bool = False
    is_temporary: bool = False

    @classmethod
    def of_own_agent(cls, is_temporary: bool) -> Address:
        """Start the personal or the temporary agent, unless it runs."""
        path = temporary.start() if is_temporary else personal.start()
        return cls(socket=path, is_personal=True, is_temporary=is_temporary)

    @classmethod
    def parse(cls, text: str, tls: bool = False) -> Address:
        """Read http://host:port, https://host:port, unix:///path, or host:port."""
        if text.startswith("unix://"):
            path = text.removeprefix("unix://")
            if path.startswith("/"):
                return cls(socket=path)
        else:
            full = text if "://" in text else f"{'https' if tls else 'http'}://{text}"
            try:
                url = urlsplit(full)
                port = url.port or (443 if url.scheme == "https" else 80)
            except ValueError:  # the port is no number
                url, port = urlsplit(""), 0
            if url.scheme in ("http", "https") and url.hostname and url.path in ("", "/") and not url.query:
                return cls(host=url.hostname, port=port, tls=url.scheme == "https")
        raise invalid("addr", f"{text!r} is not an agent's address: give http://host:port or unix:///path")

    def __str__(self) -> str:
        if self.socket:
            return "unix://" + self.socket
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{'https' if self.tls else 'http'}://{host}:{self.port}"


class _Default(float):
    """A number that the program has not given."""


DEFAULT_RETRY_FOR: float = _Default(10.0)


@dataclass(frozen=True)
class Settings:
    """The arguments of `connect`, with defaults from the environment."""

    addresses: tuple[Address, ...]
    ca_file: str
    token_file: str
    password: str
    node_tags: tuple[str, ...]
    timeout: float
    retry_for: float
    defaults: int = 0
    """How many addresses nobody has named: all of them, or none."""
    caller: str = ""
    """Tells the personal agent with whose AWS credentials it reads for this client."""
    address_token: str = field(default="", repr=False)
    """The token of an address of the form NAME:TOKEN@host."""

    def token(self) -> str:
        """Return the API token, or nothing. It reads the token's file again."""
        return self.address_token or read_token(self.token_file)

    def for_directories(self) -> Settings:
        """Return the settings for a job on a directory. Another user may answer at a default address."""
        return self._with_personal(password="") if self.defaults else self

    def for_temporary_agent(self) -> Settings:
        return self._with_personal(password="", is_temporary=True)

    def _with_personal(self, password: str, is_temporary: bool = False) -> Settings:
        """Start the personal agent. The secrets that the environment names are those of another deployment."""
        address = Address.of_own_agent(is_temporary)
        return replace(
            self, addresses=(address,), defaults=0, ca_file="", token_file="", address_token="", password=password
        )

    @property
    def addr_flag(self) -> str:
        """What a printed command needs to reach the personal agent, if this client uses it."""
        return f" --addr {personal.PERSONAL}" if self.addresses[0].is_personal else ""

    def has_default_retry_for(self) -> bool:
        """Report whether the program has left `retry_for` open."""
        return isinstance(self.retry_for, _Default)

    @classmethod
    def make(
        cls,
        addr: str | Sequence[str] | None = None,
        *,
        ca_file: str | None = None,
        token_file: str | None = None,
        password: str | None = None,
        node_tags: Sequence[str] = (),
        timeout: float = 30.0,
        retry_for: float = DEFAULT_RETRY_FOR,
    ) -> Settings:
        """Fill in the defaults. Raises InvalidArgumentError with the field."""
        env = os.environ
        ca = ca_file or env.get("FRAMEDB_CACERT", "")
        texts = [addr] if isinstance(addr, str) else list(addr or ())
        if not texts and env.get("FRAMEDB_ADDR"):
            texts = env["FRAMEDB_ADDR"].split(",")
        texts, address_token = _split_token(texts)
        if not texts and env.get("FRAMEDB_SOCKET"):
            texts = ["unix://" + env["FRAMEDB_SOCKET"]]
        defaults = [] if texts else ["unix://" + path for path in _SOCKETS if hasattr(socket, "AF_UNIX")] + [_TCP]
        if timeout <= 0:
            raise invalid("timeout", f"{timeout} is out of range: give seconds above 0")

        is_personal = personal.PERSONAL in (text.strip() for text in texts)
        if is_personal and len(texts) > 1:
            raise invalid("addr", "the personal agent belongs to no deployment: give personal alone")

        settings = cls(
            addresses=tuple(Address.parse(t.strip(), tls=bool(ca)) for t in texts + defaults),
            ca_file=ca,
            token_file=token_file or env.get("FRAMEDB_TOKEN_FILE", ""),
            password=password or _password_file(env.get("FRAMEDB_PASSWORD_FILE", "")),
            node_tags=tuple(node_tags),
            timeout=timeout,
            retry_for=retry_for,
            defaults=len(defaults),
            address_token=address_token,
        )
        return settings._with_personal(password or "") if is_personal else settings


def _split_token(texts: Sequence[str]) -> tuple[list[str], str]:
    """Return addresses without their NAME:TOKEN@, and their token or nothing. No error quotes a token."""
    plain: list[str] = []
    tokens: set[str] = set()
    for text in (t.strip() for t in texts):
        parts = None if text.startswith("unix:///") else _WITH_USER.fullmatch(text)
        plain.append((parts[1] or "") + parts[3] if parts else text)
        if parts:
            tokens.add(unquote(parts[2].partition(":")[2]))

    if not all(re.fullmatch("[!-~]+", token) for token in tokens):
        raise invalid("addr", "an address has no valid token before its @: give http://NAME:TOKEN@host:port")
    if len(tokens) > 1:
        raise invalid("addr", "the addresses have different tokens: give one, which all agents of a deployment accept")
    return plain, "".join(tokens)


def is_local_socket(path: str) -> bool:
    """Report whether this program can see a unix socket. It cannot in a directory that it may not enter."""
    return hasattr(socket, "AF_UNIX") and os.path.exists(path)  # Path.exists raises there


def dial_unix(path: str, timeout: float, only_own: bool = False) -> socket.socket:
    """Connect to a unix socket, with `only_own` only to one of this user. Raises OSError."""
    if not hasattr(socket, "AF_UNIX"):
        raise ConnectionError("this system has no unix sockets; give an address such as http://host:5000")
    connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        with contextlib.suppress(OSError):  # the default works too
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, _SEND_BUFFER)
        connection.settimeout(timeout)
        connection.connect(path)
        if only_own:
            personal.check_owner(connection)
    except BaseException:
        connection.close()
        raise
    return connection


_MAX_SECRET = 1 << 20  # bytes


def _read_secret(variable: str, path: str) -> str:
    """Read a file in UTF-8, UTF-16 or UTF-32."""
    try:
        with open(path, "rb") as file:
            data = file.read(_MAX_SECRET + 1)
    except OSError as e:
        raise invalid(variable, str(e)) from e
    if len(data) > _MAX_SECRET:
        raise invalid(variable, f"{path} is larger than 1 MiB: check that it is the right file")
    return data.decode(json.detect_encoding(data), errors="replace").strip()


def _password_file(path: str) -> str:
    return _read_secret("FRAMEDB_PASSWORD_FILE", path) if path else ""


def read_token(path: str) -> str:
    """Return the API token that a file holds, and nothing for no file."""
    if not path:
        return ""
    if path.startswith("fdb_") and not os.path.exists(path):  # the prefix of a generated token
        problem = "no such file, and its name looks like a token"
        raise invalid("FRAMEDB_TOKEN_FILE", f"{problem}: save the token in a file, and give that file's path")

    words = _read_secret("FRAMEDB_TOKEN_FILE", path).split()
    if len(words) != 1:
        raise invalid("FRAMEDB_TOKEN_FILE", f"{path} has {len(words)} words: it must hold the token and nothing else")
    if not (words[0].isascii() and words[0].isprintable()):
        raise invalid("FRAMEDB_TOKEN_FILE", f"{path} has a character that is not visible ASCII: save only the token")
    return words[0]
