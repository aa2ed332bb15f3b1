"""`open(key, "wb")` stores an object whole, or not at all."""

from __future__ import annotations

import asyncio
import contextlib
import io
import os
import random
import socket
import subprocess
import sys
import threading
import tracemalloc
import zipfile
from collections.abc import Iterator

import av
import pytest
from jobs import BUCKET

import framedb
from framedb._storage.upload import StreamedPut
from framedb._transport.client import Client
from framedb._transport.http import Agent

pytestmark = pytest.mark.usefixtures("way")

DATA = random.Random(1).randbytes(3 << 20)
SIZES = pytest.mark.parametrize("size", [10, len(DATA)], ids=["buffered", "streamed"])


@pytest.fixture
def store(db: framedb.FrameDB, instance: str) -> framedb.Objects:
    return db.objects(instance)


@pytest.mark.parametrize(
    "pieces", [[], [0, 5], [1 << 20], [2 << 20], [1 << 20, 1], [7, 0, 2 << 20, 0, 9], [300_000] * 10]
)
def test_writer_stores_its_pieces_at_close(store: framedb.Objects, prefix: str, pieces: list[int]) -> None:
    key, source = prefix + "a", io.BytesIO(DATA)
    with store.open(key, "wb", content_type="text/plain", meta={"by": "été"}, ttl=3600) as file:
        for size in pieces:
            piece = bytearray(source.read(size))
            assert (file.write(piece), file.tell()) == (size, source.tell())
            piece[:] = bytes(size)  # a program may reuse its buffer
        assert not store.exists(key)

    assert store.get(key) == DATA[: sum(pieces)]
    assert (file.info.checksum, file.info.content_type) == (store.stat(key).checksum, "text/plain")
    assert (file.info.meta, bool(file.info.expires)) == ({"by": "été"}, True)
    file.close()
    with pytest.raises(ValueError, match="closed"):
        file.write(b"")


def test_writer_serves_libraries(store: framedb.Objects, prefix: str) -> None:
    with store.open(prefix + "zip", "wb") as file, zipfile.ZipFile(file, "w") as archive:
        archive.writestr("data", DATA)
    with store.open(prefix + "text", "wb") as file, io.TextIOWrapper(file, "utf-16") as text:
        text.write("été")
        with pytest.raises(TypeError):
            file.write("")

    with store.open(prefix + "zip") as file, zipfile.ZipFile(file) as archive:
        assert archive.read("data") == DATA
    assert store.get(prefix + "text") == "été".encode("utf-16")


def test_writer_serves_a_muxer_that_would_like_to_seek(db: framedb.FrameDB, prefix: str) -> None:
    store = db.objects("alpha")
    with store.open(prefix + "a.mkv", "wb") as file, av.open(file, "w", "matroska") as video:
        stream = video.add_stream("mjpeg", rate=1, width=16, height=16, pix_fmt="yuvj420p")
        video.mux(stream.encode(av.VideoFrame(16, 16, "yuvj420p")))
        video.mux(stream.encode())

    with av.open(io.BytesIO(store.get(prefix + "a.mkv"))) as video:
        assert len(list(video.decode())) == 1


@SIZES
def test_writer_keeps_the_previous_version_unless_it_is_closed(
    store: framedb.Objects, prefix: str, size: int, caplog: pytest.LogCaptureFixture
) -> None:
    key = prefix + "a"
    store.put(key, b"previous")

    with contextlib.suppress(KeyboardInterrupt), store.open(key, "wb") as file:
        file.write(DATA[:size])
        raise KeyboardInterrupt
    with store.open(key, "wb") as file:
        file.write(DATA[:size])
        file.abort()
    assert not caplog.text

    store.open(key, "wb").write(DATA[:size])
    assert "was not closed" in caplog.text
    assert store.get(key) == b"previous"


@SIZES
@pytest.mark.parametrize(("cause", "raised"), [(KeyError, framedb.Error), (KeyboardInterrupt, KeyboardInterrupt)])
def test_writer_stores_nothing_if_a_wrapper_closes_it_during_an_exception(
    db: framedb.FrameDB, prefix: str, size: int, cause: type[BaseException], raised: type[BaseException]
) -> None:
    store, key = db.objects("alpha"), prefix + "a"
    store.put(key, b"previous")

    def write() -> None:
        with io.TextIOWrapper(store.open(key, "wb"), "utf-8") as text:
            text.write("x" * size)
            raise cause

    with pytest.raises(raised, match="close it after the `except` block") as e:
        write()
    assert type(e.value.__cause__) is cause
    assert store.get(key) == b"previous"


def test_writer_stores_during_an_exception_that_was_there_at_open(db: framedb.FrameDB, prefix: str) -> None:
    store = db.objects("alpha")
    try:
        raise KeyboardInterrupt
    except KeyboardInterrupt:
        try:
            raise KeyError
        except KeyError:
            file = store.open(prefix + "rescued", "wb")
        file.write(b"state")
        file.close()
    assert store.get(prefix + "rescued") == b"state"


def test_writer_of_asyncio_stores_nothing_if_it_is_closed_during_an_exception(db: framedb.FrameDB, prefix: str) -> None:
    async def main() -> None:
        async with db.objects("alpha") as store, store.open(prefix + "a", "wb") as file:
            try:
                await file.write(b"part")
                raise KeyError
            finally:
                await file.close()

    with pytest.raises(framedb.Error, match="during KeyError"):
        asyncio.run(main())
    assert not db.objects("alpha").exists(prefix + "a")


def test_writer_stores_nothing_if_an_exception_ends_the_program(db: framedb.FrameDB, prefix: str) -> None:
    program = f"""
import io, framedb
text = io.TextIOWrapper(framedb.connect().objects("alpha").open("{prefix}a", "wb"))
text.write("part")
raise KeyError
"""
    assert "KeyError" in subprocess.run([sys.executable, "-c", program], capture_output=True, text=True).stderr
    assert not db.objects("alpha").exists(prefix + "a")


@SIZES
def test_writer_raises_the_errors_of_put(db: framedb.FrameDB, store: framedb.Objects, prefix: str, size: int) -> None:
    with pytest.raises(framedb.NotFoundError, match="nowhere"), db.objects("nowhere").open("a", "wb") as file:
        file.write(DATA[:size])

    file = store.open(prefix + "a", "wb", if_absent=True)
    file.write(DATA[:size])
    store.put(prefix + "a", b"faster")
    with pytest.raises(framedb.ConflictError):
        file.close()
    assert store.get(prefix + "a") == b"faster"


def test_writer_stores_nothing_after_a_failed_write(store: framedb.Objects, prefix: str) -> None:
    file = store.open(prefix + "a", "wb")
    file.write(DATA)
    file._upload._stream._socket.shutdown(socket.SHUT_RDWR)

    for call in (lambda: file.write(DATA), lambda: file.write(b"x"), file.close):
        with pytest.raises(framedb.UnavailableError) as e:
            call()
        assert e.value.code == "unavailable"
    assert not store.exists(prefix + "a")


@pytest.mark.filterwarnings("ignore:.*multi-threaded")
def test_writer_is_left_to_the_parent_of_a_fork(db: framedb.FrameDB, prefix: str) -> None:
    store = db.objects("alpha")
    with store.open(prefix + "a", "wb") as file:
        file.write(DATA)
        child = os.fork()
        if not child:
            with contextlib.suppress(BaseException):
                file.close()
            os._exit(0)
        os.waitpid(child, 0)
        file.write(b"end")
    assert store.get(prefix + "a") == DATA + b"end"


def test_writer_keeps_little_in_memory(db: framedb.FrameDB, job_bucket: None, prefix: str) -> None:
    tracemalloc.start()
    try:
        with db.objects(BUCKET).open(prefix + "a", "wb") as file:
            for _ in range(80):
                file.write(memoryview(DATA)[:200_000])
            file.write(DATA)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    db.objects(BUCKET).delete(prefix + "a")
    assert peak < 3 << 20


def test_open_refuses_bad_arguments(db: framedb.FrameDB) -> None:
    for key, mode, options, field in (
        ("a", "w", {}, "mode"),
        ("a", "ab", {}, "mode"),
        ("a", "rb", {"ttl": 1}, "ttl"),
        ("a", "wb", {"checksum": "0" * 32}, "checksum"),
        ("a", "wb", {"content_type": "a\r\nb: c"}, "content_type"),
        ("a/../b", "wb", {}, "key"),
    ):
        with pytest.raises(framedb.InvalidArgumentError) as e:
            db.objects("alpha").open(key, mode, **options)
        assert e.value.field == field


@contextlib.contextmanager
def scripted(monkeypatch: pytest.MonkeyPatch, *answers: bytes) -> Iterator[Client]:
    """Yield a client whose agent answers the headers on each connection with the next text, and then hangs up."""
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        framedb.connect(f"127.0.0.1:{server.getsockname()[1]}") as db,
    ):

        def serve() -> None:
            for answer in answers:
                with server.accept()[0] as connection:
                    connection.recv(1 << 16)
                    connection.sendall(answer)

        agent: Agent = db._client.agents()[0]
        monkeypatch.setattr(db._client, "current", lambda: agent)
        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        yield db._client
        thread.join()


def refusal(status: int, code: str) -> bytes:
    body = b'{"code":"%s","message":"refused"}' % code.encode()
    return b"HTTP/1.1 %d No\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)


CONTINUE = b"HTTP/1.1 100 Continue\r\n\r\n"


def test_stream_asks_again_until_it_is_admitted_and_reports_a_late_refusal(monkeypatch: pytest.MonkeyPatch) -> None:
    with scripted(monkeypatch, refusal(429, "overloaded"), b"", CONTINUE + refusal(413, "too_large")) as client:
        put = StreamedPut.begin(client, "/a", {})
    with contextlib.closing(put), pytest.raises(framedb.TooLargeError):
        put.send(memoryview(bytes(32 << 20)))


def test_stream_without_an_answer_to_its_end_has_an_unknown_outcome(monkeypatch: pytest.MonkeyPatch) -> None:
    with scripted(monkeypatch, CONTINUE) as client:
        put = StreamedPut.begin(client, "/a", {})
    with contextlib.closing(put), pytest.raises(framedb.OutcomeUnknownError):
        put.finish()
