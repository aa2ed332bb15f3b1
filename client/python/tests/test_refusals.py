"""The real exceptions of Anthropic's and AWS's libraries, which talk to a server on loopback."""

from __future__ import annotations

import contextlib
import http.server
import json
import struct
import threading
import zlib
from collections.abc import Iterator
from typing import Any

import pytest

from framedb._jobs.executor.refusals import retry_after

pytestmark = pytest.mark.slow  # the libraries take long to import


@contextlib.contextmanager
def answering(status: int, headers: dict[str, str], body: bytes) -> Iterator[str]:
    """Answer one request, and yield the URL."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(status)
            for name, value in {**headers, "Content-Length": str(len(body))}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *arguments: Any) -> None:
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"


@pytest.fixture(autouse=True)
def only_loopback(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setenv("no_proxy", "127.0.0.1")


@pytest.mark.parametrize(
    ("status", "code", "seconds"),
    [(529, "", 0), (200, "overloaded_error", 0), (200, "api_error", None), (400, "invalid_request_error", None)],
)
def test_refusal_of_anthropic(status: int, code: str, seconds: float | None) -> None:
    import anthropic

    body = json.dumps({"type": "error", "error": {"type": code, "message": "no"}})
    if status == 200:
        body = f"event: error\ndata: {body}\n\n"

    with (
        answering(status, {}, body.encode()) as url,
        anthropic.Anthropic(api_key="test", base_url=url, max_retries=0) as client,
        pytest.raises(anthropic.APIStatusError) as caught,
    ):
        list(client.messages.create(model="test", max_tokens=1, messages=[], stream=True))
    assert retry_after(caught.value) == seconds


def exception_event(code: str) -> bytes:
    """Return a message of AWS's event streams."""
    fields = {b":message-type": b"exception", b":exception-type": code.encode()}
    headers = b"".join(bytes([len(k)]) + k + struct.pack(">BH", 7, len(v)) + v for k, v in fields.items())
    lengths = struct.pack(">II", len(headers) + 18, len(headers))
    message = lengths + struct.pack(">I", zlib.crc32(lengths)) + headers + b"{}"
    return message + struct.pack(">I", zlib.crc32(message))


@pytest.mark.parametrize(
    ("status", "code", "seconds"),
    [
        (429, "ThrottlingException", 3),
        (429, "ModelNotReadyException", 3),
        (400, "ValidationException", None),
        (200, "throttlingException", 0),
        (200, "validationException", None),
    ],
)
def test_refusal_of_bedrock(status: int, code: str, seconds: float | None) -> None:
    import boto3
    from botocore.config import Config
    from botocore.exceptions import ClientError

    headers = {"x-amzn-ErrorType": code} | ({"Retry-After": "3"} if status == 429 else {})
    keys = {"aws_access_key_id": "test", "aws_secret_access_key": "test", "region_name": "us-east-1"}

    with answering(status, headers, exception_event(code) if status == 200 else b"{}") as url:
        client = boto3.client("bedrock-runtime", endpoint_url=url, config=Config(retries={"max_attempts": 0}), **keys)
        with contextlib.closing(client), pytest.raises(ClientError) as caught:
            list(client.converse_stream(modelId="test", messages=[])["stream"])
    assert retry_after(caught.value) == seconds
