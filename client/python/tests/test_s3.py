"""boto3 against the S3 endpoint of a real agent, with TLS and tokens."""

from __future__ import annotations

import functools
import hashlib
import random
import ssl
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import boto3
import pytest
from agents import Agent
from boto3.s3.transfer import TransferConfig
from botocore.config import Config
from botocore.exceptions import ClientError

import framedb

TOKENS = {"ada": "the-token-of-the-writer", "bob": "the-token-of-the-reader", "amy": "the-token-of-the-admin"}
PARTS = TransferConfig(multipart_threshold=5 << 20, multipart_chunksize=5 << 20)


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("s3")


@pytest.fixture(scope="module")
def s3_agent(agent: Agent, files: Path) -> Iterator[Agent]:
    """An agent with the persistent instance `archive` and the cluster `hot`."""
    agent.run("certs", "--dir", str(files), "127.0.0.1")
    (files / "tokens").write_text(
        f"ada writer {TOKENS['ada']}\nbob reader {TOKENS['bob']}\namy admin {TOKENS['amy']}\n"
    )
    for name, token in TOKENS.items():
        (files / name).write_text(token)
    s3_agent = Agent(
        "--s3-listen=127.0.0.1:0",
        FRAMEDB_TLS_CERT_FILE=str(files / "127.0.0.1.crt"),
        FRAMEDB_TLS_KEY_FILE=str(files / "127.0.0.1.key"),
        FRAMEDB_TLS_CA_FILE=str(files / "ca.crt"),
        FRAMEDB_API_TOKENS_FILE=str(files / "tokens"),
        FRAMEDB_AUDIT_FILE=str(files / "audit"),
    )
    try:
        s3_agent.start()
        s3_agent.run("storage", "create", "archive")
        s3_agent.run("cluster", "create", "hot", "--replicas=1")
        yield s3_agent
    finally:
        s3_agent.remove()


@pytest.fixture(autouse=True)
def no_aws_settings(monkeypatch: pytest.MonkeyPatch, files: Path) -> None:
    monkeypatch.delenv("AWS_PROFILE", raising=False)
    monkeypatch.setenv("AWS_CONFIG_FILE", str(files / "none"))
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(files / "none"))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")


@functools.cache
def session() -> boto3.Session:
    """Return the session of all clients. A new one would read the description of S3 again."""
    return boto3.Session()


def connect(s3_agent: Agent, files: Path, name: str, **changes: str) -> Any:
    """Return a client that is configured by `storage_options`, as s3fs does it."""
    with framedb.connect(s3_agent.tcp, ca_file=str(files / "ca.crt"), token_file=str(files / name)) as db:
        options = db.objects("hot").storage_options() | changes
    return session().client(
        "s3",
        endpoint_url=options["endpoint_url"],
        aws_access_key_id=options["key"],
        aws_secret_access_key=options["secret"],
        config=Config(**options["config_kwargs"]),
        **options["client_kwargs"],
    )


@pytest.fixture
def s3(s3_agent: Agent, files: Path, no_aws_settings: None) -> Iterator[Any]:
    client = connect(s3_agent, files, "ada")
    yield client
    client.close()


@pytest.mark.parametrize("bucket", ["archive", "hot"])
@pytest.mark.parametrize("size", [0, 1000, 6 << 20])
@pytest.mark.slow
def test_s3_and_command_line_share_objects(s3: Any, s3_agent: Agent, tmp_path: Path, bucket: str, size: int) -> None:
    data, file, copy = random.randbytes(size), tmp_path / "file", tmp_path / "copy"
    file.write_bytes(data)
    s3.upload_file(str(file), bucket, f"{size}/by s3+é", Config=PARTS)
    s3_agent.run("object", "get", f"{bucket}/{size}/by s3+é", str(copy))
    assert copy.read_bytes() == data

    s3_agent.run("object", "put", f"{bucket}/{size}/by framedb", str(file))
    copy.unlink()
    s3.download_file(bucket, f"{size}/by framedb", str(copy), Config=PARTS)
    assert copy.read_bytes() == data

    listed = {o["Key"]: o["ETag"].strip('"') for o in s3.list_objects_v2(Bucket=bucket, Prefix=f"{size}/")["Contents"]}
    assert list(listed) == [f"{size}/by framedb", f"{size}/by s3+é"]
    foreign_etag, own_etag = listed.values()
    assert foreign_etag.endswith("-1")
    assert own_etag.endswith("-2") if size > 5 << 20 else own_etag == hashlib.md5(data).hexdigest()


def test_s3_copies_from_disk_into_memory(s3: Any) -> None:
    data = random.randbytes(6 << 20)
    s3.put_object(Bucket="archive", Key="large", Body=data, ChecksumAlgorithm="SHA256")
    assert "ContentEncoding" not in s3.head_object(Bucket="archive", Key="large")
    s3.copy({"Bucket": "archive", "Key": "large"}, "hot", "large", Config=PARTS)
    assert s3.get_object(Bucket="hot", Key="large")["Body"].read() == data


def test_s3_presigned_url_serves_a_range(s3: Any, files: Path) -> None:
    s3.put_object(Bucket="archive", Key="v.mp4", Body=b"0123456789")
    url = s3.generate_presigned_url("get_object", {"Bucket": "archive", "Key": "v.mp4"})
    request = urllib.request.Request(url, headers={"Range": "bytes=6-"})
    with urllib.request.urlopen(request, context=ssl.create_default_context(cafile=files / "ca.crt")) as response:
        assert response.read() == b"6789"


def test_s3_accepts_the_default_presigned_urls_of_boto3(s3: Any, files: Path) -> None:
    signer = session().client(
        "s3",
        "us-east-1",
        endpoint_url=s3.meta.endpoint_url,
        aws_access_key_id="ada",
        aws_secret_access_key=TOKENS["ada"],
    )
    tls = ssl.create_default_context(cafile=files / "ca.crt")

    def send(method: str, data: bytes | None = None, **params: Any) -> Any:
        url = signer.generate_presigned_url(f"{method.lower()}_object", {"Bucket": "hot", "Key": "a b+é~", **params})
        assert "AWSAccessKeyId=" in url
        headers = {"Content-Type": "video/mp4"} if data else {}
        return urllib.request.urlopen(urllib.request.Request(url, data, headers, method=method), context=tls)

    send("PUT", b"video", ContentType="video/mp4", Metadata={"from": "a link"}).close()
    with send("HEAD") as response:
        assert (response.headers["Content-Type"], response.headers["x-amz-meta-from"]) == ("video/mp4", "a link")
    with send("GET", ResponseContentDisposition='inline; filename="a&b"') as response:
        assert (response.read(), response.headers["Content-Disposition"]) == (b"video", 'inline; filename="a&b"')
    signer.close()


@pytest.mark.slow
def test_s3_creates_a_bucket_for_an_admin(s3: Any, s3_agent: Agent, files: Path) -> None:
    with pytest.raises(ClientError, match="role admin"):
        s3.create_bucket(Bucket="photos")

    admin = connect(s3_agent, files, "amy")

    def create_and_put(key: str) -> None:
        admin.create_bucket(Bucket="photos", CreateBucketConfiguration={"LocationConstraint": "eu-west-1"})
        assert admin.put_object(Bucket="photos", Key=key, Body=b"x")["ResponseMetadata"]["RetryAttempts"] == 0

    with ThreadPoolExecutor() as pool:
        list(pool.map(create_and_put, "abc"))
    admin.close()

    s3.create_bucket(Bucket="photos")
    assert [version["Key"] for version in s3.list_object_versions(Bucket="photos")["Versions"]] == list("abc")
    assert "photos" in s3_agent.run("bucket", "info", "photos")
    assert '"token":"amy"' in (files / "audit").read_text()


@pytest.mark.slow
def test_s3_sets_and_reads_expiry_rules(s3: Any, s3_agent: Agent, files: Path) -> None:
    rules = [{"ID": "uploads", "Filter": {"Prefix": "raw/"}, "Status": "Enabled", "Expiration": {"Days": 7}}]
    admin = connect(s3_agent, files, "amy")
    admin.create_bucket(Bucket="inbox")

    admin.put_bucket_lifecycle_configuration(Bucket="inbox", LifecycleConfiguration={"Rules": rules})
    assert s3.get_bucket_lifecycle_configuration(Bucket="inbox")["Rules"] == rules
    assert "raw/=7d" in s3_agent.run("bucket", "info", "inbox")
    assert '"folder":"raw/"' in (files / "audit").read_text()

    admin.delete_bucket_lifecycle(Bucket="inbox")
    with pytest.raises(ClientError, match="NoSuchLifecycleConfiguration"):
        s3.get_bucket_lifecycle_configuration(Bucket="inbox")
    admin.close()


@pytest.mark.slow
def test_s3_removes_an_empty_bucket_for_an_admin(s3: Any, s3_agent: Agent, files: Path) -> None:
    admin = connect(s3_agent, files, "amy")
    admin.create_bucket(Bucket="scratch")
    with pytest.raises(ClientError, match="role admin"):
        s3.delete_bucket(Bucket="scratch")

    admin.delete_bucket(Bucket="scratch")
    admin.get_waiter("bucket_not_exists").wait(Bucket="scratch")
    admin.close()


@pytest.mark.parametrize(
    ("name", "changes", "code"),
    [
        ("bob", {}, "AccessDenied"),
        ("ada", {"secret": TOKENS["bob"]}, "SignatureDoesNotMatch"),
        ("ada", {"key": "eve"}, "InvalidAccessKeyId"),
    ],
)
def test_s3_refuses_a_wrong_token(
    s3: Any, s3_agent: Agent, files: Path, name: str, changes: dict[str, str], code: str
) -> None:
    s3.put_object(Bucket="hot", Key="kept", Body=b"kept")
    other = connect(s3_agent, files, name, **changes)
    with pytest.raises(ClientError, match=code):
        other.put_object(Bucket="hot", Key="kept", Body=b"lost")
    other.close()
    assert s3.get_object(Bucket="hot", Key="kept")["Body"].read() == b"kept"


def test_storage_options_name_missing_setting(db: framedb.FrameDB, s3_agent: Agent) -> None:
    with pytest.raises(framedb.Error, match="s3_listen"):
        db.objects("alpha").storage_options()
    with framedb.connect(s3_agent.addr) as local, pytest.raises(framedb.Error, match="FRAMEDB_TOKEN_FILE"):
        local.objects("hot").storage_options()
