"""Create, scan, list and remove links: read-only folders of a bucket that show existing files."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from .._errors import UnavailableError, invalid
from .._transport.client import Client, path
from .._transport.work import run_work

_Path = str | os.PathLike[str]


@dataclass(frozen=True)
class LeftOut:
    """The names that a scan has left out for one reason. A directory counts once."""

    reason: str
    """Such as "hidden", "excluded", "system" or "symlink". A job fails for "invalid_name" and "unreadable"."""
    count: int
    examples: list[str]


@dataclass(frozen=True)
class LinkScan:
    """What a scan has found. `added`, `changed` and `gone` count files, compared with the scan before."""

    ended: str
    """In RFC 3339."""
    files: int
    bytes: int
    added: int
    changed: int
    gone: int
    left_out: list[LeftOut]


@dataclass(frozen=True)
class Link:
    """A folder of a bucket that shows the files of a directory, or the objects of an S3 prefix."""

    bucket: str
    folder: str
    origin: str
    node: str
    """The node that has the directory, or "" for S3."""
    shared: bool
    exclude: list[str]
    state: str
    """One of "ready", "scanning" and "unavailable", or "" if the bucket was not asked."""
    reason: str
    """Why it is unavailable, or ""."""
    scan: LinkScan | None
    """The last scan, if it is known."""
    follow_symlinks: Sequence[str] = ()
    default_excludes: bool = False
    """Whether it leaves out what a NAS, Windows and macOS put among the files."""


def _scan(fields: Mapping[str, Any]) -> LinkScan:
    left_out = [LeftOut(left["reason"], left["count"], left["examples"] or []) for left in fields.get("left_out", ())]
    counts = {name: fields[name] for name in ("files", "bytes", "added", "changed", "gone")}
    return LinkScan(ended=fields["ended"], left_out=left_out, **counts)


def _link(fields: Mapping[str, Any]) -> Link:
    return Link(
        bucket=fields["bucket"],
        folder=fields["folder"],
        origin=fields["origin"],
        node=fields.get("node", ""),
        shared=fields.get("shared", False),
        exclude=fields.get("exclude", []),
        state=fields.get("state", ""),
        reason=fields.get("reason", ""),
        scan=_scan(fields["scan"]) if "scan" in fields else None,
        follow_symlinks=tuple(fields.get("follow_symlinks", ())),
        default_excludes=fields.get("has_default_excludes", False),
    )


def _origin(origin: str | os.PathLike[str]) -> str:
    """Make a path absolute, as the command does. NAME:PREFIX stays as it is, unless such a directory exists."""
    from pathlib import Path  # few programs need it

    if isinstance(origin, str):
        name, colon, _ = origin.partition(":")
        if not origin or (colon and "/" not in name and not Path(origin).exists()):
            return origin
    return str(Path(origin).absolute())


def _directories(given: _Path | Iterable[_Path]) -> list[str]:
    from pathlib import Path

    if not isinstance(given, (str, os.PathLike, Iterable)) or given == "":
        raise invalid("follow_symlinks", f"{given!r:.100} is not a directory: give the one below which the links lead")
    return [str(Path(one).absolute()) for one in ([given] if isinstance(given, (str, os.PathLike)) else given)]


class LinkCalls:
    """The calls of `FrameDB` that manage links. Each takes a folder as a job does, such as "corpus/photos/".

    The name of a set stands for all its members, so the results are lists.
    """

    _client: Client

    def links(self, bucket: str = "") -> list[Link]:
        """Return the links of all buckets, or of those of a name. Raises NotFoundError for an unknown name."""
        target = path("buckets", bucket) if bucket else path("buckets")
        return [_link(link) for b in self._client.request("GET", target).json() for link in b.get("links", ())]

    def create_link(
        self,
        folder: str,
        origin: str | os.PathLike[str],
        *,
        exclude: str | Iterable[str] | None = None,
        default_excludes: bool = True,
        follow_symlinks: _Path | Iterable[_Path] = (),
        shared: bool = False,
        node: str = "",
        scan: bool = True,
        wait: float = 120.0,
    ) -> list[Link]:
        """Show existing files as a read-only folder, without a copy. It replaces a link of the same folder.

        `origin` is a directory below an entry of the agent's setting `origins`, or "NAME:PREFIX" for an S3 entry. An
        agent with --dev takes any directory from its own user. `node` has the directory, by default the agent's.
        `shared` says that the other nodes mount it at the same path. `exclude` has shell patterns, by default those of
        the link that is replaced.

        Without `default_excludes`, it also shows what a NAS, Windows and macOS put among the files, such as @eaDir.
        It follows the symbolic links that lead below a directory of `follow_symlinks`, which is checked as `origin` is.

        A missing bucket is created within `wait` seconds. The call then waits for the first scan, unless `scan` is
        false. A job need not wait for that.

        Raises InvalidArgumentError if the agent may not or cannot read the origin, ConflictError if the folder has
        objects or overlaps a link, and the errors of `scan_links`.
        """
        bucket, _, prefix = folder.partition("/")
        spec: dict[str, Any] = {"folder": prefix, "origin": _origin(origin), "shared": shared, "node": node}
        spec |= {"follow_symlinks": _directories(follow_symlinks), "no_default_excludes": not default_excludes}
        if exclude is not None:
            spec["exclude"] = [exclude] if isinstance(exclude, str) else list(exclude)

        target, query = path("buckets", bucket, "links"), {"wait": f"{round(wait * 1000)}ms"}
        created = self._client.request("POST", target, json_body=spec, query=query, wait=wait).json()["links"]
        if not scan:
            return [_link(link) for link in created]
        return self._scan_links(bucket, {"folder": created[0]["folder"], "if_new": True}, None)

    def scan_links(
        self, folder: str, *, force: bool = False, progress: Callable[[int, int], object] | None = None
    ) -> list[Link]:
        """Bring the listings of the links in a bucket or a folder up to date. A job does that itself.

        `force` accepts an origin that looks like a missing mount, so that its files count as deleted. `progress` gets
        the files and the bytes that were found so far.

        Raises NotFoundError if there is no link, and UnavailableError if an origin cannot be seen.
        """
        bucket, _, prefix = folder.partition("/")
        return self._scan_links(bucket, {"folder": prefix, "force": force}, progress)

    def remove_link(self, folder: str) -> None:
        """Remove a link. Its files stay as they are, and so do the results of its jobs. Raises NotFoundError."""
        bucket, _, prefix = folder.partition("/")
        self._client.request("DELETE", path("buckets", bucket, "links"), query={"folder": prefix})

    def _scan_links(
        self, bucket: str, request: Mapping[str, Any], progress: Callable[[int, int], object] | None
    ) -> list[Link]:
        def show(step: Mapping[str, int]) -> None:
            if progress:
                progress(step["objects"], step["bytes"])

        links = [_link(link) for link in run_work(self._client, path("buckets", bucket, "scan"), request, show)]
        if missing := [link for link in links if link.state == "unavailable"]:
            raise UnavailableError("; ".join(f"{m.bucket}/{m.folder} is unavailable: {m.reason}" for m in missing))
        return links
