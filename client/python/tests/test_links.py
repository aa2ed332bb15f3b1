"""Linked files are objects for Python, boto3 and rclone."""

from __future__ import annotations

import filecmp
import itertools
import os
import random
import subprocess
import unicodedata
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import boto3
import pytest
from agents import Agent
from boto3.s3.transfer import TransferConfig
from botocore.exceptions import ClientError

import framedb

PARTS = TransferConfig(multipart_threshold=5 << 20, multipart_chunksize=5 << 20)
FILES = {
    "empty": b"",
    "large.bin": random.Random(1).randbytes(6 << 20),
    "small.txt": b"the cat sleeps",
    "my photos/a + b & 100%.txt": b"spaces",
    unicodedata.normalize("NFC", "café.txt"): b"composed",
    unicodedata.normalize("NFD", "café.txt"): b"decomposed",
    "n" * 220: b"long",
}
SHOWN = FILES | {"alias.dat": FILES["small.txt"]}
_numbers = itertools.count(1)


@dataclass
class Linked:
    """The folder `name` of the bucket "corpus" shows `origin`."""

    db: framedb.FrameDB
    name: str
    origin: Path

    @property
    def folder(self) -> str:
        return f"corpus/{self.name}/"

    @property
    def objects(self) -> framedb.Objects:
        return self.db.objects("corpus")


def describe(origin: Path) -> dict[Path, object]:
    return {p: (p.lstat().st_mtime_ns, p.is_file() and p.read_bytes()) for p in [origin, *origin.rglob("*")]}


@pytest.fixture(scope="module")
def s3_agent() -> Iterator[Agent]:
    agent = Agent("--s3-listen=127.0.0.1:0")
    try:
        yield agent.start()
    finally:
        agent.remove()


@pytest.fixture
def linked(s3_agent: Agent, tmp_path: Path) -> Iterator[Linked]:
    """A link whose origin must stay as it is, byte for byte and with its times."""
    origin = tmp_path.resolve() / "origin"
    for name, data in (FILES | {".hidden": b"", "draft.tmp": b"", os.fsdecode(b"\xff.tmp"): b""}).items():
        (origin / name).parent.mkdir(parents=True, exist_ok=True)
        (origin / name).write_bytes(data)
        os.utime(origin / name, (1e9, 1e9))  # a scan waits for a new file
    (origin / "alias.dat").symlink_to("small.txt")
    before = describe(origin)

    with framedb.connect(s3_agent.addr, retry_for=120) as db:
        linked = Linked(db, f"in{next(_numbers)}", origin)
        db.create_link(linked.folder, origin, exclude="*.tmp")
        yield linked
    assert describe(origin) == before


@pytest.fixture
def s3(linked: Linked, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    monkeypatch.delenv("AWS_PROFILE", raising=False)
    monkeypatch.setenv("AWS_CONFIG_FILE", os.devnull)
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", os.devnull)
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")

    keys = {"aws_access_key_id": "any", "aws_secret_access_key": "any", "region_name": "us-east-1"}
    client = boto3.client("s3", endpoint_url=linked.objects.storage_options()["endpoint_url"], **keys)
    yield client
    client.close()


def test_links_are_listed_scanned_and_removed(linked: Linked, monkeypatch: pytest.MonkeyPatch) -> None:
    db = linked.db
    (link,) = (link for link in db.links("corpus") if link.folder == f"{linked.name}/")
    assert (link.bucket, link.origin, link.exclude, link.state) == ("corpus", str(linked.origin), ["*.tmp"], "ready")

    (scanned,) = db.scan_links(linked.folder)
    assert (scanned.scan.files, scanned.scan.added) == (len(SHOWN), 0)
    assert framedb.LeftOut("hidden", 1, [".hidden"]) in scanned.scan.left_out
    assert link.folder in db.check_bucket("corpus")[0].links

    away = linked.origin.rename(linked.origin.with_name("away"))
    with pytest.raises(framedb.UnavailableError, match=f"{linked.folder} is unavailable"):
        db.scan_links(linked.folder)
    with pytest.raises(framedb.InvalidArgumentError, match="origin"):
        db.create_link("never/in/", linked.origin)
    away.rename(linked.origin)

    db.remove_link(linked.folder)
    assert not list(linked.objects.list(link.folder))
    with pytest.raises(framedb.NotFoundError):
        db.remove_link(linked.folder)

    monkeypatch.chdir(linked.origin.parent)
    assert db.create_link(linked.folder, "origin", scan=False)[0].origin == str(linked.origin)


def test_linked_files_are_read_only_objects(linked: Linked) -> None:
    objects, prefix = linked.objects, f"{linked.name}/"
    items = list(objects.items(prefix))
    assert {info.key.removeprefix(prefix): data for info, data in items} == SHOWN

    for (info, data), listed in zip(items, objects.list(prefix), strict=True):
        assert {(i.linked, i.checksum) for i in (info, listed, objects.stat(info.key))} == {(True, info.checksum)}
        with objects.open(info.key) as file:
            assert file.read() == objects.get(info.key) == data

    with pytest.raises(framedb.PermissionDeniedError, match="only reads"):
        objects.put(prefix + "new", FILES["large.bin"])
    with pytest.raises(framedb.PermissionDeniedError, match="only reads"):
        objects.delete(prefix + "empty")
    assert not objects.put("stored", b"1").linked


def test_path_of_a_linked_file_is_the_original(linked: Linked, s3_agent: Agent) -> None:
    def summary(path: str) -> list[str]:
        return [str(Path(path).resolve()), Path(path).name]

    want = {f"{linked.name}/{name}": summary(str(linked.origin / name)) for name in SHOWN}
    for key in want:
        with linked.objects.local(key) as path:
            assert summary(path) == want[key]
            assert Path(path).is_symlink() == key.endswith("alias.dat")

    job = linked.db.job(linked.folder, linked.name)
    job.run(lambda item: summary(item.path))
    assert dict(job.results()) == want

    with framedb.connect(s3_agent.tcp, retry_for=120) as remote:
        remote._client._discover = lambda _: None
        with remote.objects("corpus").local(f"{linked.name}/large.bin") as path:
            assert not Path(path).samefile(linked.origin / "large.bin")
            assert Path(path).read_bytes() == FILES["large.bin"]


def test_ingest_reads_a_linked_folder(linked: Linked, s3_agent: Agent) -> None:
    s3_agent.run("cluster", "create", "hot", "--replicas=1")
    linked.db.map("texts")

    with ThreadPoolExecutor() as pool, linked.db.consume("texts", group="reader", keep_last=10) as consumer:
        selection = ["--objects", linked.folder, "--include", "small.txt"]
        sent = pool.submit(s3_agent.run, "ingest", "--source", "texts", "--format", "data", *selection)

        (frame,) = consumer.take(1, timeout=60)
        received = bytes(frame.data)
        frame.ack()

        sent.result(120)
        assert received == FILES["small.txt"]


@pytest.mark.slow
def test_boto3_downloads_and_copies_a_linked_folder(linked: Linked, s3: Any, tmp_path: Path) -> None:
    prefix, copy = f"{linked.name}/", tmp_path / "copy"
    listed = s3.list_objects_v2(Bucket="corpus", Prefix=prefix)["Contents"]
    assert {o["Key"].removeprefix(prefix) for o in listed} == set(SHOWN)

    for o in listed:
        key, want = o["Key"], SHOWN[o["Key"].removeprefix(prefix)]
        assert o["ETag"].endswith('-1"'), "it looks like an MD5"
        s3.download_file("corpus", key, str(copy), Config=PARTS)
        assert copy.read_bytes() == want

        s3.copy({"Bucket": "corpus", "Key": key}, "corpus", "copy", Config=PARTS)
        assert (linked.objects.get("copy"), linked.objects.stat("copy").linked) == (want, False)

    source = {"Bucket": "corpus", "Key": prefix + "small.txt"}
    s3.copy_object(CopySource=source, Bucket="corpus", Key="copy", MetadataDirective="REPLACE", Metadata={"a": "b"})
    assert linked.objects.stat("copy").meta == {"a": "b"}

    for change in (s3.put_object, s3.delete_object, s3.create_multipart_upload):
        with pytest.raises(ClientError, match="AccessDenied"):
            change(**source)
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.copy_object(CopySource="corpus/copy", **source)


@pytest.mark.slow
def test_rclone_finds_no_mismatch_in_a_linked_folder(linked: Linked, tmp_path: Path) -> None:
    endpoint = linked.objects.storage_options()["endpoint_url"]
    remote = {
        "TYPE": "s3",
        "PROVIDER": "Other",
        "ENDPOINT": endpoint,
        "ACCESS_KEY_ID": "any",
        "SECRET_ACCESS_KEY": "any",
    }
    env = {f"RCLONE_CONFIG_DB_{name}": value for name, value in remote.items()}
    env |= {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "AWS_EC2_METADATA_DISABLED": "true"}

    for verb in (["copy"], ["check"], ["check", "--download"]):
        # By default, rclone takes the two forms of an accent for one name.
        command = ["rclone", *verb, "--no-unicode-normalization", "--retries=1", f"db:{linked.folder}", "copy"]
        done = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr

    assert filecmp.cmpfiles(linked.origin, tmp_path / "copy", SHOWN, shallow=False)[1:] == ([], [])
