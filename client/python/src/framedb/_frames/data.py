"""The data path: routes of sources, and reads and writes of frames, directly or through an agent."""

from __future__ import annotations

import contextlib
import json
import logging
import math
import random
import threading
import time
import weakref
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from .._encoding.formats import dimensions, expiry_of, needs_record, recorded_format
from .._encoding.headers import probe
from .._errors import Error, InvalidArgumentError, NotFoundError, PermissionDeniedError, UnavailableError, invalid
from .._fork import register
from .._transport.client import Client, path
from .._transport.cluster import Cluster, NoRouteError
from .._transport.http import Agent
from .._transport.redis import Argument, Connection, FileCopy, RedisError
from .._transport.replicas import ack_level, await_replicas
from .._transport.tls import Dialer
from .._values import Announcement
from . import relay
from .frame import count_key
from .memory import Master, Memory
from .moves import Moves
from .plan import plan
from .route import Route
from .share import FOR_CONSUMERS, FOR_LOCAL_SOURCE, FOR_READERS, Offer, Sharer, Write

_log = logging.getLogger("framedb")

_ROUTE_TTL = 1.0  # seconds for which routes are cached
_ROUTE_TIMEOUT = 0.5  # seconds after which the last known routes are used, if no agent answers
_MISS_PAUSE = 0.1  # seconds after a missing key in which another one does not refresh the source's routes
_PREVIOUS_RETRY_FOR = 1.0  # seconds for which a read waits for a cluster that its source has left
_MEMORY_RETRY_AFTER = 5.0  # the agent is not asked again after a failure
_SHARED_FROM = 256 << 10  # a copy of a smaller value costs less from Redis than from shared memory
_SIZES_REFRESH = 3600.0  # seconds after which a source's sizes are recorded again
# The next three are as in the Go package internal/memory/framewrite.
_SIZES_TTL = 7 * 24 * 3600
_FRAME_SIZES_TTL = 600
_MAX_PROBED_SIZES = 8  # how many sizes of a source a decrement tries for every frame
_DESCRIPTOR_PREFIX = "framedb:local:"  # with a frame's name, the key that says which agent has its data
_GROUP_LIBRARY = "framedb_groups_"
_PROBE_KEY = "?0?0__0__1x1"  # after a source's name, a key that need not exist
_PROBE_TIMEOUT = 5.0


class Data:
    """The routes, cluster connections and password of one `FrameDB`."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._lock = threading.Lock()
        self._password: str | None = None  # "" when the agent does not give it
        self._routes: dict[str, tuple[float, list[Route]]] = {}
        self._missed_at: dict[str, float] = {}  # when a missing key has last refreshed a source's routes
        self.moves = Moves()
        self._overdue: threading.Thread | None = None  # a refresh of routes that did not end in time
        self._rechecking: threading.Thread | None = None
        self._agent: Agent | None = None  # the one that gave the last routes
        self._tags: list[str] = []  # of this machine, at that time
        self._clusters: dict[str, Cluster] = {}
        self._masters: dict[str, tuple[float, Master | None]] = {}
        self._memory: Memory | None = None
        self._memory_retry_at = 0.0
        self._large_sources: set[str] = set()  # `get` has read a value of _SHARED_FROM bytes there
        self._sharer = Sharer()
        self._known_sizes: dict[tuple[str, str], dict[str, float]] = {}  # by cluster and source
        self._prefix = ""
        self._numbers: dict[str, int] = {}
        register(self)

    @property
    def is_direct(self) -> bool:
        """Whether Redis can be asked directly: its password is known."""
        return bool(self._find_password())

    def _find_password(self) -> str:
        if self._password is None:
            self._password = self._client.settings.password
            if not self._password:
                try:
                    self._password = str(self._client.request("GET", "/v1/credentials").json()["password"])
                except PermissionDeniedError as e:
                    _log.info("the Redis password is unavailable, so frames go through the agent: %s", e)
        return self._password or ""

    def routes(self, source: str, fresh: bool = False) -> list[Route]:
        """Return where the source writes to; `fresh` bypasses the cache. Raises NotFoundError if it is not mapped."""
        with self._lock:
            cached_at, routes = self._routes.get(source, (0.0, []))
        if not cached_at:
            return self._look_up(source)
        is_recent = not fresh and time.monotonic() - cached_at < _ROUTE_TTL
        if is_recent or (self._overdue and self._overdue.is_alive()):
            return routes
        refresh = threading.Thread(target=self._refresh, args=(source,), daemon=True, name="framedb routes")
        try:
            refresh.start()
        except RuntimeError:  # the interpreter is shutting down
            return routes
        refresh.join(_ROUTE_TIMEOUT)
        if refresh.is_alive():
            self._overdue = refresh
        known = self._routes.get(source)
        return known[1] if known else self._look_up(source)

    def _refresh(self, source: str) -> None:
        """Update the routes. They stay while no agent answers, because Redis works without one."""
        try:
            self._look_up(source)
        except UnavailableError as e:
            _log.debug("source %s keeps its last known routes: %s", source, e)
        except Error:
            self._routes.pop(source, None)  # the caller asks again and gets the error

    def _look_up(self, source: str) -> list[Route]:
        password = self._find_password()
        try:
            response = self._client.request("GET", path("sources", source)).json()
        except NotFoundError as e:
            e.remedy = f"db.map({source!r}), or framedb source map {source} --groups{self._client.settings.addr_flag}"
            raise
        routes = [Route(r, self._cluster(r, password)) for r in response["routes"]]
        self._agent = self._client.current()
        self._tags = self.tags() or self._tags  # the machine keeps its tags while another machine's agent serves
        with self._lock:
            _, before = self._routes.get(source, (0.0, []))
            self.moves.record(source, before, routes)
            self._masters.pop(source, None)  # shared memory must follow a move at once
            self._routes[source] = time.monotonic(), routes
        return routes

    def route(self, source: str, fresh: bool = False) -> Route:
        """Return the mapping on a tag of this node, else the first one."""
        routes = self.routes(source, fresh)
        tags = self._tags
        return min(routes, key=lambda r: tags.index(r.tag) if r.tag in tags else len(tags))

    def reading_tag(self, route: Route) -> str:
        """Return the node tag on which `get` reads the route's source, or "" if the agent chooses it."""
        return route.tag if self.is_direct else ""

    def master(self, source: str) -> Master | None:
        """Return the server from which this machine reads the source's frames, as far as is known."""
        cached_at, master = self._masters.get(source, (0.0, None))
        if time.monotonic() - cached_at < _ROUTE_TTL:
            return master
        with contextlib.suppress(Error):
            route = self.route(source)
            found = [m for m in route.cluster.members if m["role"] == "master"]
            master = Master(route.cluster.name, found[0]["host"], found[0]["port"]) if found else None
        self._masters[source] = time.monotonic(), master
        return master

    def tags(self) -> list[str]:
        """Return the node tags of this machine, if its agent is in use."""
        if self._client.settings.node_tags:
            return list(self._client.settings.node_tags)
        if not self._client.is_local():
            return []
        status = self._client.status
        return [t for m in status.get("members") or () if m["name"] == status["node"] for t in m.get("tags") or ()]

    def _cluster(self, fields: Mapping[str, Any], password: str) -> Cluster:
        with self._lock:
            name = str(fields["cluster"])
            cluster = self._clusters.get(name)
            if cluster is None:
                cluster = Cluster(name, password, self._client.settings.retry_for, self._client.settings.addr_flag)
                cluster.dialer = Dialer(partial(self._authority, self._client))
                # Clusters are used only through this object. A cycle of references would keep connections open.
                cluster.recheck = partial(Data._recheck, weakref.proxy(self), name)
                self._clusters[name] = cluster
            cluster.agent_reaches = partial(self._agent_reaches, self._client, fields["source_id"], fields["node_tag"])
            cluster.set_members(fields["members"])
            cluster.dialer.state = next((str(m.get("tls") or "") for m in cluster.members), "")
            return cluster

    @staticmethod
    def _authority(client: Client) -> str:
        """Return the CA certificates that verify Redis, or "" if no agent answers."""
        try:
            return str(client.request("GET", "/v1/status", query={"brief": "true"}).json().get("ca") or "")
        except Error as e:
            _log.debug("the CA certificate is unavailable: %s", e)
            return ""

    @staticmethod
    def _agent_reaches(client: Client, source: str, tag: str) -> bool:
        """Report whether an agent can read from the source's cluster on a node tag."""
        target = f"{path('frames', source, source + _PROBE_KEY)}?node_tag={tag}"
        timeout = min(_PROBE_TIMEOUT, 1 + client.settings.retry_for)
        try:
            client.current().request("GET", target, timeout=timeout)
        except Error as e:
            return isinstance(e, NotFoundError) and not e.field
        return True

    def _recheck(self, name: str) -> None:
        """Ask in the background for the cluster's TLS and members, because a hung agent must not delay a retry."""

        def recheck() -> None:
            with contextlib.suppress(Error, KeyError, ReferenceError):
                status = self._client.request("GET", path("clusters", name)).json()["status"]
                self._clusters[name].dialer.state = status.get("tls") or ""
                if members := self._client.request("GET", path("instances"), query={"cluster": name}).json():
                    self._clusters[name].set_members(members)

        if not (self._rechecking and self._rechecking.is_alive()):
            self._rechecking = threading.Thread(target=recheck, daemon=True, name="framedb recheck")
            with contextlib.suppress(RuntimeError):  # the interpreter is shutting down
                self._rechecking.start()

    def next_frame(self, source: str) -> str:
        """Return a key that no other frame has."""
        with self._lock:
            if not self._prefix:
                self._prefix = f"?{random.SystemRandom().getrandbits(31)}?{time.time_ns() // 1_000_000}__"
            number = self._numbers.get(source, 0)
            self._numbers[source] = number + 1
            return f"{source}{self._prefix}{number}"

    def put(
        self,
        source: str,
        sizes: dict[str, bytes | memoryview],
        announcement: Announcement,
        share: bool | None = None,
        replicas: int | None = None,
    ) -> str:
        """Store a frame on each node tag of its source, announce it to the groups there, and return its key."""
        ack = ack_level(replicas)
        if self.is_direct:
            with contextlib.suppress(NoRouteError):
                return self._put_directly(source, sizes, announcement, share, replicas)
        return relay.ingest(self._client, source, sizes, announcement, ack=ack)

    def _put_directly(
        self,
        source: str,
        sizes: dict[str, bytes | memoryview],
        announcement: Announcement,
        share: bool | None,
        replicas: int | None,
    ) -> str:
        routes = self.routes(source)
        if replicas and any(route.local for route in routes):
            raise invalid("replicas", f"the pixels of the local source {source!r} are not replicated: leave it out")

        frame = self.next_frame(source)
        mappings = {route.tag: route.metadata for route in routes}
        writes = plan(source, mappings, sizes, announcement.meta, self._client.settings.addr_flag)

        # The agent writes to all tags, so a missing route must be known before the first write.
        for route in routes:
            if route.tag in writes:
                route.cluster.check_route()

        for route in routes:
            if route.tag in writes:
                wanted = {size: sizes[size] for size in writes[route.tag]}
                write = partial(self._put, route, source, frame, wanted, announcement, replicas)
                self._share(route, source, frame, wanted, announcement.format, share, write)
        return frame

    def _share(
        self,
        route: Route,
        source: str,
        frame: str,
        sizes: dict[str, bytes | memoryview],
        format: str,
        share: bool | None,
        write: Write,
    ) -> None:
        """Call `write`, and give this machine's agent the sizes that are of use to it."""
        agent, offer = self._agent, None
        if agent and agent.address.socket:
            if route.local:
                offer = Offer(FOR_LOCAL_SOURCE, Master(route.cluster.name, "", 0), format)
            elif share and route.tag == self.route(source).tag and (master := self.master(source)):
                offer = Offer(
                    FOR_READERS, master, format_recorded=any(needs_record(d, s, format) for s, d in sizes.items())
                )
            elif share is not False and route.groups:
                wanted = self._sharer.wanted(agent, route.cluster.name, source)
                sizes = {size: data for size, data in sizes.items() if size in wanted}
                offer = Offer(FOR_CONSUMERS, Master(route.cluster.name, "", 0))
        if agent and offer and sizes:
            self._sharer.share(agent, offer, {f"{frame}__{size}": data for size, data in sizes.items()}, write)
        else:
            write(b"", {}, lambda mark: None)

    def _put(
        self,
        route: Route,
        source: str,
        frame: str,
        sizes: dict[str, bytes | memoryview],
        announcement: Announcement,
        replicas: int | None,
        descriptor: bytes,
        copies: Mapping[str, FileCopy],
        on_stored: Callable[[int], None],
    ) -> None:
        """Store a frame on one node tag, give `on_stored` its mark there or 0, and wait for the replicas.

        A descriptor from the agent takes the place of the data. The frame's key is new, so it has no old data.
        """
        store: list[Argument] = ["MSET", count_key(frame), route.ref_count]
        writes: list[list[Argument]] = [store]
        if descriptor:
            store += [_DESCRIPTOR_PREFIX + frame, descriptor]
        else:
            for size, data in sizes.items():
                key = f"{frame}__{size}"
                store += [key, copies.get(key, data)]
                if needs_record(data, size, announcement.format):
                    writes.append(["PEXPIREAT", key, expiry_of(announcement.format)])
        timestamp = "0" if announcement.time is None else announcement.time or "00"  # "0" stands for now
        announce: list[Argument] = [frame, timestamp, ",".join(sizes), f"{announcement.format} {announcement.meta}"]
        size_commands = self._size_commands(route.cluster.name, source, frame, sizes)

        def write(connection: Connection) -> int:
            try:
                function = self._announce_function(route.cluster, connection) if route.groups else ""
            except OSError:
                connection.sent = False  # nothing is written yet, so this can be repeated
                raise
            if not function and len(writes) == 1:
                _raise_first_error(connection.pipeline([*size_commands, store])[-1:])
                return 0
            calls: list[list[Argument]] = [["FCALL", function, 0, *announce], ["PEXPIRETIME", store[1]]]
            commands: list[list[Argument]] = [
                *size_commands,
                ["MULTI"],
                *writes,
                *(calls if function else ()),
                ["EXEC"],
            ]
            replies = connection.pipeline(commands)[len(size_commands) :]
            _raise_first_error(replies)  # the failed command's error rather than EXEC's
            _raise_first_error(replies[-1][: len(writes)])
            announced, mark = replies[-1][len(writes) :] or (None, 0)
            if isinstance(announced, RedisError):  # the function is gone: the cluster came back empty
                route.cluster.functions.clear()
                if reloaded := self._announce_function(route.cluster, connection):
                    connection.pipeline([["FCALL", reloaded, 0, *announce]])
            return max(0, int(mark))

        def write_and_wait(connection: Connection) -> None:
            on_stored(write(connection))
            await_replicas(route.cluster, connection, sum(map(len, sizes.values())), replicas)

        route.cluster.run(write_and_wait, repeatable=False)

    def store(self, source: str, values: Mapping[str, Argument]) -> None:
        """Store values by any keys where the source writes to on this node: all of them or none."""
        if not values:
            return

        command: list[Argument] = ["MSET"]
        for key, value in values.items():
            command += [key, value]
        size = sum(memoryview(v).nbytes for v in values.values() if isinstance(v, (bytes, bytearray, memoryview)))
        cluster = self.route(source).cluster

        def write_and_wait(connection: Connection) -> None:
            connection.execute(*command)
            await_replicas(cluster, connection, size)

        cluster.run(write_and_wait, repeatable=False)

    def _size_commands(self, cluster: str, source: str, frame: str, sizes: Mapping[str, Any]) -> list[list[Argument]]:
        """Return the commands that record a frame's sizes. They precede the write, so a decrement finds all data."""
        now, known = time.monotonic(), self._known_sizes.setdefault((cluster, source), {})
        commands: list[list[Argument]] = []
        if new := [s for s in sizes if now - known.get(s, -_SIZES_REFRESH) >= _SIZES_REFRESH]:
            known.update(dict.fromkeys(new, now))
            key = f"framedb:sizes:{source}"
            commands += [["SADD", key, *new], ["EXPIRE", key, _SIZES_TTL]]
        if len(known) > _MAX_PROBED_SIZES:  # without this record, a decrement scans the keys
            key = f"framedb:framesizes:{frame}"
            commands += [["SADD", key, *sizes], ["EXPIRE", key, _FRAME_SIZES_TTL]]
        return commands

    def _announce_function(self, cluster: Cluster, connection: Connection) -> str:
        """Return the name of the Redis function that announces frames, or "" if it is not loaded.

        An agent loads its version of the function when it is asked for the groups. The cluster's owner announces
        any frame that its writer did not, but without time and meta.
        """
        if name := cluster.functions.get(cluster.run_id):
            return name
        for may_load in (True, False):
            found = connection.execute("FUNCTION", "LIST", "LIBRARYNAME", _GROUP_LIBRARY + "*")
            versions = [int(name.rsplit(b"_", 1)[1]) for library in found for name in library[1:2]]
            if versions:
                name = cluster.functions[cluster.run_id] = f"framedb_group_announce_{max(versions)}"
                return name
            if may_load:
                self._client.request("GET", "/v1/groups", query={"cluster": cluster.name})
        return ""

    def read(self, source: str, key: str) -> tuple[bytes | memoryview, str] | None:
        """Return the data of a frame in one size with its recorded format, or None. The data may be 0.6 s old."""
        if self.is_direct:
            with contextlib.suppress(NoRouteError):
                return self._read_directly(source, key)
        return relay.get(self._client, source, key)

    def _read_directly(self, source: str, key: str) -> tuple[bytes | memoryview, str] | None:
        if found := self._read_shared(source, lambda memory, master: memory.read(master, key)):
            data, has_expiry = found
            if not has_expiry or ((h := probe(data)) and key.endswith(f"__{h.width}x{h.height}")):
                return data, ""
            expiry = self.route(source).cluster.run(lambda c: c.execute("PEXPIRETIME", key))
            if expiry >= 0:  # else the key has changed since
                return data, recorded_format(expiry)

        def read(connection: Connection) -> tuple[bytes | memoryview, str] | None:
            # Redis runs nothing between the commands of one write. A full Redis would refuse a transaction.
            expiry, data = replies = connection.pipeline([["PEXPIRETIME", key], ["GET", key]])
            _raise_first_error(replies)
            return None if data is None else (data, recorded_format(expiry))

        return self.route(source).cluster.run(read) or self._read_local(source, key)

    def _local_sizes(self, source: str, frame: str) -> list[str]:
        """Return the sizes of a frame that an agent keeps, because its source is or was local."""
        route = self.route(source)
        descriptor = route.groups and route.cluster.run(lambda c: c.execute("GET", _DESCRIPTOR_PREFIX + frame))
        return list(json.loads(bytes(descriptor))["sizes"]) if descriptor else []

    def _read_local(self, source: str, key: str) -> tuple[bytes, str] | None:
        frame, _, size = key.rpartition("__")
        return relay.get(self._client, source, key) if size in self._local_sizes(source, frame) else None

    def get(self, source: str, keys: list[str]) -> list[bytes | memoryview | None]:
        """Return the values of keys in the source's current or previous clusters, with None for missing keys."""
        cached = self.route(source)
        values = self._get_current(source, keys)
        if all(value is not None for value in values):
            return values

        route = self._route_after_miss(source)
        if route.cluster is not cached.cluster:
            _fill_missing(keys, values, partial(self._get_current, source))

        for previous in self.moves.previous(source, self.reading_tag(route)):
            try:
                _fill_missing(keys, values, partial(self._get_previous, source, previous))
            except Error as e:
                self.moves.suspend(previous.cluster.name, e)
        return values

    def _route_after_miss(self, source: str) -> Route:
        """Ask whether the source has moved, but not for each call of a program that polls for a frame."""
        now = time.monotonic()
        with self._lock:
            is_due = now - self._missed_at.get(source, -math.inf) >= _MISS_PAUSE
            if is_due:
                self._missed_at[source] = now
        return self.route(source, fresh=is_due)

    def _get_previous(self, source: str, route: Route, keys: list[str]) -> list[bytes | memoryview | None]:
        if self.is_direct and not route.local:
            with contextlib.suppress(NoRouteError):
                return route.cluster.run(partial(_get_values, keys), retry_for=_PREVIOUS_RETRY_FOR)
        return self._get_by_agent(source, keys, route.cluster.name)

    def _get_current(self, source: str, keys: list[str]) -> list[bytes | memoryview | None]:
        if not self.is_direct:
            return self._get_by_agent(source, keys)
        try:
            return self._get_directly(source, keys)
        except NoRouteError:
            with contextlib.suppress(InvalidArgumentError):  # an agent reads only the keys of frames
                return self._get_by_agent(source, keys)
            raise

    def _get_by_agent(self, source: str, keys: list[str], cluster: str = "") -> list[bytes | memoryview | None]:
        return [found[0] if (found := relay.get(self._client, source, key, cluster)) else None for key in keys]

    def _get_directly(self, source: str, keys: list[str]) -> list[bytes | memoryview | None]:
        route = self.route(source)
        shared: dict[str, memoryview | None] = {}
        if route.local or source in self._large_sources:
            shared = self._read_shared(source, lambda memory, master: memory.get(master, keys)) or {}
        missing = [key for key in keys if key not in shared]
        read = partial(_get_values, missing)

        values = {**shared, **dict(zip(missing, route.cluster.run(read) if missing else (), strict=True))}
        for key in keys:
            if values[key] is None and (found := self._read_local(source, key)):
                values[key] = found[0]

        if any(value and len(value) >= _SHARED_FROM for value in values.values()):
            self._large_sources.add(source)
        return [values[key] for key in keys]

    def _read_shared[T](self, source: str, read: Callable[[Memory, Master], T]) -> T | None:
        """Ask the shared memory of this machine's agent. Return None if that is unavailable."""
        master, agent, now = self.master(source), self._agent, time.monotonic()
        if not (master and agent and agent.address.socket) or now < self._memory_retry_at:
            return None
        try:
            with self._lock:
                if self._memory is None:
                    self._memory = Memory(agent.address.socket, agent.token)
                    self._memory.start_flushing()
                memory = self._memory
            return read(memory, master)
        except OSError as e:
            _log.debug("frames are read from Redis: %s", e)
            self._memory, self._memory_retry_at = None, now + _MEMORY_RETRY_AFTER
            return None

    def sizes(self, source: str, frame: str) -> list[str]:
        """Return the sizes that a frame may have, the largest first."""
        names: set[str] = {s for route in self.routes(source) for s in route.sizes}
        names |= self._stored_sizes(source, frame)
        return sorted(names, key=lambda s: (-math.prod(dimensions(s)), s))

    def _stored_sizes(self, source: str, frame: str) -> set[str]:
        if self.is_direct:
            with contextlib.suppress(NoRouteError):
                known = self.route(source).cluster.run(lambda c: c.execute("SMEMBERS", f"framedb:sizes:{source}"))
                return {*(s.decode() for s in known), *self._local_sizes(source, frame)}

        response = self._client.request("GET", path("frames", source), query={"limit": 10_000}).json()
        return {s for f in response["frames"] if f["frame"] == frame for s in f["sizes"]}

    def close(self) -> None:
        """Close all Redis connections. The shared memory connection stays open while its views exist."""
        self._memory, self._sharer = None, Sharer()
        for cluster in self._clusters.values():
            cluster.close()

    def after_fork(self) -> None:
        """Drop the parent's connections in a forked child, and number frames anew."""
        self._lock = threading.Lock()
        self._prefix, self._sharer = "", Sharer()
        self._memory = None
        for cluster in self._clusters.values():
            cluster.after_fork()


def _get_values(keys: list[str], connection: Connection) -> list[bytes | memoryview | None]:
    replies = connection.get(keys)
    _raise_first_error(replies)
    return replies


def _fill_missing[T](keys: list[str], values: list[T | None], read: Callable[[list[str]], list[T | None]]) -> None:
    """Replace each None in `values` by what `read` returns for its key."""
    if missing := [i for i, value in enumerate(values) if value is None]:
        for i, value in zip(missing, read([keys[i] for i in missing]), strict=True):
            values[i] = value


def _raise_first_error(replies: Sequence[Any]) -> None:
    for reply in replies:
        if isinstance(reply, RedisError):
            raise reply
