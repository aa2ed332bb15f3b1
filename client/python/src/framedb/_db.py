"""FrameDB as a program sees it: frames, consumers, objects, and what is needed to set them up."""

from __future__ import annotations

import os
import weakref
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cache
from types import TracebackType
from typing import Any, Literal, overload

from ._errors import Error, NotFoundError, invalid
from ._frames.consumer import Consumer
from ._frames.data import Data
from ._frames.frame import FrameData, count_key, split_key
from ._frames.run import Run
from ._jobs.directory import names_directory
from ._jobs.frame_jobs import FrameJob
from ._jobs.job import DEFAULT_VERSION, Job, Kind
from ._jobs.row_jobs import RowJob
from ._jobs.s3 import S3Source, client_for_url, names_s3
from ._recording import Recording
from ._storage.bucket_links import LinkCalls
from ._storage.buckets import BucketCalls
from ._storage.instances import InstanceCalls
from ._storage.objects import Objects
from ._storage.sets import local_member
from ._transport import temporary
from ._transport.client import Client, path
from ._transport.replicas import replicated
from ._transport.settings import DEFAULT_RETRY_FOR, Settings
from ._values import Announcement, header_value
from ._video.cameras import CameraCalls


@dataclass(frozen=True)
class StoredFrame:
    """A frame that is in memory now, as `FrameDB.frames` lists it."""

    key: str
    count: int
    """The reference count, or -1 if the frame has none."""
    sizes: dict[str, int]
    """The bytes of each size."""


@dataclass(frozen=True)
class Mapping:
    """Where a source writes to."""

    source: str
    node_tag: str
    cluster: str
    metadata: dict[str, Any] = field(default_factory=dict)
    placed: bool = False


@dataclass(frozen=True)
class Cluster:
    """A cluster of Redis servers."""

    name: str
    node_tag: str
    replicas: int
    phase: str
    reason: str = ""


@dataclass(frozen=True)
class Group:
    """The settings of a permanent consumer group."""

    name: str
    sources: tuple[str, ...]
    keep_last: int
    spread: bool = False
    tag: str = ""
    forward: bool = False


class FrameDB(BucketCalls, InstanceCalls, LinkCalls, CameraCalls):
    """A thread-safe client of a deployment, returned by `framedb.connect`."""

    _directory_client: Client | None = None  # for jobs on directories, if those use other addresses

    def __init__(self, settings: Settings) -> None:
        self._client = Client(settings)
        self._data = Data(self._client)
        self._url_clients: weakref.WeakSet[Client] = weakref.WeakSet()

    def put(
        self,
        source: str,
        images: Any,
        *,
        time: float | datetime | None = None,
        format: str = "",
        quality: int = 90,
        meta: Any = None,
        share: bool | None = None,
        replicas: int | None = None,
    ) -> str:
        """Store a frame and return its key.

        `images` is a picture, or one for each size: `{"608x608": image}`. Arrays (uint8; gray, BGR or BGRA as in
        OpenCV) and Pillow images are stored as JPEG with this `quality` (1 to 100), or as `format` says: "png",
        "bgr24", "bgra", "gray", "gray16le" or "npy". Without a format, deep Pillow images are stored as PNG, and all
        other arrays as "npy". Bytes and the buffer of `cv2.imencode` are stored unchanged; `format` then names
        their format if it cannot be detected. The size of what is no picture is named "data".

        Raw pixels go as `{"640x480": data}`, with one of ffmpeg's names as `format`, such as "rgb24" or "nv12". Their
        rows must have no padding. Set no TTL on their Redis key, because its expiry time encodes the format. A Pillow
        image keeps its EXIF orientation, so turn it only with `ImageOps.exif_transpose`.

        `time` is when the frame was taken, in seconds since 1970 or as a datetime. `meta` is data of your
        own for the consumers, up to 4 KiB of JSON. Both may hold numpy's scalars and arrays.

        The sizes that consumers on this machine read also go into its agent's shared memory, so that they have
        the frame at once. `share=True` copies all sizes, for readers by key too, and `share=False` none. Sharing
        needs Redis' password.

        The call waits for replicas like `Objects.put`.

        Raises NotFoundError (the source is not mapped), InvalidArgumentError, UnavailableError,
        OutcomeUnknownError (it may be stored).
        """
        sizes, format = _encoder()(images, format, quality)
        return self._data.put(source, sizes, Announcement(time, format, meta), share, replicas)

    def run(self, source: str, *, wait_for: str | Sequence[str] = ()) -> Run:
        """Return a run: a finite sequence of frames, of which the groups in `wait_for` lose none.

            with db.run("people", wait_for=["counter"]) as run:
                run.put(picture)

        The default is the source's permanent groups and its named groups with consumers, or else the first named
        group that appears. Entering `with` or `async with` waits until each has a consumer. Leaving it waits until
        they have finished, and gives their consumers the end; after an exception, that end has an error. A run
        covers the stages behind its source, and their readers count as its groups.

        Entering raises NotFoundError, and ConflictError (the source has no groups, or has another run).
        """
        return Run(self._client, source, [wait_for] if isinstance(wait_for, str) else wait_for, _encoder())

    def get(self, key: str, size: str = "") -> FrameData:
        """Return a frame that is in memory, in its largest size or in the one given.

        `key` is what `put` returned, or a frame's `key`. On the agent's machine the data come through shared
        memory, as those of a consumer. Raises NotFoundError when the frame is gone.
        """
        frame, source, key_size = split_key(key)
        size = size or key_size
        for name in [size] if size else self._sizes(source, frame):
            if found := self._data.read(source, f"{frame}__{name}"):
                data = FrameData(f"{frame}__{name}", memoryview(found[0]), found[1])
                if not data.format and 0 < len(found[0]) == 3 * data.width * data.height:
                    data.format = "bgr24"  # which is not recorded
                return data
        raise NotFoundError(f"frame {frame} is gone{f', or has no size {size}' if size else ''}", field="key")

    def _sizes(self, source: str, frame: str) -> list[str]:
        """Return the sizes that the frame may have, the largest first."""
        return self._data.sizes(source, frame)

    def frames(self, source: str) -> Iterator[StoredFrame]:
        """Yield the frames of a source that are in memory. This looks at every key of the cluster."""
        for fields in self._client.pages(path("frames", source), {"limit": 1000}, "frames"):
            yield StoredFrame(fields["frame"], fields["count"], fields.get("sizes") or {})

    def ack(self, key: str, uses: int = 1, *, replicas: int = 0, request_id: str = "") -> int:
        """Decrement the reference count of a frame that was read by key, and return it. At 0 the frame is deleted.

        Frames of a consumer are acknowledged by the consumer instead.

        The call waits until this many `replicas` have the decrement. After 3 s it raises UnavailableError with the
        field "replicas", which means that the master has it. For ten minutes, a retry with the same `request_id`
        changes nothing, and waits again.
        """
        frame, source, _ = split_key(key)
        body = {"decrements": [{"key": count_key(frame), "by": uses, "sizes": []}]}
        target = replicated(path("frames", source, "decr"), None if replicas == 0 else replicas)
        headers = {"Idempotency-Key": header_value("request_id", request_id)} if request_id else {}

        response = self._client.request("POST", target, json_body=body, headers=headers)
        (result,) = response.json()["results"]
        return int(result["remaining"])

    def consume(
        self,
        *sources: str,
        group: str | None = None,
        size: str | None = None,
        keep_last: int | None = None,
        last: int = 0,
        spread: bool | None = None,
        auto_ack: bool = True,
        ack_within: float | None = None,
        tag: str | None = None,
        transient: bool = False,
        until_end: bool = False,
        forward: bool = False,
    ) -> Consumer:
        """Return a consumer, which gets every frame of the sources that is written from now on.

        `sources` are names or patterns with * ? and [a-z]; sources that are mapped later join by
        themselves. Each `group` gets every frame, and its consumers share them; without a name the consumer has
        a group of its own.

        `keep_last` is how many frames of a source may wait for the group; 1 always gives the newest. `last`
        lets a new group start with this many frames that were written before. `size` is the one that is read,
        else the largest. `spread` lets several consumers have frames of one source at the same time, out of order.
        `auto_ack=False` leaves acknowledging to `Frame.ack`. A consumer that does not acknowledge a frame
        within `ack_within` seconds loses its frames and sources to others, until it asks again. `tag` chooses
        among the node tags that a source is written on. A `transient` group ends with its last consumer.

        A new group has `keep_last=1` and `spread=False`. A named group that exists takes the settings that are given,
        and keeps its others. While it has consumers with other settings, this call logs that and waits for them.

        `forward` makes the group a stage, whose consumers may call `Frame.forward`. The next group reads its frames
        from the sources "GROUP.*". Other patterns, such as "*", do not match those.
        A stage's name has no dot, and all its consumers must give `forward`. A narrow token must allow the sources
        that the stage reads and those that it writes.

        With `until_end`, loops return when each source has had the end of a run, such as the last frame of a video
        file. They raise RunFailedError instead if frames are missing. A run ends when its frames are acknowledged.

        Raises NotFoundError and ConflictError, whose messages say how to prepare a source.
        """
        _check_keep_last(keep_last)
        if ack_within is not None and (ack_within < 0.1 or not group):
            raise invalid(
                "ack_within", "give at least 0.1 seconds, and a group: without one nobody else gets the frames"
            )
        spec = {
            "sources": _check_sources(sources),
            "group": group,
            "transient": transient,
            "size": size,
            "keep_last": keep_last,
            "last": last,
            "spread": spread,
            "explicit": [name for name, value in (("keep_last", keep_last), ("spread", spread)) if value is not None],
            "forward": forward,
            "node_tag": tag,
            "ack_within_ms": round((ack_within or 0) * 1000),
        }
        spec = {k: v for k, v in spec.items() if v}
        try:
            return Consumer(self._client, spec, auto_ack, until_end)
        except NotFoundError as e:
            e.remedy = "in Python: framedb.connect().map(source)"
            raise

    def objects(self, framedb_id: str, *, local: bool = False) -> Objects:
        """Return the objects of a bucket, of another persistent instance or of a cluster.

        With `local`, `framedb_id` is a set of buckets or the prefix of clusters, created with `each_node`. The call
        then chooses the member on this program's node, once, and `Objects.id` tells it. That needs the agent's unix
        socket or a loopback address. It raises NotFoundError if this node has no member.
        """
        return Objects(self._client, local_member(self._client, framedb_id) if local else framedb_id)

    @overload
    def job(
        self,
        folder: str | os.PathLike[str] | Job,
        name: str,
        *,
        version: str | int = ...,
        kind: Kind | None = ...,
        include: str | Sequence[str] = ...,
        exclude: str | Sequence[str] = ...,
        anonymous: bool = ...,
        fps: None = None,
        rows: Literal[False] = False,
        checkpoint_dir: str | os.PathLike[str] | None = ...,
    ) -> Job: ...

    @overload
    def job(
        self,
        folder: str | os.PathLike[str] | Job,
        name: str,
        *,
        version: str | int = ...,
        kind: Kind | None = ...,
        include: str | Sequence[str] = ...,
        exclude: str | Sequence[str] = ...,
        anonymous: bool = ...,
        rows: Literal[True] | dict[str, Any],
        fields: str | Sequence[str] | None = ...,
        checkpoint_dir: str | os.PathLike[str] | None = ...,
    ) -> RowJob: ...

    @overload
    def job(
        self,
        folder: str | os.PathLike[str] | Job,
        name: str,
        *,
        version: str | int = ...,
        kind: Kind | None = ...,
        include: str | Sequence[str] = ...,
        exclude: str | Sequence[str] = ...,
        anonymous: bool = ...,
        fps: float,
        size: str | None = ...,
        resume: bool = ...,
        checkpoint_dir: str | os.PathLike[str] | None = ...,
    ) -> FrameJob: ...

    def job(
        self,
        folder: str | os.PathLike[str] | Job,
        name: str,
        *,
        version: str | int = DEFAULT_VERSION,
        kind: Kind | None = None,
        include: str | Sequence[str] = (),
        exclude: str | Sequence[str] = (),
        anonymous: bool = False,
        checkpoint_dir: str | os.PathLike[str] | None = None,
        fps: float | None = None,
        size: str | None = None,
        resume: bool = True,
        rows: bool | dict[str, Any] = False,
        fields: str | Sequence[str] | None = None,
    ) -> Job:
        """Return a job, whose work is the objects of a folder that have no result for their content and its version.

            job = db.job("corpus/docs/", "embed", version="minilm")
            job.run(lambda doc: {"vector": model.encode(doc.text())})

        `folder` begins with a bucket, or with the name of a set of buckets. The results are in that bucket, below
        "results/NAME/". A new `version` processes everything again. Nothing is stored before `Job.run`.

        Within a bucket, a job's name belongs to one folder. A program that only reads may give the bucket alone.

        `kind` selects by extension: "image", "video", "audio" or "table". `include` selects by one or more
        patterns, such as "*.txt", and `exclude` leaves some out. They apply to what this handle processes and reads.
        A pattern may have `*`, `?` and `[a-z]`, and `[[]` matches a bracket.

        A `Path`, ".", "..", or a text that begins with "/", "./", "../" or "~" is a directory of this machine. It gets
        a bucket at its first run, and its keys are relative to it. Your personal agent keeps its results, unless
        `connect`, FRAMEDB_ADDR or FRAMEDB_SOCKET has named another. Such a path may also be a file, or a pattern such
        as "./photos/**/*.jpg". The job then touches only those files, and shares its results with their directory's.

        "s3://BUCKET/PREFIX/" works like a directory. The personal agent reads it with the AWS variables, profile or
        role that this program has now, or with `anonymous=True` without any. Another agent uses its `origins`.
        There, a URL's first job needs the role `admin`, and a narrow token must name the URL's bucket and its folder
        "d/" instead. "s3://BUCKET@HOST:PORT/PREFIX/" names the results of another endpoint than your present one.

        `checkpoint_dir` also keeps the answers in that directory. Wherever it is copied or mounted,
        `run` repeats no call. A later step inherits it.

        A job in place of `folder` makes this one its next step: the objects are that job's results, and `item.source`
        is the input with which the chain has begun.

        With `fps`, the objects are videos or pictures, and the function gets their frames: so many a second, or all
        for 0. `size`, such as "640x360", scales them. Both belong to the version. With `resume=False`, a video
        starts again after an error or an interruption, so that a tracker or a counter sees all its frames in a row.
        It also starts again, up to twice in each run, if the function reads `frame.restarted`.
        With `rows`, they are tables, such as JSONL, CSV or Parquet, or an earlier job's results, and it gets the rows.
        `rows={"sheet": NAME}` chooses a workbook's sheet, and `rows={"format": "lines"}` takes each line of a text.
        The options "delimiter", "header", "quoting" and "encoding" replace what is otherwise guessed of a table.
        `fields` gives it only those columns, so that a change of any other costs no call.
        """
        if fps is None and size is not None:
            raise invalid("size", "it scales the frames of a job with fps: give fps too, which may be 0 for all")
        if fps is None and not resume:
            raise invalid("resume", "it applies to the videos of a job with fps: give fps too, or leave it out")
        has_rows = bool(rows) or isinstance(rows, dict)
        if fields is not None and not has_rows:
            raise invalid("fields", "it selects the columns of a job on rows: give rows=True too")
        if has_rows and fps is not None:
            raise invalid("rows", "the function gets rows or frames: give only one of rows and fps")
        if anonymous and not names_s3(folder):
            raise invalid("anonymous", "it is for a public bucket in S3: give s3://BUCKET/PREFIX/, or leave it out")

        names_files = names_directory(folder) or names_s3(folder)
        client = self._client_for_directories(checkpoint_dir is not None) if names_files else self._client
        if names_s3(folder):
            client = client_for_url(client)
            self._url_clients.add(client)

        source = S3Source(client, str(folder), bool(anonymous)) if names_s3(folder) else folder
        common = client, source, name, version, include, exclude, kind, checkpoint_dir
        if fps is not None:
            return FrameJob(*common, fps=fps, size=size, resume=resume)
        if has_rows:
            return RowJob(*common, fields=fields, rows=rows)
        return Job(*common)

    def _client_for_directories(self, has_checkpoints: bool) -> Client:
        if not self._client.settings.defaults:
            return self._client

        try:
            self._directory_client = self._directory_client or Client(self._client.settings.for_directories())
        except Error as e:
            if has_checkpoints and temporary.helps(e):
                return Client(self._client.settings.for_temporary_agent())
            raise
        return self._directory_client

    def recording(self, source: str) -> Recording:
        """Return the recording of a source: its ranges, an MP4 or the frames of a period."""
        return Recording(self._client, source)

    def sources(self, prefix: str = "") -> Iterator[Mapping]:
        """Yield the mappings, sorted by source."""
        after = ""
        while page := self._client.request("GET", path("sources"), query={"prefix": prefix, "after": after}).json():
            for fields in page:
                yield from map(_mapping, fields["mappings"])
            after = page[-1]["source_id"]

    def map(
        self,
        source: str,
        *,
        cluster: str = "",
        node_tag: str = "",
        groups: bool = True,
        ref_count: int = 0,
        sizes: Sequence[str] = (),
        history: int = 1,
        placed: bool = False,
    ) -> Mapping:
        """Make a source write to a cluster: the one given, or the least loaded one on the node tag.

        `groups` enables consumer groups. `ref_count` is the number of programs that read by key and call `ack`.
        `sizes` limits the sizes that are stored; the default is all. `history` is the number of newest frames
        kept for `consume(last=...)`. A `placed` source moves within its node tag when its node drains or dies.
        """
        if not node_tag:
            node_tag = self.cluster(cluster).node_tag if cluster else self._local_tag()
        metadata: dict[str, Any] = {"groups": True} if groups else {}
        if groups or ref_count:
            metadata["ref_count"] = ref_count + groups
        if sizes:
            metadata["sizes"] = list(sizes)
        if history != 1:
            metadata["history"] = history
        body: dict[str, Any] = {"node_tag": node_tag, "metadata": metadata}
        if cluster:
            body["cluster"] = cluster
        if placed:
            body["placed"] = True
        return _mapping(self._client.request("POST", path("sources", source, "mappings"), json_body=body).json())

    def unmap(self, source: str, node_tag: str = "") -> None:
        """Remove a source's mapping for one node tag, or all its mappings."""
        for route in self._client.request("GET", path("sources", source)).json()["routes"]:
            if node_tag in ("", route["node_tag"]):
                self._client.request("DELETE", path("sources", source, "mappings", route["node_tag"]))

    def _local_tag(self) -> str:
        """Return the first tag of the node whose agent answers."""
        status = self._client.request("GET", path("status"), query={"brief": "true"}).json()
        tags = [t for m in status["members"] if m["name"] == status["node"] for t in m.get("tags") or ()]
        if not tags:
            raise Error(
                f"node {status['node']} has no tag", code="no_live_node", field="node_tag", remedy="give node_tag"
            )
        return str(tags[0])

    def clusters(self) -> list[Cluster]:
        """Return all clusters."""
        return [_cluster(c) for c in self._client.request("GET", path("clusters")).json()]

    def cluster(self, name: str) -> Cluster:
        """Return one cluster. Raises NotFoundError."""
        return _cluster(self._client.request("GET", path("clusters", name)).json())

    @overload
    def create_cluster(self, name: str, *, each_node: Literal[False] = False, **options: Any) -> Cluster: ...

    @overload
    def create_cluster(self, name: str, *, each_node: Literal[True], **options: Any) -> list[Cluster]: ...

    def create_cluster(  # type: ignore[misc]  # the overloads do not repeat the options
        self,
        name: str,
        *,
        node_tag: str = "",
        replicas: int | None = None,
        quorum: int | None = None,
        across_nodes: bool | None = None,
        recreate_empty: bool = False,
        backup: bool = False,
        tls: bool = False,
        metrics: bool = False,
        max_memory: str | int = 0,
        max_memory_policy: str = "",
        down_after: float = 0.0,
        failover_timeout: float = 0.0,
        parallel_syncs: int = 0,
        settings: dict[str, Any] | None = None,
        kubernetes: dict[str, Any] | None = None,
        metadata: dict[str, Any] | None = None,
        each_node: bool = False,
        wait: float = 120.0,
    ) -> Cluster | list[Cluster]:
        """Create a cluster with `replicas` members, and wait until it is ready.

        The options and their defaults are those of `framedb cluster create`. `across_nodes` puts each member on
        another node of the tag, and makes 3 members the default instead of 1. `backup` keeps an append-only file.
        `max_memory` is in bytes or like "4GiB", and the times are in seconds. `settings` has parameters of redis.conf.
        `kubernetes` and `metadata` are the fields of that name in `POST /v1/clusters`.

        `each_node` creates NAME-NODE on each live node of the tag that lacks it, and returns the list of all.

        Raises ConflictError if the name is taken, and UnavailableError if the cluster is not ready after `wait`.
        """
        from ._storage import clusters

        if replicas is None:
            replicas = 3 if across_nodes else 1
        options = {
            "recreate_empty": recreate_empty,
            "backup": backup,
            "tls": tls,
            "enable_metrics": metrics,
            "max_memory": clusters.parse_size("max_memory", max_memory),
            "max_memory_policy": max_memory_policy,
            "down_after_ms": round(down_after * 1000),
            "failover_timeout_ms": round(failover_timeout * 1000),
            "parallel_syncs": parallel_syncs,
            "settings": {parameter: str(value) for parameter, value in (settings or {}).items()},
            "kubernetes": kubernetes,
            "metadata": metadata,
        }
        spec = {
            "name": name,
            "node_tag": node_tag or self._local_tag(),
            "replicas": replicas,
            "quorum": replicas // 2 + 1 if quorum is None else quorum,
            **{option: value for option, value in options.items() if value},
        }
        if across_nodes is not None:
            spec["across_nodes"] = across_nodes

        if each_node:
            return [_cluster(fields) for fields in clusters.create_on_each_node(self._client, spec, wait)]
        return _cluster(clusters.create(self._client, spec, wait))

    def remove_cluster(self, name: str, *, wait: float = 60.0) -> None:
        """Remove a cluster with its frames, and wait until it is gone."""
        self._client.request("DELETE", path("clusters", name), query={"wait": f"{round(wait * 1000)}ms"}, wait=wait)

    def groups(self) -> list[dict[str, Any]]:
        """Return the groups with their backlogs and consumers, as `GET /v1/groups` does."""
        return list(self._client.request("GET", path("groups")).json()["groups"])

    def create_group(
        self,
        name: str,
        *sources: str,
        keep_last: int | None = None,
        spread: bool | None = None,
        tag: str = "",
        forward: bool | None = None,
    ) -> Group:
        """Declare a permanent group, which gets the frames of its sources even while it has no consumer.

        The arguments are those of `consume`, and override a consumer's. A group that consumers made becomes
        permanent and keeps its frames, and the settings that are not given.

        Raises ConflictError if it is permanent already.
        """
        _check_keep_last(keep_last)
        settings = {"keep_last": keep_last, "spread": spread, "node_tag": tag, "forward": forward}
        body = {"group": name, "sources": _check_sources(sources), **{k: v for k, v in settings.items() if v}}
        made = _group(self._client.request("POST", path("groups"), json_body=body).json())

        # The request cannot tell False from a setting that is not given.
        if (made.spread and spread is False) or (made.forward and forward is False):
            return self.update_group(name, spread=spread, forward=forward)
        return made

    def update_group(
        self,
        name: str,
        *sources: str,
        keep_last: int | None = None,
        spread: bool | None = None,
        tag: str | None = None,
        forward: bool | None = None,
    ) -> Group:
        """Change the given settings of a permanent group. `sources` replace its sources, and `tag=""` clears its tag.

        Raises NotFoundError if there is no permanent group of that name.
        """
        _check_keep_last(keep_last)
        settings = {
            "sources": _check_sources(sources) or None,
            "keep_last": keep_last,
            "spread": spread,
            "node_tag": tag,
            "forward": forward,
        }
        body = {k: v for k, v in settings.items() if v is not None}
        return _group(self._client.request("PATCH", path("groups", name), json_body=body).json())

    def remove_group(self, name: str) -> int:
        """Remove a named group, and return the number of waiting frames that it released.

        Raises NotFoundError, and ConflictError while the group has consumers.
        """
        return int(self._client.request("DELETE", path("groups", name)).json().get("frames", 0))

    def permanent_groups(self) -> list[Group]:
        """Return the permanent groups, also those without a mapped source."""
        records = self._client.request("GET", path("groups")).json().get("records") or ()
        return [_group(record) for record in records if record.get("permanent")]

    def status(self) -> dict[str, Any]:
        """Return the deployment's status, as `GET /v1/status` does."""
        return dict(self._client.request("GET", path("status")).json())

    def close(self) -> None:
        """Close all connections. Consumers stay as they are."""
        self._data.close()
        self._client.close()
        if self._directory_client:
            self._directory_client.close()
        for client in self._url_clients:
            client.close()

    def __enter__(self) -> FrameDB:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, e: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.close()


@cache
def _encoder() -> Callable[[Any, str, Any], tuple[dict[str, bytes | memoryview], str]]:
    """Import the encoder at its first use. An import statement in `put` would cost time with each frame."""
    from ._encoding.encode import encode

    return encode


def _check_keep_last(keep_last: int | None) -> None:
    if keep_last is not None and (not isinstance(keep_last, int) or keep_last < 1):
        raise invalid("keep_last", f"{keep_last!r} is out of range: give 1 (always the newest frame) to 1000000")


def _check_sources(sources: tuple[str, ...]) -> tuple[str, ...]:
    if not all(isinstance(source, str) for source in sources):
        raise invalid("sources", "give each name as an argument of its own: *names")
    return sources


def _group(fields: dict[str, Any]) -> Group:
    spread, tag, forward = fields.get("spread", False), fields.get("node_tag", ""), fields.get("forward", False)
    return Group(fields["group"], tuple(fields["sources"]), fields["keep_last"], spread, tag, forward)


def _mapping(fields: dict[str, Any]) -> Mapping:
    metadata = fields.get("metadata") or {}
    return Mapping(fields["source_id"], fields["node_tag"], fields["cluster"], metadata, fields.get("placed", False))


def _cluster(fields: dict[str, Any]) -> Cluster:
    status = fields["status"]
    return Cluster(fields["name"], fields["node_tag"], fields["replicas"], status["phase"], status.get("reason", ""))


def connect(
    addr: str | Sequence[str] | None = None,
    *,
    ca_file: str | None = None,
    token_file: str | None = None,
    password: str | None = None,
    node_tags: Sequence[str] = (),
    timeout: float = 30.0,
    retry_for: float = DEFAULT_RETRY_FOR,
) -> FrameDB:
    """Return a client. Without arguments it finds the local agent.

    `addr` is one or more addresses, http://host:port or unix:///path. Any agent serves the whole deployment. The
    default is FRAMEDB_ADDR, or else FRAMEDB_SOCKET, or else the first that answers of /run/framedb/agent.sock,
    /var/lib/framedb/agent.sock and http://127.0.0.1:5000. "personal" is your own agent, which is started for you.

    `ca_file` (FRAMEDB_CACERT) holds the agents' CA, and `token_file` (FRAMEDB_TOKEN_FILE) an API token.
    An address of the form http://NAME:TOKEN@host:port gives the token too, and replaces `token_file`.
    `password` is the Redis password; by default it comes from FRAMEDB_PASSWORD_FILE or from the agent.

    `timeout` limits one attempt, and `retry_for` the retries after the first failure. Both are in seconds.
    An upload of an object waits longer for its result, while the agent answers other requests.
    A running job waits for its agent as long as it takes, unless you give `retry_for`.
    """
    return FrameDB(
        Settings.make(
            addr,
            ca_file=ca_file,
            token_file=token_file,
            password=password,
            node_tags=node_tags,
            timeout=timeout,
            retry_for=retry_for,
        )
    )


def consume(
    *sources: str,
    group: str | None = None,
    size: str | None = None,
    keep_last: int | None = None,
    last: int = 0,
    spread: bool | None = None,
    auto_ack: bool = True,
    ack_within: float | None = None,
    tag: str | None = None,
    transient: bool = False,
    until_end: bool = False,
    forward: bool = False,
) -> Consumer:
    """Connect to the agent of this machine and consume; see `FrameDB.consume`."""
    return connect().consume(
        *sources,
        group=group,
        size=size,
        keep_last=keep_last,
        last=last,
        spread=spread,
        auto_ack=auto_ack,
        ack_within=ack_within,
        tag=tag,
        transient=transient,
        until_end=until_end,
        forward=forward,
    )


@overload
def job(
    folder: str | os.PathLike[str] | Job,
    name: str,
    *,
    version: str | int = ...,
    kind: Kind | None = ...,
    include: str | Sequence[str] = ...,
    exclude: str | Sequence[str] = ...,
    anonymous: bool = ...,
    fps: None = None,
    rows: Literal[False] = False,
    checkpoint_dir: str | os.PathLike[str] | None = ...,
) -> Job: ...


@overload
def job(
    folder: str | os.PathLike[str] | Job,
    name: str,
    *,
    version: str | int = ...,
    kind: Kind | None = ...,
    include: str | Sequence[str] = ...,
    exclude: str | Sequence[str] = ...,
    anonymous: bool = ...,
    rows: Literal[True] | dict[str, Any],
    fields: str | Sequence[str] | None = ...,
    checkpoint_dir: str | os.PathLike[str] | None = ...,
) -> RowJob: ...


@overload
def job(
    folder: str | os.PathLike[str] | Job,
    name: str,
    *,
    version: str | int = ...,
    kind: Kind | None = ...,
    include: str | Sequence[str] = ...,
    exclude: str | Sequence[str] = ...,
    anonymous: bool = ...,
    fps: float,
    size: str | None = ...,
    resume: bool = ...,
    checkpoint_dir: str | os.PathLike[str] | None = ...,
) -> FrameJob: ...


def job(
    folder: str | os.PathLike[str] | Job,
    name: str,
    *,
    version: str | int = DEFAULT_VERSION,
    kind: Kind | None = None,
    include: str | Sequence[str] = (),
    exclude: str | Sequence[str] = (),
    anonymous: bool = False,
    checkpoint_dir: str | os.PathLike[str] | None = None,
    fps: float | None = None,
    size: str | None = None,
    resume: bool = True,
    rows: bool | dict[str, Any] = False,
    fields: str | Sequence[str] | None = None,
) -> Job:
    """Return a job on a directory, or on a bucket of this machine's agent; see `FrameDB.job`."""
    options: dict[str, Any] = {"version": version, "include": include, "exclude": exclude, "fps": fps, "size": size}
    options |= {"rows": rows, "fields": fields, "checkpoint_dir": checkpoint_dir}
    found: Job = connect().job(folder, name, kind=kind, resume=resume, anonymous=anonymous, **options)
    return found
