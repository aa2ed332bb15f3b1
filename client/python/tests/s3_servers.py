"""S3 servers on loopback, and a mock of STS whose credentials expire within seconds."""

from __future__ import annotations

import contextlib
import http.client
import json
import os
import subprocess
import threading
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs

import boto3
from agents import Agent, eventually, reserve_port

ACCESS, SECRET = "framedb-test-access1", "the-secret-key-of-forty-characters-01234"
ROLE = "arn:aws:iam::123456789012:role/reader"
REGION = "eu-north-1"  # of the bucket; no job is told


class Lake:
    """A server with the bucket `lake`."""

    def __init__(self, host: str) -> None:
        self.host = host
        self.secrets = [SECRET]
        options = {"aws_access_key_id": ACCESS, "aws_secret_access_key": SECRET, "region_name": REGION}
        self.s3, self._sts = (boto3.client(name, endpoint_url=f"http://{host}", **options) for name in ("s3", "sts"))

    def put(self, prefix: str, files: dict[str, bytes]) -> str:
        for name, data in files.items():
            self.s3.put_object(Bucket="lake", Key=f"{prefix}/{name}", Body=data)
        return f"s3://lake/{prefix}/"

    def issue(self, readable: str = "*") -> dict[str, str]:
        """Return temporary credentials of MinIO that may list the bucket, and get some objects."""
        rights = [
            {"Effect": "Allow", "Action": ["s3:ListBucket"], "Resource": ["arn:aws:s3:::lake"]},
            {"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": [f"arn:aws:s3:::lake/{readable}"]},
            {"Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::lake/written/*"]},
        ]
        policy = json.dumps({"Version": "2012-10-17", "Statement": rights})
        issued = self._sts.assume_role(RoleArn=ROLE, RoleSessionName="test", Policy=policy)["Credentials"]

        self.secrets += [issued["SecretAccessKey"], issued["SessionToken"]]
        return {name: issued[name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")}

    def close(self) -> None:
        self.s3.close()
        self._sts.close()


@contextlib.contextmanager
def minio(directory: Path) -> Iterator[Lake]:
    host = _free_address()
    env = {"PATH": os.environ["PATH"], "HOME": str(directory), "MINIO_SITE_REGION": REGION}
    env |= {"MINIO_ROOT_USER": ACCESS, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}

    def is_ready() -> bool:
        with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(host)) as connection:
            connection.request("HEAD", "/minio/health/cluster")
            return connection.getresponse().status == 200
        return False

    command = ["minio", "server", "--quiet", "--address", host, str(directory / "data")]
    with subprocess.Popen(command, env=env) as server, contextlib.closing(Lake(host)) as lake:
        try:
            eventually(is_ready, "MinIO is not ready")
            lake.s3.create_bucket(Bucket="lake")
            yield lake
        finally:
            server.kill()


@contextlib.contextmanager
def named_agent(*arguments: str, **env: str) -> Iterator[Agent]:
    agent = Agent(*arguments, **env).start()
    try:
        yield agent
    finally:
        agent.remove()


@contextlib.contextmanager
def agent_as_lake() -> Iterator[Lake]:
    host = _free_address()
    sqlite = {"FRAMEDB_MARIADBD": "/nonexistent/mariadbd"}
    with named_agent(f"--s3-listen={host}", **sqlite) as agent, contextlib.closing(Lake(host)) as lake:
        agent.run("bucket", "create", "lake")
        yield lake


def _free_address() -> str:
    with reserve_port() as reserved:  # no other test shares this network
        return f"127.0.0.1:{reserved.getsockname()[1]}"


class STS(ThreadingHTTPServer):
    """Gives out credentials of MinIO. They last 15 minutes or more, so it also relays reads to refuse late ones."""

    life = 3600.0  # seconds

    def __init__(self, lake: Lake) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.lake, self.url = lake, f"http://127.0.0.1:{self.server_port}"
        self.ends: dict[str, float] = {}  # by session token
        self.used: set[str] = set()
        threading.Thread(target=self.serve_forever, args=(0.05,)).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    server: STS

    def do_POST(self) -> None:
        action = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())["Action"][0]
        issued = self.server.lake.issue()
        end = self.server.ends[issued["SessionToken"]] = time.time() + self.server.life
        issued["Expiration"] = datetime.fromtimestamp(end, UTC).isoformat()

        text = "".join(f"<{name}>{value}</{name}>" for name, value in issued.items())
        for element in ("Credentials", f"{action}Result", f"{action}Response"):
            text = f"<{element}>{text}</{element}>"
        self._answer(200, [], text.encode())

    def do_GET(self) -> None:
        token = self.headers["X-Amz-Security-Token"]
        if time.time() > self.server.ends[token]:
            self._answer(400, [], b"<Error><Code>ExpiredToken</Code></Error>" if self.command == "GET" else b"")
            return

        self.server.used.add(token)
        with contextlib.closing(http.client.HTTPConnection(self.server.lake.host)) as connection:
            connection.request(self.command, self.path, headers=dict(self.headers))
            response = connection.getresponse()
            self._answer(response.status, response.getheaders(), response.read())

    def do_HEAD(self) -> None:
        self.do_GET()

    def _answer(self, status: int, headers: list[tuple[str, str]], body: bytes) -> None:
        self.send_response_only(status)
        for name, value in headers:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        pass
